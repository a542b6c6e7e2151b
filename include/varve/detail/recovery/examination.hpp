// Examination: the result of reading a whole log (examiner.hpp), which verify, dump and salvage use.
#pragma once

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/recovery/damage.hpp"
#include "varve/detail/recovery/inventory.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/segment/segment_scan.hpp"
#include "varve/detail/store/frame_reader.hpp"
#include "varve/observer.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

struct ExaminedSegment : ScannedSegment {
  bool exists = false;                    // there is a file of that name
  std::optional<SegmentHeader> header{};  // nullopt: it is not a segment of this log
  std::vector<Damage> damage{};           // of durable records
  std::vector<Damage> torn{};             // of the rest

  std::string name() const { return meta.name(); }
};

struct Examination {
  Inventory inventory{};
  Manifest manifest{};  // rebuilt from the segments if there is none to be read
  bool manifest_rebuilt = false;
  std::vector<Damage> damage{};  // that belongs to no segment
  std::vector<Damage> torn{};
  std::vector<ExaminedSegment> segments{};

  bool intact() const noexcept;
};

struct ExamineOptions {
  Progress progress{};
  // Called with every frame, good or bad, until it returns false; and once, without a frame, for a
  // segment that has none to show.
  std::function<bool(const ExaminedSegment&, const Frame*)> visit{};
  // Flushes the files first, and then reads the medium rather than a cache. Changes nothing in
  // them.
  bool settle = false;
};

// Opens an examined segment's file and scans it the same way again.
Result<SegmentScan> scan_again(StorageBackend& storage, LogId log, const ExaminedSegment& segment,
                               ScanOptions options, bool medium);

inline bool Examination::intact() const noexcept {
  return damage.empty() &&
         std::all_of(segments.begin(), segments.end(),
                     [](const ExaminedSegment& segment) { return segment.damage.empty(); });
}

inline Result<SegmentScan> scan_again(StorageBackend& storage, LogId log,
                                      const ExaminedSegment& segment, ScanOptions options,
                                      bool medium) {
  const bool flush = medium && !segment.extent_known;
  VARVE_TRY_ASSIGN(
      const auto file,
      segment.meta.is_compacted()
          ? open_listed(storage, segment.meta, log)
          : SegmentFile::open(storage, segment.name(), flush ? OpenMode::write : OpenMode::read,
                              log, segment.header->id));
  if (flush) VARVE_TRY(file->file->sync());
  if (segment.extent_known) options.stop = segment.meta.end_position;
  if (medium) {
    MediumSource source(*file->file, file->name, segment.file_size);
    return scan_segment(source, *file, segment.file_size, segment.meta.start(), options);
  }
  VARVE_TRY(file->map(segment.file_size, MapMode::read));
  // After the end there may be a hole, and on a full tmpfs even reading one needs space.
  MappedSource source = file->source({std::min(segment.file_size, options.stop)});
  return scan_segment(source, *file, segment.file_size, segment.meta.start(), options);
}

}  // namespace varve::inline v0::detail
