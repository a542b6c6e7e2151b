// Pacer: work that takes no more than a share of the time, so that others get theirs of the medium.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <thread>

namespace varve::inline v0::detail {

class Pacer {
 public:
  // Of the time, in percent: 1 to 100.
  explicit Pacer(std::uint32_t time_percent) noexcept : percent_(time_percent) {}

  // Between pieces of work: waits as long as those since the last time ask for, once they are worth
  // it.
  void rest() {
    if (percent_ >= 100) return;
    const auto worked = Clock::now() - begin_;
    if (worked < least) return;
    std::this_thread::sleep_for(rest_after(worked));
    begin_ = Clock::now();
  }

  // How long to wait after so much work.
  std::chrono::nanoseconds rest_after(std::chrono::nanoseconds worked) const noexcept {
    return std::min<std::chrono::nanoseconds>(worked, most) * (100 - percent_) / percent_;
  }

  // Calls a function of the host's: the time that it takes is no work.
  void call(const auto& function) {
    const auto before = Clock::now();
    function();
    begin_ += Clock::now() - before;
  }

  bool rests() const noexcept { return percent_ < 100; }

 private:
  using Clock = std::chrono::steady_clock;
  // What a thread oversleeps is little beside that.
  static constexpr std::chrono::milliseconds least{1};
  // No piece of work takes longer, unless the process is stopped meanwhile.
  static constexpr std::chrono::seconds most{5};

  const std::uint32_t percent_;
  Clock::time_point begin_ = Clock::now();
};

}  // namespace varve::inline v0::detail
