// DeletionRules: the broker's settings that decide a deletion, as they apply in its cluster.
#pragma once

#include <algorithm>
#include <mutex>
#include <utility>

#include "stream/api/common.hpp"
#include "varve/stream/options.hpp"

namespace varve::inline v0::stream {

// Where other nodes keep more than this one would. The defaults change nothing.
struct DeletionOverrides {
  TopicConfig topic_defaults{};
  Millis offset_retention{0};
  Millis id_expiration{0};
  Millis producer_expiration{0};
  bool refuses_when_full = false;

  friend bool operator==(const DeletionOverrides&, const DeletionOverrides&) = default;
};

// Code that deletes asks this instead of BrokerOptions. Any thread, under any lock.
class DeletionRules {
 public:
  explicit DeletionRules(const BrokerOptions& own) : own_(own) {}

  // Returns whether they have changed.
  bool set_overrides(const DeletionOverrides& overrides) {
    const std::lock_guard lock(mutex_);
    return std::exchange(overrides_, overrides) != overrides;
  }

  // For resolve_settings().
  TopicConfig topic_overrides() const { return get(&DeletionOverrides::topic_defaults); }
  Millis offset_retention() const {
    return std::max(own_.groups.offset_retention, get(&DeletionOverrides::offset_retention));
  }
  Millis id_expiration() const {
    return std::max(own_.transactions.id_expiration, get(&DeletionOverrides::id_expiration));
  }
  Millis producer_expiration() const {
    return std::max(own_.transactions.producer_expiration,
                    get(&DeletionOverrides::producer_expiration));
  }
  bool evicts_when_full() const {
    return own_.disk.when_full == WhenFull::delete_oldest &&
           !get(&DeletionOverrides::refuses_when_full);
  }

 private:
  template <class T>
  T get(T DeletionOverrides::*field) const {
    const std::lock_guard lock(mutex_);
    return overrides_.*field;
  }

  const BrokerOptions& own_;
  mutable std::mutex mutex_;
  DeletionOverrides overrides_;
};

}  // namespace varve::inline v0::stream
