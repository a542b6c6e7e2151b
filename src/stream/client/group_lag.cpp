#include "stream/client/group_lag.hpp"

#include <algorithm>
#include <utility>
#include <vector>

namespace varve::inline v0::stream {
namespace {

PartitionLag lag_of(const CommittedOffset& committed, const PartitionDescription& partition) {
  if (!partition.status.ok()) return {committed.partition, committed.offset};
  const std::int64_t next = std::max(committed.offset, partition.log_start_offset);
  return {committed.partition, committed.offset, partition.high_watermark,
          std::max<std::int64_t>(partition.high_watermark - next, 0)};
}

}  // namespace

void group_lag(Service& service, std::string group, Done<Listing<PartitionLag>> done) {
  auto describe = [&service, done = std::move(done)](const FetchOffsetsResult& found) {
    if (found.error != Errc::none) return done({found.error});
    DescribePartitions request;
    for (const CommittedOffset& one : found.offsets) request.partitions.push_back(one.partition);
    service.send(std::move(request),
                 [found, done](const std::vector<PartitionDescription>& described) {
                   Listing<PartitionLag> lags;
                   for (std::size_t i = 0; i < described.size(); ++i)
                     lags.items.push_back(lag_of(found.offsets[i], described[i]));
                   done(std::move(lags));
                 });
  };
  service.send(FetchOffsets{.group = std::move(group), .patience = Patience::report},
               std::move(describe));
}

}  // namespace varve::inline v0::stream
