// CopyFailure: the finding of a share group whose dead letters cannot be copied.
#pragma once

#include <algorithm>
#include <mutex>
#include <optional>
#include <string>

#include "stream/api/checks.hpp"
#include "stream/api/shares.hpp"
#include "stream/base/context.hpp"

namespace varve::inline v0::stream {

// It ends when the failed record is copied, or when no member has tried for a while. Any thread.
class CopyFailure {
 public:
  explicit CopyFailure(const Context& context)
      : source_(context.findings, [this](Findings& all) { report(all); }) {}

  // `claim` has the outcome of an attempt in a partition of `topic`.
  void note(const std::string& group, const std::string& topic, const DeadLetterClaim& claim) {
    const auto remains = [](const DeadLetter& one) { return !one.is_copied && !one.is_gone; };
    const auto failed = std::ranges::find_if(claim.letters, remains);
    const std::lock_guard lock(mutex_);
    if (claim.status.ok() || failed == claim.letters.end()) {
      const auto last = std::ranges::find(claim.letters, offset_, &DeadLetter::offset);
      if (claim.next.id == id_ && last != claim.letters.end() && !remains(*last)) finding_.reset();
      return;
    }
    id_ = claim.next.id;
    offset_ = failed->offset;
    until_ = Clock::now() + 2 * ClaimDeadLetters::duration;  // longer than a member's pause
    finding_.emplace(
        checks::dead_letters_blocked,
        "group '" + group + "' cannot move failed records of '" + topic +
            "' to its dead-letter topic, so they wait: " + claim.status.error().message(),
        "fix that cause, or remove the group's dead-letter topic to discard them",
        FindingScope{topic, id_.partition, group});
  }

 private:
  void report(Findings& all) {
    const std::lock_guard lock(mutex_);
    if (finding_ && Clock::now() < until_) all.push_back(*finding_);
  }

  std::mutex mutex_;
  std::optional<Finding> finding_;
  ShareId id_;
  std::int64_t offset_ = -1;
  Clock::time_point until_{};
  FindingSource source_;
};

}  // namespace varve::inline v0::stream
