#include <atomic>
#include <future>
#include <stdexcept>
#include <thread>

#include "support/comes_true.hpp"
#include "support/log_tools.hpp"
#include "support/lone_replicator.hpp"
#include "support/temp_dir.hpp"
#include "varve/faulty_storage.hpp"

using namespace varve;
using namespace varve::test;
using namespace std::chrono_literals;

namespace {

// A watch and its result.
class Awaited {
 public:
  Awaited(const Log& log, Offset offset, Visible visible = Visible::committed)
      : watch(log.watch(offset, handler(), visible).value()) {}
  explicit Awaited(const Reader& reader) : watch(reader.watch(handler()).value()) {}

  Result<void> get() const {
    REQUIRE(result_.wait_for(30s) == std::future_status::ready);
    return result_.get();
  }

  // Whether it still waits when the thread has served a watch that began later.
  bool is_pending() const {
    Log other = open_log(make_memory_storage());
    REQUIRE(append_text(other, "a"));
    REQUIRE(Awaited(other, {0}).get());
    return result_.wait_for(0s) != std::future_status::ready;
  }

 private:
  WatchHandler handler() {
    return [this](const Result<void>& result) { promise_.set_value(result); };
  }

  std::promise<Result<void>> promise_;
  std::shared_future<Result<void>> result_ = promise_.get_future().share();

 public:
  Watch watch;
};

std::ptrdiff_t count_threads() {
  return std::distance(std::filesystem::directory_iterator("/proc/self/task"), {});
}

}  // namespace

TEST_CASE("watch: the handler runs when its offset is visible at its level", "[watch]") {
  Log log = open_log(make_memory_storage());
  const Awaited first(log, {0});
  const Awaited second(log, {1});
  const Awaited durable(log, {0}, Visible::durable);
  CHECK(first.is_pending());
  REQUIRE(append_text(log, "a"));
  CHECK(first.get());
  CHECK(second.is_pending());
  CHECK(durable.is_pending());
  REQUIRE(append_text(log, "b", {Ack::disk}));
  CHECK(second.get());
  CHECK(durable.get());
  CHECK(Awaited(log, {1}).get());
}

TEST_CASE("watch: a replica's watch waits for the commit", "[watch]") {
  const auto replicator = std::make_shared<LoneReplicator>();
  replicator->agrees = false;
  Options options = small_log();
  options.replicator = replicator;
  Log log = open_log(make_memory_storage(), options);
  const Awaited appended(log, {0}, Visible::appended);
  const Awaited committed(log, {0});
  REQUIRE(append_text(log, "a"));
  CHECK(appended.get());
  CHECK(committed.is_pending());
  replicator->log().commit({1});
  CHECK(committed.get());
}

TEST_CASE("watch: the handler learns that no record can come", "[watch]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  std::optional<Log> log = open_log(storage);
  REQUIRE(append_text(*log, "a"));
  const Awaited beyond(*log, {1}, GENERATE(Visible::committed, Visible::durable));
  const Awaited unsynced(*log, {0}, Visible::durable);
  CHECK(fails_with(log->watch({0}, {}), Errc::invalid_argument));
  SECTION("closed") {
    REQUIRE(log->close());
    CHECK(fails_with(log->watch({0}, [](const auto&) {}), Errc::closed));
    log.reset();
    CHECK(fails_with(beyond.get(), Errc::closed));
    CHECK(unsynced.get());
  }
  SECTION("failed") {
    storage->inject({.ops = {StorageOp::sync}});
    CHECK_FALSE(log->sync());
    CHECK(fails_with(beyond.get(), Errc::failed));
    CHECK(fails_with(unsynced.get(), Errc::failed));
  }
}

TEST_CASE("watch: a reader's watch reports records, truncation and its limit", "[watch]") {
  Log log = open_log(make_memory_storage());
  Reader reader = log.reader({0}, {.until = Offset{2}});
  const Awaited record(reader);
  REQUIRE(append_text(log, "a"));
  CHECK(record.get());
  REQUIRE(reader.advance());

  const Awaited truncation(reader);
  CHECK(truncation.is_pending());
  REQUIRE(log.truncate_suffix({0}));
  CHECK(truncation.get());
  CHECK(fails_with(reader.next(), Errc::offset_out_of_range));
  CHECK(fails_with(reader.watch([](const auto&) {}), Errc::offset_out_of_range, {"truncated"}));

  reader.seek({2});
  CHECK(fails_with(reader.watch([](const auto&) {}), Errc::offset_out_of_range, {"until"}));
}

TEST_CASE("watch: a read-only log notices the writer's appends and its own close", "[watch]") {
  const TempDir directory;
  Log writer = open_log(directory.path());
  Log reading = open_log(directory.path(), read_only());
  for (std::uint64_t offset = 0; offset < 3; ++offset) {
    const Awaited next(reading, {offset});
    CHECK(next.is_pending());
    REQUIRE(append_text(writer, std::string(8000, 'x')));
    CHECK(next.get());
  }
  const Awaited last(reading, {3}, Visible::durable);
  REQUIRE(reading.close());
  CHECK(fails_with(last.get(), Errc::closed));
}

TEST_CASE("watch: cancel prevents the call or waits for it", "[watch]") {
  Log log = open_log(make_memory_storage());
  Awaited cancelled(log, {0});
  CHECK(cancelled.watch.cancel());
  CHECK_FALSE(cancelled.watch.cancel());
  REQUIRE(append_text(log, "a"));
  CHECK(cancelled.is_pending());

  for (int i = 0; i < 300; ++i) {
    std::atomic<bool> entered = false;
    bool returned = false;
    const auto handler = [&](const Result<void>&) {
      entered = true;
      std::this_thread::yield();
      returned = true;
    };
    Watch watch = log.watch({0}, handler).value();
    while (i % 2 == 0 && !entered) std::this_thread::yield();
    const bool prevented = watch.cancel();
    REQUIRE(prevented != returned);
  }
}

TEST_CASE("watch: a handler may destroy its own watch and throw", "[watch]") {
  Log log = open_log(make_memory_storage());
  std::optional<Watch> own;
  const auto handler = [&](const Result<void>&) {
    own.reset();
    throw std::runtime_error("ignored");
  };
  own = log.watch({0}, handler).value();
  const Awaited later(log, {0});
  REQUIRE(append_text(log, "a"));
  CHECK(later.get());
  CHECK_FALSE(own);
}

TEST_CASE("watch: no wake-up is lost between a reader and a writer", "[watch]") {
  constexpr std::uint64_t count = 3000;
  Log log = open_log(make_memory_storage());
  std::atomic<std::uint64_t> seen = 0;
  const std::jthread writer([&](const std::stop_token& stop) {
    for (std::uint64_t i = 0; i < count && !stop.stop_requested(); ++i) {
      (void)append_text(log, "a");
      while (seen <= i && !stop.stop_requested()) std::this_thread::yield();
    }
  });
  for (Reader reader = log.reader({0}); seen < count;) {
    if (!Awaited(reader).get()) break;
    while (reader.advance()) ++seen;
  }
  CHECK(seen == count);
}

TEST_CASE("watch: 2,000 watches on 200 logs need no more threads than one", "[watch]") {
  std::vector<Log> logs;
  logs.reserve(200);
  for (int i = 0; i < 200; ++i) logs.push_back(open_log(make_memory_storage()));
  std::atomic<std::size_t> called = 0;
  const auto count = [&](const Result<void>& result) { called += result ? 1 : 0; };
  std::vector<Watch> watches;
  watches.push_back(logs[0].watch({0}, count).value());
  const auto threads = count_threads();
  while (watches.size() < 2000)
    watches.push_back(logs[watches.size() % logs.size()].watch({0}, count).value());
  CHECK(count_threads() <= threads);
  CHECK(called == 0);
  for (Log& log : logs) REQUIRE(append_text(log, "a"));
  CHECK(comes_true([&] { return called == watches.size(); }));
  CHECK(count_threads() <= threads);
}
