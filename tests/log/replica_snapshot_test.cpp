// Snapshots of a replica, which may take back its end meanwhile.
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "support/log_tools.hpp"
#include "support/lone_replica.hpp"
#include "support/temp_dir.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/inspect.hpp"

namespace varve::test {
namespace {

TEST_CASE("replica: a snapshot keeps what the replica takes back", "[log][replica]") {
  const TempDir directory;
  const auto to = open_file_storage(directory.path() / "snapshot", true).value();
  const LoneReplica replica;
  Log log = open_log(directory.path() / "log", replica.options());
  for (int i = 0; i < 200; ++i) {
    if (i == 20) replica.replicator->agrees = false;
    REQUIRE(append_text(log, std::string(200, 'x'), {}));
  }
  REQUIRE(log.segments().size() > 2);
  REQUIRE(log.snapshot(*to, {.share = true}));
  const std::uint64_t records = verify(*to)->records;
  REQUIRE(replica.log().truncate(20));
  for (int i = 0; i < 10; ++i) REQUIRE(append_text(log, "other", {}));
  const auto verified = verify(*to);
  REQUIRE(verified);
  CHECK(verified->intact());
  CHECK(verified->records == records);
}

TEST_CASE("replica: a snapshot is of the log before it was cut, or after", "[log][replica]") {
  const auto storage = make_memory_storage();
  const LoneReplica replica;
  Log log = open_log(storage, replica.options());
  for (int i = 0; i < 200; ++i) {
    if (i == 20) replica.replicator->agrees = false;
    REQUIRE(append_text(log, std::string(200, 'x'), {}));
  }
  REQUIRE(log.segments().size() > 2);
  bool cut = false;
  SnapshotOptions options{.share = GENERATE(false, true)};
  options.progress = [&](std::uint64_t, std::uint64_t) {
    if (std::exchange(cut, true)) return;  // its newest segment is copied
    REQUIRE(replica.log().truncate(30));
    for (int i = 0; i < 10; ++i) REQUIRE(append_text(log, "other", {}));
  };
  const auto to = make_memory_storage();
  REQUIRE(snapshot(*storage, *to, options));
  const auto verified = verify(*to);
  REQUIRE(verified);
  CHECK(verified->intact());
  CHECK(verified->records == 40);
}

TEST_CASE("replica: a snapshot is intact, whenever the log is cut meanwhile", "[log][replica]") {
  bool cut = true;
  for (int moment = 0; cut; ++moment) {
    CAPTURE(moment);
    cut = false;
    const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
    const LoneReplica replica;
    Log log = open_log(storage, replica.options());
    for (int i = 0; i < 3; ++i) REQUIRE(append_text(log, std::string(700, 'a')));
    const ReplicaPoint agreed = replica.log().end();
    replica.replicator->agrees = false;
    fill_segments(log, 2, 3000);
    REQUIRE(log.sync());
    REQUIRE(log.tick());
    int calls = 0;
    storage->on_call([&](StorageOp, std::string_view) {
      if (calls++ != moment) return;
      cut = true;
      REQUIRE(replica.log().truncate(agreed.index));
      for (int i = 0; i < 20; ++i) REQUIRE(append_text(log, std::string(1300, 'c')));
    });
    const auto to = make_memory_storage();
    const auto taken = snapshot(*storage, *to);
    INFO((taken ? std::string() : taken.error().message()));
    REQUIRE(taken);
    storage->on_call(nullptr);
    CHECK(verify(*to).value().intact());
  }
}

TEST_CASE("replica: a snapshot is taken also while the log is opened", "[log][replica]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage, LoneReplica().options());
  for (int i = 0; i < 40; ++i) REQUIRE(append_text(log, std::string(200, 'x'), {}));
  REQUIRE(log.close());
  const LoneReplica replica;
  bool opened = false;
  SnapshotOptions options;
  options.progress = [&](std::uint64_t, std::uint64_t) {
    if (!std::exchange(opened, true)) log = open_log(storage, replica.options());
  };
  const auto to = make_memory_storage();
  const auto taken = snapshot(*storage, *to, options);
  INFO((taken ? std::string() : taken.error().message()));
  REQUIRE(taken);
  CHECK(verify(*to).value().records == 40);
}

}  // namespace
}  // namespace varve::test
