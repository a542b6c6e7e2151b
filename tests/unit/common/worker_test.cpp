#include "common/worker.hpp"

#include <future>
#include <memory>
#include <vector>

#include "support/catch.hpp"

namespace varve::test {

TEST_CASE("worker: jobs run in order, on one thread that was prepared", "[common]") {
  static thread_local int next = 0;
  std::vector<int> seen;
  std::promise<void> done;
  common::Worker worker;
  const auto note = [&] { seen.push_back(next++); };
  worker.run(note);
  for (int i = 0; i < 2; ++i) {
    REQUIRE(worker.start("varve-test", [] { next += 10; }));
    worker.run(note);
  }
  worker.run([&] { done.set_value(); });
  done.get_future().wait();
  CHECK(seen == std::vector{10, 11, 12});
}

TEST_CASE("worker: a stopped one keeps its jobs until it is told to discard them", "[common]") {
  const auto runs = std::make_shared<int>(0);
  common::Worker worker("varve-test");
  worker.stop();
  worker.run([runs] { ++*runs; });
  CHECK(runs.use_count() == 2);
  worker.stop_and_discard();
  worker.run([runs] { ++*runs; });
  CHECK(runs.use_count() == 1);
  CHECK(*runs == 0);
}

}  // namespace varve::test
