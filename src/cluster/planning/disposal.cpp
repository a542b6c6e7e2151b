#include "cluster/planning/disposal.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "varve/detail/base/error_facts.hpp"

namespace varve::inline v0::cluster {
namespace {

using Fate = Disposal::Fate;

Disposal judge_tiered_copy(RetireReason reason, const DisposalEvidence& evidence) {
  const Offset start = evidence.partition->start;
  if (!evidence.offsets) return {};
  const Result<OffsetRange>& offsets = *evidence.offsets;
  if (!offsets) {
    return {Fate::keep, "it could not be compared with the archive: " +
                            detail::without_advice(offsets.error()).message()};
  }
  if (std::max(offsets->begin, start) >= offsets->end) return {Fate::remove};
  if (!evidence.leader) return {};
  // A restore drops the records after its cut on purpose.
  if (!evidence.leader->has_last_commit && reason != RetireReason::restored)
    return {Fate::keep, "the leader lacks records that were committed here"};
  if (!evidence.archive) return {};
  const OffsetRange missing{std::max(evidence.archive->missing.begin, start),
                            evidence.archive->missing.end};
  if (missing.begin >= missing.end) return {Fate::remove};
  // A leader that still has them either uploads them again, or deletes them unaware of the loss.
  if (evidence.archive->may_change || missing.begin >= evidence.leader->local_start)
    return {.archive_lacks_records = true};
  return {Fate::keep,
          fmt::format("the archive lacks records that it has, within the offsets [{}, {})",
                      missing.begin.value, missing.end.value)};
}

}  // namespace

Disposal judge_copy(RetireReason reason, const DisposalEvidence& evidence) {
  using enum RetireReason;
  if (reason == diverged || reason == not_chosen || reason == unlisted) return {Fate::keep};
  if (reason == deleted || reason == empty) return {Fate::remove};
  if (!evidence.partition) return {};
  if (evidence.partition->was_recovered)
    return {Fate::keep, "a forced recovery came before it was known to be redundant"};
  // Only copying it shows that all of the chosen replica can be read.
  if (reason == restored && evidence.partition->is_moving) return {};
  // Without an archive, a leader deletes only what retention has expired.
  if (!evidence.partition->exists || !evidence.partition->is_tiered || reason == archived)
    return {Fate::remove};
  return judge_tiered_copy(reason, evidence);
}

}  // namespace varve::inline v0::cluster
