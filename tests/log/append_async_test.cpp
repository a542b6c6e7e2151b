#include <atomic>
#include <future>
#include <mutex>
#include <stdexcept>
#include <thread>

#include "support/comes_true.hpp"
#include "support/log_tools.hpp"
#include "support/lone_replicator.hpp"
#include "varve/faulty_storage.hpp"

using namespace varve;
using namespace varve::test;

namespace {

using Values = std::vector<std::string>;
using Ranges = std::vector<OffsetRange>;

// Collects the results of handlers on any thread.
class Completed {
 public:
  SubmitHandler handler() {
    return [this](const Result<OffsetRange>& result) {
      const std::lock_guard lock(mutex_);
      results_.push_back(result);
    };
  }
  std::vector<Result<OffsetRange>> results() const {
    const std::lock_guard lock(mutex_);
    return results_;
  }
  Ranges ranges() const {
    Ranges all;
    for (const auto& result : results()) all.push_back(result.value());
    return all;
  }
  bool reaches(std::size_t count) const {
    return comes_true([&] { return results().size() == count; });
  }

 private:
  mutable std::mutex mutex_;
  std::vector<Result<OffsetRange>> results_;
};

Options threaded_log() {
  Options options = small_log();
  options.background = Background::thread;
  return options;
}

Result<void> queue_text(Log& log, std::string_view value, SubmitHandler done,
                        AppendOptions how = {}) {
  return log.append_async({.value = bytes(value)}, how, std::move(done));
}

}  // namespace

TEST_CASE("append_async: a handler may call a log that is being replaced", "[async]") {
  Log log = open_log(make_memory_storage());
  Result<void> nested;
  REQUIRE(queue_text(log, "first", [&](const auto&) { nested = queue_text(log, "second", {}); }));
  log = open_log(make_memory_storage());
  CHECK(fails_with(nested, Errc::closed));
}

TEST_CASE("append_async: records are copied, share one sync and complete in order", "[async]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Completed completed;
  Log log = open_log(storage);
  REQUIRE(append_text(log, "0", {Ack::disk}));
  const std::uint64_t calls = storage->calls();
  const std::uint64_t syncs = storage->calls(StorageOp::sync);
  {
    varve::Batch batch;
    batch.add("key", "1").header("trace", "id").add("2");
    REQUIRE(log.append_async(batch, {}, completed.handler()));
    std::string value = "3";
    REQUIRE(queue_text(log, value, completed.handler(), os_ack));
    value = "4";
    REQUIRE(queue_text(log, value, {}));
    REQUIRE(queue_text(log, "5", completed.handler(), {Ack::quorum}));
  }
  CHECK(storage->calls() == calls);
  CHECK(completed.results().empty());

  REQUIRE(log.tick());
  CHECK(completed.ranges() == Ranges{{{1}, {3}}, {{3}, {4}}, {{5}, {6}}});
  CHECK(storage->calls(StorageOp::sync) == syncs + 1);
  CHECK(log.read({1}).value().headers == std::vector<OwnedHeader>{{"trace", "id"}});
  REQUIRE(storage->cut_power({.keep = 0}));
  CHECK(read_values(open_log(storage), {0}) == Values{"0", "1", "2", "3", "4", "5"});
}

TEST_CASE("append_async: a stalled disk causes EAGAIN and never blocks the caller", "[async]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  const auto caller = std::this_thread::get_id();
  std::atomic<bool> serving = false;
  std::atomic<int> calls_by_caller = 0;
  std::promise<void> disk_stalls;
  std::once_flag stalled;
  std::promise<void> resume;
  storage->on_call([&, resumed = resume.get_future().share()](StorageOp, std::string_view) {
    if (!serving) return;
    if (std::this_thread::get_id() == caller) return (void)++calls_by_caller;
    std::call_once(stalled, [&] { disk_stalls.set_value(); });
    resumed.wait();
  });
  Options options = threaded_log();
  options.async_bytes_max = 100'000;
  Completed completed;
  Log log = open_log(storage, options);

  serving = true;
  const std::string value(1000, 'x');
  Result<void> queued = queue_text(log, value, completed.handler());
  disk_stalls.get_future().wait();
  std::size_t accepted = 0;
  for (; queued && accepted < 1000; ++accepted)
    queued = queue_text(log, value, completed.handler());
  CHECK(fails_with(queued, std::errc::resource_unavailable_try_again, {"async_bytes_max"}));
  CHECK(accepted > 50);
  CHECK(accepted < 100);
  CHECK(completed.results().empty());

  resume.set_value();
  REQUIRE(completed.reaches(accepted));
  REQUIRE(queue_text(log, value, completed.handler()));
  REQUIRE(completed.reaches(accepted + 1));
  serving = false;
  CHECK(calls_by_caller == 0);
  CHECK(completed.ranges().back().end == Offset{accepted + 1});
  CHECK(log.durable_offset() == Offset{accepted + 1});
}

TEST_CASE("append_async: one call may exceed the limit, and its handler may add the next",
          "[async]") {
  Options options = small_log();
  options.async_bytes_max = 1;
  Completed completed;
  Log log = open_log(make_memory_storage(), options);
  REQUIRE(queue_text(log, "a", [&](const auto&) {
    (void)queue_text(log, "b", completed.handler());
    throw std::runtime_error("ignored");
  }));
  CHECK(fails_with(queue_text(log, "x", {}), std::errc::resource_unavailable_try_again));
  REQUIRE(log.tick());
  REQUIRE(log.tick());
  CHECK(completed.ranges() == Ranges{{{1}, {2}}});
}

TEST_CASE("append_async: a refused call appends nothing and calls no handler", "[async]") {
  const auto storage = make_memory_storage();
  Completed completed;
  Log log = open_log(storage);
  CHECK(fails_with(log.append_async(varve::Batch(), {}, completed.handler()),
                   Errc::invalid_argument));
  CHECK(fails_with(queue_text(log, std::string(small_segment, 'x'), completed.handler()),
                   Errc::batch_too_large));
  REQUIRE(log.set_compaction(Compaction{}));
  CHECK(fails_with(queue_text(log, "a", completed.handler()), Errc::invalid_argument, {"key"}));
  REQUIRE(log.close());
  CHECK(fails_with(queue_text(log, "a", completed.handler()), Errc::closed));
  Log reading = open_log(storage, read_only());
  CHECK(fails_with(queue_text(reading, "a", completed.handler()), Errc::read_only));
  CHECK(reading.end_offset() == Offset{0});
  CHECK(completed.results().empty());
}

TEST_CASE("append_async: disk errors reach the handler", "[async]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Completed completed;
  Log log = open_log(storage);
  SECTION("a failed sync fails every append that waited for it") {
    REQUIRE(append_text(log, "0", {Ack::disk}));
    storage->inject({.ops = {StorageOp::sync}});
    for (int i = 0; i < 2; ++i) REQUIRE(queue_text(log, "a", completed.handler()));
    (void)log.tick();
    REQUIRE(completed.results().size() == 2);
    for (const auto& result : completed.results()) CHECK(fails_with(result, Errc::failed));
    CHECK(fails_with(queue_text(log, "b", {}), Errc::failed));
  }
  SECTION("an append that cannot open a file does not stop the next") {
    storage->inject(
        {.ops = {StorageOp::open}, .error = std::make_error_code(std::errc::too_many_files_open)});
    for (const char* value : {"a", "b"}) REQUIRE(queue_text(log, value, completed.handler()));
    (void)log.tick();
    REQUIRE(completed.results().size() == 2);
    CHECK(fails_with(completed.results()[0], std::errc::too_many_files_open));
    CHECK(read_values(log, {0}) == Values{"b"});
  }
}

TEST_CASE("append_async: close stores and completes every accepted call", "[async]") {
  const auto storage = make_memory_storage();
  std::atomic<std::size_t> accepted = 0;
  Completed completed;
  Log log = open_log(storage, GENERATE(small_log(), threaded_log()));
  std::vector<std::jthread> threads;
  threads.reserve(3);
  for (int i = 0; i < 3; ++i) {
    threads.emplace_back([&] {
      for (;; std::this_thread::yield()) {
        const auto queued = queue_text(log, "value", completed.handler());
        if (queued) ++accepted;
        if (!queued && queued.error() == Errc::closed) return;
      }
    });
  }
  CHECK(comes_true([&] { return accepted > 500; }));
  CHECK(log.close());
  threads.clear();
  Ranges expected;
  for (std::uint64_t i = 0; i < accepted; ++i) expected.push_back({{i}, {i + 1}});
  CHECK(completed.ranges() == expected);
  CHECK(open_log(storage).end_offset() == Offset{accepted});
}

TEST_CASE("append_async: a replicator needs only append()", "[async]") {
  const auto replicator = std::make_shared<LoneReplicator>();
  Options options = small_log();
  options.replicator = replicator;
  Completed completed;
  Log log = open_log(make_memory_storage(), options);
  REQUIRE(queue_text(log, "a", completed.handler()));
  REQUIRE(log.tick());
  replicator->leads = false;
  REQUIRE(queue_text(log, "b", completed.handler()));
  REQUIRE(log.tick());
  replicator->leads = true;
  REQUIRE(queue_text(log, "c", completed.handler()));
  REQUIRE(log.close());
  const auto results = completed.results();
  REQUIRE(results.size() == 3);
  CHECK(results[0].value() == OffsetRange{{0}, {1}});
  CHECK(fails_with(results[1], Errc::not_leader));
  CHECK(results[2].value() == OffsetRange{{1}, {2}});
}
