#include "cluster/metadata/metadata.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

#include <fmt/format.h>

#include "cluster/metadata/record_format.hpp"
#include "stream/topic/metadata_format.hpp"
#include "varve/cluster/admin.hpp"

namespace varve::inline v0::cluster {
namespace {

constexpr std::string_view cluster_key = "cluster";
constexpr std::string_view level_key = "level";
constexpr std::string_view node_prefix = "node/";
constexpr std::string_view topic_prefix = "topic/";
constexpr std::string_view group_prefix = "group/";

std::string key_of(const NodeRecord& node) { return fmt::format("{}{}", node_prefix, node.id); }
std::string key_of(const TopicRecord& topic) { return std::string(topic_prefix) + topic.name; }
std::string key_of(const GroupId& group) { return std::string(group_prefix) + to_text(group); }

bool apply_node(const KeyValue& change, std::map<NodeId, NodeRecord>& nodes) {
  NodeId id = -1;
  const char* const end = change.key.data() + change.key.size();
  if (std::from_chars(change.key.data() + node_prefix.size(), end, id).ptr != end) return false;
  nodes.erase(id);
  return !change.value || decode_record(*change.value, nodes[id]);
}

bool decode_cluster(std::string_view value, ClusterRecord& cluster) {
  return decode_record(value, cluster) ||
         (decode_extended_record(value, cluster, cluster.level_min) &&
          cluster.level_min <= stream::protocol_level_latest);
}

constexpr std::uint8_t restored_assignment_version = 3;

bool decode_assignment(std::string_view value, GroupId& group, Assignment& assignment) {
  if (decode_record(value, group, assignment)) return true;
  if (value.starts_with(char{restored_assignment_version})) {
    encoding::Decoder in(bytes(value.substr(1)));
    in(group, assignment);
    encoding::small_enum(in, assignment.automatic, AutoMove::balancing);
    in(assignment.restored_end);
    return in.done() && assignment.restored_end >= 0;
  }
  std::uint8_t cause = 0;
  if (!decode_extended_record(value, group, assignment, cause)) return false;
  assignment.automatic = static_cast<AutoMove>(cause);
  return assignment.automatic == AutoMove::healing || assignment.automatic == AutoMove::balancing;
}

// A record that cannot be decoded is left for Metadata::apply() to report.
void translate_addresses(Changes& changes, const auto& translate) {
  for (KeyValue& change : changes) {
    if (!change.value) continue;
    NodeRecord node;
    GroupId group;
    Assignment assignment;
    if (change.key.starts_with(node_prefix) && decode_record(*change.value, node)) {
      node.address = translate(node.address);
      change.value = put(node).value;
    } else if (change.key.starts_with(group_prefix) &&
               decode_assignment(*change.value, group, assignment)) {
      for (Founder& founder : assignment.founders) founder.address = translate(founder.address);
      change.value = put(group, assignment).value;
    }
  }
}

void touch_groups(const TopicRecord& topic, MetadataDelta& delta) {
  for (std::int32_t i = 0; i < topic.partitions; ++i) delta.groups.insert({topic.id, i});
}

template <class Map, class Key>
auto* find_shared(const Map& map, const Key& key) {
  const auto found = map.find(key);
  return found == map.end() ? nullptr : found->second.get();
}

}  // namespace

std::string to_text(const GroupId& group) {
  return fmt::format("{}/{}", stream::to_text(group.topic), group.partition);
}

KeyValue put(const ClusterRecord& cluster) {
  if (cluster.level_min == protocol_level_unset)
    return {std::string(cluster_key), encode_record(cluster)};
  return {std::string(cluster_key), encode_extended_record(cluster, cluster.level_min)};
}
KeyValue put(const LevelRecord& level) { return {std::string(level_key), encode_record(level)}; }

KeyValue new_cluster_entry() {
  return {"new-cluster", encode_record(LevelRecord{stream::protocol_level_floor})};
}

KeyValue growing_entry(const Uuid& topic) {
  return {std::string(growing_prefix) + stream::to_text(topic), encode_record()};
}

KeyValue put(const NodeRecord& node) { return {key_of(node), encode_record(node)}; }
KeyValue put(const TopicRecord& topic) { return {key_of(topic), encode_record(topic)}; }
KeyValue put(const GroupId& group, const Assignment& assignment) {
  if (assignment.restored_end >= 0) {
    encoding::Encoder out;
    out(restored_assignment_version, group, assignment, assignment.automatic,
        assignment.restored_end);
    return {key_of(group), std::string(text(out.take()))};
  }
  if (assignment.automatic == AutoMove::none)
    return {key_of(group), encode_record(group, assignment)};
  return {key_of(group), encode_extended_record(group, assignment, assignment.automatic)};
}

KeyValue erase(const NodeRecord& node) { return {key_of(node)}; }

Changes erase(const TopicRecord& topic) {
  Changes changes{{key_of(topic)}};
  for (std::int32_t i = 0; i < topic.partitions; ++i)
    changes.push_back({key_of(GroupId{topic.id, i})});
  return changes;
}

Changes with_current_addresses(Changes changes, const raft::Relocation& relocation) {
  if (!relocation.empty())
    translate_addresses(changes, [&](const std::string& at) { return relocation.current(at); });
  return changes;
}

Changes with_stored_addresses(Changes changes, const raft::Relocation& relocation) {
  if (!relocation.empty())
    translate_addresses(changes, [&](const std::string& at) { return relocation.stored(at); });
  return changes;
}

std::string receipt_key(NodeId sender, std::uint64_t command) {
  return fmt::format("receipt/{}/{}", sender, command % receipt_slots);
}

std::optional<MetadataDelta> Metadata::apply(const Changes& changes, std::uint64_t position) {
  MetadataDelta delta;
  std::map<Uuid, Assignments> edited;
  for (const KeyValue& change : changes) {
    bool known = true;
    if (change.key == cluster_key) {
      known = change.value && decode_cluster(*change.value, cluster_.emplace());
    } else if (change.key == level_key) {
      known = change.value && decode_record(*change.value, level_) &&
              level_.level <= stream::protocol_level_latest;
    } else if (change.key.starts_with(node_prefix)) {
      known = apply_node(change, nodes_);
      delta.nodes = true;
    } else if (change.key.starts_with(topic_prefix)) {
      known = apply_topic(change, delta);
    } else if (change.key.starts_with(stream::value_prefix)) {
      delta.values = true;
    } else if (change.key.starts_with(growing_prefix)) {
      growing_.erase(change.key);
      if (change.value) growing_.insert(change.key);
    } else if (change.key.starts_with(group_prefix) && change.value) {  // deleted with its topic
      GroupId group;
      auto assignment = std::make_shared<Assignment>();
      if (!decode_assignment(*change.value, group, *assignment) || group.partition < 0)
        return std::nullopt;
      const auto [entry, is_new] = edited.try_emplace(group.topic);
      if (const auto* old = find_shared(assignments_, group.topic); old && is_new)
        entry->second = *old;
      const auto index = static_cast<std::size_t>(group.partition);
      if (index >= entry->second.size()) entry->second.resize(index + 1);
      entry->second[index] = std::move(assignment);
      delta.groups.insert(group);
    }
    if (!known) return std::nullopt;
  }
  for (auto& [id, all] : edited)
    assignments_[id] = std::make_shared<const Assignments>(std::move(all));
  for (const Uuid& id : delta.deleted_topics) assignments_.erase(id);
  publish_complete_topics(delta);
  position_ = position;
  return delta;
}

bool Metadata::apply_topic(const KeyValue& change, MetadataDelta& delta) {
  auto next = std::make_shared<TopicRecord>();
  if (change.value && !decode_record(*change.value, *next)) return false;
  const std::string name = change.key.substr(topic_prefix.size());
  const TopicRecord* old = find_shared(pending_topics_, name);
  if (old == nullptr) old = find_shared(topics_, name);
  // After a reload, a topic may be replaced without a deletion in between.
  if (old != nullptr && old->id != next->id) {
    touch_groups(*old, delta);
    delta.deleted_topics.push_back(old->id);
    topics_by_id_.erase(old->id);
    topics_.erase(name);
    pending_topics_.erase(name);
  }
  if (change.value) pending_topics_[name] = std::move(next);
  return true;
}

void Metadata::publish_complete_topics(MetadataDelta& delta) {
  for (const auto& [name, record] : std::exchange(pending_topics_, {})) {
    const Assignments* const all = find_shared(assignments_, record->id);
    if (all == nullptr ||
        std::find(all->begin(), all->end(), nullptr) - all->begin() < record->partitions) {
      pending_topics_[name] = record;
      continue;
    }
    touch_groups(*record, delta);
    topics_by_id_[record->id] = topics_[name] = record;
  }
}

std::size_t Metadata::visible_groups(const Uuid& id, const Assignments& all) const {
  if (id == Uuid()) return all.size();
  const TopicRecord* const record = topic(id);
  return record == nullptr ? 0 : std::min(all.size(), static_cast<std::size_t>(record->partitions));
}

const NodeRecord* Metadata::node(NodeId id) const {
  const auto found = nodes_.find(id);
  return found == nodes_.end() ? nullptr : &found->second;
}

const NodeRecord* Metadata::node_at(std::string_view address) const {
  for (const auto& [id, record] : nodes_)
    if (record.address == address) return &record;
  return nullptr;
}

const TopicRecord* Metadata::topic(std::string_view name) const {
  return find_shared(topics_, name);
}
const TopicRecord* Metadata::topic(const Uuid& id) const { return find_shared(topics_by_id_, id); }

const Assignment* Metadata::assignment(const GroupId& group) const {
  const Assignments* const all = find_shared(assignments_, group.topic);
  const auto index = static_cast<std::size_t>(group.partition);
  if (all == nullptr || index >= visible_groups(group.topic, *all)) return nullptr;
  return (*all)[index].get();
}

bool Metadata::is_growing(const Uuid& topic) const {
  return !growing_.empty() && growing_.contains(growing_entry(topic).key);
}

std::vector<const TopicRecord*> Metadata::topics() const {
  std::vector<const TopicRecord*> all;
  all.reserve(topics_.size());
  for (const auto& [name, record] : topics_) all.push_back(record.get());
  return all;
}

std::size_t Metadata::partition_count() const {
  std::size_t count = 0;
  for (const auto& [name, record] : topics_) count += static_cast<std::size_t>(record->partitions);
  return count;
}

std::optional<GroupId> Metadata::find(const TopicPartition& partition) const {
  const TopicRecord* const found = topic(partition.topic);
  if (found == nullptr || partition.partition < 0 || partition.partition >= found->partitions)
    return std::nullopt;
  return GroupId{found->id, partition.partition};
}

TopicPartition Metadata::name_of(const GroupId& group) const {
  if (group.is_internal())
    return {std::string(group == metadata_group ? metadata_topic : coordinator_topic), 0};
  const TopicRecord* const found = topic(group.topic);
  return {found != nullptr ? found->name : stream::to_text(group.topic), group.partition};
}

void Metadata::for_each_group(const Visitor& visit) const {
  for (const auto& [id, all] : assignments_)
    for (std::size_t i = 0, end = visible_groups(id, *all); i < end; ++i)
      if ((*all)[i]) visit({id, static_cast<std::int32_t>(i)}, *(*all)[i]);
}

}  // namespace varve::inline v0::cluster
