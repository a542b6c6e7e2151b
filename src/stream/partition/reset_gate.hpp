// ResetGate: whether a replica may be emptied or deleted without a look at its archive.
#pragma once

#include <algorithm>
#include <atomic>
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

  // Opens the gate once the replica has none of the records of the first call.
  void note_records(OffsetRange undeleted) {
    const std::lock_guard lock(mutex_);
    old_end_ = std::min(old_end_, undeleted.end);
    if (undeleted.begin >= old_end_) open();
  }

  void open() { open_ = true; }
  bool is_open() const { return open_; }

 private:
  mutable std::mutex mutex_;
  std::optional<Offset> awaited_;
  Offset old_end_ = offset_max;
  std::atomic<bool> open_{false};
};

}  // namespace varve::inline v0::stream
