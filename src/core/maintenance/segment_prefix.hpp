// Copies the first records of a segment into a new file, for Log::truncate_suffix.
#pragma once

#include <cstdint>

#include "varve/detail/compaction/compactor.hpp"
#include "varve/detail/segment/segment_meta.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

// Writes the records of `segment` below `end_offset` to `<base>.compact` as a compacted segment,
// and syncs the file but not its name. `end_offset` is inside the segment. `append_time_ms` is the
// log's. The caller removes the file after an error.
//
// Errors: Errc::corrupt (the records to keep are damaged), Errc::unsupported_format (`end_offset`
// is inside a batch whose codec is missing), or the storage's.
Result<Rewritten> copy_segment_prefix(LogCore& core, const SegmentMeta& segment,
                                      std::uint64_t end_offset, std::int64_t append_time_ms);

}  // namespace varve::inline v0::detail
