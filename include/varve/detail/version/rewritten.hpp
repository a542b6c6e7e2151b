// Rewritten: a segment that takes the place of others, after compaction or a suffix truncation.
#pragma once

#include <memory>
#include <vector>

#include "varve/detail/base/clock.hpp"
#include "varve/detail/manifest/dropped.hpp"
#include "varve/detail/version/version_set.hpp"

namespace varve::inline v0::detail {

// A segment that was written to take the place of others. Its file is durable, under
// compact_name().
struct Rewritten {
  SegmentMeta meta{};
  std::vector<SegmentMeta> replaced{};
  std::unique_ptr<GrowingIndex> index{};
  std::uint64_t compared_offset = 0;  // records below it have superseded those that it lacks
};

// The header of a new compacted segment.
inline SegmentHeader compacted_header(const LogCore& core, std::int64_t created_ms) {
  Environment* const environment = core.options.environment.get();
  SegmentHeader header;
  header.log = core.log;
  header.id = compacted_id | random_bits(environment);
  header.salt = random_bits(environment);
  header.created_ms = created_ms;
  return header;
}

// A compacted segment may still have the name of the file that is to replace it. Renames it, durably.
inline Result<void> free_scratch_name(VersionSet& versions, const SegmentMeta& meta) {
  if (!meta.is_compacted()) return {};
  const LogCore& core = versions.core;
  VARVE_TRY(take_name(*core.storage, compact_name({meta.base_offset}), core.log, meta));
  return versions.sync_names();
}

// Gives a rewritten segment that the manifest lists its name, and deletes those that it replaces.
inline Result<void> put_in_place(VersionSet& versions, const Rewritten& made) {
  const LogCore& core = versions.core;
  const SegmentMeta& meta = made.meta;
  // Renaming over the first original would free it at once.
  const auto vacate = [&] {
    if (!made.replaced.empty()) versions.set_aside()(made.replaced.front().id, meta.name());
  };
  VARVE_TRY_ASSIGN(const bool named, take_name(*core.storage, compact_name({meta.base_offset}),
                                               core.log, meta, vacate));
  if (!named)
    return advised(damage_error(compact_name({meta.base_offset}),
                                "the compacted segment was deleted before it could be renamed"),
                   "; run `varve verify`");
  (void)store_index(*core.storage, *made.index, {meta.base_offset},
                    {core.log, meta.id, meta.end_position});  // optional
  VARVE_TRY(versions.sync_names());
  std::vector<DroppedSegment> old;
  for (const SegmentMeta& one : made.replaced) old.push_back({one.id, one.base_offset});
  return versions.remove_files(old);
}

}  // namespace varve::inline v0::detail
