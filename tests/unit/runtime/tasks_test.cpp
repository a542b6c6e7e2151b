#include "varve/detail/state/tasks.hpp"

#include <atomic>
#include <new>

#include "support/catch.hpp"
#include "support/comes_true.hpp"

namespace varve::detail {
namespace {

TEST_CASE("tasks: a task runs when it is woken, until it is stopped", "[tasks]") {
  std::atomic<int> runs{0};
  Tasks tasks(Background::thread);
  CHECK(!tasks.wake(Work::free_space));
  tasks.add(Work::free_space, [&](Deadline&) { runs += tasks.runs_here() ? 1 : 100; });
  CHECK(tasks.wake(Work::free_space));
  REQUIRE(test::comes_true([&] { return runs == 1; }));
  CHECK(!tasks.runs_here());
  tasks.stop_before(Work::free_space);
  CHECK(tasks.wake(Work::free_space));
  tasks.end();
  CHECK(tasks.start(Work::free_space, [](Deadline&) {}));
  CHECK(!tasks.wake(Work::free_space));
}

TEST_CASE("tasks: a task may stop itself", "[tasks]") {
  std::atomic<bool> stopped{false};
  Tasks tasks(Background::thread);
  REQUIRE(tasks.start(Work::maintain, [&](Deadline&) {
    tasks.stop(Work::maintain);
    stopped = true;
  }));
  tasks.wake(Work::maintain);
  REQUIRE(test::comes_true([&] { return stopped.load(); }));
  CHECK(!tasks.wake(Work::maintain));
}

TEST_CASE("tasks: none runs with Background::manual", "[tasks]") {
  Tasks tasks(Background::manual);
  REQUIRE(tasks.start(Work::maintain, [](Deadline&) {}));
  CHECK(!tasks.wake(Work::maintain));
}

#if defined(__cpp_exceptions)
TEST_CASE("tasks: a task that ran out of memory runs again", "[tasks]") {
  std::atomic<int> runs{0};
  Tasks tasks(Background::thread);
  tasks.add(Work::prepare, [&](Deadline&) {
    if (++runs == 1) throw std::bad_alloc();
  });
  tasks.wake(Work::prepare);
  CHECK(test::comes_true([&] { return runs == 2; }));
}
#endif

}  // namespace
}  // namespace varve::detail
