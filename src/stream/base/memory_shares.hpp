// How BrokerOptions::memory_bytes is divided. docs/reference/configuration.md has the same table.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "varve/stream/options.hpp"

namespace varve::inline v0::stream {

inline constexpr std::uint64_t broker_memory_bytes_min = 32u << 20;

struct MemoryShare {
  std::uint64_t divisor = 1;
  std::uint64_t mib_max = UINT32_MAX;  // beyond it, memory serves better as page cache

  // In bytes. Options that prepare_options() has not completed give the maximum.
  std::uint64_t of(const BrokerOptions& broker) const {
    const std::uint64_t most = mib_max << 20;
    return broker.memory_bytes == 0 ? most : std::min(broker.memory_bytes / divisor, most);
  }
};

namespace memory_share {

inline constexpr MemoryShare partitions{4};
inline constexpr MemoryShare servers{4};
inline constexpr MemoryShare groups{8, 256};
inline constexpr MemoryShare producers{16, 256};
inline constexpr MemoryShare transactions{32, 256};
inline constexpr MemoryShare replication{16, 256};
inline constexpr MemoryShare forwarding{32, 256};
inline constexpr MemoryShare compaction{32, 64};
// These two set the defaults of `varve serve`.
inline constexpr MemoryShare connections{16};
inline constexpr MemoryShare fetching{64};

}  // namespace memory_share

// Replaces a server's request or response budget, if it is 0, by its share of at most `mib_max`.
// The share is raised to `message_bytes`.
inline void size_server_budget(std::size_t& bytes, const BrokerOptions& broker,
                               std::uint64_t mib_max, std::size_t message_bytes = 0) {
  if (bytes != 0) return;
  const std::uint64_t each = memory_share::servers.of(broker) / 2 / broker.server_count;
  const auto share = std::clamp<std::uint64_t>(each, 1u << 20, mib_max << 20);
  bytes = std::max(static_cast<std::size_t>(share), message_bytes);
}

}  // namespace varve::inline v0::stream
