// SignOfLife: the object that a running owner keeps changing, so that nobody claims its store by
// mistake. No clocks are compared: an observer only looks for a change.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <stop_token>

#include "stream/api/common.hpp"
#include "varve/tier/object_store.hpp"

namespace varve::inline v0::stream {

struct VARVE_EXPORT SignOfLife {
  static constexpr Millis period_min{
      1000};  // Google's store allows one write of an object a second
  static constexpr Millis period_max{60'000};
  static Millis period_for(Millis tier_interval) {
    return std::clamp(10 * tier_interval, period_min, period_max);
  }

  std::int64_t nonce = 0;
  Millis period{0};  // at which each node of the owner looks at it

  // nullopt if the store has none, as with an owner of release 0.3.
  static Result<std::optional<SignOfLife>> read(tier::ObjectStore& store,
                                                const std::stop_token& stop);
  Result<void> write(tier::ObjectStore& store, const std::stop_token& stop) const;

  // After so long without a change, the owner counts as stopped. A node leaves the writing to
  // another while that does it, so one period can be missed.
  Millis silence() const { return 3 * period; }

  friend bool operator==(const SignOfLife&, const SignOfLife&) = default;
};

// Whether the sign changes within its silence(). Blocks for that long if it does not.
Result<bool> is_owner_alive(tier::ObjectStore& store);

}  // namespace varve::inline v0::stream
