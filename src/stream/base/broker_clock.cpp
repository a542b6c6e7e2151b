#include "stream/base/broker_clock.hpp"

#include <algorithm>
#include <cstdlib>

#include "varve/detail/base/never_destroyed.hpp"

namespace varve::inline v0::stream {
namespace {

class SystemEnvironment final : public Environment {
 public:
  Timestamp now() noexcept override {
    return Timestamp(Millis(detail::now_ms(nullptr, detail::Precision::exact)));
  }
  std::uint64_t random() noexcept override { return detail::random_bits(nullptr); }
};

}  // namespace

std::shared_ptr<Environment> system_environment() {
  static detail::NeverDestroyed one(std::make_shared<SystemEnvironment>());
  return *one;
}

std::shared_ptr<BrokerClock> install_broker_clock(BrokerOptions& options) {
  if (options.environment != system_environment()) return nullptr;
  auto clock = std::make_shared<BrokerClock>();
  options.environment = clock;
  return clock;
}

BrokerClock::BrokerClock() { (void)BrokerClock::expiry_horizon(); }

Timestamp BrokerClock::now() noexcept {
  const Timestamp own{Millis(detail::now_ms(nullptr, detail::Precision::exact))};
  const std::int64_t latest_ms = latest_ms_;
  if (latest_ms == unknown) return own;
  const Timestamp expected{Millis(latest_ms + detail::uptime_ms())};
  if (std::abs((own - expected).count()) <= TimeBounds::tolerance_ms) return own;
  if (in_cluster_) return expected;
  (void)expiry_horizon();  // the guard must see each setting that has stamped something
  return own;
}

Timestamp BrokerClock::expiry_horizon() noexcept {
  const std::lock_guard lock(mutex_);
  if (!in_cluster_) {
    const detail::ClockReading own = detail::read_system_clock();
    latest_ms_ = own.boot_ms;
    return Timestamp(Millis(guard_.observe(own)));
  }
  if (!agreed_) return {};
  const detail::ClockReading earliest{detail::uptime_ms(), agreed_->earliest_ms};
  // Bounds that become narrow have not jumped.
  return Timestamp(Millis(agreed_->is_narrow() ? guard_.observe(earliest) : earliest.wall_ms()));
}

// Each run counts as a boot, because a broker trusts the clock at its start. A cluster stamps by the
// majority, so that no step of one clock matters.
std::optional<Boot> BrokerClock::boot() noexcept {
  if (in_cluster_) return std::nullopt;
  return Boot{run_, Timestamp(Millis(detail::read_system_clock().boot_ms))};
}

void BrokerClock::join_cluster() {
  const std::lock_guard lock(mutex_);
  latest_ms_ = unknown;
  in_cluster_ = true;
  guard_ = {};
}

void BrokerClock::follow(const TimeBounds& agreed) {
  const std::lock_guard lock(mutex_);
  agreed_ = agreed;
  latest_ms_ = agreed.latest_ms;
  if (agreed.is_narrow()) guard_.observe({detail::uptime_ms(), agreed.earliest_ms});
}

void BrokerClock::report(Context& context) {
  constexpr std::chrono::seconds second{1};
  const Timestamp stamp = now();
  const Timestamp expiry = expiry_horizon();
  const Millis delay =
      expiry == Timestamp() ? Millis(detail::uptime_ms() - started_ms_) : stamp - expiry;
  context.counters.expiry_delay_seconds =
      static_cast<std::uint64_t>(std::max(delay, Millis(0)) / second);
  std::unique_lock lock(mutex_);
  const Millis jump = guard_.take_jump();
  lock.unlock();
  if (jump != Millis(0))
    context.log(LogLevel::warn, "broker_clock_jumped", {{"by_seconds", jump / second}});
}

}  // namespace varve::inline v0::stream
