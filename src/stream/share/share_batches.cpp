#include "stream/share/share_batches.hpp"

#include <algorithm>
#include <map>

#include "stream/format/batch.hpp"

namespace varve::inline v0::stream {

ShareOffer make_share_offer(const SharePosition& from, const FetchedPartition& fetched) {
  constexpr std::size_t offered_batches_max = 4096;
  if (fetched.status.code == Errc::offset_out_of_range)
    return {from, std::max(from.offset, fetched.log_start_offset)};
  std::map<std::pair<std::int64_t, std::int64_t>, std::int64_t> first_offsets;
  for (const AbortedTransaction& one : fetched.aborted)
    first_offsets[{one.producer_id, one.marker_offset}] = one.first_offset;
  const auto is_aborted = [&](const BatchHeader& batch) {
    const auto next = first_offsets.lower_bound({batch.producer.id, batch.base_offset});
    return batch.transactional() && next != first_offsets.end() &&
           next->first.first == batch.producer.id && next->second < batch.end_offset();
  };
  ShareOffer offer{from, from.offset};
  for (Bytes rest = fetched.batches; offer.batches.size() < offered_batches_max;) {
    const auto batch = parse_batch_header(rest);
    if (!batch) break;
    rest = rest.subspan(batch->size);
    if (batch->end_offset() <= offer.end) continue;
    if (batch->count > 0 && !batch->control() && !is_aborted(*batch))
      offer.batches.push_back({std::max(batch->base_offset, offer.end), batch->end_offset()});
    offer.end = batch->end_offset();
  }
  return offer;
}

Buffer acquired_batches(Bytes batches, const std::vector<ShareRange>& acquired) {
  Buffer kept;
  auto range = acquired.begin();
  while (const auto batch = parse_batch_header(batches)) {
    while (range != acquired.end() && range->end <= batch->base_offset) ++range;
    if (range == acquired.end()) break;
    if (range->begin < batch->end_offset())
      kept.insert(kept.end(), batches.data(), batches.data() + batch->size);
    batches = batches.subspan(batch->size);
  }
  return kept;
}

std::size_t size_of_batches_below(Bytes batches, std::int64_t end) {
  std::size_t size = 0;
  while (const auto batch = parse_batch_header(batches.subspan(size))) {
    if (batch->base_offset >= end) break;
    size += batch->size;
  }
  return size;
}

}  // namespace varve::inline v0::stream
