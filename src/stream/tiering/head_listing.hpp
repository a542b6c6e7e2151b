// Which objects of a listing belong to a log with a given head.
#pragma once

#include <algorithm>

#include "stream/tiering/archive_head.hpp"
#include "stream/tiering/local_lookup.hpp"

namespace varve::inline v0::stream {

struct HeadListing {
  KnownArchive known;
  std::uint64_t history = 0;  // from which to fork; it may not be listed
  Offset end{};               // of the records that it should have

  // A fork shares the objects up to here, listed or not.
  Offset fork_offset() const { return std::max(end, known.trusted_end); }
};

// `listed` has the newest history. Sends no request.
HeadListing select_head(const tier::Archive& listed, const ArchiveHead& head, Offset local_start);

// Extends the listing over the objects after the head that begin below `until` and have the log's
// records. A single broker announces none, and a backup has an early head. Downloads a few.
Result<void> adopt_objects(HeadListing& listing, const Partition& partition,
                           const PartitionView& view, Offset until);

// The smallest range with all of `offsets` that are in no trusted object.
VARVE_EXPORT OffsetRange unarchived(OffsetRange offsets, const KnownArchive& known);

}  // namespace varve::inline v0::stream
