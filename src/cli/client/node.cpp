// varve node list, can-stop, finish-upgrade, decommission, recommission, remove, init, import,
// readdress and recover.
#include <algorithm>
#include <random>
#include <sstream>
#include <thread>

#include <fmt/format.h>

#include "admin_request.hpp"
#include "cli/common_flags.hpp"
#include "cli/deletion.hpp"
#include "cli/parse.hpp"
#include "commands.hpp"
#include "findings.hpp"
#include "varve/cluster/broker.hpp"
#include "varve/cluster/readdress.hpp"

namespace varve::cli {
namespace {

struct NodeRequest {
  std::string node{};  // an id or an address
  std::shared_ptr<const Cipher> cipher{};
  bool wait = false;
  std::chrono::milliseconds patience{0};
  bool reserve = false;
  bool detailed_exit = false;
  bool force = false;
  std::filesystem::path directory{};
  cluster::Options options{};
  bool yes = false;
  bool dry_run = false;
  std::string old_addresses{};
  std::string new_addresses{};
};

cluster::NodeHealth health_of(const cluster::NodeDescription& node,
                              const std::vector<cluster::NodeHealth>& known) {
  const auto found = std::ranges::find(known, node.id, &cluster::NodeHealth::node);
  cluster::NodeHealth health = found != known.end() ? *found : cluster::NodeHealth{node.id, "up"};
  if (health.state != "up") return health;
  if (!node.kept_copies.empty()) health.state = "kept-copies";
  if (node.disk_full) health.state = "disk-full";
  if (!node.alive) health.state = "down";
  return health;
}

Json node_row(const cluster::ClusterDescription& all, const cluster::NodeDescription& node,
              const cluster::NodeHealth& health) {
  Json roles = Json::array();
  if (node.id == all.controller) roles.push_back("controller");
  if (node.id == all.coordinator) roles.push_back("coordinator");
  if (node.votes) roles.push_back("voter");
  Json endpoints = Json::object();
  for (const auto& [listener, endpoint] : node.endpoints) endpoints[listener] = json_of(endpoint);
  Json kept = Json::array();
  for (const std::string& folder : node.kept_copies) kept.push_back(json_of(folder));
  return {{"node", node.id},
          {"address", json_of(node.address)},
          {"rack", node.rack.empty() ? Json() : json_of(node.rack)},
          {"state", node.state},
          {"health", health.state},
          {"replicas", node.replicas},
          {"leaders", node.leaders},
          {"roles", roles},
          {"endpoints", endpoints},
          {"kept_copies", kept},
          {"health_reason", json_of(health.reason)},
          {"sync_us", health.sync_latency ? Json(health.sync_latency->count()) : Json()},
          {"clock_skew_ms", health.clock_skew ? Json(health.clock_skew->count()) : Json()}};
}

void add_version(Json& row, std::int32_t node, const cluster::ClusterVersions& all) {
  const auto found = std::ranges::find(all.nodes, node, &cluster::NodeVersion::node);
  const bool is_known = found != all.nodes.end() && found->protocol_level != 0;
  row["version"] = is_known ? json_of(found->version) : Json();
  row["protocol_level"] = is_known ? Json(found->protocol_level) : Json();
  row["auto_upgrade"] = is_known ? Json(found->auto_upgrade) : Json();
  row["cluster_protocol_level"] = all.protocol_level;
}

Result<void> list_nodes(const cluster::Admin& admin, Report& report) {
  const auto all = admin.describe();
  if (!all) return all.error();
  const auto health = admin.health();
  if (!health) return health.error();
  const auto versions = admin.versions();
  if (!versions) return versions.error();
  Json rows = Json::array();
  for (const cluster::NodeDescription& node : all->nodes) {
    rows.push_back(node_row(*all, node, health_of(node, *health)));
    add_version(rows.back(), node.id, *versions);
  }
  report.list(rows, {"node", "address", "rack", "state", "health", "replicas", "leaders", "roles",
                     "version"});
  if (report.json()) return {};
  report.line(fmt::format("\ncluster {}: {} without a leader, {} under-replicated, {} moving",
                          all->id, all->leaderless, all->under_replicated, all->moving));
  report.line(fmt::format("protocol level {}", versions->protocol_level));
  for (const cluster::NodeHealth& one : *health) {
    if (!one.reason.empty()) report.line(fmt::format("node {}: {}", one.node, one.reason));
    if (const auto skew = one.clock_skew; skew && std::chrono::abs(*skew) > std::chrono::seconds(1))
      report.line(
          fmt::format("node {}: its clock is {} s {} the cluster's; synchronize it", one.node,
                      std::chrono::round<std::chrono::seconds>(std::chrono::abs(*skew)).count(),
                      skew->count() > 0 ? "ahead of" : "behind"));
  }
  for (const cluster::NodeDescription& node : all->nodes) {
    for (const std::string& folder : node.kept_copies)
      report.line(
          fmt::format("node {} keeps {}, which may hold lost records; read it with 'varve "
                      "read', then move or delete it",
                      node.id, folder));
  }
  return {};
}

Result<cluster::NodeDescription> find_named_node(const cluster::Admin& admin,
                                                 const std::string& name) {
  const auto all = admin.describe();
  if (!all) return all.error();
  for (const cluster::NodeDescription& node : all->nodes)
    if (name == node.address || name == std::to_string(node.id)) return node;
  return broker_error(fmt::format("the cluster has no node '{}'; see 'varve node list'", name));
}

std::string count_with_example(const std::vector<cluster::PartitionDescription>& partitions) {
  return fmt::format("{}, such as partition {} of '{}'", counted(partitions.size(), "partition"),
                     partitions.front().partition, partitions.front().topic);
}

Result<void> can_stop(const cluster::Admin& admin, const NodeRequest& request, Report& report,
                      const cluster::NodeDescription& target) {
  const auto deadline = std::chrono::steady_clock::now() + request.patience;
  const auto check_once = [&] {
    return request.reserve ? admin.reserve_stop(target.id) : admin.explain_stop(target.id);
  };
  std::random_device random;
  auto verdict = check_once();
  while (verdict && !verdict->blocking.empty() && std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(std::chrono::milliseconds(250 + random() % 500));
    verdict = check_once();
  }
  if (!verdict) return verdict.error();
  const cluster::StopExplanation& check = *verdict;
  if (!check.blocking.empty()) {
    std::string refusal =
        fmt::format("node {} is needed by {}", target.id, count_with_example(check.blocking));
    for (const std::string& cause : check.causes) refusal += "; " + cause;
    complain(refusal +
             (check.causes.empty()
                  ? "; wait until their other replicas are in sync, see 'varve partition list'"
                  : "; see 'varve health'"));
    report.end_with(request.detailed_exit ? Exit::unhealthy : Exit::error);
    return {};
  }
  std::string line = fmt::format("node {} can be stopped", target.id);
  if (!check.unprotected.empty())
    line += "; for lack of replicas, writes then pause on " + count_with_example(check.unprotected);
  report.item({{"node", target.id}, {"unprotected_partitions", check.unprotected.size()}}, line);
  return {};
}

Result<void> finish_upgrade(const cluster::Admin& admin, Report& report) {
  const auto level = admin.finish_upgrade();
  if (!level) return level.error();
  report.item(
      {{"protocol_level", *level}},
      fmt::format("the cluster uses protocol level {}, and refuses nodes without it", *level));
  return {};
}

Result<void> decommission(const cluster::Admin& admin, const NodeRequest& request, Report& report,
                          const cluster::NodeDescription& target) {
  const std::int32_t id = target.id;
  announce(request.dry_run, fmt::format("move {} off node {} at {}",
                                        counted(target.replicas, "replica"), id, target.address));
  if (request.dry_run) {
    report.preview({{"node", id}, {"state", target.state}}, fmt::format("drain node {}", id));
    return {};
  }
  VARVE_CLI_TRY(admin.decommission_node(id));
  report.item({{"node", id}, {"state", "draining"}},
              fmt::format("node {} is draining; stop it once it is decommissioned", id));
  if (!request.wait) return {};
  return wait_for_moves(admin, report, [id](const cluster::ClusterDescription& all) {
    return std::ranges::none_of(all.nodes, [id](const cluster::NodeDescription& node) {
      return node.id == id && node.state == "draining";
    });
  });
}

Result<void> recommission(const cluster::Admin& admin, const NodeRequest& /*request*/,
                          Report& report, const cluster::NodeDescription& target) {
  const std::int32_t id = target.id;
  VARVE_CLI_TRY(admin.recommission_node(id));
  report.item({{"node", id}, {"state", "active"}},
              fmt::format("node {} is active; 'varve partition rebalance' gives it replicas", id));
  return {};
}

Result<void> check_replica_counts(const cluster::Admin& admin) {
  const auto partitions = admin.partitions();
  if (!partitions) return partitions.error();
  const auto lacking = std::ranges::count_if(
      *partitions, [](const auto& one) { return one.replicas.size() < one.replication_factor; });
  if (lacking == 0) return {};
  return broker_error(
      fmt::format("the node is removed, but partitions lack a replica ({}); add a node, or lower "
                  "their replicas "
                  "with 'varve partition replicate'",
                  lacking));
}

Result<void> remove_node(const cluster::Admin& admin, const NodeRequest& request, Report& report,
                         const cluster::NodeDescription& target) {
  const std::int32_t id = target.id;
  announce(
      request.dry_run,
      fmt::format(
          "remove node {} at {}, which is {} and {}, with its {}; it cannot return with its data",
          id, target.address, target.state, target.alive ? "up" : "down",
          counted(target.replicas, "replica")));
  for (const std::string& folder : target.kept_copies)
    announce(request.dry_run, "stop reporting its quarantined replica " + folder);
  if (request.dry_run) {
    if (target.alive && target.state != "decommissioned")
      return broker_error(fmt::format("node {} is up; decommission it or stop it first", id));
    report.preview({{"node", id}, {"removed", false}}, fmt::format("remove node {}", id));
    return {};
  }
  VARVE_CLI_TRY(admin.remove_node(id, request.force));
  report.item({{"node", id}, {"removed", true}}, fmt::format("removed node {}", id));
  if (!request.wait) return {};
  return wait_for_moves(admin, report, nullptr, [&admin] { return check_replica_counts(admin); });
}

Command& add_node_change(Command& parent, const std::string& name, const std::string& summary,
                         NodeRequest& request, decltype(&remove_node) change) {
  Command& command = parent.add_command(name, summary);
  on_admin(command, [&request, change](const cluster::Admin& admin, Report& report) {
    const auto node = find_named_node(admin, request.node);
    return node ? change(admin, request, report, *node) : Result<void>(node.error());
  });
  command.argument("NODE", request.node, "The node's id or cluster address");
  return command;
}

Exit announce_first_node(std::string_view outcome, const cluster::Options& options) {
  Report report(false);
  report.line(fmt::format(
      "{0}; start it with 'varve serve DIR --cluster {1} --peers {1} --cluster-name {2}'", outcome,
      options.address, options.name));
  return report.finish({});
}

Exit init_directory(NodeRequest& request) {
  request.options.listen = request.options.address;
  const auto done = cluster::init_cluster(request.directory, request.options, request.cipher);
  return done ? announce_first_node("founded a cluster", request.options) : fail(done.error());
}

Exit import_directory(NodeRequest& request) {
  if (!request.yes) {
    complain("the conversion cannot be undone; back up the directory, then add --yes");
    return Exit::usage;
  }
  request.options.listen = request.options.address;
  if (const auto done =
          cluster::import_encrypted_broker(request.directory, request.options, request.cipher);
      !done)
    return fail(done.error());
  return announce_first_node("imported", request.options);
}

Exit recover_directory(const NodeRequest& request) {
  const auto position = cluster::encrypted_metadata_position(request.directory, request.cipher);
  if (!position) return fail(position.error());
  Report report(false);
  report.line(fmt::format("metadata position: recoveries {}, epoch {}, index {}",
                          position->recoveries, position->epoch, position->index));
  const bool dry_run = request.dry_run || !request.yes;
  announce(dry_run, fmt::format("make {} the only metadata voter; changes that it lacks are lost",
                                request.directory.string()));
  if (dry_run) {
    report.line("nothing was changed; add --yes on the survivor with the greatest position");
    return report.finish({});
  }
  if (const auto done = cluster::recover_encrypted(request.directory, request.cipher); !done)
    return fail(done.error());
  report.line(
      "this node is now the only voter; start it, run 'varve node remove --force' for each lost "
      "node, then 'varve partition recover'");
  return report.finish({});
}

std::vector<std::string> listed_addresses(const std::string& list) {
  std::vector<std::string> all;
  std::istringstream in(list);
  for (std::string one; std::getline(in >> std::ws, one, ',');) all.push_back(one);
  return all;
}

Exit readdress_directory(const NodeRequest& request) {
  const auto done = cluster::readdress(request.directory, listed_addresses(request.old_addresses),
                                       listed_addresses(request.new_addresses), request.cipher);
  if (!done) return fail(done.error());
  Report report(false);
  report.line("readdressed; do the same on every node, then start them with the new addresses");
  return report.finish({});
}

void add_first_node_arguments(Command& command, NodeRequest& request) {
  add_key_file(command, request.cipher);
  command.argument("ADDRESS", request.options.address, "The node's permanent cluster address");
  command.option("--cluster", "NAME", request.options.name, "Name of the cluster (default: varve)")
      .variable("VARVE_CLUSTER_NAME");
}

void add_offline_node_commands(Command& node, NodeRequest& request) {
  Command& init =
      node.add_command("init", "Make an empty directory the first node of a new cluster");
  init.argument("DIR", request.directory, "The node's directory; created if it is missing");
  add_first_node_arguments(init, request);
  init.on_run([&request] { return init_directory(request); });

  Command& convert = node.add_command(
      "import", "Convert a stopped single-node broker into the first node of a new cluster");
  convert.argument("DIR", request.directory, "The broker's directory");
  add_first_node_arguments(convert, request);
  convert.flag("--yes", request.yes, "Confirm; the directory cannot be converted back");
  convert.on_run([&request] { return import_directory(request); });

  Command& readdress =
      node.add_command("readdress", "Prepare a node of a stopped cluster for new addresses");
  readdress.argument("DIR", request.directory, "The node's directory");
  readdress.argument("OLD", request.old_addresses, "The cluster addresses of all nodes, as A,B,C");
  readdress.argument("NEW", request.new_addresses, "Their new addresses, in the same order");
  add_key_file(readdress, request.cipher);
  readdress.on_run([&request] { return readdress_directory(request); });

  Command& recover = node.add_command(
      "recover", "Make a stopped node the only metadata voter, after a majority is lost for good");
  recover.argument("DIR", request.directory, "The directory of a surviving node");
  add_key_file(recover, request.cipher);
  recover.flag("--yes", request.yes,
               "Confirm, although recent changes may be lost. Without it, the command only reports "
               "how recent the node's metadata is");
  add_dry_run(recover, request.dry_run);
  recover.on_run([&request] { return recover_directory(request); });
}

}  // namespace

void add_node_commands(Command& varve) {
  Command& node = varve.add_command("node", "Manage the nodes of a cluster of brokers");
  auto& request = node.state<NodeRequest>();
  const std::string wait_help = "Show the progress until all replicas have moved";
  on_admin(node.add_command("list", "Show the nodes, their health and their versions"), list_nodes);
  Command& stop = add_node_change(
      node, "can-stop", "Check that the partitions can do without a node", request, can_stop);
  stop.option("--wait-for", "DURATION", request.patience,
              duration_between(std::chrono::milliseconds(0), std::chrono::hours(24)),
              "How long to wait until they can (default: 0s)");
  stop.flag("--reserve", request.reserve,
            "On success, let no other node's check count on this one for 30 s");
  add_detailed_exit(stop, request.detailed_exit);
  on_admin(node.add_command("finish-upgrade",
                            "Raise the protocol level; no node can go back to an earlier release"),
           finish_upgrade);
  Command& drain =
      add_node_change(node, "decommission", "Move all replicas off a node", request, decommission);
  drain.flag("--wait", request.wait, wait_help);
  add_dry_run(drain, request.dry_run);
  add_node_change(node, "recommission", "Cancel a node's decommissioning", request, recommission);
  Command& remove =
      add_node_change(node, "remove", "Delete a node that is decommissioned or down for good",
                      request, remove_node);
  remove.flag("--force", request.force, "Also if a partition then has no majority");
  remove.flag("--wait", request.wait, wait_help);
  add_dry_run(remove, request.dry_run);
  add_offline_node_commands(node, request);
}

}  // namespace varve::cli
