// Finds the tails that suffix truncations have left; see segment/segment_tail.hpp.
#pragma once

#include <cstdint>
#include <vector>

#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/segment/segment_tail.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// A segment that has a tail.
struct TailedSegment {
  SegmentMeta meta{};
  std::uint64_t file_bytes = 0;
};

// A suffix truncation begins an epoch at the end of the segment with the tail, or of its copy. Every
// recovery begins one too, so this raises `manifest.tail_free_epoch` to spare later openings the
// look. The next commit stores that.
inline std::vector<TailedSegment> find_tails(StorageBackend& storage, Manifest& manifest) {
  std::vector<TailedSegment> found;
  if (manifest.replicated) return found;
  const auto sealed_before = [&](std::uint64_t offset) {
    const SegmentMeta* const meta = manifest.segment_up_to(offset - 1);
    return meta != nullptr && meta->sealed && offset - 1 < meta->end_offset ? meta : nullptr;
  };
  bool are_free = true;  // all so far; a file that cannot be read may have a tail
  const auto look_at = [&](const SegmentMeta* meta) {
    if (meta == nullptr) return;
    const auto file = storage.stat(meta->name());
    if (file && file->size <= meta->end_position) return;
    const auto tail = has_tail(storage, *meta, manifest.log);
    are_free = are_free && !tail.value_or(true);
    if (file && tail.value_or(false)) found.push_back({*meta, file->size});
  };
  if (manifest.tail_free_epoch > manifest.epoch()) manifest.tail_free_epoch = 0;
  for (const EpochStart& epoch : manifest.epochs) {
    if (epoch.epoch <= manifest.tail_free_epoch) continue;
    const SegmentMeta* const last = sealed_before(epoch.offset);
    look_at(last);
    if (last != nullptr && last->is_compacted()) look_at(sealed_before(last->base_offset));
    if (are_free) manifest.tail_free_epoch = epoch.epoch;
  }
  return found;
}

}  // namespace varve::inline v0::detail
