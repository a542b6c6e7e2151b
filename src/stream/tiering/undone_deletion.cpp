#include "stream/tiering/undone_deletion.hpp"

#include <algorithm>

#include "stream/tiering/continuation.hpp"
#include "stream/tiering/overdue_retention.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/stream/codec.hpp"

namespace varve::inline v0::stream {
namespace {

// A lower bound. Objects that end after `agreed` may be from a state that a restore has undone.
std::uint64_t bytes_from(Offset from, const tier::Archive& archive, Offset agreed, const Log& log) {
  std::uint64_t sum = 0;
  const auto count = [&](const auto& segment) {
    if (segment.offsets.begin < from) return;
    sum += segment.bytes;
    from = segment.offsets.end;
  };
  for (const tier::ArchivedSegment& object : archive.segments())
    if (object.offsets.end <= agreed) count(object);
  for (const SegmentInfo& segment : log.segments()) count(segment);
  return sum;
}

Timestamp age_counts_from(const BatchView& batch, const Retention& total) {
  if (!total.by_timestamp) return batch.append_time;
  const Timestamp newest =
      batch.encoded ? batch.encoded->max_timestamp
                    : std::ranges::max(batch.records, {}, &RecordView::timestamp).timestamp;
  return newest >= Timestamp() ? newest : batch.append_time;
}

// False if that cannot be read.
bool are_too_old(const Log& log, OffsetRange offsets, const Retention& total, Timestamp now) {
  if (total.age.count() == 0) return false;
  Offset next = total.by_timestamp ? offsets.begin : offsets.end - 1;
  for (const SegmentInfo& segment : log.segments()) {
    if (total.by_timestamp && segment.offsets.begin <= next && segment.newest >= Timestamp() &&
        is_too_old(*segment.newest, total, now))
      next = std::max(next, segment.offsets.end);
  }
  for (Reader reader = log.reader(next, {.visible = Visible::appended}); next < offsets.end;) {
    const auto batch = reader.next_batch(batch_codec_id);
    if (!batch.has_value() || !*batch || !is_too_old(age_counts_from(**batch, total), total, now))
      return false;
    next = (*batch)->offsets.end;
  }
  return true;
}

// For records below the archive's start. The broker's metadata normally says that they are deleted,
// but not if they expired under release 0.1, or before the topic was tiered.
bool have_expired(const Log& log, OffsetRange offsets, const tier::Archive& archive, Offset agreed,
                  const Retention& total, Timestamp now) {
  return (total.bytes != 0 && bytes_from(offsets.end, archive, agreed, log) >= total.bytes) ||
         are_too_old(log, offsets, total, now);
}

// Objects that end after the result may have other records than the linked log.
Offset end_shared_with(const ArchiveLink& link, const Fingerprints& fingerprints,
                       const tier::Archive& newest) {
  if (!link.history) return offset_max;
  for (const tier::ArchiveHistory& one : newest.histories())
    if (one.id == link.history && fingerprints.accepts_origin(link.origin)) return one.shared_end;
  return {};
}

// The same for a log whose link may be out of date: a follower renews it only when it has sealed a
// segment. So a log that has met the leader belongs to the newest history, unless it contradicts it.
Result<Offset> end_shared_with(const LocalHistory& local, bool may_be_foreign,
                               const Fingerprints& fingerprints, const tier::Archive& newest) {
  const Offset linked = end_shared_with(local.link, fingerprints, newest);
  if (linked == offset_max || may_be_foreign) return linked;
  VARVE_TRY_ASSIGN(const HistoryMatch match,
                   match_history(newest, fingerprints, local, MatchDepth::recover));
  const bool belongs = match.newest && match.connected && match.rest != HistoryMatch::Rest::differs;
  return belongs ? offset_max : linked;
}

OffsetRange without_objects(OffsetRange offsets, const tier::Archive& archive, Offset trusted_end) {
  std::vector<tier::ArchivedSegment> objects = archive.segments();
  std::erase_if(objects, [&](const auto& object) { return object.offsets.end > trusted_end; });
  if (!objects.empty())  // the start marker may be within the first
    objects[0].offsets.begin = std::max(objects[0].offsets.begin, archive.offsets().begin);
  for (const tier::ArchivedSegment& object : objects)
    if (object.offsets.begin <= offsets.begin)
      offsets.begin = std::max(offsets.begin, object.offsets.end);
  for (std::size_t i = objects.size(); i-- > 0;)
    if (objects[i].offsets.end >= offsets.end)
      offsets.end = std::min(offsets.end, objects[i].offsets.begin);
  return offsets.begin < offsets.end ? offsets : OffsetRange();
}

}  // namespace

bool undoes_deletion(const HistoryMatch& match, const LocalHistory& local, const Retention& total,
                     Timestamp now) {
  if (!local.begins_before(match.archive)) return false;
  const OffsetRange gone{std::max(local.start, local.deleted), match.archive.offsets().begin};
  return gone.end > local.stable ||
         !have_expired(local.log, gone, match.archive, match.agreed, total, now);
}

Result<OffsetRange> unarchived_part(const TierContext& context, const std::string& folder,
                                    const Log& log, const Deletions& deletions,
                                    const std::stop_token& stop) {
  if (deletions.cover(log)) return OffsetRange();
  const Context& broker = context.broker;
  // In this order, so that an upload in between does not look like a lost object.
  VARVE_TRY_ASSIGN(const auto fingerprints, Fingerprints::list(*context.store, folder, stop));
  VARVE_TRY_ASSIGN(const auto newest, open_archive(context, folder, nullptr, stop));
  VARVE_TRY_ASSIGN(const auto stored, read_link(log));
  const LocalHistory local{.log = log,
                           .start = log.start_offset(),
                           .stable = log.end_offset(),
                           .deleted = deletions.start,
                           .link = stored.value_or(ArchiveLink())};
  VARVE_TRY_ASSIGN(const Offset shared,
                   end_shared_with(local, deletions.may_be_foreign, fingerprints, newest));
  const OffsetRange held = newest.offsets();
  const Offset released = std::max(local.link.verified, deletions.elsewhere);
  OffsetRange offsets{std::max(local.start, local.deleted), local.stable};

  // The leader has the records of its own history that were never uploaded.
  const Offset uploaded = std::max({held.end, released, fingerprints.end_of(newest.history())});
  // An erased archive looks like one that is not begun yet, and shows nothing of a foreign log.
  const bool is_blank = held.end == Offset{} && fingerprints.origin() == 0 &&
                        broker.supports(Feature::archive_histories);
  if (shared == offset_max && !(is_blank && deletions.may_be_foreign))
    offsets.end = std::min(offsets.end, uploaded);

  const OffsetRange gone{offsets.begin, std::min(held.begin, offsets.end)};
  if (gone.begin < gone.end && have_expired(log, gone, newest, std::min(released, shared),
                                            deletions.total, broker.options.environment->now()))
    offsets.begin = gone.end;
  const OffsetRange unique = without_objects(offsets, newest, shared);
  if (!unique.empty()) VARVE_TRY(context.metadata->sync());
  return unique;
}

}  // namespace varve::inline v0::stream
