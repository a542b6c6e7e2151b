#include "stream/tiering/legacy/comparing_follower.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "stream/tiering/legacy/kept_records.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::uint32_t pause_turns_max = 64;
constexpr std::uint32_t refusals_max = 6;  // the leader forks within the first few

// The end of the last sealed segment that has no open transaction.
Offset stable_sealed_end(const PartitionView& view) {
  Offset end{};
  for (const SegmentInfo& segment : view.log->core().segments())
    if (segment.sealed && segment.offsets.end <= as_offset(view.stable)) end = segment.offsets.end;
  return end;
}

}  // namespace

bool ComparingFollower::is_due(Offset wanted) {
  if (std::exchange(awaited_end_, wanted) != wanted && outcome_) pause_turns_ = 0;
  turns_to_skip_ = std::min(turns_to_skip_, pause_turns_);
  if (turns_to_skip_ > 0) {
    --turns_to_skip_;
    return false;
  }
  turns_to_skip_ = pause_turns_ = std::min(2 * pause_turns_ + 1, pause_turns_max);
  return true;
}

// This replica may have to upload the deleted records itself. Once a leader has written to a history
// without them, they stay deleted from the partition.
bool ComparingFollower::awaits_fork(const Comparison& matched) {
  if (link_checked_ || !matched.undoes_deletion) return false;
  const std::pair seen(matched.match.archive.history(), matched.match.archive.offsets().end);
  if (!first_seen_) first_seen_ = seen;
  return first_seen_ == seen;
}

// Before the first release by a history, keeps the records that it has deleted for no known reason.
// Returns false until their last segment is sealed.
Result<bool> ComparingFollower::adopt_history(const Partition& partition, const PartitionView& view,
                                              const Comparison& matched) {
  const tier::Archive& archive = matched.match.archive;
  if (matched.undoes_deletion && adopted_history_ != archive.history()) {
    const Offset end = archive.offsets().begin;
    if (stable_sealed_end(view) < end) return false;
    const auto open_kept = [this](const std::string& name) { return uploader_.list(name); };
    if (auto kept = keep_records(uploader_.context().broker, partition, view, end, open_kept);
        !kept) {
      outcome_ = kept;
      return kept.error();
    }
  }
  adopted_history_ = archive.history();
  return true;
}

Result<void> ComparingFollower::follow(Partition& partition, const PartitionView& view) {
  Log& log = view.log->core();
  VARVE_TRY_ASSIGN(const auto link, read_link(log));
  if (!link || as_offset(view.stable) < link->verified) return {};  // it is still replaying
  // A log that was copied from the leader's has to learn which history precedes it.
  const Offset start = log.start_offset();
  const Offset wanted = std::max(stable_sealed_end(view), start);
  if (wanted <= link->verified && (link_checked_ || wanted == Offset{})) return {};
  if (!is_due(wanted)) return outcome_;

  const auto matched =
      uploader_.list(uploader_.folder()).and_then([&](const tier::Archive& listed) {
        return compare_with_archive(uploader_, partition, view, listed,
                                    link_checked_ ? MatchDepth::follow : MatchDepth::complete);
      });
  if (!matched) {
    pause_turns_ = 0;  // the task pauses after an error
    return matched.error();
  }
  if (awaits_fork(*matched)) return {};
  const HistoryMatch& match = matched->match;
  if (match.connected) {
    VARVE_TRY_ASSIGN(const bool adopted, adopt_history(partition, view, *matched));
    if (!adopted) return {};
    VARVE_TRY(check_tiering(partition, match.agreed <= match.archive.offsets().end,
                            "local retention deletes only archived records"));
    VARVE_TRY(uploader_.release(
        log, {match.archive.history(), matched->fingerprints.origin(), match.agreed}));
  } else if (link->verified > log.start_offset()) {
    VARVE_TRY(uploader_.release(log, {ArchiveLink::lost}));
  }
  link_checked_ = true;
  if (match.connected && match.agreed > link->verified) pause_turns_ = 0;

  refusals_ = match.rest == HistoryMatch::Rest::differs && match.agreed <= link->verified
                  ? refusals_ + 1
                  : 0;
  outcome_ = {};
  if (refusals_ < refusals_max) return {};
  return outcome_ = Error(varve::Errc::corrupt,
                          fmt::format("this replica keeps its records from offset {} on, because "
                                      "the archive is not known to have them: {}. Make it the "
                                      "partition's leader to upload them",
                                      std::max(match.agreed, start).value, match.reason));
}

}  // namespace varve::inline v0::stream
