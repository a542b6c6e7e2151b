#include "stream/tiering/head_leader.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "stream/tiering/first_head.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

bool abandons_objects(const tier::Archive& newest, const tier::Archive& forked) {
  const auto before = newest.segments();
  return !before.empty() &&
         std::ranges::count(forked.segments(), before.back().key, &tier::ArchivedSegment::key) == 0;
}

}  // namespace

Result<void> HeadLeader::hand_on(Partition& partition, const PartitionView& view) {
  if (!term_.is_of(view)) term_ = {view.log, view.leader_epoch};
  if (!view.replicated || term_.has_handed_on) return {};
  VARVE_TRY_ASSIGN(const auto stored,
                   read_head(partition, view, uploader_.deleted(), uploader_.stop()));
  if (stored && !stored->epoch)
    VARVE_TRY(append_head(partition, view, stored->head, uploader_.stop()));
  term_.has_handed_on = true;
  return {};
}

Result<tier::Archive> HeadLeader::take_over(Partition& partition, const PartitionView& view,
                                            const tier::Archive& listed) {
  VARVE_TRY(hand_on(partition, view));
  if (term_.refill) {
    auto own = listed.select(term_.head.history);
    if (own && own->offsets().end >= term_.head.end) return own;
  }
  VARVE_TRY_ASSIGN(const auto stored,
                   read_head(partition, view, uploader_.deleted(), uploader_.stop()));
  VARVE_TRY_ASSIGN(const ArchiveHead head,
                   stored ? stored->head : infer_head(uploader_, partition, view, listed));
  if (std::max(head.end, head.announced) > std::max(as_offset(view.stable), uploader_.deleted()))
    return varve::Errc::closed;  // it is a successor's
  const Offset local_start = as_offset(view.local_start);
  HeadListing listing = select_head(listed, head, local_start);
  if (stored) VARVE_TRY(adopt_objects(listing, partition, view, offset_max));

  const OffsetRange owed{std::max(local_start, head.start), std::max(head.end, listing.end)};
  VARVE_TRY_ASSIGN(const OffsetRange missing,
                   uploader_.find_missing(partition, owed, listing.known));
  if (!missing.empty()) return begin_refill(partition, view, listing, head, missing);
  term_.refill.reset();
  if (!stored || !can_continue(listing, listed))
    return fork(partition, view, listed, listing, head.start);
  VARVE_TRY(
      commit(partition, view, {listing.history, head.start, listing.end, listing.fork_offset()}));
  return listed;
}

// An idle partition needs no fork, as long as a prune or a rebuild would use the right objects.
bool HeadLeader::can_continue(const HeadListing& listing, const tier::Archive& listed) const {
  return (!term_.wants_to_write || term_.own_history == listing.history) && listing.history != 0 &&
         listing.history == listed.history() && listed.offsets().end <= listing.end &&
         std::ranges::none_of(listed.histories(), &tier::ArchiveHistory::pending);
}

// The fork is pending until its first push, which follows the commit. So that of a deposed leader
// never becomes the newest history.
Result<tier::Archive> HeadLeader::fork(Partition& partition, const PartitionView& view,
                                       const tier::Archive& listed, const HeadListing& listing,
                                       Offset start) {
  VARVE_TRY(uploader_.confirm_leadership(partition, view.leader_epoch));
  VARVE_TRY_ASSIGN(tier::Archive forked, listed.fork_from(listing.history, listing.fork_offset()));
  const Offset end = std::max({listing.end, start, as_offset(view.local_start)});
  VARVE_TRY(commit(partition, view, {forked.history(), start, end, listing.fork_offset()}));
  term_.own_history = forked.history();
  if (abandons_objects(listed, forked))
    uploader_.log_fork(forked, listing.history, listing.fork_offset(),
                       "its later objects are not known to be this log's");
  VARVE_TRY(uploader_.expire(forked, start));
  VARVE_TRY(uploader_.push(partition, view, forked, {}, nullptr));
  uploader_.deleter().add(forked.spent_history_keys());
  return forked;
}

Result<tier::Archive> HeadLeader::begin_refill(Partition& partition, const PartitionView& view,
                                               const HeadListing& listing, const ArchiveHead& head,
                                               OffsetRange missing) {
  auto pin = view.log->core().pin(missing.begin);
  if (!pin) return varve::Errc::closed;  // the log's start has moved
  const Offset at = std::min(missing.begin, listing.end);
  VARVE_TRY(uploader_.confirm_leadership(partition, view.leader_epoch));
  VARVE_TRY_ASSIGN(tier::Archive forked, listing.known.archive.fork_from(listing.history, at));
  // While this one is pending, a prune spares the objects of the committed head.
  VARVE_TRY(forked.fork_from(forked.history(), at));
  // Now every later leader lists both, and forks past them.
  VARVE_TRY(uploader_.confirm_leadership(partition, view.leader_epoch));
  uploader_.log_fork(forked, listing.history, at,
                     fmt::format("it lacks records within the offsets [{}, {})",
                                 missing.begin.value, missing.end.value));
  term_.own_history = forked.history();
  term_.head = {forked.history(), head.start, forked.offsets().end};
  term_.refill.emplace(Refill{std::max(head.end, listing.end), *std::move(pin)});
  return forked;
}

Result<HeadLeader::Outcome> HeadLeader::upload(Partition& partition, tier::Archive& archive) {
  const Offset deleted = uploader_.deleted();
  const PartitionView view = partition.view();
  if (!view.log) return varve::Errc::closed;
  if (!term_.is_of(view) || term_.head.history != archive.history()) return Outcome::relist;
  const Offset start = std::max(deleted, term_.head.start);
  // An object must hold only final outcomes, and must not straddle the cut of a restore.
  const DueSegments due(view, std::max(archive.offsets().end, start),
                        permitted(Deletion::offload, partition.holds(), view.stable));
  if (term_.own_history != archive.history() && (due.any || start > archive.offsets().begin)) {
    term_.wants_to_write = true;
    return Outcome::relist;
  }
  VARVE_TRY(uploader_.expire(archive, start));
  VARVE_TRY(advance(partition, view, archive.offsets().end));
  if (due.any) {
    ArchiveHead intent = term_.head;
    intent.announced = std::max(intent.announced, due.end);
    if (!term_.refill) VARVE_TRY(commit(partition, view, intent));
    const auto pushed = uploader_.push(
        partition, view, archive, {archive.offsets().end, due.end},
        [&](const auto& object) { return advance(partition, view, object.offsets.end); });
    if (!pushed && !is_outage(pushed.error()) && uploader_.deleted() != deleted)
      return Outcome::more;  // DeleteRecords came
    if (!pushed) return pushed.error();
  }
  if (term_.refill && term_.head.end >= term_.refill->end) {
    const ArchiveHead head = term_.head;
    VARVE_TRY(commit(partition, view, head));
    term_.refill.reset();
    return Outcome::relist;  // to fork past the pending history
  }
  if (term_.refill) {
    // An earlier leader had sealed its segments at other offsets.
    const auto segments = view.log->core().segments();
    if (!segments.empty() && !segments.back().sealed &&
        segments.back().offsets.begin < term_.refill->end)
      VARVE_TRY(view.log->core().roll());
  }
  return due.leaves_more ? Outcome::more : Outcome::done;
}

Result<void> HeadLeader::advance(Partition& partition, const PartitionView& view, Offset end) {
  ArchiveHead head = term_.head;
  if (end <= head.end) return {};
  head.end = end;
  if (!term_.refill) return commit(partition, view, head);
  term_.head = head;
  return {};
}

Result<void> HeadLeader::commit(Partition& partition, const PartitionView& view, ArchiveHead head) {
  head.is_checked = true;
  VARVE_TRY(check_tiering(partition,
                          head.end <= std::max(as_offset(view.stable), uploader_.deleted()),
                          "the archive has no records beyond the last stable offset"));
  if (view.replicated && head != term_.head)
    VARVE_TRY(append_head(partition, view, head, uploader_.stop()));
  VARVE_TRY(uploader_.release(view.log->core(), {head.history, 0, head.end}));
  term_.head = head;
  return {};
}

}  // namespace varve::inline v0::stream
