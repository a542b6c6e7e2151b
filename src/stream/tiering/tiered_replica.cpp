#include "stream/tiering/tiered_replica.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "stream/tiering/kept_records.hpp"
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

Result<void> TieredReplica::truncate_prefix(std::int64_t offset) {
  if (offset <= deleted_) return {};  // a replica calls this whenever it has applied batches
  const std::lock_guard lock(start_mutex_);
  deleted_ = std::max(deleted_.load(), offset);
  return {};
}

Result<void> TieredReplica::load_start(const Log& /*log*/, const ArchiveLink& /*link*/) {
  return truncate_prefix(0);
}

bool TieredReplica::is_due(Offset wanted) {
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
bool TieredReplica::awaits_fork(const Matched& matched) {
  if (link_checked_ || !matched.undoes_deletion) return false;
  const std::pair seen(matched.match.archive.history(), matched.match.archive.offsets().end);
  if (!first_seen_) first_seen_ = seen;
  return first_seen_ == seen;
}

// Before the first release by a history, keeps the records that it has deleted for no known reason.
// Returns false until their last segment is sealed.
Result<bool> TieredReplica::adopt_history(const Partition& partition, const PartitionView& view,
                                          const Matched& matched) {
  const tier::Archive& archive = matched.match.archive;
  if (matched.undoes_deletion && adopted_history_ != archive.history()) {
    const Offset end = archive.offsets().begin;
    if (stable_sealed_end(view) < end) return false;
    const auto open_kept = [this](const std::string& name) -> Result<tier::Archive> {
      VARVE_TRY_ASSIGN(const Unchecked found, list(name));
      return found.archive;
    };
    if (auto kept = keep_records(broker(), partition, view, end, open_kept); !kept) {
      outcome_ = kept;
      return kept.error();
    }
  }
  adopted_history_ = archive.history();
  return true;
}

// The log may end in open transactions or in records that it does not know to be committed, which
// cannot be uploaded. So the node keeps the whole replica, as it does one that has diverged.
Result<void> TieredReplica::examine_before_reset(Partition& partition, const Log& log, Offset end) {
  const Deletions deletions{as_offset(partition.deleted_below()), total(), end};
  VARVE_TRY_ASSIGN(const OffsetRange unique, find_unarchived(log, deletions));
  // A closed log cannot tell the age of its records.
  const PartitionView after = partition.replica_view();
  if (!after.log || &after.log->core() != &log) return varve::Errc::closed;
  if (unique.end > std::max(log.start_offset(), as_offset(partition.deleted_below()))) {
    partition.fail({std::make_error_code(std::errc::protocol_error),
                    fmt::format("the leader and the archive lack records that this replica has, "
                                "within the offsets [{}, {})",
                                unique.begin.value, unique.end.value)});
  } else {
    partition.reset_gate().permit(end, Clock::now());
  }
  return {};
}

Result<void> TieredReplica::follow(Partition& partition, const PartitionView& view) {
  Log& log = view.log->core();
  if (const auto end = partition.reset_gate().awaited())
    return examine_before_reset(partition, log, *end);
  VARVE_TRY_ASSIGN(const auto link, read_link(log));
  if (!link || as_offset(view.stable) < link->verified) return {};  // it is still replaying
  // A log that was copied from the leader's has to learn which history precedes it.
  const Offset start = log.start_offset();
  const Offset wanted = std::max(stable_sealed_end(view), start);
  if (wanted <= link->verified && (link_checked_ || wanted == Offset{})) return {};
  if (!is_due(wanted)) return outcome_;

  drop_listing();
  const auto matched =
      list_and_match(partition, link_checked_ ? MatchDepth::follow : MatchDepth::complete);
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
    VARVE_TRY(store_link(log, {match.archive.history(), matched->origin, match.agreed}));
  } else if (link->verified > log.start_offset()) {
    VARVE_TRY(store_link(log, {ArchiveLink::lost}));
  }
  VARVE_TRY(retention_gate_.open(log));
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
