// Between fetched batches and the offset ranges that the coordinator of share groups deals in.
#pragma once

#include <vector>

#include "stream/api/partitions.hpp"
#include "stream/api/shares.hpp"

namespace varve::inline v0::stream {

// Offers a fetch that began at `from`, without markers, aborted batches and deleted records.
ShareOffer make_share_offer(const SharePosition& from, const FetchedPartition& fetched);

// The batches that have an offset in `acquired`, which is ascending.
Buffer acquired_batches(Bytes batches, const std::vector<ShareRange>& acquired);

// The bytes of the batches that begin below `end`.
std::size_t size_of_batches_below(Bytes batches, std::int64_t end);

}  // namespace varve::inline v0::stream
