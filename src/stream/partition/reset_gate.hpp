// ResetGate: makes replication wait for a look at the archive before it empties a tiered replica.
#pragma once

#include <atomic>
#include <chrono>
#include <mutex>
#include <optional>

#include "stream/base/executor.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::stream {

// After a restore or a loss of objects, a replica may hold the only copy of records that the leader
// takes for archived. The store can lose objects at any time, so a permit expires. Any thread.
class ResetGate {
 public:
  static constexpr Clock::duration permit_time = std::chrono::seconds(10);

  // Records below `offset` are deleted, so they need no permit.
  void exempt_below(Offset offset) {
    if (exempt_below_.load() != offset) exempt_below_ = offset;
  }

  // Another replica may have deleted the offsets below `end`. Ask again after `false`.
  bool try_pass(Offset end, Clock::time_point now) {
    const std::lock_guard lock(mutex_);
    if (permit_ && permit_->end != end) permit_.reset();
    if (permit_ && now >= permit_->expires) {
      permit_.reset();
      next_permit_time_ *= 2;  // with a long election timeout, attempts are further apart
    }
    if (!permit_ && end > exempt_below_.load()) {
      awaited_ = end;
      return false;
    }
    awaited_.reset();
    next_permit_time_ = permit_time;
    return true;
  }

  // The `end` that waits for a permit.
  std::optional<Offset> awaited() const {
    const std::lock_guard lock(mutex_);
    return awaited_;
  }

  // The archive has the replica's undeleted records below `end`, or the topic is not tiered.
  void permit(Offset end, Clock::time_point now) {
    const std::lock_guard lock(mutex_);
    if (awaited_ != end) return;
    awaited_.reset();
    permit_ = Permit{end, now + next_permit_time_};
  }

 private:
  struct Permit {
    Offset end;
    Clock::time_point expires;
  };

  std::atomic<Offset> exempt_below_{Offset{}};
  mutable std::mutex mutex_;
  std::optional<Offset> awaited_;
  std::optional<Permit> permit_;
  Clock::duration next_permit_time_ = permit_time;
};

}  // namespace varve::inline v0::stream
