// Questions about many partitions at once, some in varve's tagged fields of ListOffsets. A broker that
// does not know those, fails or cannot be reached gives no answer.
#pragma once

#include <cstdint>
#include <map>

#include "client.hpp"
#include "varve/types.hpp"

namespace varve::cli {

std::map<std::string, std::int32_t> partition_counts_of(const Client& client,
                                                        const std::vector<std::string>& topics);

// As Client::offsets_at(), for each partition that has answered.
PartitionOffsets offsets_from_leaders(const Client& client, const PartitionOffsets& partitions,
                                      std::int64_t time, bool committed);

// The offsets that can hold the timestamps in [from, until).
class TimeRangePlan {
 public:
  // Asks about each partition from its offset in `begin` on.
  TimeRangePlan(const Client& client, const PartitionOffsets& begin, Timestamp from,
                Timestamp until);

  bool contains(Timestamp time) const { return time >= from_ && time < until_; }
  // The first offset at or after `offset` that is not known to be outside the range.
  std::int64_t next(const TopicPartition& id, std::int64_t offset) const;

 private:
  Timestamp from_;
  Timestamp until_;
  std::map<TopicPartition, std::map<std::int64_t, std::int64_t>> skipped_;  // from end to begin
};

}  // namespace varve::cli
