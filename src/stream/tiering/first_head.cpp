#include "stream/tiering/first_head.hpp"

#include <algorithm>

#include "stream/tiering/undone_deletion.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {

Result<Comparison> compare_with_archive(const Uploader& uploader, const Partition& partition,
                                        const PartitionView& view, const tier::Archive& listed,
                                        MatchDepth depth) {
  const TierContext& context = uploader.context();
  VARVE_TRY_ASSIGN(const auto fingerprints,
                   Fingerprints::list(*context.store, uploader.folder(), uploader.stop()));
  const PartitionView now = partition.replica_view();
  if (!now.log || now.log != view.log) return varve::Errc::closed;
  const Log& log = now.log->core();
  // Before the deleted offset is read, because that rises first.
  const Offset start = log.start_offset();
  VARVE_TRY_ASSIGN(const auto link, read_link(log));
  const LocalHistory local{log,
                           start,
                           std::max(start, as_offset(now.stable)),
                           uploader.deleted(),
                           link.value_or(ArchiveLink{std::nullopt}),
                           [&partition](OffsetRange offsets) {
                             return partition.aborted(as_number(offsets.begin),
                                                      as_number(offsets.end));
                           }};
  VARVE_TRY_ASSIGN(HistoryMatch match, match_history(listed, fingerprints, local, depth));
  const bool undoes = depth != MatchDepth::read &&
                      undoes_deletion(match, local, uploader.total(), context.broker.expiry_time());
  return Comparison{std::move(match), start, undoes};
}

Result<ArchiveHead> infer_head(const Uploader& uploader, const Partition& partition,
                               const PartitionView& view, const tier::Archive& listed) {
  VARVE_TRY_ASSIGN(const Comparison found,
                   compare_with_archive(uploader, partition, view, listed, MatchDepth::complete));
  const HistoryMatch& match = found.match;
  const OffsetRange held = match.archive.offsets();
  ArchiveHead head{match.archive.history(), {}, match.agreed};
  // Lost objects may be put back.
  if (match.connected && match.rest == HistoryMatch::Rest::none)
    head.end = std::max(head.end, found.local_start);
  if (!match.expected && (!match.connected || held.end == Offset{})) {
    head.start = found.local_start;  // the topic was not tiered then
  } else if (!found.undoes_deletion && !uploader.context().metadata->get(restore_token_key())) {
    head.start = std::min(held.begin, head.end);  // an expiry may be stored only in the archive
  }
  return head;
}

}  // namespace varve::inline v0::stream
