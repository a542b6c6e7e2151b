// Metadata: the decoded contents of the metadata table at one position.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/metadata/records.hpp"

namespace varve::inline v0::cluster {

using Changes = std::vector<KeyValue>;

// What a batch of changes has touched.
struct MetadataDelta {
  std::set<GroupId> groups{};  // also all those of a topic whose record has changed
  std::vector<Uuid> deleted_topics{};
  bool nodes = false;
  bool values = false;
};

// A value: copies share the records, which are immutable.
//
// A topic and its assignments become visible together, even if they arrive in separate batches, as
// they may in the stored log of an imported broker.
class VARVE_EXPORT Metadata {
 public:
  using Assignments = std::vector<std::shared_ptr<const Assignment>>;
  using Visitor = std::function<void(const GroupId&, const Assignment&)>;

  // Nullopt: a record has a format that this build does not know.
  std::optional<MetadataDelta> apply(const Changes& changes, std::uint64_t position);

  std::uint64_t position() const { return position_; }
  const std::optional<ClusterRecord>& cluster() const { return cluster_; }  // none before founding

  std::uint32_t level() const { return level_.level; }  // of the protocol, that all nodes support
  std::uint32_t level_min() const { return cluster_.value_or(ClusterRecord()).level_min; }

  // The pointers are null for what does not exist.
  const std::map<NodeId, NodeRecord>& nodes() const { return nodes_; }
  const NodeRecord* node(NodeId id) const;
  const NodeRecord* node_at(std::string_view address) const;
  const TopicRecord* topic(std::string_view name) const;
  const TopicRecord* topic(const Uuid& id) const;
  const Assignment* assignment(const GroupId& group) const;
  // Whether the topic took the default number of replicas in a cluster that was too small for it.
  bool is_growing(const Uuid& topic) const;

  std::vector<const TopicRecord*> topics() const;  // ordered by name
  std::size_t partition_count() const;
  std::optional<GroupId> find(const TopicPartition& partition) const;  // of a real topic
  // For people: internal groups have the names in varve/cluster/admin.hpp.
  TopicPartition name_of(const GroupId& group) const;
  void for_each_group(const Visitor& visit) const;  // the internal ones first

 private:
  bool apply_topic(const KeyValue& change, MetadataDelta& delta);
  void publish_complete_topics(MetadataDelta& delta);
  std::size_t visible_groups(const Uuid& id, const Assignments& all) const;

  std::uint64_t position_ = 0;
  std::optional<ClusterRecord> cluster_;
  LevelRecord level_{protocol_level_unset};
  std::map<NodeId, NodeRecord> nodes_;
  std::map<std::string, std::shared_ptr<const TopicRecord>, std::less<>> topics_;
  std::map<Uuid, std::shared_ptr<const TopicRecord>> topics_by_id_;
  // By name: records that wait for some of their assignments.
  std::map<std::string, std::shared_ptr<const TopicRecord>, std::less<>> pending_topics_;
  std::map<Uuid, std::shared_ptr<const Assignments>> assignments_;
  std::set<std::string> growing_;  // keys
};
using MetadataPtr = std::shared_ptr<const Metadata>;

// The changes that store or delete a record.
VARVE_EXPORT KeyValue put(const ClusterRecord& cluster);
VARVE_EXPORT KeyValue put(const LevelRecord& level);
VARVE_EXPORT KeyValue put(const NodeRecord& node);
VARVE_EXPORT KeyValue put(const TopicRecord& topic);
VARVE_EXPORT KeyValue put(const GroupId& group, const Assignment& assignment);
// In a new cluster whose nodes have not all reported their release. No node can hold it at the floor.
// The value names that floor, because the key can outlast a raise of the level.
VARVE_EXPORT KeyValue new_cluster_entry();
// See Metadata::is_growing(). The entry has an effect from growth_level on.
inline constexpr std::string_view growing_prefix = "growing/";
inline constexpr std::uint32_t growth_level = 6;
VARVE_EXPORT KeyValue growing_entry(const Uuid& topic);
KeyValue erase(const NodeRecord& node);
Changes erase(const TopicRecord& topic);  // with its assignments

// The table has stored addresses, and Metadata has current ones; see raft::Relocation.
VARVE_EXPORT Changes with_current_addresses(Changes changes, const raft::Relocation& relocation);
VARVE_EXPORT Changes with_stored_addresses(Changes changes, const raft::Relocation& relocation);

// Each node numbers its commands, and their receipts take turns in so many keys.
inline constexpr std::uint64_t receipt_slots = 1024;
std::string receipt_key(NodeId sender, std::uint64_t command);

std::string to_text(const GroupId& group);

}  // namespace varve::inline v0::cluster
