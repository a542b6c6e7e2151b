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
inline SegmentHeader compacted_header(LogId log, const Options& options, std::int64_t created_ms) {
  Environment* const environment = options.environment.get();
  SegmentHeader header;
  header.log = log;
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
  std::vector<DroppedSegment> old;
  old.reserve(made.replaced.size());
  for (const SegmentMeta& one : made.replaced)
    old.push_back({.id = one.id, .base_offset = one.base_offset, .used_bytes = one.end_position});
  // Renaming over the first original would free it at once. But after a tail the name must never be
  // missing, because its file tells salvage where the segment before it ends.
  const auto vacate = [&] {
    if (!old.empty() && old.front().base_offset == meta.base_offset &&
        !versions.core.space.has_tail_at(meta.base_offset))
      versions.core.space.take_file(old.front(), meta.name());
  };
  VARVE_TRY_ASSIGN(const bool named, take_name(*core.storage, compact_name({meta.base_offset}),
                                               core.log, meta, vacate));
  if (!named)
    return advised(damage_error(compact_name({meta.base_offset}),
                                "the compacted segment was deleted before it could be renamed"),
                   "; run `varve verify`");
  (void)store_index(*core.storage, *made.index, {meta.base_offset},
                    {core.log, meta.id, meta.end_position});  // optional
  // If the rename has removed the only original, the sync that ends its deletion serves both.
  const bool is_removed = old.size() == 1 && old.front().base_offset == meta.base_offset;
  if (!is_removed) VARVE_TRY(versions.sync_names());
  VARVE_TRY_ASSIGN(const std::size_t gone, versions.remove_files(old));
  if (is_removed && gone == 0) VARVE_TRY(versions.sync_names());
  return {};
}

}  // namespace varve::inline v0::detail
