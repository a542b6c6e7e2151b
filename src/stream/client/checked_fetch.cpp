#include "stream/client/checked_fetch.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "common/missing_offsets.hpp"
#include "stream/base/executor.hpp"
#include "stream/format/batch.hpp"

namespace varve::inline v0::stream {
namespace {

struct CheckedPosition {
  TopicPartition partition;
  std::int64_t offset;
  std::int32_t epoch;
};

// The greatest of `epoch` and those of the batches.
std::int32_t latest_epoch(Bytes batches, std::int32_t epoch) {
  while (const auto header = parse_batch_header(batches)) {
    epoch = std::max(epoch, header->leader_epoch);
    batches = batches.subspan(header->size);
  }
  return epoch;
}

// Whether the position may lie after the end of its epoch.
bool is_in_doubt(const CheckedPosition& at, const FetchedPartition& fetched) {
  if (const auto first = parse_batch_header(fetched.batches)) return first->leader_epoch > at.epoch;
  return fetched.status.code == Errc::offset_out_of_range && at.offset > fetched.high_watermark;
}

void check_fetched(Service& service, const CheckedPosition& at, FetchedPartition fetched,
                   Done<CheckedFetch> done) {
  CheckedFetch result{std::move(fetched)};
  result.epoch = latest_epoch(result.fetched.batches, at.epoch);
  const bool needs_epoch = result.epoch == unknown_epoch && result.fetched.status.ok();
  const bool needs_check = at.epoch != unknown_epoch && is_in_doubt(at, result.fetched);
  if (at.offset == 0 || (!needs_epoch && !needs_check)) return done(std::move(result));
  const auto held = std::make_shared<CheckedFetch>(std::move(result));
  if (needs_epoch) {
    return service.send(ListOffset{at.partition, ListOffset::earliest},
                        [held, done = std::move(done)](const OffsetResult& found) {
                          held->epoch = found.leader_epoch;
                          done(std::move(*held));
                        });
  }
  service.send(EndOfEpoch{at.partition, at.epoch}, [held, at, done = std::move(done)](
                                                       const OffsetResult& end) {
    if (CheckedFetch checked = check_position(at.offset, end); !checked.fetched.status.ok()) {
      held->fetched.drop_batches();
      held->fetched.status = std::move(checked.fetched.status);
      held->epoch = at.epoch;
      held->lost_from = checked.lost_from;
    }
    done(std::move(*held));
  });
}

}  // namespace

CheckedFetch check_position(std::int64_t position, const OffsetResult& epoch_end) {
  CheckedFetch checked;
  // The search may meet damage anywhere in the partition, which must not stop the readers of the rest.
  if (!epoch_end.status.ok() && epoch_end.status.code != Errc::storage_error) {
    checked.fetched.status = {Errc::leader_not_available, epoch_end.status.message};
  } else if (epoch_end.offset >= 0 && epoch_end.offset < position) {
    checked.fetched.status = {Errc::offset_out_of_range,
                              common::lost_offsets(epoch_end.offset, position)};
    checked.lost_from = epoch_end.offset;
  }
  return checked;
}

Cancel fetch_checked(Service& service, FetchRequest request,
                     const std::vector<std::int32_t>& epochs,
                     Done<std::vector<CheckedFetch>> done) {
  std::vector<CheckedPosition> positions;
  positions.reserve(epochs.size());
  for (const FetchPartition& one : request.partitions)
    positions.push_back({one.from, one.offset, epochs[positions.size()]});
  return service.fetch(std::move(request), [&service, positions = std::move(positions),
                                            done = std::move(done)](FetchResult results) mutable {
    const Gather<CheckedFetch> all(results.size(), std::move(done));
    for (std::size_t i = 0; i < results.size(); ++i)
      check_fetched(service, positions[i], std::move(results[i]), all.slot(i));
  });
}

}  // namespace varve::inline v0::stream
