// Plan: the features and the faults that a seed stands for.
#pragma once

#include <array>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "cluster_sim/timeline.hpp"

namespace varve::cluster_sim {

// What a seed must have, instead of drawing it by chance.
inline constexpr std::array switch_names{"archive", "held-level", "queues", "write-caching"};
using Switches = std::set<std::string>;

struct Topic {
  std::string name{};
  int partitions = 1;
  int replicas = 1;
  int write_quorum = 1;  // at its creation, and the least that it ever has
  bool is_compacted = false;
  bool is_tiered = false;
  bool becomes_tiered = false;
  std::int64_t local_bytes = -2;
  std::int64_t retention_bytes = -1;
  std::int64_t retention_ms = -1;
  std::int64_t flush_ms = 0;  // 0: it never has write caching
  bool caches_writes = false;
  bool has_append_times = false;
  int segment_bytes = 16384;
  std::int64_t tombstone_ms = 86'400'000;
  std::map<std::string, std::string> other_config{};  // on which no check depends
  // Of the action set_quorum: what the cluster has confirmed, since when, and the most ever asked.
  int confirmed_quorum = 1;
  Time confirmed_at{};
  int asked_quorum = 1;
};

struct Sizes {
  std::uint32_t journal_bytes = 256u << 10;
  std::uint32_t fetch_bytes_max = 16u << 20;
  std::uint32_t tier_cache_bytes = 1u << 30;
  std::uint32_t threads = 4;
  std::chrono::milliseconds flush_delay = 50ms;
  std::chrono::milliseconds expiration_interval = 5s;
  std::chrono::milliseconds balance_delay = 10s;
  std::chrono::milliseconds election = 1s;
  std::chrono::milliseconds heartbeat = 100ms;
  std::chrono::milliseconds snapshot_spread = 20s;
  std::chrono::milliseconds rebalance_after = 0s;
  std::uint32_t auto_moves_max = 8;
  std::uint64_t auto_move_bytes_per_second = 64u << 20;
};

struct Features {
  int nodes = 1;
  bool is_cluster = false;
  int fragile_node = 0;  // the only one that loses data; 0: none
  bool journal = false;
  bool encryption = false;
  bool compression = false;
  bool store = false;
  bool transactions = false;
  bool consumer_group = false;
  bool share_group = false;
  bool queues = false;          // the share group has a back-off and a dead-letter topic
  bool fetch_sessions = false;  // they also read from followers
  bool trims = false;           // a client deletes old records all the time
  bool self_healing = false;
  bool disk_limit = false;
  bool evicts = false;
  bool archive_faults = false;
  Time sync_latency{};
  Time link_latency{};
  std::vector<Topic> topics{};
  bool write_caching = false;
  Sizes sizes{};
  bool is_light = false;  // for a scenario: few clients, and no checks that read the disks
  bool is_tiny = false;   // clients are twice as fast, and checks of single records are sampled
  std::vector<std::string_view> targets{};  // the events at which Aim strikes; empty: any rare one
  unsigned level_holders = 0;  // a bit for each node, by its number, with auto_upgrade off

  Time paced(Time interval) const { return is_tiny && !queues ? interval / 2 : interval; }
  bool holds_level(int node) const { return (level_holders & (1u << node)) != 0; }
  bool has_share_consumer(int node) const { return share_group && node <= 2; }
  std::string describe() const;
};

enum class Role : std::uint8_t { none, coordinator, leader };

// A step does nothing if its precondition fails, so any part of a plan is a valid plan.
struct Step {
  std::string_view action{};  // see actions.hpp
  int node = 1;
  std::uint64_t seed = 0;  // for its own choices
  Time pause{};            // afterwards
  int number = 0;
  Role role = Role::none;  // the node that has it at that moment replaces `node`
  std::string_view cue{};  // a request of a client, for which the step waits some seconds
};

struct Plan {
  std::uint64_t seed = 0;
  Features features{};
  std::vector<Step> steps{};
  std::uint64_t schedule = 0;  // varies the order of threads
  std::string scenario{};      // after the steps
  std::string_view name{};     // "long", or the operation of a tiny plan
};

// Two or three episodes of faults, with many features at once.
Plan draw_long_plan(std::uint64_t seed, const Switches& switches);
// A small cluster with light traffic, for one of scenarios().
Plan draw_scenario(std::uint64_t seed, std::string name);

inline int pick_number(Random& random, int first, int last) {
  return first + static_cast<int>(random.below(static_cast<unsigned>(last - first + 1)));
}

template <class T>
T pick(Random& random, const std::vector<T>& choices) {
  return choices[random.below(choices.size())];
}

}  // namespace varve::cluster_sim
