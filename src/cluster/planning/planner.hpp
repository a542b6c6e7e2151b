// Planner: the controller's decisions. It turns the metadata and a command into changes, without
// any I/O.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "cluster/metadata/metadata.hpp"
#include "cluster/planning/common_level.hpp"
#include "cluster/planning/placement.hpp"
#include "cluster/planning/replica_limits.hpp"
#include "cluster/protocol/messages.hpp"
#include "stream/topic/topic_settings.hpp"

namespace varve::inline v0::cluster {

// What the controller knows besides the metadata.
struct Observations {
  std::function<bool(NodeId)> is_usable{};  // it is not known to be down, full or slow
  std::function<bool(NodeId)> is_alive{};
  std::function<bool(NodeId)> is_down{};  // false also while that is not known yet
  // The report of a leader that is up, or null.
  std::function<const GroupReport*(const GroupId&)> report{};
  std::function<std::uint64_t()> random{};
  std::function<Uuid()> random_uuid{};
  std::function<std::uint32_t(NodeId)> replicas_max{};  // empty: no limits
  std::function<void(const Status&)> on_full{};         // a command was refused for them
  std::function<bool(NodeId)> is_disk_full{};           // only heal() needs it
  std::function<bool(NodeId)> is_slow{};  // it is not usable, but can take part in a move
  CommonLevel supported{};                // only FinishUpgrade needs it
};

// To be logged once the changes are committed.
struct PlanEvent {
  std::string_view name{};
  std::string topic{};       // an event has a topic, a node or a level
  std::int32_t number = -1;  // the partition, the number of partitions, the node's id or the level
  std::string detail{};
};

struct Plan {
  Changes changes{};
  std::uint32_t result = 0;  // see Outcome
  std::vector<PlanEvent> events{};
};

struct HealingPlan {
  Plan plan{};
  // The groups that must keep a replica on a lost node.
  std::uint32_t without_spare = 0;
  std::uint32_t without_quorum = 0;  // there is no leader, or another replica is down or full
};

// The first configuration of the metadata log, which every founder derives for itself.
VARVE_EXPORT std::vector<Founder> metadata_founders(const std::vector<NodeRecord>& nodes);

// Each object makes one plan. A refusal has a stream::Errc.
class VARVE_EXPORT Planner {
 public:
  Planner(const Metadata& metadata, const stream::BrokerOptions& broker, Observations seen);

  Result<Plan> plan(const Command& command);
  // The first contents of the metadata.
  Plan found(const std::vector<NodeRecord>& nodes);
  static Plan raise_level(std::uint32_t level);
  // Completes moves, takes replicas off draining nodes, and adds those that are missing. A growing
  // topic's moves count as healing, of which `moves_max` may be under way.
  Plan maintain(std::size_t moves_max = SIZE_MAX);
  // These two begin moves until `moves_max` of their kind are under way. Plan::result counts them.
  HealingPlan heal(const NodeIds& lost, std::size_t moves_max);
  Plan balance(std::size_t moves_max);

 private:
  // planner.cpp: nodes.
  Status add(const command::Sync& /*command*/) { return {}; }
  Status add(const command::Register& command);
  Status add(const command::Drain& command);
  Status add(const command::RemoveNode& command);
  Status add(const command::FinishUpgrade& command);

  // planner_topics.cpp
  Status add(const command::CreateTopic& request);
  Status add(const command::DeleteTopic& command);
  Status add(const command::AddPartitions& command);
  Status add(const command::PlacePartitions& command);
  Status add(const command::AlterConfig& command);
  Status add(const command::WriteValues& command);
  Status add(const command::SetStartOffset& command);
  Status check_factor(std::int64_t factor) const;
  Status check_nodes(const NodeIds& nodes) const;
  Status check_quorum(const GroupId& group, std::size_t factor) const;
  void add_group(const GroupId& group, NodeIds replicas, const stream::TopicSettings& settings);

  // planner_moves.cpp
  Status add(const command::Reassign& command);
  Status add(const command::SetReplicas& command);
  Status add(const command::Rebalance& command);
  Status add(const command::RecoverGroup& command);
  Status cancel_move(const GroupId& group);
  void move(const GroupId& group, Assignment next, NodeIds target, std::size_t factor,
            AutoMove cause = AutoMove::none);
  std::optional<NodeIds> replace(NodeIds replicas, const std::function<bool(NodeId)>& is_gone);
  void even_out(const std::vector<GroupId>& groups, std::size_t steps_max, AutoMove cause);
  void replace_down_replicas(const GroupId& group, const Assignment& old);
  bool retire_founders(Assignment& assignment, const GroupReport& report) const;
  static bool retire_survivor(Assignment& assignment, const GroupReport& report);
  void repair(const GroupId& group, const Assignment& old, std::size_t& growths_left);
  std::size_t fitting_factor(const GroupId& group, const Assignment& old);
  bool may_grow(const GroupId& group, const NodeIds& replicas);
  void end_growth(const Uuid& topic);
  void set_quorums(const GroupId& group, Assignment& assignment);
  void set_founders(Assignment& assignment) const;
  std::size_t internal_factor() const;

  // planner_healing.cpp
  bool can_move(const GroupId& group, const NodeIds& nodes) const;
  std::size_t free_moves(AutoMove cause, std::size_t moves_max) const;

  bool is_active(NodeId node) const;
  Placement& placement();

  const Metadata& metadata_;
  const stream::BrokerOptions& broker_;
  const Observations seen_;
  std::map<NodeId, NodeRecord> nodes_;         // with this plan's changes
  std::optional<stream::TopicConfig> config_;  // of the topic that this plan alters
  std::map<std::pair<Uuid, std::uint32_t>, std::pair<std::uint32_t, std::uint32_t>> quorums_;
  std::optional<Placement> placement_;
  ReplicaLimits limits_{metadata_, seen_.replicas_max};
  Plan plan_;
};

// "1,2,3"
std::string to_text(const NodeIds& nodes);

}  // namespace varve::inline v0::cluster
