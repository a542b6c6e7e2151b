// BrokerClock: the Environment of a broker whose application supplies none. See
// docs/broker/guarantees.md.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>

#include "stream/base/context.hpp"
#include "varve/detail/base/jump_guard.hpp"

namespace varve::inline v0::stream {

// Bounds of the date at which this machine has booted. Adding the uptime gives the present date,
// whatever happens to the machine's wall clock.
struct TimeBounds {
  static constexpr std::int64_t tolerance_ms = 1000;

  std::int64_t earliest_ms = 0;
  std::int64_t latest_ms = 0;

  bool is_narrow() const { return latest_ms - earliest_ms <= tolerance_ms; }
  friend bool operator==(const TimeBounds&, const TimeBounds&) = default;
};

// Stamps take the latest bound and expiry the earliest, so doubt only keeps data longer. Any thread.
class VARVE_EXPORT BrokerClock final : public Environment {
 public:
  BrokerClock();

  Timestamp now() noexcept override;
  Timestamp expiry_horizon() noexcept override;
  std::optional<Boot> boot() noexcept override;
  std::uint64_t random() noexcept override { return detail::random_bits(nullptr); }

  // From now on only follow() sets the time, and nothing expires before it has.
  void join_cluster();
  void follow(const TimeBounds& agreed);

  // Logs a jump, and updates the metric.
  void report(Context& context);

 private:
  static constexpr std::int64_t unknown = INT64_MIN;

  const std::int64_t started_ms_ = detail::uptime_ms();
  const std::uint64_t run_ = detail::random_bits(nullptr) | 1;
  std::atomic<bool> in_cluster_{false};
  std::atomic<std::int64_t> latest_ms_{unknown};  // so that now() needs no lock
  std::mutex mutex_;
  std::optional<TimeBounds> agreed_;
  detail::JumpGuard guard_;
};

// The system's clock as it is. A Context replaces it with a BrokerClock.
std::shared_ptr<Environment> system_environment();

}  // namespace varve::inline v0::stream
