// Promises: what one replica must still have after a restart, whatever the others have.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "raft/protocol/messages.hpp"
#include "varve/replicator.hpp"

namespace varve::sim {

// What a replica showed when its process died.
struct LastSeen {
  Offset high_watermark{};  // 0 after a power loss, because it is never synced
  Offset start{};
  std::optional<Offset> checkpoint{};
  std::uint64_t last_index = 0;  // 0: its members were not those of its last entry
  std::uint64_t last_term = 0;
  raft::Members members{};
};

struct Promises {
  // The entries after `index` may be replaced, unless they are committed.
  void drop_entries_after(std::uint64_t index) {
    entries.erase(entries.upper_bound(index), entries.end());
  }

  void lose_power() {
    if (last_seen) last_seen->high_watermark = {};
  }

  std::uint64_t term = 0;  // the latest in which it has sent a message
  std::uint64_t vote_term = 0;
  std::uint64_t vote = 0;
  // The terms of entries that it has acknowledged, or counted as a leader, by index.
  std::map<std::uint64_t, std::uint64_t> entries{};
  std::uint64_t committed = 0;  // the last of them that it knew to be committed
  ReplicaPoint restart_point{};
  std::uint64_t reader_generation = 0;  // of the names that it knew while its disk was idle
  std::optional<LastSeen> last_seen{};
  // With either, the disk may have another start and checkpoint than the replica shows.
  bool is_replacing = false;  // by a reset or an image
  bool has_failed_checkpoint = false;
};

}  // namespace varve::sim
