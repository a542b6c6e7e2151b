// StoreRefusals: reports a store that refuses the broker's credentials.
#pragma once

#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "stream/base/finding_board.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::stream {

// Any thread.
class StoreRefusals {
 public:
  // The refusal of one kind of work. It is reported for as long as its owner keeps it.
  using Entry = std::shared_ptr<const std::string>;

  explicit StoreRefusals(FindingBoard& board)
      : source_(board, [this](Findings& all) { report(all); }) {}

  // Updates `entry` with the outcome of the latest attempt.
  void note(Entry& entry, const Result<void>& outcome) {
    if (outcome || outcome.error().code() != std::errc::permission_denied) return entry.reset();
    if (entry) return;
    entry = std::make_shared<const std::string>(outcome.error().message());
    const std::lock_guard lock(mutex_);
    if (entries_.size() == entries_.capacity())
      std::erase_if(entries_, [](const auto& one) { return one.expired(); });
    entries_.push_back(entry);
  }

 private:
  void report(Findings& all) const {
    static constexpr Check store_refuses{"store-refuses-key", Severity::error};
    const std::lock_guard lock(mutex_);
    for (const auto& one : entries_) {
      const Entry message = one.lock();
      if (!message) continue;
      all.emplace_back(store_refuses, "the object store refuses this broker: " + *message,
                       "renew the key or its permissions, and restart the broker if the key is in "
                       "its settings or environment");
      return;
    }
  }

  mutable std::mutex mutex_;
  std::vector<std::weak_ptr<const std::string>> entries_;
  FindingSource source_;
};

}  // namespace varve::inline v0::stream
