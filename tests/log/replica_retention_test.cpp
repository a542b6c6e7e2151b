// What retention may take of a replicated log, and when.
#include <chrono>
#include <cstdint>
#include <future>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "support/log_tools.hpp"
#include "support/lone_replica.hpp"
#include "support/temp_dir.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/inspect.hpp"

namespace varve::test {
namespace {

using std::chrono::milliseconds;

TEST_CASE("replica: retention leaves what the replicator needs", "[log][replica]") {
  const LoneReplica replica;
  Options options = replica.options();
  options.retention.bytes = 1;
  Log log = open_log(make_memory_storage(), options);
  for (int i = 0; i < 60; ++i) REQUIRE(append_text(log, std::string(900, 'x')));
  REQUIRE(log.tick());
  CHECK(log.start_offset() == Offset{0});
  REQUIRE(log.truncate_prefix({50}));
  CHECK(log.start_offset() == Offset{0});
  replica.log().release({30, {30}});
  REQUIRE(log.tick());
  CHECK(log.start_offset() > Offset{0});
  CHECK(log.start_offset() <= Offset{30});
  REQUIRE(log.truncate_prefix({50}));
  CHECK(log.start_offset() == Offset{30});
}

TEST_CASE("replica: letting go of entries waits for no disk that retention writes to",
          "[log][replica]") {
  const LoneReplica replica;
  Options options = replica.options();
  options.retention.bytes = 1;
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage, options);
  for (int i = 0; i < 60; ++i) REQUIRE(append_text(log, std::string(900, 'x')));
  REQUIRE(log.tick());
  replica.log().release({30, {30}});

  std::future<void> released;
  bool at_once = false;
  storage->on_call([&](StorageOp op, std::string_view name) {
    if (op != StorageOp::sync || !name.starts_with("MANIFEST") || released.valid()) return;
    released = std::async(std::launch::async, [&] { replica.log().release({40, {40}}); });
    at_once = released.wait_for(std::chrono::seconds(5)) == std::future_status::ready;
  });
  REQUIRE(log.tick());
  storage->on_call({});
  CHECK(log.start_offset() > Offset{0});
  CHECK(at_once);
}

TEST_CASE("replica: retention soon has what the replicator lets go of", "[log][replica]") {
  const LoneReplica replica;
  Options options = replica.options();
  options.retention.bytes = 1;
  options.background = Background::thread;
  Log log = open_log(make_memory_storage(), options);
  for (int i = 0; i < 60; ++i) REQUIRE(append_text(log, std::string(900, 'x')));
  std::this_thread::sleep_for(milliseconds(300));  // until it was held back
  CHECK(log.start_offset() == Offset{0});
  replica.log().release({40, {40}});
  const auto give_up = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  while (log.start_offset() == Offset{0} && std::chrono::steady_clock::now() < give_up)
    std::this_thread::sleep_for(milliseconds(10));
  CHECK(log.start_offset() > Offset{0});
}

// Fills the first segment such that entries without records are its last. How many entries it has.
std::uint64_t end_without_records(Log& log, const LoneReplica& replica) {
  REQUIRE(append_text(log, "record"));
  std::uint64_t entries = 0;
  for (; log.segments().size() == 1; ++entries) {
    if (log.segments().front().bytes + 1500 < small_segment) {
      REQUIRE(replica.log().append(std::vector{control(std::string(900, 'c'))}));
    } else {
      REQUIRE(append_text(log, std::string(1500, 'x')));
    }
  }
  REQUIRE(log.segments().front().offsets.end == Offset{1});
  return entries;
}

TEST_CASE("replica: retention leaves entries that follow a segment's last record",
          "[log][replica]") {
  const bool truncates = GENERATE(false, true);
  const LoneReplica replica;
  Options options = replica.options();
  options.retention.bytes = 1;
  Log log = open_log(make_memory_storage(), options);
  const std::uint64_t entries = end_without_records(log, replica);
  for (int i = 0; i < 60; ++i) REQUIRE(append_text(log, std::string(900, 'x')));

  const auto forget = [&] {
    REQUIRE(log.tick());
    if (truncates) REQUIRE(log.truncate_prefix({50}));
  };
  replica.log().release({1, {1}});  // all but the first entry are needed
  forget();
  CHECK(replica.log().read({1, {1}}, 100));
  replica.log().release({entries - 1, {1}});  // the segment's last one is
  forget();
  CHECK(replica.log().read({entries - 1, {1}}, 100));
  replica.log().release({entries, {1}});
  forget();
  CHECK(log.start_offset() >= Offset{1});
  CHECK(replica.log().read({1, {1}}, 100).error() == Errc::offset_out_of_range);
}

TEST_CASE("replica: a truncated segment that is sealed later leaves entries that are needed",
          "[log][replica]") {
  const LoneReplica replica;
  Log log = open_log(make_memory_storage(), replica.options());
  REQUIRE(append_text(log, "record"));
  replica.log().release({1, {1}});
  REQUIRE(log.truncate_prefix({1}));
  REQUIRE(log.start_offset() == Offset{1});
  std::uint64_t entries = 1;
  while (log.segments().front().bytes + 1500 < small_segment) {
    REQUIRE(replica.log().append(std::vector{control(std::string(900, 'c'))}));
    ++entries;
  }
  REQUIRE(append_text(log, std::string(1500, 'x')));
  REQUIRE(log.segments().size() == 2);
  REQUIRE(log.segments().front().offsets.end == Offset{1});
  const auto look = [&] {
    REQUIRE(log.tick());
    REQUIRE(log.truncate_prefix({1}));
  };
  look();
  replica.log().release({entries - 1, {1}});  // the segment's last one is needed
  look();
  CHECK(replica.log().read({entries - 1, {1}}, 100));
  replica.log().release({entries, {1}});
  look();
  CHECK(log.segments().size() == 1);
  CHECK(read_values(log, {1}).size() == 1);
}

TEST_CASE("replica: a snapshot keeps entries without records that the replica takes back",
          "[log][replica]") {
  const TempDir directory;
  const auto to = open_file_storage(directory.path() / "snapshot", true).value();
  const LoneReplica replica;
  Log log = open_log(directory.path() / "log", replica.options());
  replica.replicator->agrees = false;
  const std::uint64_t entries = end_without_records(log, replica);
  replica.log().commit({1});
  REQUIRE(log.sync());
  REQUIRE(log.tick());
  REQUIRE(log.snapshot(*to, {.share = true}));
  REQUIRE(replica.log().truncate(entries - 2));
  for (int i = 0; i < 3; ++i) REQUIRE(append_text(log, "other", {}));
  CHECK(verify(*to).value().intact());
}

TEST_CASE("replica: truncating spares what is not agreed on", "[log][replica]") {
  const LoneReplica replica;
  Log log = open_log(make_memory_storage(), replica.options());
  for (int i = 0; i < 10; ++i) REQUIRE(append_text(log, "agreed", {}));
  const ReplicaPoint agreed = replica.log().end();
  replica.log().release(agreed);
  replica.replicator->agrees = false;
  for (int i = 0; i < 10; ++i) REQUIRE(append_text(log, "not agreed", {}));
  REQUIRE(log.truncate_prefix(log.end_offset()));
  CHECK(log.start_offset() == Offset{10});
  REQUIRE(replica.log().truncate(agreed.index));
  replica.replicator->agrees = true;
  REQUIRE(append_text(log, "new", {}));
  CHECK(read_values(log, {10}) == std::vector<std::string>{"new"});
}

}  // namespace
}  // namespace varve::test
