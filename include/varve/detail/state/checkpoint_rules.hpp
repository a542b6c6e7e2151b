// The rules that keep a checkpoint plus the records after it complete. A log with a checkpoint
// starts at or below it, ends at or above it, and is compacted only below it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/state/log_core.hpp"

namespace varve::inline v0::detail {

// Below this offset, compaction may have removed tombstones, or the older values of a record's key.
inline std::uint64_t compacted_end(const LogCore& core) {
  const auto facts = core.current.facts();
  return std::max({core.cleaned.load(), facts->compared_offset,
                   facts->has_prefix() ? facts->prefix_offset : 0});
}

// Whether the log can take a checkpoint at `offset` now. `truncations`: Truncations::count() from
// before the state was written.
inline Result<void> check_checkpoint_offset(const LogCore& core, Offset offset,
                                            std::uint64_t truncations) {
  if (core.failure.happened()) return core.failure.answer();
  const std::string cannot = "cannot store a checkpoint at offset " + std::to_string(offset.value);
  const std::uint64_t start = core.marks.start.load(std::memory_order_acquire);
  const std::uint64_t end =
      core.replicated ? std::max(start, core.visible_end(Visible::committed)) : offset_max.value;
  if (offset.value < start || offset.value > end)
    return range_error(
        cannot + "; choose one from " + std::to_string(start) + " to " + std::to_string(end) +
            (core.replicated ? ", the high watermark" : ""),
        {{start}, {core.replicated ? end : core.marks.end.load(std::memory_order_acquire)}});
  if (const std::uint64_t cut = core.truncations.lowest_since(truncations); cut < offset.value)
    return Error(Errc::offset_out_of_range, cannot + ": the log was truncated at offset " +
                                                std::to_string(cut) + " while it was written");
  const std::uint64_t compacted = compacted_end(core);
  if (offset.value < compacted)
    return Error(Errc::invalid_argument,
                 cannot + ": compaction may have deleted tombstones below offset " +
                     std::to_string(compacted) + "; store it at or above that offset");
  return {};
}

// Whether a checkpoint at `offset` can keep the records from `keep_from` on. One beyond the end
// keeps none. A replica has no such checkpoints.
inline Result<void> check_checkpoint_keeps(const LogCore& core, Offset offset, Offset keep_from) {
  const std::uint64_t first = std::max(keep_from.value, core.marks.start.load());
  const std::uint64_t end = core.marks.end.load();
  if (offset.value <= end || first >= end) return {};
  return Error(Errc::invalid_argument,
               "cannot store a checkpoint at offset " + std::to_string(offset.value) +
                   " and keep the records from offset " + std::to_string(first) +
                   ": the log ends at " + std::to_string(end) +
                   ", and a checkpoint beyond the end drops all records; choose an offset up to "
                   "the end, or leave CheckpointOptions::keep_from unset");
}

// Whether the log may start at `new_start`.
inline Result<void> check_start_keeps_checkpoint(const LogCore& core, Offset new_start) {
  const auto checkpoint = core.checkpoint.get();
  if (!checkpoint || new_start.value <= checkpoint->offset) return {};
  return Error(Errc::invalid_argument,
               "cannot remove the records below offset " + std::to_string(new_start.value) +
                   ": the checkpoint needs those from offset " +
                   std::to_string(checkpoint->offset) + " on; store a later checkpoint instead");
}

// Whether the log may end at `new_end`.
inline Result<void> check_end_keeps_checkpoint(const LogCore& core, Offset new_end) {
  const auto checkpoint = core.checkpoint.get();
  if (!checkpoint || new_end.value >= checkpoint->offset) return {};
  return Error(Errc::invalid_argument,
               "cannot truncate at offset " + std::to_string(new_end.value) +
                   ": the checkpoint includes the records below offset " +
                   std::to_string(checkpoint->offset) + "; store an earlier checkpoint first");
}

// Whether Log::truncate_suffix can end the log there.
inline Result<void> check_new_end(const LogCore& core, std::uint64_t new_end) {
  const std::uint64_t start = core.marks.start.load();
  const std::uint64_t end = core.marks.end.load();
  const std::string cannot = "cannot truncate at offset " + std::to_string(new_end);
  if (core.replicated)
    return Error(
        Errc::invalid_argument,
        "cannot truncate the suffix of a replicated log; its replicator decides where it ends");
  if (new_end < start || new_end > end)
    return range_error(
        cannot + "; choose one from " + std::to_string(start) + " to " + std::to_string(end),
        {{start}, {end}});
  VARVE_TRY(check_end_keeps_checkpoint(core, {new_end}));
  const std::uint64_t cleaned = compacted_end(core);
  if (new_end < cleaned && new_end > start)
    return Error(Errc::invalid_argument,
                 cannot + ": compaction may have deleted older values of the keys below offset " +
                     std::to_string(cleaned) + "; truncate at or above that offset");
  return {};
}

// What a replica's log will be after it was replaced by an image.
struct ImageStart {
  std::uint64_t start_offset = 0;
  std::optional<CheckpointMeta> checkpoint{};
};

// The image's checkpoint wins, because it has just been verified. The replica's own one stays if
// the image's records continue it. The start goes down only to reach the records that the previous
// checkpoint stood for. `compacted_offset`: the end of the image's compacted prefix.
inline ImageStart choose_image_start(const ImageStart& own, bool own_is_damaged,
                                     const ImageStart& image, std::uint64_t compacted_offset) {
  const std::uint64_t start = std::max(own.start_offset, image.start_offset);
  if (image.checkpoint) return {std::min(start, image.checkpoint->offset), image.checkpoint};
  if (!own.checkpoint) return {start, std::nullopt};
  const bool fits = own.checkpoint->offset >= std::max(image.start_offset, compacted_offset);
  const bool has_all_records = image.start_offset == 0;
  if (fits && !(own_is_damaged && has_all_records)) return {start, own.checkpoint};
  return image;
}

}  // namespace varve::inline v0::detail
