// PendingSubmits: the calls of Log::submit for which a replicator has not reported a result.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <mutex>

namespace varve::inline v0::detail {

// Thread-safe.
class PendingSubmits {
 public:
  // `end`: the offset after the call's records. Returns a ticket, which is above all earlier ones.
  std::uint64_t add(std::uint64_t end) {
    const std::lock_guard lock(mutex_);
    ends_.emplace_hint(ends_.end(), ++last_ticket_, end);
    return last_ticket_;
  }

  void remove(std::uint64_t ticket) noexcept {
    const std::lock_guard lock(mutex_);
    ends_.erase(ticket);
  }

  std::uint64_t last_ticket() const noexcept {
    const std::lock_guard lock(mutex_);
    return last_ticket_;
  }

  // The highest end of the pending calls up to that ticket; 0 if there are none.
  std::uint64_t end_through(std::uint64_t last) const noexcept {
    const std::lock_guard lock(mutex_);
    std::uint64_t highest = 0;
    for (const auto& [ticket, end] : ends_)
      if (ticket <= last) highest = std::max(highest, end);
    return highest;
  }

 private:
  mutable std::mutex mutex_;
  std::map<std::uint64_t, std::uint64_t> ends_;
  std::uint64_t last_ticket_ = 0;
};

}  // namespace varve::inline v0::detail
