#include "stream/backup/partition_copy.hpp"

#include <algorithm>
#include <utility>

#include "varve/compress/codecs.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/stream/codec.hpp"

namespace varve::inline v0::stream {
namespace {

// After a forced recovery, the same offsets may have other records.
Result<void> check_has_cut(const PartitionView& view, const BackupPartition& wanted) {
  if (view.log && find_epoch_end(view, wanted.leader_epoch).offset >= wanted.end) return {};
  return Error(backup_state_lost, "its log has become shorter");
}

Result<void> trim_to_cut(const Context& context, const BackupPartition& wanted, Offset start,
                         const std::shared_ptr<StorageBackend>& copy) {
  Options options = backup_log_options();
  options.cipher = context.options.cipher;
  options.environment = context.options.environment;
  VARVE_TRY_ASSIGN(Log log, Log::open(copy, std::move(options)));
  VARVE_TRY(log.truncate_suffix(as_offset(wanted.end)));
  VARVE_TRY(log.truncate_prefix(start));
  VARVE_TRY_ASSIGN(const auto pins, log.pins());
  VARVE_TRY(pin_at_start(log, pins));
  return log.close();
}

}  // namespace

Result<CopyPlan> plan_copy(Volume& volume, const std::string& folder, const PartitionView& view,
                           StorageBackend& to) {
  const auto segments = view.log ? view.log->core().segments() : std::vector<SegmentInfo>();
  // A replica may still rewrite a sealed segment that reaches its high watermark.
  const auto is_final = [&](const SegmentInfo& one) {
    return one.sealed && (!view.replicated || one.offsets.end < as_offset(view.high_watermark));
  };
  bool can_link = false;
  if (const auto last = std::find_if(segments.rbegin(), segments.rend(), is_final);
      last != segments.rend()) {
    VARVE_TRY_ASSIGN(const auto from, volume.open(folder, false));
    const auto shared = from->share(last->file, to);
    if (shared) VARVE_TRY(to.remove(last->file));
    can_link = shared || detail::is_missing(shared.error());  // retention was faster
  }
  CopyPlan plan{{folder}};
  for (const SegmentInfo& one : segments) {
    if (can_link && is_final(one))
      plan.linked.files.insert(one.file);
    else
      plan.copied_bytes += one.bytes;
  }
  return plan;
}

Result<void> write_partition(const Context& context, const PartitionView& view,
                             const BackupPartition& wanted, std::int64_t deleting_below,
                             const std::shared_ptr<StorageBackend>& to) {
  VARVE_TRY(check_has_cut(view, wanted));
  VARVE_TRY_ASSIGN(const SnapshotReport taken, view.log->core().snapshot(*to, part_options(true)));
  const Offset start = std::max(as_offset(wanted.start), taken.offsets.begin);
  if (as_number(start) > std::max(wanted.start, std::min(deleting_below, wanted.end)))
    return Error(backup_state_lost, "records were deleted before they were copied");
  return trim_to_cut(context, wanted, start, to);
}

Result<void> write_archived(const Context& context, const PartitionView& view,
                            const BackupPartition& wanted, const Log& segment,
                            const std::shared_ptr<StorageBackend>& to) {
  if (wanted.hold != 0) VARVE_TRY(check_has_cut(view, wanted));
  VARVE_TRY_ASSIGN(const SnapshotReport taken, segment.snapshot(*to, part_options(false)));
  if (wanted.hold == 0 || taken.offsets.end <= as_offset(wanted.end)) return {};
  return trim_to_cut(context, wanted, taken.offsets.begin, to);
}

SnapshotOptions part_options(bool share, std::optional<OffsetRange> offsets) {
  return {.share = share,
          .time_percent = 100,
          .offsets = offsets,
          .verify = false,
          .epoch = CopyEpoch::next};
}

Options backup_log_options() {
  Options options;
  options.epoch = CopyEpoch::next;
  options.reserve_bytes = 16u << 10;
  options.reuse_segments = false;  // a backup holds no records beyond its end
  options.background = Background::manual;
  options.codecs = compress::all_codecs();
  options.codecs.push_back(batch_codec());
  return options;
}

Result<void> pin_at_start(Log& log, const std::vector<NamedPin>& pins) {
  const Offset start = log.start_offset();
  const bool is_link_outdated = std::ranges::any_of(
      pins, [&](const NamedPin& pin) { return pin.name == archive_pin && pin.offset < start; });
  for (const NamedPin& pin : pins) {
    VARVE_TRY_ASSIGN(const auto present, log.find_pin(pin.name));
    if (is_link_outdated && pin.name.starts_with(archive_pin))
      VARVE_TRY(log.unpin(pin.name));
    else if (!present || present->offset > start)
      VARVE_TRY(log.pin(pin.name, start, {.expire_after = pin.expire_after}));
  }
  return {};
}

}  // namespace varve::inline v0::stream
