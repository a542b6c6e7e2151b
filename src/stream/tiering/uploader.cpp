#include "stream/tiering/uploader.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "stream/partition/time_range_lookup.hpp"
#include "stream/tiering/undone_deletion.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::size_t segments_per_turn = 4;  // so that a backlog does not starve other partitions

bool has_histories(const TierContext& context) {
  return context.broker.supports(Feature::archive_histories);
}

}  // namespace

Result<LocalHistory> local_history(const Partition& partition, const PartitionView& view,
                                   const std::atomic<std::int64_t>& deleted) {
  const Log& log = view.log->core();
  const Offset start = log.start_offset();
  VARVE_TRY_ASSIGN(const auto link, read_link(log));
  return LocalHistory{log,
                      start,
                      std::max(start, as_offset(view.stable)),
                      as_offset(deleted),
                      link.value_or(ArchiveLink{std::nullopt}),
                      [&partition](OffsetRange offsets) {
                        return partition.aborted(as_number(offsets.begin), as_number(offsets.end));
                      }};
}

Result<void> check_tiering(Partition& partition, bool holds, std::string_view invariant) {
  return partition.ensure(holds, invariant) ? Result<void>() : varve::Errc::closed;
}

Result<tier::Archive> Uploader::claim(Partition& partition, std::int32_t epoch,
                                      const tier::Archive& listed, const Retention& total) {
  VARVE_TRY_ASSIGN(const auto fingerprints, Fingerprints::list(*context_.store, folder_, stop_));
  PartitionView view = partition.view();
  VARVE_TRY_ASSIGN(Decision decision, decide(partition, view, listed, fingerprints, total));
  if (decision.fork) {
    // To a deposed leader, its successor's uploads look like those of another history.
    VARVE_TRY(confirm_leadership(partition, epoch));
    view = partition.view();
    VARVE_TRY_ASSIGN(decision, decide(partition, view, listed, fingerprints, total));
  }
  VARVE_TRY_ASSIGN(tier::Archive archive,
                   decision.fork ? fork(partition, epoch, decision) : decision.match.archive);
  // Otherwise records before the log that the history lacks are reported as missing.
  if (!decision.match.connected && !decision.match.expected)
    VARVE_TRY(expire(archive, decision.local_start));
  const Offset end = archive.offsets().end;
  VARVE_TRY(check_tiering(partition, end <= std::max(decision.match.agreed, decision.local_start),
                          "a claimed history has only verified objects"));
  link_ = {archive.history(), fingerprints.origin(), end};
  known_end_ = fingerprints.end_of(archive.history());
  pushed_ = false;
  VARVE_TRY(release(partition, view, archive, end));
  return archive;
}

Result<Uploader::Decision> Uploader::decide(Partition& partition, const PartitionView& view,
                                            const tier::Archive& listed,
                                            const Fingerprints& fingerprints,
                                            const Retention& total) const {
  if (!view.log) return varve::Errc::closed;
  VARVE_TRY_ASSIGN(const LocalHistory local, local_history(partition, view, deleted_));
  VARVE_TRY_ASSIGN(HistoryMatch match,
                   match_history(listed, fingerprints, local, MatchDepth::complete));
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
  if (undoes_deletion(match, local, total, context_.broker.options.environment->now())) {
    fork_at(std::min(match.agreed, local.start),
            fmt::format("it has deleted the offsets below {}", held.begin.value));
  }
  // A fork keeps the start offset, so the lost records are reported and not skipped.
  if (has_histories(context_) && match.expected && held.end == Offset{} &&
      match.archive.history() == 0)
    fork_at({}, "all of its objects are missing");
  return Decision{std::move(match), local.start, at};
}

Result<void> Uploader::confirm_leadership(Partition& partition, std::int32_t epoch) const {
  const Status leads =
      wait_or_stop(stop_, [&](Done<Status> done) { partition.settle(std::move(done)); });
  if (!leads.ok() || partition.view().leader_epoch != epoch) return varve::Errc::closed;
  return {};
}

Result<tier::Archive> Uploader::fork(Partition& partition, std::int32_t epoch,
                                     const Decision& decision) const {
  const HistoryMatch& match = decision.match;
  if (!has_histories(context_)) {
    return Error(varve::Errc::invalid_argument,
                 fmt::format("the archive is not this log's after offset {}: {}. Uploads continue "
                             "in a new history once all nodes are upgraded",
                             decision.fork->value, match.reason));
  }
  VARVE_TRY_ASSIGN(tier::Archive archive, match.archive.fork(*decision.fork));
  // Now every later leader lists this fork. One that came too late for that must stay pending.
  VARVE_TRY(confirm_leadership(partition, epoch));
  context_.broker.log(LogLevel::warn, "tier_history_forked",
                      {{"folder", folder_},
                       {"history", fmt::format("{:016x}", archive.history())},
                       {"parent", fmt::format("{:016x}", match.archive.history())},
                       {"offset", as_number(*decision.fork)},
                       {"abandoned_bytes", static_cast<std::int64_t>(archive.abandoned_bytes())},
                       {"reason", match.reason}});
  return archive;
}

Result<Uploader::Outcome> Uploader::upload(Partition& partition, tier::Archive& archive) {
  const Offset deleted = as_offset(deleted_);
  const PartitionView view = partition.view();
  if (!view.log) return varve::Errc::closed;
  if (archive.offsets().end > std::max(link_.verified, deleted)) return Outcome::foreign;
  VARVE_TRY(expire(archive, deleted));
  VARVE_TRY(release(partition, view, archive, archive.offsets().end));

  // Below the last stable offset, the outcome of every transaction is known.
  Offset until = link_.verified;
  std::size_t due = 0;
  for (const SegmentInfo& segment : view.log->core().segments()) {
    if (segment.sealed && segment.offsets.end > until &&
        segment.offsets.end <= as_offset(view.stable) && ++due <= segments_per_turn)
      until = segment.offsets.end;
  }
  const bool lacks_origin = link_.origin == 0 && has_histories(context_);  // after an upgrade
  if (due == 0 && pushed_ && !lacks_origin) return Outcome::done;
  auto pushed = push(partition, view, archive, until);
  if (!pushed && !is_outage(pushed.error()) && as_offset(deleted_) != deleted)
    return Outcome::more;  // DeleteRecords came
  if (!pushed || *pushed == Outcome::foreign) return pushed;
  pushed_ = true;
  return due > segments_per_turn ? Outcome::more : Outcome::done;
}

Result<Uploader::Outcome> Uploader::push(Partition& partition, const PartitionView& view,
                                         tier::Archive& archive, Offset until) {
  Log& log = view.log->core();
  const Offset end = link_.verified;
  // Taken now, because a replica that stops leading during the upload may rebuild its state.
  const AbortedList aborted = partition.aborted(as_number(end), as_number(until));
  const PartitionView after = partition.view();
  if (after.log != view.log || after.leader_epoch != view.leader_epoch) return varve::Errc::closed;

  std::optional<Fingerprints> fingerprints;
  if (has_histories(context_)) {
    VARVE_TRY_ASSIGN(fingerprints, Fingerprints::list(*context_.store, folder_, stop_));
    if (fingerprints->end_of(archive.history()) > std::max(end, known_end_))
      return Outcome::foreign;
    if (fingerprints->origin() == 0)
      VARVE_TRY(fingerprints->add_origin(context_.broker.options.environment->random() | 1));
    link_.origin = fingerprints->origin();
  }

  // If objects were lost, the disk must not fill because of it. Reads of the gap fail.
  tier::PushOptions options{.until = until, .pin = "", .allow_gap = true, .compare = false};
  options.attach = [&](OffsetRange offsets) { return encode_aborted(aborted, offsets); };
  options.uploaded = [&](const tier::ArchivedSegment& segment) -> Result<void> {
    ++context_.uploads;
    context_.uploaded_bytes += segment.bytes;
    const Offset expected = std::max(link_.verified, archive.offsets().begin);
    VARVE_TRY(check_tiering(partition,
                            expected <= segment.offsets.begin &&
                                segment.offsets.begin <= std::max(expected, log.start_offset()),
                            "an object begins where the history ends, or at the log's start"));
    if (segment.offsets.begin > std::max(expected, as_offset(deleted_))) {
      context_.broker.log(LogLevel::error, "tier_records_missing",
                          {{"folder", folder_},
                           {"begin", as_number(expected)},
                           {"end", as_number(segment.offsets.begin)}});
    }
    // Without its fingerprint, followers download the object.
    if (fingerprints) {
      if (const auto digest = digest_of(log, segment.offsets, aborted))
        (void)fingerprints->add(archive.history(), segment, *digest);
    }
    if (const auto oldest = oldest_timestamp(*view.log, as_number(segment.offsets.begin),
                                             as_number(segment.offsets.end)))
      times_.add(segment, *oldest);
    (void)update_times(archive);  // the end of the turn tries again
    return release(partition, view, archive, segment.offsets.end);
  };
  VARVE_TRY(archive.push(log, options));
  // The first push of an empty archive marks its start at the log's.
  if (archive.segments().empty() && archive.offsets().end <= log.start_offset())
    link_.verified = std::max(link_.verified, archive.offsets().end);
  VARVE_TRY(release(partition, view, archive, link_.verified));
  if (fingerprints) deleter_.add(fingerprints->keys_before(log.start_offset()));
  return Outcome::done;
}

Result<void> Uploader::expire(tier::Archive& archive, Offset start) {
  VARVE_TRY_ASSIGN(const auto keys, archive.expire_prefix(start));
  deleter_.add(keys);
  return {};
}

Result<void> Uploader::update_times(const tier::Archive& archive) {
  VARVE_TRY_ASSIGN(const auto keys, times_.expire(archive.offsets().begin));
  deleter_.add(keys);
  return context_.broker.supports(Feature::time_ranges) ? times_.store_added() : Result<void>();
}

// Lets local retention delete the records below `end`.
Result<void> Uploader::release(Partition& partition, const PartitionView& view,
                               const tier::Archive& archive, Offset end) {
  Log& log = view.log->core();
  VARVE_TRY(check_tiering(partition, end <= archive.offsets().end,
                          "local retention deletes only archived records"));
  VARVE_TRY(check_tiering(
      partition, end <= std::max({as_offset(view.stable), as_offset(deleted_), log.start_offset()}),
      "the archive has no records beyond the last stable offset"));
  link_.verified = end;
  return store_link(log, link_);
}

}  // namespace varve::inline v0::stream
