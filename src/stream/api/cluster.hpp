// The nodes of a cluster, and requests that move replicas between them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "stream/api/common.hpp"
#include "stream/api/health.hpp"
#include "stream/api/topics.hpp"

namespace varve::inline v0::stream {

enum class NodeState : std::uint8_t {
  active,
  draining,        // its replicas are moving to other nodes
  decommissioned,  // it has no replicas and may be shut down
};

constexpr std::string_view to_text(NodeState state) noexcept {
  if (state == NodeState::active) return "active";
  return state == NodeState::draining ? "draining" : "decommissioned";
}

// What a node runs. The defaults stand for a node that has not told it.
struct NodeRelease {
  std::string version{};     // such as "0.6.0"
  std::uint32_t level = 0;   // the latest protocol level that it supports
  bool auto_upgrade = true;  // see cluster::Options
  void fields(auto& io) { io(version, level, auto_upgrade); }
};

struct NodeInfo {
  std::int32_t id = -1;
  std::string address{};  // HOST:PORT of its cluster listener
  std::string rack{};
  std::map<std::string, std::string, std::less<>> endpoints{};  // HOST:PORT by listener name
  NodeState state = NodeState::active;
  bool alive = false;
  std::size_t kept_copies = 0;  // see cluster::NodeDescription
  NodeCondition condition{};
  NodeRelease release{};   // as last told
  std::uint64_t boot = 0;  // random for each of its starts; 0 until it was heard
};

// What one node knows of its cluster. Immutable; a change makes a new one.
struct ClusterView {
  bool ready = false;  // this node has joined and has the metadata
  std::int32_t self = -1;
  std::int32_t controller = -1;
  std::int32_t coordinator = -1;          // of all groups and transactions
  std::vector<NodeInfo> nodes{};          // ordered by id
  std::uint64_t elections = 0;            // that this node has won since it started
  std::vector<TopicMetadata> own_logs{};  // of the coordinator and the metadata, as topics
  std::uint32_t protocol_level = 0;       // that the cluster uses

  const NodeInfo* find(std::int32_t id) const {
    const auto found = std::ranges::find(nodes, id, &NodeInfo::id);
    return found == nodes.end() ? nullptr : &*found;
  }
  NodeCondition own_condition() const {
    const NodeInfo* const own = find(self);
    return own != nullptr ? own->condition : NodeCondition();
  }
};
using ClusterViewPtr = std::shared_ptr<const ClusterView>;

struct ReassignRequest {
  TopicPartition partition{};
  std::vector<std::int32_t> replicas{};  // the first is the preferred leader; empty cancels a move
};

// A partition whose replicas are moving.
struct Reassignment {
  TopicPartition partition{};
  std::vector<std::int32_t> replicas{};  // the current ones and those being added
  std::vector<std::int32_t> adding{};
  std::vector<std::int32_t> removing{};
};

// How many committed records a replica lacks, as its leader last reported; -1 if unknown.
struct ReplicaLag {
  std::int32_t partition = 0;
  std::int32_t node = -1;
  std::int64_t records = -1;
};

// The replicas of the metadata, as their leader sees them. Times are milliseconds since 1970.
struct MetadataQuorum {
  struct Replica {
    std::int32_t node = -1;
    bool votes = false;
    std::int64_t end_offset = -1;
    std::int64_t contact_ms = -1;
    std::uint64_t directory = 0;
    void fields(auto& io) { io(node, votes, end_offset, contact_ms, directory); }
  };
  std::int32_t leader = -1;
  std::int32_t epoch = 0;
  std::int64_t high_watermark = 0;
  std::vector<Replica> replicas{};
  void fields(auto& io) { io(leader, epoch, high_watermark, replicas); }
};

// Adds partitions to a topic on the given nodes.
struct PlacePartitionsRequest {
  std::string topic{};
  std::int32_t total = 0;
  std::vector<std::vector<std::int32_t>> assignments{};  // node ids for each new partition
  bool validate_only = false;
};

}  // namespace varve::inline v0::stream
