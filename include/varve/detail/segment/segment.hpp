// Segment: the frames of a range of offsets in one file, with their Index and metadata.
// SegmentWriter is its append side, and SegmentCursor reads its records.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/index/index.hpp"
#include "varve/detail/segment/segment_file.hpp"
#include "varve/detail/segment/segment_meta.hpp"
#include "varve/detail/segment/segment_scan.hpp"
#include "varve/detail/segment/segment_walk.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// One thread's access to the frames of a mapped segment file. The file must outlive it, and it
// must outlive the readers and walks that it returns.
class SegmentFrames {
 public:
  SegmentFrames(const SegmentFile& file, Position end, const SegmentState& start = {})
      : source_(file.source(end)), reader_(source_, file.header.salt), start_(start) {}
  SegmentFrames(const SegmentFrames&) = delete;
  SegmentFrames& operator=(const SegmentFrames&) = delete;

  // Reads and verifies one frame.
  Result<Frame> read(Position position) const { return reader_.read(position); }
  const FrameReader& reader() const noexcept { return reader_; }

  // Starts at the first frame, and also checks that each frame continues the one before it.
  SegmentWalk walk() const { return {reader_, start_}; }

 private:
  MappedSource source_;
  FrameReader reader_;
  SegmentState start_;
};

// A segment for reading, up to the end that its metadata gives or with a growing end. Copies share
// the mapping, which stays readable after the log has deleted the file. Thread-safe.
class Segment {
 public:
  Segment() = default;  // has no file

  // `file` is mapped at least up to the end of `meta`.
  Segment(const SegmentMeta& meta, std::shared_ptr<const SegmentFile> file, Index index = {})
      : meta_(meta), file_(std::move(file)), index_(std::move(index)) {}

  // The active segment. `file` is mapped as far as it may grow. Of meta(), only the id and the base
  // offset are known, and the end offset is offset_max.
  static Segment growing(std::shared_ptr<const SegmentFile> file, Index index,
                         std::uint64_t base_offset) noexcept {
    const SegmentMeta meta{file->header.id, base_offset, offset_max.value};
    Segment segment(meta, std::move(file), std::move(index));
    segment.growing_ = true;
    return segment;
  }

  // Maps a sealed segment of `log` with its index, and keeps no descriptor. A missing or damaged
  // index is rebuilt in memory, with an entry every `index_interval` bytes. Errors: Errc::corrupt
  // (the file is too short, or is not that segment), Errc::unsupported_format, or the system's.
  static Result<Segment> open(StorageBackend& storage, const SegmentMeta& meta, LogId log,
                              std::uint32_t index_interval) {
    VARVE_TRY_ASSIGN(Segment segment, open_without_index(storage, meta, log));
    if (auto stored = Index::load(storage, {meta.base_offset}, {log, meta.id, meta.end_position}))
      segment.index_ = *std::move(stored);
    else
      VARVE_TRY(segment.rebuild_index(index_interval));
    return segment;
  }

  // The same for a caller that reads from the start.
  static Result<Segment> open_without_index(StorageBackend& storage, const SegmentMeta& meta,
                                            LogId log) {
    VARVE_TRY_ASSIGN(auto file, map_listed(storage, meta, log));
    file->file.reset();  // the mapping stays; descriptors are scarcer
    return Segment(meta, std::move(file));
  }

  const SegmentMeta& meta() const noexcept { return meta_; }
  const std::shared_ptr<const SegmentFile>& file() const noexcept { return file_; }
  const Index& index() const noexcept { return index_; }

  bool is_growing() const noexcept { return growing_; }
  bool faulted() const noexcept { return file_->mapping->faulted(); }

  // No frame reaches beyond this position.
  Position end() const noexcept { return {growing_ ? file_->mapping->size() : meta_.end_position}; }

  // Releases the file and the index.
  void reset() noexcept {
    file_.reset();
    index_ = {};
  }

  // Makes `source` read the bytes up to end(). For a growing segment, the caller then lowers its
  // limit to the file's size.
  void attach(MappedSource& source) const {
    source.assign(*file_->mapping, end(), growing_ ? nullptr : file_->populated.get(), file_->name);
  }

  // The index may be older than the segment's hole.
  bool is_in_hole(const IndexEntry& entry) const noexcept {
    return file_ && entry.position < file_->hole.end.value;
  }

  // See Index::find. The result is a hint: verify the frame that it points to.
  std::optional<IndexEntry> find(Offset offset) const {
    const auto entry = index_.find(offset);
    return entry && is_in_hole(*entry) ? std::nullopt : entry;
  }
  std::optional<IndexEntry> find(Timestamp time) const { return index_.find(time); }

  // Not for a growing segment.
  SegmentFrames frames() const { return {*file_, {meta_.end_position}, meta_.start()}; }

 private:
  // Indexes the frames up to the first damage. Readers find the later ones by walking.
  Result<void> rebuild_index(std::uint32_t interval) {
    auto rebuilt = new_shared<GrowingIndex>(interval);
    MappedSource source = file_->source(end());
    ScanOptions options;
    options.stop = meta_.end_position;
    options.index = rebuilt.get();
    VARVE_TRY(scan_segment(source, *file_, meta_.end_position, meta_.start(), options));
    index_ = Index(std::move(rebuilt));
    return {};
  }

  SegmentMeta meta_;
  std::shared_ptr<const SegmentFile> file_;
  Index index_;
  bool growing_ = false;
};

}  // namespace varve::inline v0::detail
