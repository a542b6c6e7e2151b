// PackedSegment: a verified copy of one segment in memory, as an object.
#pragma once

#include <memory>
#include <vector>

#include "tier/archive/object_format.hpp"

namespace varve::inline v0::tier {

struct PackedSegment {
  ArchivedSegment info{};  // `key` has no prefix
  Body body{};             // borrows from the members below

  std::vector<std::byte> header{};
  std::vector<std::unique_ptr<StorageMapping>> files{};
};

// Packs the records of `segment` from `begin` on. Errors: Errc::corrupt, or those of a snapshot.
Result<PackedSegment> pack_segment(const Log& log, const SegmentInfo& segment, Offset begin,
                                   std::string attachment);

}  // namespace varve::inline v0::tier
