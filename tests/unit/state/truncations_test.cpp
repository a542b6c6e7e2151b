#include "varve/detail/state/truncations.hpp"

#include <atomic>
#include <chrono>
#include <future>

#include "support/catch.hpp"

namespace varve::detail {
namespace {

TEST_CASE("truncations: one that still shows the old end does not count as completed", "[state]") {
  Mutex mutex;
  Truncations truncations(mutex);
  CHECK(truncations.completed() == 0);
  std::atomic<int> end{10};
  truncations.reserve();
  MutexLock truncating(mutex);
  truncations.add({4}, truncating);
  auto consistent =
      std::async(std::launch::async, [&] { return truncations.completed() == 1 && end == 4; });
  (void)consistent.wait_for(std::chrono::milliseconds(100));  // for a reader that does not wait
  end = 4;
  truncating.unlock();
  CHECK(consistent.get());
}

}  // namespace
}  // namespace varve::detail
