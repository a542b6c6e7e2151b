// varve partition list, reassign, replicate, rebalance and recover.
#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "admin_request.hpp"
#include "cli/deletion.hpp"
#include "cli/parse.hpp"
#include "commands.hpp"
#include "stream/topic/quorum_preset.hpp"

namespace varve::cli {
namespace {

struct PartitionRequest {
  std::string topic{};
  std::uint64_t partition = 0;
  std::uint64_t replicas = 0;
  std::vector<std::int32_t> nodes{};
  bool internal = false;
  bool under_replicated = false;
  bool moving = false;
  bool cancel = false;
  bool wait = false;
  bool yes = false;
  bool dry_run = false;
};

Result<std::vector<std::int32_t>> parse_node_ids(std::string text) {
  std::ranges::replace_if(
      text, [](char c) { return c == ',' || c == '[' || c == ']'; }, ' ');
  std::vector<std::int32_t> ids;
  for (std::size_t at = 0; (at = text.find_first_not_of(' ', at)) != std::string::npos;) {
    const std::string word = text.substr(at, text.find(' ', at) - at);
    at += word.size();
    const auto id = parse_count(word, 0, INT32_MAX);
    if (!id) return bad_value(word, "is not a node id; see 'varve node list'");
    ids.push_back(static_cast<std::int32_t>(*id));
  }
  if (ids.empty()) return bad_value(text, "names no node");
  return ids;
}

Json partition_row(const cluster::PartitionDescription& partition) {
  const auto nodes = [&](bool cluster::ReplicaDescription::*wanted) {
    Json ids = Json::array();
    for (const cluster::ReplicaDescription& replica : partition.replicas)
      if (wanted == nullptr || replica.*wanted) ids.push_back(replica.node);
    return ids;
  };
  Json lag = Json::array();
  for (const cluster::ReplicaDescription& replica : partition.replicas)
    lag.push_back(replica.lag_records < 0 ? Json() : Json(replica.lag_records));
  return {
      {"topic", partition.topic},
      {"partition", partition.partition},
      {"leader", node_json(partition.leader)},
      {"epoch", partition.leader_epoch},
      {"replication_factor", partition.replication_factor},
      {"write_quorum", partition.write_quorum},
      {"read_quorum", stream::read_quorum_of(partition.replication_factor, partition.write_quorum)},
      {"replicas", nodes(nullptr)},
      {"voters", nodes(&cluster::ReplicaDescription::votes)},
      {"in_sync", nodes(&cluster::ReplicaDescription::in_sync)},
      {"lag", lag},
      {"moving", partition.moving},
      {"adding", nodes(&cluster::ReplicaDescription::adding)},
      {"removing", nodes(&cluster::ReplicaDescription::removing)}};
}

Result<void> list_partitions(const cluster::Admin& admin, const PartitionRequest& request,
                             Report& report) {
  const auto partitions = admin.partitions(request.topic);
  if (!partitions) return partitions.error();
  // A problem of the cluster's own logs must not be hidden from someone who looks for problems.
  const bool shows_internal =
      request.internal || request.under_replicated || request.moving || !request.topic.empty();
  Json rows = Json::array();
  for (const cluster::PartitionDescription& one : *partitions) {
    const bool is_internal =
        one.topic == cluster::coordinator_topic || one.topic == cluster::metadata_topic;
    const auto in_sync = std::ranges::count_if(one.replicas, &cluster::ReplicaDescription::in_sync);
    if ((is_internal && !shows_internal) || (request.moving && !one.moving) ||
        (request.under_replicated && one.leader >= 0 && in_sync >= one.replication_factor))
      continue;
    rows.push_back(partition_row(one));
  }
  report.list(rows, {"topic", "partition", "leader", "epoch", "write_quorum", "replicas", "in_sync",
                     "lag", "adding", "removing"});
  return {};
}

Result<void> preview_reassignment(const cluster::Admin& admin, const PartitionRequest& request,
                                  std::int32_t index, Report& report) {
  const auto partitions = admin.partitions(request.topic);
  if (!partitions) return partitions.error();
  const auto found =
      std::ranges::find(*partitions, index, &cluster::PartitionDescription::partition);
  if (found == partitions->end())
    return broker_error(fmt::format("topic '{}' has no partition {}; see 'varve partition list'",
                                    request.topic, index));
  std::vector<std::int32_t> removing;
  for (const cluster::ReplicaDescription& replica : found->replicas)
    if (request.cancel ? replica.adding : std::ranges::count(request.nodes, replica.node) == 0)
      removing.push_back(replica.node);
  report.preview({{"topic", json_of(request.topic)}, {"partition", index}, {"removing", removing}},
                 removing.empty()
                     ? "delete no replica"
                     : fmt::format("delete the replicas on nodes {}", fmt::join(removing, ",")));
  return {};
}

Result<void> preview_replication(const cluster::Admin& admin, const PartitionRequest& request,
                                 Report& report) {
  const auto partitions = admin.partitions(request.topic);
  if (!partitions) return partitions.error();
  std::uint64_t surplus = 0;
  for (const cluster::PartitionDescription& one : *partitions)
    if (one.replicas.size() > request.replicas) surplus += one.replicas.size() - request.replicas;
  report.preview({{"topic", json_of(request.topic)}, {"replication_factor", request.replicas}},
                 fmt::format("delete {} of {}", counted(surplus, "replica"), request.topic));
  return {};
}

Result<void> reassign_replicas(const cluster::Admin& admin, const PartitionRequest& request,
                               Report& report) {
  if (!request.cancel && request.nodes.empty())
    return Error(Errc::invalid_argument, "give the nodes with --to, or use --cancel");
  const auto index = static_cast<std::int32_t>(request.partition);
  const std::string target = request.cancel
                                 ? "its previous nodes"
                                 : fmt::format("nodes {}", fmt::join(request.nodes, ","));
  announce(request.dry_run,
           fmt::format("move partition {} of topic '{}' to {}, and delete its other replicas",
                       index, request.topic, target));
  if (request.dry_run) return preview_reassignment(admin, request, index, report);
  VARVE_CLI_TRY(request.cancel ? admin.cancel_reassignment(request.topic, index)
                               : admin.reassign(request.topic, index, request.nodes));
  report.item(
      {{"topic", json_of(request.topic)}, {"partition", index}, {"cancelled", request.cancel}},
      fmt::format("moving partition {} of {}{}", index, request.topic,
                  request.cancel ? " back" : ""));
  return {};
}

Result<void> replicate_topic(const cluster::Admin& admin, const PartitionRequest& request,
                             Report& report) {
  announce(request.dry_run,
           fmt::format("keep {} of each partition of topic '{}', and delete any others",
                       counted(request.replicas, "replica"), request.topic));
  if (request.dry_run) return preview_replication(admin, request, report);
  VARVE_CLI_TRY(admin.set_replicas(request.topic, static_cast<std::uint32_t>(request.replicas)));
  report.item({{"topic", json_of(request.topic)}, {"replication_factor", request.replicas}},
              fmt::format("changing {} to {} replicas", request.topic, request.replicas));
  return {};
}

Result<void> rebalance_replicas(const cluster::Admin& admin, const PartitionRequest& /*request*/,
                                Report& report) {
  const Result<std::uint32_t> changed = admin.rebalance();
  if (!changed) return changed.error();
  report.item({{"changed", *changed}}, fmt::format("partitions that change: {}", *changed));
  return {};
}

Result<void> recover_partitions(const cluster::Admin& admin, const PartitionRequest& request,
                                Report& report) {
  const bool dry_run = request.dry_run || !request.yes;
  announce(dry_run,
           "restart each partition that has lost a majority from its best replica; records that "
           "this replica lacks are lost");
  const auto lost = admin.recover_partitions(dry_run);
  if (!lost) return lost.error();
  Json rows = Json::array();
  for (const cluster::PartitionRecovery& one : *lost)
    rows.push_back({{"topic", one.topic},
                    {"partition", one.partition},
                    {"survivor", node_json(one.survivor)},
                    {"recovered", !dry_run}});
  report.list(rows, {"topic", "partition", "survivor"});
  if (dry_run && !rows.empty() && !report.json())
    report.line("\nnothing was changed; with --yes, a partition without a survivor starts empty");
  const auto all = admin.describe();
  if (dry_run && all && all->leaderless > rows.size() && !report.json())
    report.line(
        "more partitions lack a leader, but may have a replica on a node that is down; if that "
        "node is lost, run 'varve node remove --force' first");
  return {};
}

Command& add_partition_command(Command& parent, const std::string& name, const std::string& summary,
                               PartitionRequest& request, decltype(&list_partitions) run) {
  Command& command = parent.add_command(name, summary);
  on_admin(command, [&request, run](const cluster::Admin& admin, Report& report) {
    const Result<void> done = run(admin, request, report);
    return done && request.wait && !request.dry_run ? wait_for_moves(admin, report) : done;
  });
  if (run != list_partitions)
    command.flag("--wait", request.wait, "Show the progress until all replicas have moved");
  return command;
}

}  // namespace

void add_partition_commands(Command& varve) {
  Command& parent = varve.add_command("partition", "Show and move the replicas in a cluster");
  auto& request = parent.state<PartitionRequest>();

  Command& list = add_partition_command(parent, "list", "Show leaders, replicas and their lag",
                                        request, list_partitions);
  list.option("--topic", "TOPIC", request.topic, "Only the partitions of this topic");
  list.flag("--under-replicated", request.under_replicated,
            "Only those that lack a leader or an in-sync replica");
  list.flag("--moving", request.moving, "Only those whose replicas are moving");
  list.flag("--internal", request.internal, "Also the cluster's metadata and coordinator logs");

  Command& reassign = add_partition_command(parent, "reassign", "Move a partition to other nodes",
                                            request, reassign_replicas);
  reassign.argument("TOPIC", request.topic, "Name of the topic");
  reassign.argument(
      "PARTITION",
      [&request](const std::string& text) -> Result<void> {
        const auto index = parse_count(text, 0, INT32_MAX);
        if (!index.has_value()) return index.error();
        request.partition = *index;
        return {};
      },
      "Number of the partition");
  const Flag to =
      reassign.option("--to", "ID,ID,..", request.nodes, parse_node_ids,
                      "The nodes of all its replicas; the first is the preferred leader");
  reassign.flag("--cancel", request.cancel, "Cancel a move that is in progress").excludes(to);
  add_dry_run(reassign, request.dry_run);

  Command& replicate = add_partition_command(
      parent, "replicate", "Change the replication factor of a topic", request, replicate_topic);
  replicate.argument("TOPIC", request.topic, "Name of the topic");
  replicate
      .option("--replicas", "N", request.replicas, count_between(1, 1000),
              "Copies of each partition")
      .required();
  add_dry_run(replicate, request.dry_run);

  add_partition_command(parent, "rebalance", "Even out replicas and leaders over the nodes",
                        request, rebalance_replicas);

  Command& recover = add_partition_command(
      parent, "recover", "Restart partitions that have lost a majority from their best replica",
      request, recover_partitions);
  recover.flag("--yes", request.yes,
               "Confirm, although acknowledged records may be lost. Without it, the command only "
               "lists the partitions");
  add_dry_run(recover, request.dry_run);
}

}  // namespace varve::cli
