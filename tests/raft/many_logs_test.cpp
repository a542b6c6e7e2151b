// What the logs of one node share: threads and budgets.
#include <atomic>
#include <deque>
#include <filesystem>
#include <future>
#include <numeric>

#include "brokers.hpp"
#include "raft/node/budgets.hpp"
#include "raft/node/election_timer.hpp"
#include "raft/node/job_pool.hpp"

namespace varve::test {
namespace {

using raft::JobPool;

TEST_CASE("job pool: the jobs of a queue run in order, one at a time", "[raft][pool]") {
  constexpr int jobs = 500;
  JobPool pool("varve-test", 3, 1);
  std::vector<std::vector<int>> orders(5);
  std::deque<JobPool::Queue> queues;
  for (std::size_t i = 0; i < orders.size(); ++i) queues.emplace_back(pool);
  std::atomic<std::size_t> done{0};
  for (int job = 0; job < jobs; ++job)
    for (std::size_t i = 0; i < queues.size(); ++i)
      queues[i].run(
          [&, i, job] {
            orders[i].push_back(job);
            ++done;
          },
          job % 7 == 0);
  REQUIRE(comes_true([&] { return done == jobs * queues.size(); }));
  std::vector<int> expected(jobs);
  std::iota(expected.begin(), expected.end(), 0);
  for (const auto& order : orders) CHECK(order == expected);
}

TEST_CASE("job pool: urgent jobs run while every ordinary thread is stalled", "[raft][pool]") {
  std::atomic<int> stalled{0};
  std::atomic<int> ordinary{0};
  std::atomic<bool> voted{false};
  JobPool pool("varve-test", 1, 1);
  JobPool::Queue slow(pool);
  JobPool::Queue waiting(pool);
  JobPool::Queue closed(pool);
  JobPool::Queue voting(pool);
  std::promise<void> go_on;
  slow.run([&, until = go_on.get_future().share()] {
    ++stalled;
    until.wait();
  });
  REQUIRE(comes_true([&] { return stalled == 1; }));
  closed.run([&] { ordinary += 100; });
  waiting.run([&] { ++ordinary; });
  voting.run([] {});
  voting.run([&] { voted = true; }, true);
  CHECK(comes_true([&] { return voted.load(); }));
  CHECK(ordinary == 0);
  closed.close();
  go_on.set_value();
  CHECK(comes_true([&] { return ordinary == 1; }));
}

TEST_CASE("job pool: the appends of a burst run before its syncs", "[raft][pool]") {
  std::string order;
  std::atomic<int> synced{0};
  JobPool pool("varve-test", 1, 0);
  std::deque<JobPool::Queue> queues;
  std::promise<void> queued;
  queues.emplace_back(pool).run([until = queued.get_future().share()] { until.wait(); });
  for (int i = 0; i < 3; ++i)
    queues.emplace_back(pool).store([&] { order += 'a'; },
                                    [&] {
                                      order += 's';
                                      ++synced;
                                    });
  queued.set_value();
  REQUIRE(comes_true([&] { return synced == 3; }));
  CHECK(order == "aaasss");
}

TEST_CASE("job pool: appends and syncs that block run in parallel", "[raft][pool]") {
  constexpr int count = 4;
  const int brief_before = GENERATE(0, 50);
  std::atomic<int> appending{0};
  std::atomic<int> syncing{0};
  std::atomic<int> met{0};
  const auto meet = [&](std::atomic<int>& running) {
    ++running;
    if (comes_true([&] { return running == count; })) ++met;
  };
  JobPool pool("varve-test", count, 0);
  std::deque<JobPool::Queue> queues;
  for (int i = 0; i < count; ++i) {
    JobPool::Queue& queue = queues.emplace_back(pool);
    for (int job = 0; job < brief_before; ++job) queue.store([] {}, [] {});
    queue.store([&] { meet(appending); }, [&] { meet(syncing); });
  }
  pool.dispatch();
  CHECK(comes_true([&] { return met == 2 * count; }));
}

TEST_CASE("job pool: a round is reported although a later sync blocks", "[raft][pool]") {
  std::atomic<int> synced{0};
  std::atomic<int> reported{0};
  std::promise<void> go_on;
  const std::size_t blocking = GENERATE(1U, 3U);
  JobPool pool("varve-test", blocking + 1, 0, 0, [&] { reported = synced.load(); });
  std::deque<JobPool::Queue> queues;
  constexpr int brief = 100;  // enough for the pool to expect more of them
  for (int i = 0; i < brief; ++i) queues.emplace_back(pool).store([] {}, [&] { ++synced; });
  const auto until = go_on.get_future().share();
  for (std::size_t i = 0; i < blocking; ++i)
    queues.emplace_back(pool).store([] {}, [until] { until.wait(); });
  pool.dispatch();
  CHECK(comes_true([&] { return reported == brief; }));
  go_on.set_value();
}

TEST_CASE("budgets: a node is busy while many logs store entries", "[raft][budgets]") {
  raft::Budgets budgets({});
  std::vector<std::uint64_t> logs(9);
  for (int i = 0; i < 100; ++i) budgets.count_writer(logs[0]);
  CHECK_FALSE(budgets.is_busy());
  for (std::uint64_t& log : logs) budgets.count_writer(log);
  CHECK(budgets.is_busy());
  budgets.end_interval();
  CHECK(budgets.is_busy());
  budgets.end_interval();
  CHECK_FALSE(budgets.is_busy());
}

TEST_CASE("budgets: busy logs share the window memory that quiet logs leave", "[raft][budgets]") {
  raft::Budgets budgets({.window_bytes = 1600});
  const auto itself = [](std::uint64_t bytes) { return bytes; };
  budgets.divide_window(std::vector<std::uint64_t>{0, 100, 900, 5000}, itself);
  CHECK(budgets.window_share() == 750);
  budgets.divide_window(std::vector<std::uint64_t>{}, itself);
  CHECK(budgets.window_share() == 1600);
}

TEST_CASE("budgets: all logs are scrubbed in turn, at the node's rate", "[raft][budgets]") {
  raft::Budgets budgets({.scrub_bytes_per_second = 2u << 20});
  std::vector<std::optional<std::uint64_t>> turns(10);
  std::vector<int> steps(turns.size());
  for (std::uint64_t now_ms = 0; now_ms < 20'000; now_ms += 100)
    for (std::size_t i = 0; i < turns.size(); ++i)
      steps[i] += budgets.may_scrub(turns[i], now_ms) ? 1 : 0;
  CHECK(steps == std::vector<int>(turns.size(), 4));
}

TEST_CASE("budgets: catch-ups are limited, and a stalled one gives way", "[raft][budgets]") {
  constexpr std::uint64_t stalled = raft::Budgets::catch_up_stalled_ms;
  raft::Budgets budgets({.catch_ups_max = 1});
  const int replicas[3]{};
  CHECK(budgets.begin_catch_up(&replicas[0], 0));
  CHECK_FALSE(budgets.begin_catch_up(&replicas[1], 0));
  budgets.end_catch_up(&replicas[0]);
  CHECK(budgets.begin_catch_up(&replicas[1], 0));
  budgets.note_catch_up_progress(&replicas[1], stalled);
  CHECK_FALSE(budgets.begin_catch_up(&replicas[2], 2 * stalled - 1));
  CHECK(budgets.begin_catch_up(&replicas[2], 2 * stalled));
}

TEST_CASE("election timer: a voter waits for its turn, unless a new term begins", "[raft][node]") {
  raft::ElectionTimer timer(1000, 100);
  timer.leader_lost(5, 1, 0);
  CHECK(timer.ahead_ms() == 1000);
  CHECK_FALSE(timer.before_tick(5, 249));
  const bool elected_meanwhile = GENERATE(false, true);
  CHECK(timer.before_tick(elected_meanwhile ? 6 : 5, 250));
  CHECK(timer.before_tick(5, 900));
  CHECK(timer.ahead_ms() == (elected_meanwhile ? 1000u : 3000u));
}

TEST_CASE("raft: a limit of zero is refused by name", "[raft][node]") {
  const std::pair<raft::NodeOptions, const char*> cases[] = {
      {{.write_threads = 0}, "write_threads"},
      {{.write_threads = 100'000}, "write_threads"},
      {{.window_bytes = 0}, "window_bytes"},
      {{.scrub_bytes_per_second = 0}, "scrub_bytes_per_second"},
      {{.catch_ups_max = 0}, "catch_ups_max"},
      {{.connections_max = 0}, "connections_max"}};
  for (const auto& [options, name] : cases)
    CHECK(fails_with(raft::Node::start(options), Errc::invalid_argument, {name}));
}

TEST_CASE("raft: many logs catch up within small limits, on a fixed number of threads",
          "[raft][node]") {
  constexpr std::size_t count = 24;
  const auto threads = [] {
    return std::distance(std::filesystem::directory_iterator("/proc/self/task"), {});
  };
  // No leader repeats a refused offer within the test's time.
  raft::NodeOptions limits = Hosts::without_timeouts();
  limits.write_threads = limits.catch_ups_max = 1;
  limits.window_bytes = 1;
  const Host source(limits);
  const Host copy(limits);
  const auto before = threads();
  const auto open = [&](const Host& host, std::size_t number) {
    Options options = small_log();
    options.background = Background::manual;
    options.replicator = host.control->found(std::to_string(number),
                                             {{{1, source.address}, {2, copy.address, false}}});
    return open_log(make_memory_storage(), options);
  };
  std::vector<Log> sources;
  std::vector<Log> copies;
  for (std::size_t i = 0; i < count; ++i) {
    Log& log = sources.emplace_back(open(source, i));
    for (int record = 0; record < 5; ++record)
      REQUIRE(comes_true([&] { return append_text(log, "x", {}).has_value(); }));
  }
  copies.reserve(count);
  for (std::size_t i = 0; i < count; ++i) copies.push_back(open(copy, i));
  for (const Log& log : copies)
    CHECK(comes_true([&] { return log.high_watermark() == Offset{5}; }));
  CHECK(threads() <= before);
}

}  // namespace
}  // namespace varve::test
