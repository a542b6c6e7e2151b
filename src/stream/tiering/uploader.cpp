#include "stream/tiering/uploader.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "stream/partition/time_range_lookup.hpp"
#include "stream/tiering/continuation.hpp"
#include "stream/tiering/deletion_delay.hpp"
#include "stream/tiering/head_listing.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {

Result<void> check_tiering(Partition& partition, bool holds, std::string_view invariant) {
  return partition.ensure(holds, invariant) ? Result<void>() : varve::Errc::closed;
}

DueSegments::DueSegments(const PartitionView& view, Offset after, std::int64_t limit) : end(after) {
  constexpr std::size_t per_turn = 4;  // so that a backlog does not starve other partitions
  std::size_t count = 0;
  for (const SegmentInfo& segment : view.log->core().segments()) {
    if (segment.sealed && segment.offsets.end > end && segment.offsets.end <= as_offset(limit) &&
        ++count <= per_turn)
      end = segment.offsets.end;
  }
  any = count > 0;
  leaves_more = count > per_turn;
}

Retention Uploader::total() const {
  const std::lock_guard lock(mutex_);
  return total_;
}

Result<void> Uploader::set_retention(Log& log, const Retention& local, const Retention& total) {
  const std::lock_guard lock(mutex_);
  local_ = local;
  total_ = total;
  return log.set_retention(has_released_ ? local_retention() : Retention());
}

Retention Uploader::local_retention() const {
  Retention local = local_;
  if (local_bytes_max_ != 0 && (local.bytes == 0 || local.bytes > local_bytes_max_))
    local.bytes = local_bytes_max_;
  return local;
}

// Retention does the deleting, because it respects all pins.
bool Uploader::limit_local(Log& log, std::uint64_t bytes_max) {
  const std::lock_guard lock(mutex_);
  if (!has_released_) return false;
  local_bytes_max_ = std::max<std::uint64_t>(bytes_max, 1);
  limited_at_ = Clock::now();
  return log.set_retention(local_retention()).has_value();
}

void Uploader::review_limit(Log& log) {
  const std::lock_guard lock(mutex_);
  if (local_bytes_max_ == 0 || Clock::now() < limited_at_ + std::chrono::seconds(5)) return;
  local_bytes_max_ = 0;
  (void)log.set_retention(local_);  // it fails only if the log is closed or has failed
}

Result<void> Uploader::release(Log& log, const ArchiveLink& link) {
  VARVE_TRY(store_link(log, link));
  VARVE_TRY(confirm_link(log, link, context_.restore_token()));
  const std::lock_guard lock(mutex_);
  if (!has_released_) VARVE_TRY(log.set_retention(local_));
  has_released_ = true;
  return {};
}

Result<tier::Archive> Uploader::list() const {
  const std::shared_ptr<tier::Cache> cache = cache_.lock();
  if (!cache || stop_.stop_requested()) return varve::Errc::closed;
  return open_archive(context_, folder_, cache, stop_);
}

Result<OffsetRange> Uploader::find_missing(const Partition& partition, OffsetRange offsets,
                                           const KnownArchive& known) const {
  const auto missing = [&] {
    const Offset start = std::max(deleted(), as_offset(partition.deleted_below()));
    return unarchived({std::max(offsets.begin, start), offsets.end}, known);
  };
  if (missing().empty()) return OffsetRange();
  VARVE_TRY(context_.metadata->sync());
  return missing();
}

Result<void> Uploader::confirm_leadership(Partition& partition, std::int32_t epoch) const {
  const Status leads =
      wait_or_stop(stop_, [&](Done<Status> done) { partition.settle(std::move(done)); });
  if (!leads.ok() || partition.view().leader_epoch != epoch) return varve::Errc::closed;
  return {};
}

void Uploader::log_fork(const tier::Archive& forked, std::uint64_t parent, Offset at,
                        const std::string& reason) const {
  context_.broker.log(LogLevel::warn, "tier_history_forked",
                      {{"folder", folder_},
                       {"history", fmt::format("{:016x}", forked.history())},
                       {"parent", fmt::format("{:016x}", parent)},
                       {"offset", as_number(at)},
                       {"abandoned_bytes", static_cast<std::int64_t>(forked.abandoned_bytes())},
                       {"reason", reason}});
}

Result<void> Uploader::push(Partition& partition, const PartitionView& view, tier::Archive& archive,
                            OffsetRange offsets, const Uploaded& uploaded) {
  Log& log = view.log->core();
  VARVE_TRY(partition.sync_cached(view, as_number(offsets.end)));
  // Taken now, because a replica that stops leading during the upload may rebuild its state.
  const AbortedList aborted = partition.aborted(as_number(offsets.begin), as_number(offsets.end));
  const PartitionView after = partition.view();
  if (after.log != view.log || after.leader_epoch != view.leader_epoch) return varve::Errc::closed;

  // If objects were lost, the disk must not fill because of it. Reads of the gap fail.
  tier::PushOptions options{.until = offsets.end, .pin = "", .allow_gap = true, .compare = false};
  options.attach = [&](OffsetRange part) { return encode_aborted(aborted, part); };
  options.uploaded = [&](const tier::ArchivedSegment& segment) -> Result<void> {
    ++context_.uploads;
    context_.uploaded_bytes += segment.bytes;
    const Offset expected =
        std::max(std::exchange(offsets.begin, segment.offsets.end), archive.offsets().begin);
    VARVE_TRY(check_tiering(partition,
                            expected <= segment.offsets.begin &&
                                segment.offsets.begin <= std::max(expected, log.start_offset()),
                            "an object begins where the history ends, or at the log's start"));
    if (segment.offsets.begin > std::max(expected, deleted())) {
      context_.broker.log(LogLevel::error, "tier_records_missing",
                          {{"folder", folder_},
                           {"begin", as_number(expected)},
                           {"end", as_number(segment.offsets.begin)}});
    }
    if (const auto oldest = oldest_timestamp(*view.log, as_number(segment.offsets.begin),
                                             as_number(segment.offsets.end)))
      times_.add(segment, *oldest);
    (void)update_times(archive);  // the end of the turn tries again
    return uploaded(segment);
  };
  VARVE_TRY(archive.push(log, options));
  return {};
}

Result<void> Uploader::expire(tier::Archive& archive, Offset start) {
  const std::int64_t due =
      due_deletion(context_, folder_, as_number(archive.offsets().begin), as_number(start));
  VARVE_TRY_ASSIGN(const auto keys, archive.expire_prefix(as_offset(due)));
  deleter_.add(keys);
  return {};
}

Result<void> Uploader::update_times(const tier::Archive& archive) {
  VARVE_TRY_ASSIGN(const auto keys, times_.expire(archive.offsets().begin));
  deleter_.add(keys);
  return times_.store_added();
}

}  // namespace varve::inline v0::stream
