#include "varve/detail/state/log_core.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <thread>
#include <vector>

#include "support/catch.hpp"
#include "support/comes_true.hpp"

namespace varve::detail {
namespace {

using namespace std::chrono_literals;

// Another process's log to which nothing is appended. Keeps how long its readers would sleep.
class Idle final : public Refresher {
 public:
  Result<void> refresh() override { return {}; }
  Result<void> refresh_structure() override { return {}; }
  Epoch epoch() const override { return {}; }
  void pause(std::uint64_t, std::chrono::microseconds longest) override {
    pauses.push_back(longest);
    std::this_thread::sleep_for(longest);
  }

  std::vector<std::chrono::microseconds> pauses{};
};

TEST_CASE("log core: who waits a moment again and again looks as seldom as who waits for long",
          "[log_core]") {
  LogCore core(make_memory_storage(), {1, 2}, {});
  const auto idle = std::make_shared<Idle>();
  core.refresher = idle;
  const auto comes = [&](std::uint64_t offset) {
    return wait_visible(core, offset, Visible::appended, std::chrono::steady_clock::now() + 20ms)
        .value();
  };
  const auto longest = [&] {
    const auto found = std::max_element(idle->pauses.begin(), idle->pauses.end());
    return found != idle->pauses.end() ? *found : 0us;  // it came late itself
  };
  CHECK(test::comes_true([&] { return !comes(0) && longest() > 1ms; }));

  core.marks.end = 1;
  CHECK(comes(0));
  idle->pauses.clear();
  CHECK(test::comes_true([&] { return !comes(1) && !idle->pauses.empty(); }));
  CHECK(idle->pauses.front() <= 100us);  // the next one may follow at once
}

}  // namespace
}  // namespace varve::detail
