// With VARVE_TEST_SCHEDULE=SEED in its environment, a test program runs in the simulation.
#include <cstdlib>

#include "simos/scheduler.hpp"

namespace varve::simos {
namespace {

// The scheduler outlives all destructors, because they may wait for threads.
[[gnu::constructor]] void simulate_on_request() {
  const char* const seed = ::secure_getenv("VARVE_TEST_SCHEDULE");
  if (seed == nullptr) return;
  [[maybe_unused]] static const auto* const running =
      new Scheduler(std::strtoull(seed, nullptr, 10));
}

}  // namespace
}  // namespace varve::simos
