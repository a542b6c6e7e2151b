#include "varve/detail/append/group_commit.hpp"

#include <atomic>
#include <future>
#include <thread>
#include <vector>

#include "support/catch.hpp"
#include "support/comes_true.hpp"
#include "varve/memory_storage.hpp"

namespace varve::detail {
namespace {

// A log whose flush only moves the durable offset.
struct CommitBench {
  Result<bool> wait(std::uint64_t end, const Deadline& deadline = std::nullopt) {
    return commit.wait_durable(end, deadline, [this](GroupCommit::Lead) -> Result<void> {
      ++flushes;
      commit.cover(core.marks.end);
      core.marks.durable = core.marks.end.load();
      return {};
    });
  }

  // Starts a thread that waits for `end`, and returns when it is asleep.
  void start_waiter(std::uint64_t end) {
    const std::uint32_t before = asleep();
    waiters.emplace_back([this, end] { succeeded += wait(end).value_or(false) ? 1 : 0; });
    CHECK(test::comes_true([&] { return asleep() > before; }));
  }
  std::uint32_t asleep() const {
    return core.marks.covered[0].waiters() + core.marks.covered[1].waiters();
  }

  LogCore core{make_memory_storage(), {}, {}};
  GroupCommit commit{core, /*delays=*/false};
  std::atomic<int> flushes{0};
  std::atomic<int> succeeded{0};
  std::vector<std::jthread> waiters;
};

TEST_CASE("group commit: a lone waiter flushes, unless its records are durable", "[append]") {
  CommitBench bench;
  bench.core.marks.end = 5;
  CHECK(bench.wait(3).value());
  CHECK(bench.wait(5).value());
  CHECK(bench.flushes == 1);
  CHECK_FALSE(bench.wait(6, std::chrono::steady_clock::now()).value());
}

TEST_CASE("group commit: waiters share the running flush, or the next one", "[append]") {
  CommitBench bench;
  bench.core.marks.end = 10;
  GroupCommit::Lead lead = bench.commit.become_leader();
  bench.commit.cover(10);
  bench.core.marks.end = 20;
  for (const std::uint64_t end : {5u, 10u, 11u, 15u, 20u}) bench.start_waiter(end);
  CHECK(bench.core.marks.covered[1].waiters() == 2);  // the turn of the first flush
  CHECK_FALSE(bench.wait(20, std::chrono::steady_clock::now()).value());
  CHECK(bench.flushes == 0);
  bench.core.marks.durable = 10;
  lead.reset();
  bench.waiters.clear();
  CHECK(bench.succeeded == 5);
  CHECK(bench.flushes == 1);
}

TEST_CASE("group commit: an append does not overtake a thread that waits to lead", "[append]") {
  CommitBench bench;
  bench.core.marks.end = 10;
  EventCount& synced = bench.core.marks.synced;
  GroupCommit::Lead lead = bench.commit.become_leader();
  auto next = std::async(std::launch::async, [&] { return bench.commit.become_leader(); });
  CHECK(test::comes_true([&] { return synced.waiters() == 1; }));
  synced.cancel();  // hides the sleeper, so that it wakes only after the append has had its chance
  lead.reset();
  CHECK_FALSE(bench.wait(10, std::chrono::steady_clock::now()).value());
  CHECK(bench.flushes == 0);
  (void)synced.prepare();
  synced.notify_all();
  next.get().reset();
  CHECK(bench.wait(10).value());
}

TEST_CASE("group commit: a failure wakes the waiters, and nobody flushes again", "[append]") {
  CommitBench bench;
  bench.core.marks.end = 10;
  GroupCommit::Lead lead = bench.commit.become_leader();
  bench.commit.cover(5);
  bench.start_waiter(5);
  bench.start_waiter(10);
  bench.core.fail(std::make_error_code(std::errc::io_error));
  lead.reset();
  bench.waiters.clear();
  CHECK(bench.succeeded == 0);
  CHECK(bench.wait(10).error() == Errc::failed);
  CHECK(bench.flushes == 0);
}

}  // namespace
}  // namespace varve::detail
