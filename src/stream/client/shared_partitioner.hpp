// SharedPartitioner: calls an application's Partitioner from one thread at a time.
#pragma once

#include <cstdint>
#include <mutex>
#include <string>
#include <utility>

#include "stream/api/topics.hpp"
#include "varve/stream/partitioner.hpp"

namespace varve::inline v0::stream {

class SharedPartitioner {
 public:
  // An empty `partitioner` means key_hash().
  explicit SharedPartitioner(Partitioner partitioner)
      : partitioner_(partitioner ? std::move(partitioner) : key_hash()) {}

  Result<std::int32_t> choose(const Record& record, const TopicMetadata& topic) {
    const auto count = static_cast<std::uint32_t>(topic.partitions.size());
    const std::lock_guard lock(mutex_);
    const std::uint32_t partition = partitioner_(record, count);
    if (partition < count) return static_cast<std::int32_t>(partition);
    return Error(Errc::unknown_topic_or_partition, "the partitioner chose partition " +
                                                       std::to_string(partition) + " of " +
                                                       std::to_string(count));
  }

 private:
  std::mutex mutex_;
  const Partitioner partitioner_;
};

}  // namespace varve::inline v0::stream
