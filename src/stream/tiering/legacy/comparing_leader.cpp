#include "stream/tiering/legacy/comparing_leader.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {

Result<tier::Archive> ComparingLeader::take_over(Partition& partition, const PartitionView& view,
                                                 const tier::Archive& listed) {
  const auto compare = [&] {
    return compare_with_archive(uploader_, partition, view, listed, MatchDepth::complete);
  };
  VARVE_TRY_ASSIGN(Comparison found, compare());
  if (decide(found, listed)) {
    // To a deposed leader, its successor's uploads look like those of another history.
    VARVE_TRY(uploader_.confirm_leadership(partition, view.leader_epoch));
    VARVE_TRY_ASSIGN(found, compare());
  }
  const PartitionView now = partition.view();
  if (now.log != view.log) return varve::Errc::closed;
  const std::optional<Offset> at = decide(found, listed);
  const HistoryMatch& match = found.match;
  VARVE_TRY_ASSIGN(tier::Archive archive,
                   at ? fork(partition, view.leader_epoch, match, *at) : match.archive);
  // Otherwise records before the log that the history lacks are reported as missing.
  if (!match.connected && !match.expected) VARVE_TRY(uploader_.expire(archive, found.local_start));
  const Offset end = archive.offsets().end;
  VARVE_TRY(check_tiering(partition, end <= std::max(match.agreed, found.local_start),
                          "a claimed history has only verified objects"));
  link_ = {archive.history(), found.fingerprints.origin(), end};
  known_end_ = found.fingerprints.end_of(archive.history());
  pushed_ = false;
  VARVE_TRY(release(partition, now, archive, end));
  return archive;
}

std::optional<Offset> ComparingLeader::decide(Comparison& found,
                                              const tier::Archive& listed) const {
  HistoryMatch& match = found.match;
  const OffsetRange held = match.archive.offsets();
  std::optional<Offset> at;
  const auto fork_at = [&](Offset offset, std::string reason) {
    at = std::min(offset, at.value_or(offset));
    if (match.reason.empty()) match.reason = std::move(reason);
  };
  // Its writer's first push may still arrive, and must not replace the history of this leader.
  if (std::ranges::any_of(listed.histories(), &tier::ArchiveHistory::pending))
    fork_at(match.agreed, "an earlier fork was not completed");
  if (match.rest != HistoryMatch::Rest::none || !match.newest)
    fork_at(match.agreed, "the log belongs to an earlier history");
  // A backup that was restored to undo a deletion must get its records archived again.
  if (found.undoes_deletion) {
    fork_at(std::min(match.agreed, found.local_start),
            fmt::format("it has deleted the offsets below {}", held.begin.value));
  }
  // A fork keeps the start offset, so the lost records are reported and not skipped.
  if (has_histories() && match.expected && held.end == Offset{} && match.archive.history() == 0)
    fork_at({}, "all of its objects are missing");
  return at;
}

Result<tier::Archive> ComparingLeader::fork(Partition& partition, std::int32_t epoch,
                                            const HistoryMatch& match, Offset at) const {
  if (!has_histories()) {
    return Error(varve::Errc::invalid_argument,
                 fmt::format("the archive is not this log's after offset {}: {}. Uploads continue "
                             "in a new history once all nodes are upgraded",
                             at.value, match.reason));
  }
  VARVE_TRY_ASSIGN(tier::Archive archive, match.archive.fork(at));
  // Now every later leader lists this fork. One that came too late for that must stay pending.
  VARVE_TRY(uploader_.confirm_leadership(partition, epoch));
  uploader_.log_fork(archive, match.archive.history(), at, match.reason);
  return archive;
}

Result<ArchiveLeader::Outcome> ComparingLeader::upload(Partition& partition,
                                                       tier::Archive& archive) {
  const Offset deleted = uploader_.deleted();
  const PartitionView view = partition.view();
  if (!view.log) return varve::Errc::closed;
  if (archive.offsets().end > std::max(link_.verified, deleted)) return Outcome::relist;
  VARVE_TRY(uploader_.expire(archive, deleted));
  VARVE_TRY(release(partition, view, archive, archive.offsets().end));

  const DueSegments due(view, link_.verified, view.stable);
  const bool lacks_origin = link_.origin == 0 && has_histories();  // after an upgrade
  if (!due.any && pushed_ && !lacks_origin) return Outcome::done;
  auto pushed = push(partition, view, archive, due.end);
  if (!pushed && !is_outage(pushed.error()) && uploader_.deleted() != deleted)
    return Outcome::more;  // DeleteRecords came
  if (!pushed || *pushed == Outcome::relist) return pushed;
  pushed_ = true;
  return due.leaves_more ? Outcome::more : Outcome::done;
}

Result<ArchiveLeader::Outcome> ComparingLeader::push(Partition& partition,
                                                     const PartitionView& view,
                                                     tier::Archive& archive, Offset until) {
  const TierContext& context = uploader_.context();
  const Log& log = view.log->core();
  std::optional<Fingerprints> fingerprints;
  if (has_histories()) {
    VARVE_TRY_ASSIGN(fingerprints,
                     Fingerprints::list(*context.store, uploader_.folder(), uploader_.stop()));
    // Another broker has written to the history.
    if (fingerprints->end_of(archive.history()) > std::max(link_.verified, known_end_))
      return Outcome::relist;
    if (fingerprints->origin() == 0)
      VARVE_TRY(fingerprints->add_origin(context.broker.options.environment->random() | 1));
    link_.origin = fingerprints->origin();
  }
  const auto uploaded = [&](const tier::ArchivedSegment& segment, const AbortedList& aborted) {
    // Without its fingerprint, followers download the object.
    if (fingerprints) {
      if (const auto digest = digest_of(log, segment.offsets, aborted))
        (void)fingerprints->add(archive.history(), segment, *digest);
    }
    return release(partition, view, archive, segment.offsets.end);
  };
  VARVE_TRY(uploader_.push(partition, view, archive, {link_.verified, until}, uploaded));
  // The first push of an empty archive marks its start at the log's.
  if (archive.segments().empty() && archive.offsets().end <= log.start_offset())
    link_.verified = std::max(link_.verified, archive.offsets().end);
  VARVE_TRY(release(partition, view, archive, link_.verified));
  if (fingerprints) uploader_.deleter().add(fingerprints->keys_before(log.start_offset()));
  return Outcome::done;
}

Result<void> ComparingLeader::release(Partition& partition, const PartitionView& view,
                                      const tier::Archive& archive, Offset end) {
  Log& log = view.log->core();
  VARVE_TRY(check_tiering(partition, end <= archive.offsets().end,
                          "local retention deletes only archived records"));
  VARVE_TRY(check_tiering(
      partition, end <= std::max({as_offset(view.stable), uploader_.deleted(), log.start_offset()}),
      "the archive has no records beyond the last stable offset"));
  link_.verified = end;
  return uploader_.release(log, link_);
}

}  // namespace varve::inline v0::stream
