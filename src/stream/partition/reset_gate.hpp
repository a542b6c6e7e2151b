// ResetGate: whether replication may empty a replica whose log ends before the leader's begins.
#pragma once

#include <mutex>
#include <optional>

#include "varve/types.hpp"

namespace varve::inline v0::stream {

// After a restore, a tiered replica may hold the only copy of records that the leader takes for
// archived. The gate is closed until that is ruled out, and then stays open. Any thread.
class ResetGate {
 public:
  // Another replica has deleted at least the offsets below `end`. Ask again after `false`.
  bool try_pass(Offset end) {
    const std::lock_guard lock(mutex_);
    awaited_ = end;
    return open_;
  }

  // The last `end`, while the gate is closed.
  std::optional<Offset> awaited() const {
    const std::lock_guard lock(mutex_);
    return open_ ? std::nullopt : awaited_;
  }

  void open() {
    const std::lock_guard lock(mutex_);
    open_ = true;
  }

 private:
  mutable std::mutex mutex_;
  std::optional<Offset> awaited_;
  bool open_ = false;
};

}  // namespace varve::inline v0::stream
