// What stays of the segment that holds a log's new end or start. Readers and hard-linked snapshots
// share its file, so nothing in it is overwritten.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "varve/detail/segment/segment.hpp"
#include "varve/detail/segment/segment_meta.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/detail/version/rewritten.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

// The last frame that keeps records is copied, and those before it stay where they are. A short
// prefix is copied entirely. If a frame ends at the new end and the log has no journal's lease, the
// segment is only shortened.
struct SegmentPrefix {
  std::optional<Rewritten> shortened{};  // the same segment and file with an earlier end
  std::optional<Rewritten> copy{};       // a compacted segment after it
  // `shortened` is small, and has a new file without the tail. The commit does not depend on it.
  bool has_new_file = false;

  std::vector<SegmentMeta> segments() const {
    std::vector<SegmentMeta> all;
    if (shortened) all.push_back(shortened->meta);
    if (copy) all.push_back(copy->meta);
    return all;
  }

  // The file that was written, if any.
  std::optional<std::string> scratch_name() const {
    if (!copy && !has_new_file) return std::nullopt;
    return compact_name({(copy ? copy : shortened)->meta.base_offset});
  }
};

// How much a suffix truncation may copy.
enum class Copying : std::uint8_t {
  short_prefix,  // see ReusePolicy::in_place_bytes_min
  last_frame,
  nothing,  // the segment keeps the rest of that frame, or all of its records if the result is empty
};

// `end_offset` is inside `segment`, and `index` is its index unless that is in a file.
// `append_time_ms` is the log's. Syncs the copy but not its name, which is `<base>.compact`.
//
// Errors: Errc::corrupt (the records to keep are damaged), Errc::unsupported_format (`end_offset`
// is inside a batch whose codec is missing), or the storage's.
Result<SegmentPrefix> keep_segment_prefix(LogCore& core, const SegmentMeta& segment,
                                          const std::optional<Index>& index,
                                          std::uint64_t end_offset, std::int64_t append_time_ms,
                                          Copying copying);

// Durably writes the sealed `segment` without its records below `start`, which is inside it, to
// `<base>.compact` in `to`. The copy begins at `start`, or with the whole frame that holds it if that
// came from Log::submit, or if `options` lack its codec or key. Nullopt: nothing can be left out.
// `is_replica`: every entry that stays is unchanged, so the copy can still serve other replicas.
Result<std::optional<Rewritten>> copy_without_head(StorageBackend& storage, LogId log,
                                                   const Options& options,
                                                   const SegmentMeta& segment, std::uint64_t start,
                                                   StorageBackend& to, LogId to_log,
                                                   bool is_replica = false);

// The frames of a sealed segment that lie wholly below the log's start.
struct TrimmedHead {
  FrameHeader begin{};  // of the segment's first frame
  GapBody next{};
  Position end{};
};

// `start` is inside the segment. Errors: Errc::corrupt, or the storage's.
Result<TrimmedHead> find_trimmed_head(const Segment& segment, std::uint64_t start);

// Turns those frames into a hole, which needs no free space. The start is durable. Returns false if
// the file has another link, descriptor or mapping. It may be repeated, and must be after a crash.
Result<bool> punch_head(StorageBackend& storage, LogId log, const SegmentMeta& segment,
                        const TrimmedHead& head);

// Once the manifest lists the shortened segment: writes its index, and renames its new file or tells
// DiskSpace of its tail. Does not sync the name.
Result<void> finish_shortened(LogCore& core, const SegmentPrefix& prefix);

}  // namespace varve::inline v0::detail
