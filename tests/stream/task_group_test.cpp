#include "stream/base/task_group.hpp"

#include <future>
#include <vector>

#include "stream/base/executor.hpp"
#include "stream/base/shared_loop.hpp"
#include "support/catch.hpp"

namespace varve::stream {
namespace {

TEST_CASE("task group: strands start at its end, and keep their order", "[task_group]") {
  Executor executor;  // not started, so it runs a task as soon as it gets it
  const Strand first(executor);
  const Strand second(executor);
  std::vector<int> ran;
  {
    const TaskGroup group;
    first.post([&] { ran.push_back(1); });
    second.post([&] { ran.push_back(3); });
    first.post([&] { ran.push_back(2); });
    CHECK(ran.empty());
  }
  second.post([&] { ran.push_back(4); });
  CHECK(ran == std::vector{1, 2, 3, 4});
}

TEST_CASE("task group: a blocked strand holds up no other work", "[task_group]") {
  std::promise<void> other;
  std::promise<std::future_status> waited;
  Executor executor;
  REQUIRE(executor.start(3));
  const Task release = [&] { other.set_value(); };
  const Task block = [&, released = other.get_future().share()] {
    waited.set_value(released.wait_for(std::chrono::minutes(1)));
  };
  auto result = waited.get_future();
  SECTION("a later strand") {
    const TaskGroup group;
    Strand(executor).post(block);
    Strand(executor).post(release);
  }
  SECTION("the sync of an earlier strand") {
    const TaskGroup group;
    Strand(executor).post([&] { executor.post_next(release); });
    Strand(executor).post(block);
  }
  SECTION("a deferred call") {
    const TaskGroup group;
    Strand(executor).post([&] {
      if (!TaskGroup::defer(std::make_shared<const Task>(release))) release();
    });
    Strand(executor).post(block);
  }
  CHECK(result.get() == std::future_status::ready);
  executor.stop();
}

TEST_CASE("task group: a deferred call runs once, after what the strands posted", "[task_group]") {
  Executor executor;
  const std::vector strands{Strand(executor), Strand(executor)};
  std::vector<int> ran;
  const auto call = std::make_shared<const Task>([&] { ran.push_back(0); });
  {
    const TaskGroup group;
    CHECK_FALSE(TaskGroup::defer(call));
    for (const Strand& strand : strands)
      strand.post([&] { strand.post([&] { ran.push_back(TaskGroup::defer(call) ? 1 : -1); }); });
  }
  CHECK(ran == std::vector{1, 1, 0});
}

TEST_CASE("shared loop: it takes each step once, also if one throws", "[task_group]") {
  Executor executor;
  REQUIRE(executor.start(3));
  const std::size_t failing = GENERATE(7U, 1000U);
  std::vector<int> calls(1000);
  const bool good = run_shared_loop(executor, calls.size(), [&](std::size_t index) {
    ++calls[index];
    if (index == failing) throw std::bad_alloc();
  });
  CHECK(good == (failing == calls.size()));
  CHECK(calls == std::vector(1000, 1));
}

}  // namespace
}  // namespace varve::stream
