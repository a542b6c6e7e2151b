// Plans that create, change and delete topics.
#include <set>
#include <utility>

#include <fmt/format.h>

#include "cluster/planning/planner.hpp"
#include "stream/partition/tiering.hpp"
#include "stream/topic/metadata_format.hpp"
#include "stream/topic/topic_rules.hpp"

namespace varve::inline v0::cluster {

Status Planner::check_factor(std::int64_t factor) const {
  std::int64_t active = 0;
  for (const auto& [id, node] : nodes_) active += is_active(id) ? 1 : 0;
  if (factor >= 1 && factor <= active) return {};
  return {stream::Errc::invalid_replication_factor,
          fmt::format("the replication factor is {}; it must be from 1 to {}, the number of active "
                      "nodes",
                      factor, active)};
}

Status Planner::check_nodes(const NodeIds& nodes) const {
  const auto refuse = [](std::string why) {
    return Status{stream::Errc::invalid_replica_assignment, std::move(why)};
  };
  if (nodes.empty()) return refuse("a partition needs at least one replica");
  std::set<NodeId> listed;
  for (const NodeId id : nodes) {
    if (!nodes_.contains(id)) return refuse(fmt::format("there is no node {}", id));
    if (!listed.insert(id).second) return refuse(fmt::format("node {} is listed twice", id));
    if (!is_active(id))
      return refuse(fmt::format("node {} is {}", id, stream::to_text(nodes_.at(id).state)));
  }
  return {};
}

Status Planner::check_quorum(const GroupId& group, std::size_t factor) const {
  const TopicRecord* const topic = metadata_.topic(group.topic);
  if (topic == nullptr) return {};
  const bool same = metadata_.assignment(group)->factor == factor;
  const Status status = stream::check_cluster_config(topic->config, same ? &topic->config : nullptr,
                                                     broker_, static_cast<std::uint32_t>(factor));
  if (status.ok()) return {};
  return {
      stream::Errc::invalid_replication_factor,
      fmt::format("topic '{}' cannot have {} replicas: {}", topic->name, factor, status.message)};
}

void Planner::add_group(const GroupId& group, NodeIds replicas,
                        const stream::TopicSettings& settings) {
  if (!limits_.admit(group, replicas)) return;
  const auto factor = static_cast<std::uint32_t>(replicas.size());
  Assignment assignment{std::move(replicas), factor, settings.voters, settings.write_quorum};
  set_founders(assignment);
  plan_.changes.push_back(put(group, assignment));
}

Status Planner::add(const command::CreateTopic& request) {
  if (Status status = stream::check_topic_name(request.name); !status.ok()) return status;
  if (metadata_.topic(request.name) != nullptr) return stream::topic_exists(request.name);
  if (Status status = stream::check_not_internal(request.name); !status.ok()) return status;
  TopicRecord topic{request.name, seen_.random_uuid(), request.partitions, request.config};
  std::int64_t factor = request.replicas;
  if (factor == -1)
    factor = std::min(stream::default_replicas, static_cast<std::int64_t>(placement().size()));
  if (topic.partitions == -1)
    topic.partitions = static_cast<std::int32_t>(broker_.default_partitions);
  if (!request.assignments.empty()) {
    topic.partitions = static_cast<std::int32_t>(request.assignments.size());
    factor = std::ssize(request.assignments.front());
  }
  for (const NodeIds& nodes : request.assignments) {
    if (Status status = check_nodes(nodes); !status.ok()) return status;
    if (std::ssize(nodes) == factor) continue;
    return {stream::Errc::invalid_replica_assignment,
            "all partitions of a new topic must have the same number of replicas"};
  }
  Status status =
      stream::check_partition_count(topic.partitions, 0, metadata_.partition_count(), broker_);
  if (status.ok()) status = check_factor(factor);
  if (!status.ok()) return status;
  const auto settings =
      stream::accept_config(topic.config, {}, broker_, static_cast<std::uint32_t>(factor));
  if (!settings) return stream::to_status(settings.error());
  status = stream::check_cluster_config(topic.config, nullptr, broker_,
                                        static_cast<std::uint32_t>(factor));
  if (!status.ok()) return status;
  plan_.result = static_cast<std::uint32_t>(factor);

  if (request.replicas == -1 && request.assignments.empty() && factor < stream::default_replicas &&
      metadata_.level() >= growth_level)
    plan_.changes.push_back(growing_entry(topic.id));
  plan_.changes.push_back(put(topic));
  for (std::int32_t i = 0; i < topic.partitions && limits_.refusal().ok(); ++i) {
    add_group({topic.id, i},
              request.assignments.empty() ? placement().place(static_cast<std::size_t>(factor))
                                          : request.assignments[static_cast<std::size_t>(i)],
              *settings);
  }
  plan_.events.push_back({"topic_created", topic.name, topic.partitions});
  if (request.validate_only) plan_ = {.result = plan_.result};
  return {};
}

Status Planner::add(const command::DeleteTopic& command) {
  const TopicRecord* const topic = metadata_.topic(command.name);
  if (topic == nullptr) return stream::unknown_topic(command.name);
  plan_.changes = erase(*topic);
  end_growth(topic->id);
  // A topic may have objects without the setting: from a default that was not stored with it, or
  // from before a restore.
  if (broker_.tier.store || stream::is_tiered(topic->config)) {
    std::vector<stream::PartitionMetadata> partitions(static_cast<std::size_t>(topic->partitions));
    plan_.changes.push_back(
        stream::tier_erasure({topic->name, topic->id, std::move(partitions), topic->config}));
  }
  plan_.events.push_back({"topic_deleted", topic->name});
  return {};
}

Status Planner::add(const command::AddPartitions& command) {
  return add(command::PlacePartitions{command.name, command.total, {}, command.validate_only});
}

Status Planner::add(const command::PlacePartitions& command) {
  const TopicRecord* const old = metadata_.topic(command.topic);
  if (old == nullptr) return stream::unknown_topic(command.topic);
  const std::uint32_t factor = metadata_.assignment({old->id, 0})->factor;
  Status status =
      stream::check_partition_count(command.total, static_cast<std::size_t>(old->partitions),
                                    metadata_.partition_count(), broker_);
  if (status.ok()) status = check_factor(factor);
  if (!status.ok()) return status;
  const std::vector<NodeIds>& given = command.assignments;
  for (const NodeIds& nodes : given) {
    if (status = check_nodes(nodes); !status.ok()) return status;
    if (nodes.size() == factor && std::ssize(given) == command.total - old->partitions) continue;
    return {stream::Errc::invalid_replica_assignment,
            fmt::format("assign {} replicas to each of the {} new partitions", factor,
                        command.total - old->partitions)};
  }
  const auto settings = stream::resolve_settings(old->config, broker_, factor);
  if (!settings) return stream::to_status(settings.error());
  plan_.changes.push_back(put(TopicRecord{old->name, old->id, command.total, old->config}));
  for (std::int32_t i = old->partitions; i < command.total && limits_.refusal().ok(); ++i)
    add_group({old->id, i},
              given.empty() ? placement().place(factor)
                            : given[static_cast<std::size_t>(i - old->partitions)],
              *settings);
  if (command.validate_only) plan_ = {};
  return {};
}

Status Planner::add(const command::AlterConfig& command) {
  const TopicRecord* const old = metadata_.topic(command.topic);
  if (old == nullptr) return stream::unknown_topic(command.topic);
  auto config = stream::apply_changes(old->config, command, broker_);
  if (!config) return stream::to_status(config.error());
  std::uint32_t factor = metadata_.assignment({old->id, 0})->factor;
  for (std::int32_t i = 1; i < old->partitions; ++i)
    factor = std::min(factor, metadata_.assignment({old->id, i})->factor);
  if (auto accepted = stream::accept_config(*config, old->config, broker_, factor); !accepted)
    return stream::to_status(accepted.error());
  Status status = stream::check_cluster_config(*config, &old->config, broker_, factor);
  if (!status.ok()) return status;
  if (command.validate_only) return {};

  config_ = *config;
  plan_.changes.push_back(put(TopicRecord{old->name, old->id, old->partitions, *config}));
  for (GroupId group{old->id, 0}; group.partition < old->partitions; ++group.partition) {
    const Assignment& before = *metadata_.assignment(group);
    Assignment next = before;
    set_quorums(group, next);
    if (next.voters != before.voters) {
      move(group, before, before.replicas, before.factor);  // so that its progress can be seen
    } else if (next.write_quorum != before.write_quorum) {
      plan_.changes.push_back(put(group, next));
    }
  }
  return {};
}

Status Planner::add(const command::WriteValues& command) {
  plan_.changes = command.changes;
  return stream::prepare_values(command.space, plan_.changes);
}

Status Planner::add(const command::SetStartOffset& command) {
  const Assignment* const old = metadata_.assignment(command.group);
  if (old == nullptr || command.group.is_internal())
    return {stream::Errc::unknown_topic_or_partition, "the topic was deleted"};
  if (command.offset <= old->start_offset) return {};
  Assignment next = *old;
  next.start_offset = command.offset;
  plan_.changes.push_back(put(command.group, next));
  return {};
}

}  // namespace varve::inline v0::cluster
