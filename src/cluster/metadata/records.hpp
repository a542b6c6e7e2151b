// The records of the cluster's metadata, and those that each node stores for itself.
#pragma once

#include <algorithm>
#include <array>
#include <compare>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "raft/node/relocation.hpp"
#include "stream/api/cluster.hpp"
#include "stream/api/topics.hpp"
#include "stream/base/executor.hpp"
#include "stream/base/protocol_level.hpp"

namespace varve::inline v0::cluster {

using stream::Clock;
using stream::Done;
using stream::Health;
using stream::KeyValue;
using stream::Millis;
using stream::NodeCondition;
using stream::NodeState;
using stream::Status;
using stream::TopicPartition;
using stream::Uuid;

using NodeId = std::int32_t;
using NodeIds = std::vector<NodeId>;

inline bool contains(const NodeIds& nodes, NodeId node) {
  return std::find(nodes.begin(), nodes.end(), node) != nodes.end();
}

// A Raft group: a partition or, without a topic, one of the cluster's own logs.
struct GroupId {
  Uuid topic{};
  std::int32_t partition = 0;

  bool is_internal() const { return topic == Uuid(); }
  friend auto operator<=>(const GroupId&, const GroupId&) = default;
};
inline constexpr GroupId metadata_group{{}, 0};
inline constexpr GroupId coordinator_group{{}, 1};

// The level of metadata that stores none.
inline constexpr std::uint32_t protocol_level_unset = 1;

struct ClusterRecord {
  NodeId next_node = 1;  // ids are not reused
  // A node below this protocol level stops when it reads the record, also if it is the controller.
  std::uint32_t level_min = protocol_level_unset;
};

// The cluster's protocol level. Metadata without this record has level 1.
struct LevelRecord {
  std::uint32_t level = 0;
};

struct NodeRecord {
  NodeId id = -1;
  std::string address{};
  std::uint64_t directory = 0;  // random; another one at the same address means a wiped disk
  std::string rack{};
  NodeState state = NodeState::active;
};

struct TopicRecord {
  std::string name{};
  Uuid id{};
  std::int32_t partitions = 0;
  stream::TopicConfig config{};
};

// A member in the first configuration of a group.
struct Founder {
  std::uint64_t member = 0;  // its Raft id
  std::string address{};
  std::uint64_t directory = 0;  // only this directory may use that id; 0: it has been used
  bool votes = true;
};

// Why the controller has begun a move that no operator asked for.
enum class AutoMove : std::uint8_t { none, healing, balancing };

// Where a group should be. Only the group itself knows where it is.
struct Assignment {
  NodeIds replicas{};        // the preferred leader, the other voters, then the standbys
  std::uint32_t factor = 0;  // how many there should be
  std::uint32_t voters = 0;
  std::uint32_t write_quorum = 0;
  std::uint64_t version = 0;  // grows when the wanted members or their roles change

  // Set from a change of `replicas` until the leader reports that the group matches.
  bool moving = false;
  NodeIds leaving{};   // they keep their copies until then
  NodeIds previous{};  // what a cancellation restores
  std::uint32_t previous_factor = 0;

  std::vector<Founder> founders{};  // emptied once the group is known to exist

  // Forced recoveries so far. In the last one, all replicas but the survivor's were discarded.
  std::uint32_t generation = 0;
  NodeId survivor = -1;         // cleared once the group has a second voter again
  bool restarts_empty = false;  // no copy was left, so the survivor creates an empty one

  std::int64_t start_offset = 0;  // from DeleteRecords

  AutoMove automatic = AutoMove::none;  // only while `moving`

  // If a declared restore has begun this generation, the end of the survivor's log; otherwise -1.
  std::int64_t restored_end = -1;

  // Whether the leader has reported that the group has more than one voter.
  bool has_several_voters() const {
    return voters > 1 && !moving && founders.empty() && survivor < 0;
  }
  bool has_host(NodeId node) const { return contains(replicas, node) || contains(leaving, node); }
  NodeIds hosts() const {
    NodeIds all = replicas;
    all.insert(all.end(), leaving.begin(), leaving.end());
    return all;
  }
  bool votes(NodeId node) const {
    const auto found = std::find(replicas.begin(), replicas.end(), node);
    return found != replicas.end() && found - replicas.begin() < std::int64_t{voters};
  }
};

// Lets the controller recognize a command that is sent again.
struct Receipt {
  std::uint64_t command = 0;
  std::uint32_t result = 0;
};

// Who a directory is.
struct Identity {
  std::uint64_t directory = 0;
  // The rest is empty until the node has founded or joined a cluster.
  Uuid cluster{};
  std::string name{};
  std::string address{};
  NodeId node = -1;
  std::uint32_t generation = 0;        // of the metadata: its forced recoveries
  std::vector<NodeRecord> founders{};  // if this node is one of them
  bool founding = false;               // it may still create the metadata log
  bool importing = false;
  bool removed = false;

  // Set once the cluster has moved. The addresses above are the current ones.
  raft::Relocation relocation{};
  std::vector<std::string> last_move{};  // both lists of the last readdress(), to detect a repeat

  bool is_member() const { return node >= 0; }
};

// A replica whose folder may exist on this node. It is stored before the folder is created.
struct LocalReplica {
  GroupId group{};
  std::string topic{};
  std::uint32_t generation = 0;
  std::uint32_t metadata_generation = 0;
  // It has been a member. With an empty folder it must not be a founder again.
  bool has_begun = false;
};

// Why a node no longer uses a replica's files. The numbers are stored.
enum class RetireReason : std::uint8_t {
  empty,       // it was never a member, or is an unfinished copy
  deleted,     // with its topic
  moved,       // the group is complete without it
  rebuilt,     // a leader has confirmed that it does without it
  restored,    // a declared restore has chosen another copy
  skipped,     // its log ends before the leader's begins
  unarchived,  // a listing lacks records that the leader takes for archived
  archived,    // the archive was found to have all of its records, and more
  diverged,    // it has committed records that its leader lacks, or may have
  not_chosen,  // by a forced recovery
  unlisted,    // by metadata that may have lost entries
};

constexpr std::string_view reason_name(RetireReason reason) {
  constexpr std::array names{"empty",    "deleted",    "moved",      "rebuilt",
                             "restored", "skipped",    "unarchived", "archived",
                             "diverged", "not_chosen", "unlisted"};
  return names.at(static_cast<std::size_t>(reason));
}

// A replica that is set aside until it is known to be redundant.
struct RetiredReplica {
  std::string folder{};
  LocalReplica replica{};
  RetireReason reason = RetireReason::empty;
  // For a copy of a replica that goes on: its high watermark, and the end of the records it dropped.
  std::int64_t committed = INT64_MAX;
  std::int64_t end = INT64_MAX;
};

}  // namespace varve::inline v0::cluster
