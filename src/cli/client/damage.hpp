// Asks a partition's leader why a fetch makes no progress. A fetch response has no message, and
// librdkafka retries a storage error silently.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "client.hpp"

namespace varve::cli {

struct Obstacle {
  std::string text{};      // such as "offsets [10, 20) are damaged on disk"
  bool is_damage = false;  // otherwise the partition is offline
  std::int64_t begin = 0;
  std::int64_t end = 0;
};

// For each partition, the first obstacle that ends after its offset in `positions`. Partitions
// whose leader knows of none, or cannot be asked, are left out.
std::map<TopicPartition, Obstacle> find_obstacles(const Client& client,
                                                  const PartitionOffsets& positions);

}  // namespace varve::cli
