// What a replica's log does for its named readers, and with their commits, which take no offset.
#include <future>
#include <memory>
#include <string>
#include <vector>

#include "support/comes_true.hpp"
#include "support/lone_replica.hpp"
#include "support/small_disk.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/inspect.hpp"

namespace varve::test::replica_commits {
namespace {

// A lone replica with one name. Each commit is an entry.
class OneReader final : public Replicator {
 public:
  Result<void> start(ReplicaLog& log) override { return lone.start(log); }
  void stop() noexcept override { lone.stop(); }
  Result<OffsetRange> append(const ReplicaEntry& batch, Ack ack) override {
    return lone.append(batch, ack);
  }
  Result<Offset> read_barrier(std::chrono::milliseconds) override { return lone.log().committed(); }
  Replication status() const override { return lone.status(); }
  Result<OpenedReader> open_reader(std::string_view name, Offset start, bool) override {
    const auto stored = commit_reader(name, start);
    return stored ? Result<OpenedReader>(OpenedReader{start, true}) : stored.error();
  }
  Result<void> commit_reader(std::string_view name, Offset offset) override {
    auto stored = lone.log().append(std::vector{control(std::string(900, 'c'))});
    if (stored) stored = lone.log().sync();
    if (stored) lone.log().set_positions({{{std::string(name), offset, offset}}});
    return stored;
  }

  LoneReplicator lone;
};

struct Queue {
  explicit Queue(const std::shared_ptr<StorageBackend>& storage) {
    Options options = small_log();
    options.replicator = replicator;
    options.delete_consumed = true;
    log = open_log(storage, options);
  }
  ReplicaLog& entries() const { return replicator->lone.log(); }
  void add(int jobs) {
    while (jobs-- > 0) REQUIRE(append_text(*log, std::string(100, 'x'), {}));
  }
  // Leaves several segments' worth of commits after the last record.
  void work_off() {
    Reader worker = log->open_reader("w").value();
    add(60);
    while (worker.advance()) REQUIRE(worker.commit());
  }
  void release(std::uint64_t needed_entries = 0) {
    entries().release({entries().end().index - needed_entries, log->end_offset()});
  }

  std::shared_ptr<OneReader> replicator = std::make_shared<OneReader>();
  std::optional<Log> log;
};

TEST_CASE("replica: commits are deleted after the last record, unless they are needed",
          "[log][replica][readers]") {
  const auto storage = make_memory_storage();
  Queue queue(storage);
  queue.work_off();
  const Log tailer = open_log(storage, read_only());
  const ReplicaPoint end = queue.entries().end();
  queue.release(1);
  REQUIRE(queue.log->tick());
  REQUIRE(queue.log->start_offset() == end.offset);
  REQUIRE(queue.log->segments().size() == 1);
  CHECK(queue.entries().read({end.index - 1, end.offset}, 1));
  CHECK(queue.entries().awaits_release());

  queue.release();
  SECTION("nothing needs them") {
    REQUIRE(queue.log->tick());
    CHECK(queue.log->segments().empty());
    CHECK(queue.entries().start().value() == end);
    CHECK(queue.entries().end() == end);
    REQUIRE(queue.log->tick());
    CHECK_FALSE(queue.entries().awaits_release());
    queue.add(1);
  }
  SECTION("the log has no named reader") {
    queue.entries().set_positions({});
    REQUIRE(queue.log->tick());
    CHECK(queue.log->segments().size() == 1);
    queue.add(1);
  }
  SECTION("a record follows them") {
    queue.add(1);
    queue.release();
    REQUIRE(queue.log->tick());
  }
  CHECK(read_values(*queue.log, end.offset).size() == 1);
  REQUIRE(tailer.wait(end.offset, std::chrono::seconds(30)));
  CHECK(read_values(tailer, end.offset).size() == 1);
}

TEST_CASE("replica: commits stay while a record before them does", "[log][replica][readers]") {
  Queue queue(make_memory_storage());
  const Pin pin = queue.log->pin(Offset{0}).value();
  queue.work_off();
  queue.release();
  REQUIRE(queue.log->tick());
  CHECK(entries_of(queue.entries()).size() == queue.entries().end().index);
}

TEST_CASE("replica: a power loss while commits are deleted keeps the log's end",
          "[log][replica][readers]") {
  for (std::uint64_t calls = 0, cuts = 0; cuts == calls; ++calls) {
    CAPTURE(calls);
    const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
    Queue queue(storage);
    queue.work_off();
    queue.release(1);
    REQUIRE(queue.log->tick());
    queue.release();
    const ReplicaPoint end = queue.entries().end();
    const auto medium = make_memory_storage();
    storage->on_call([&, left = calls](StorageOp, std::string_view) mutable {
      if (left-- == 0 && storage->copy_medium({.seed = calls}, *medium)) ++cuts;
    });
    REQUIRE(queue.log->tick());
    REQUIRE(queue.log->segments().empty());
    queue.add(1);
    storage->on_call({});
    if (cuts == calls) {
      CHECK(calls > 10);
      break;
    }
    Queue next(medium);
    const ReplicaPoint found = next.entries().end();
    CHECK((found == end || found == queue.entries().end()));
    next.add(1);
    CHECK(read_values(*next.log, found.offset).size() == 1);
    REQUIRE(next.log->close());
    CHECK(verify(*medium).value().damage.empty());
  }
}

TEST_CASE("replica: commits leave disk space for those that free it", "[log][replica][readers]") {
  const auto disk = std::make_shared<SmallDisk>(make_memory_storage(), 1u << 20);
  Queue queue(disk);
  Reader worker = queue.log->open_reader("w").value();
  queue.add(1500);
  int stored = 0;
  while (worker.advance()) {
    const auto committed = worker.commit();
    REQUIRE((committed || fails_with(committed, Errc::no_space, {"read on", "commit again"})));
    if (committed) ++stored;
  }
  CHECK(stored > 100);
  CHECK(queue.log->readers().value().at(0).offset == Offset{1500});
  queue.add(1);
}

TEST_CASE("replica: a new name can start at records that are not committed yet",
          "[log][replica][readers]") {
  Queue queue(make_memory_storage());
  queue.replicator->lone.agrees = false;
  queue.add(2);
  CHECK(fails_with(queue.log->open_reader("w", {.start = Offset{3}}), Errc::offset_out_of_range));
  auto opened = std::async(std::launch::async, [&] {
    return queue.log->open_reader("w", {.start = queue.log->end_offset()});
  });
  CHECK(opened.wait_for(std::chrono::milliseconds(50)) == std::future_status::timeout);
  queue.entries().commit(Offset{2});
  CHECK(opened.get().value().next_offset() == Offset{2});
}

TEST_CASE("replica: the expired records are the whole segments that wait for their release",
          "[log][replica][readers]") {
  Queue queue(make_memory_storage());
  queue.add(200);
  const Offset second = queue.log->segments().at(1).offsets.begin;
  queue.entries().set_positions({{{"w", Offset{200}, Offset{200}}}});
  Pin pin = queue.log->pin(second + 1).value();
  REQUIRE(queue.log->tick());
  CHECK(queue.entries().expired() == OffsetRange{Offset{0}, second});
  queue.entries().set_positions({});
  REQUIRE(queue.log->tick());
  CHECK(queue.entries().expired().empty());
}

}  // namespace
}  // namespace varve::test::replica_commits
