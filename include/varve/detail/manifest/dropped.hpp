// Dropped segments: files that no longer belong to the log, as its manifest says, and how they go.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// The files of at most this many segments are deleted at once. A disk that frees the space of
// hundreds of files stalls flushes meanwhile, and the thread that deletes them works for all logs
// of the process.
constexpr std::size_t removals_max = 16;

// May rename the file of a dropped segment instead of deleting it, and returns whether it did.
using TakeFile = std::function<bool(const DroppedSegment&, const std::string& name)>;

// Whether the file that is named after `base_offset` belongs to a dropped segment. From
// `end_offset` on, where the log continues, a newer segment may have taken the name.
Result<bool> is_dropped(StorageBackend& storage, const Manifest& manifest,
                        std::uint64_t base_offset, std::uint64_t end_offset);

// Removes the files of segments that the manifest says are dropped, also if they are damaged; those
// that are not theirs (any more) stay. Returns which ones are gone, durably. An error: the names of
// other files may not be durable, either.
Result<std::vector<DroppedSegment>> remove_dropped(StorageBackend& storage,
                                                   const Manifest& manifest,
                                                   const std::vector<DroppedSegment>& dropped,
                                                   const TakeFile& take = {});

// Removes the files of all dropped segments that begin where the log ends or after that, whatever
// is in them: the next segments will want their names, and must not be taken for them. The manifest
// forgets those that are gone; that it drops them is durable already. An error: one cannot be
// removed.
Result<void> remove_in_the_way(StorageBackend& storage, Manifest& manifest,
                               std::uint64_t end_offset, const TakeFile& take = {});

// Gives a segment that was written as `written_as` its own name, which what it replaces may have,
// and removes the index of that. False: there is no such file, or it is not this segment. The
// caller syncs the names. `vacate` is called just before the rename.
Result<bool> take_name(StorageBackend& storage, const std::string& written_as, LogId log,
                       const SegmentMeta& meta, const std::function<void()>& vacate = {});

// Turns a missing file into Errc::corrupt, because a segment that the manifest lists must exist.
Error missing_is_damage(const Error& error, const std::string& name);

inline Result<bool> is_dropped(StorageBackend& storage, const Manifest& manifest,
                               std::uint64_t base_offset, std::uint64_t end_offset) {
  const auto& dropped = manifest.dropped;
  const auto named = [&](const DroppedSegment& one) { return one.base_offset == base_offset; };
  if (std::none_of(dropped.begin(), dropped.end(), named)) return false;
  if (base_offset < end_offset) return true;
  const auto opened = SegmentFile::open(storage, segment_name({base_offset}), OpenMode::read,
                                        manifest.log, std::nullopt);
  // A writer that opens the log may have removed it since it was seen.
  if (!opened && (opened.error() == Errc::corrupt || is_missing(opened.error()))) return true;
  if (!opened) return opened.error();
  return std::any_of(dropped.begin(), dropped.end(), [&](const DroppedSegment& one) {
    return named(one) && one.id == (*opened)->header.id;
  });
}

// Whether a file does not even say which segment it is.
inline bool is_unreadable(StorageBackend& storage, const std::string& name) {
  const auto file = storage.open(name, OpenMode::read);
  if (!file) return false;
  std::array<std::byte, segment_header_bytes> block{};
  const auto size = (*file)->read_at({0}, block);
  if (!size) return false;
  const auto header = parse_segment_header(Bytes(block).first(*size), name);
  return !header && header.error() == Errc::corrupt;
}

inline Result<std::vector<DroppedSegment>> remove_files(StorageBackend& storage,
                                                        const Manifest& manifest,
                                                        const std::vector<DroppedSegment>& dropped,
                                                        bool in_the_way, const TakeFile& take) {
  // Before the log's start no segment gets a name any more, so it is the dropped one's.
  const auto goes_too = [&](const DroppedSegment& one, const std::string& name) {
    if (manifest.lists(one.base_offset)) return false;
    return in_the_way || (one.base_offset < manifest.start_offset && is_unreadable(storage, name));
  };
  std::vector<DroppedSegment> gone;
  for (const DroppedSegment& one : dropped) {
    const std::string name = segment_name({one.base_offset});
    auto file = SegmentFile::open(storage, name, OpenMode::read, manifest.log, one.id);
    const bool other = !file && file.error() == Errc::corrupt;
    if (!file && !(other && goes_too(one, name))) {
      // Gone already, or another segment's by now: nothing is left to do. Anything else may pass.
      if (other || is_missing(file.error())) gone.push_back(one);
      continue;
    }
    if (file) file->reset();
    (void)storage.remove(index_name({one.base_offset}));  // may never have been written
    if ((take && take(one, name)) || storage.remove(name)) gone.push_back(one);
  }
  if (gone.empty()) return gone;
  return keep_failure([&]() -> Result<std::vector<DroppedSegment>> {
    VARVE_TRY(storage.sync_names());
    return std::move(gone);
  });
}

inline Result<std::vector<DroppedSegment>> remove_dropped(
    StorageBackend& storage, const Manifest& manifest, const std::vector<DroppedSegment>& dropped,
    const TakeFile& take) {
  return remove_files(storage, manifest, dropped, false, take);
}

inline Result<void> remove_in_the_way(StorageBackend& storage, Manifest& manifest,
                                      std::uint64_t end_offset, const TakeFile& take) {
  std::vector<DroppedSegment> in_the_way;
  for (const DroppedSegment& one : manifest.dropped)
    if (one.base_offset >= end_offset) in_the_way.push_back(one);
  if (in_the_way.empty()) return {};
  VARVE_TRY_ASSIGN(const auto gone, remove_files(storage, manifest, in_the_way, true, take));
  manifest.forget_dropped(gone);
  for (const DroppedSegment& left : manifest.dropped)
    if (left.base_offset >= end_offset && storage.stat(segment_name({left.base_offset})))
      return Error(
          std::make_error_code(std::errc::io_error),
          segment_name({left.base_offset}) +
              ": cannot delete this obsolete segment; check the permissions of the directory");
  return {};
}

inline Error missing_is_damage(const Error& error, const std::string& name) {
  return is_missing(error) ? damage_error(name, "the segment is missing") : error;
}

inline Result<bool> take_name(StorageBackend& storage, const std::string& written_as, LogId log,
                              const SegmentMeta& meta, const std::function<void()>& vacate) {
  auto file = SegmentFile::open(storage, written_as, OpenMode::read, log, meta.id);
  if (!file) {
    if (is_missing(file.error()) || file.error() == Errc::corrupt) return false;
    return file.error();
  }
  file->reset();
  if (vacate) vacate();
  VARVE_TRY(storage.rename(written_as, meta.name()));
  if (auto removed = storage.remove(index_name({meta.base_offset}));
      !removed && !is_missing(removed.error()))
    return removed.error();
  return true;
}

}  // namespace varve::inline v0::detail
