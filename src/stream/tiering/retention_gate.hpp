// RetentionGate: keeps local retention from deleting by a pin that a restore may have brought back.
#pragma once

#include <mutex>

#include "stream/tiering/archive_link.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {

// A pin from before this start may cover objects that have been deleted since. Until it has been
// compared with the archive, the log deletes only what the topic's total retention has expired.
// Any thread. Errors: those of the log.
class RetentionGate {
 public:
  Result<void> set(Log& log, const Retention& local, const Retention& total) {
    VARVE_TRY_ASSIGN(const auto link, read_link(log));
    const std::lock_guard lock(mutex_);
    local_ = local;
    if (!link || link->verified <= log.start_offset()) open_ = true;  // it covers nothing
    return log.set_retention(open_ ? local : total);
  }

  // The pin is known to hold.
  Result<void> open(Log& log) {
    const std::lock_guard lock(mutex_);
    if (!open_) VARVE_TRY(log.set_retention(local_));
    open_ = true;
    return {};
  }

 private:
  std::mutex mutex_;
  Retention local_;
  bool open_ = false;
};

}  // namespace varve::inline v0::stream
