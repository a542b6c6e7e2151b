// The part of the diagnosis that reads memory only.
#include <algorithm>
#include <cstdlib>
#include <map>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "stream/api/checks.hpp"
#include "stream/base/features.hpp"
#include "stream/health/diagnosis.hpp"
#include "stream/node/node_findings.hpp"
#include "stream/share/group_settings.hpp"
#include "varve/version.hpp"

namespace varve::inline v0::stream {
namespace {

std::optional<Finding> outage_finding(const ClusterView& view) {
  const auto outage = [](const char* cause, const char* remedy) {
    return Finding(checks::unavailable, cause, remedy);
  };
  const char* const await_election = "start the nodes that are down, or wait for the election";
  if (!view.ready)
    return outage("the node has not joined its cluster yet",
                  "start all of --peers for a new cluster, or else a majority of the nodes, and "
                  "see 'waiting' in its log");
  const Health own = view.own_condition().health;
  if (own == Health::cut_off)
    return outage("the node is cut off from the majority of its cluster",
                  "check the network between the nodes, or use another node");
  if (own == Health::no_majority)
    return outage("the cluster has no working majority", "start the nodes that are down");
  if (view.controller < 0)
    return outage("the cluster has no controller, which needs a majority", await_election);
  if (view.coordinator < 0)
    return outage("the cluster has no coordinator for groups and transactions", await_election);
  return std::nullopt;
}

// `reported` are the findings of the node's parts.
Findings findings_of_node(const NodeInfo& node, const Findings& reported) {
  Findings all;
  const NodeCondition& now = node.condition;
  const std::string name = fmt::format("node {} at {}", node.id, node.address);
  const Health health = now.health == Health::up && !node.alive ? Health::down : now.health;
  if (health != Health::up)
    all.push_back(
        health_finding(health, fmt::format("{} has health '{}'{}{}", name, to_text(health),
                                           now.reason.empty() ? "" : ": ", now.reason)));
  if (now.clock_ms >= 0 && std::abs(now.clock_skew_ms) > 1000)
    all.emplace_back(checks::clock_skew,
                     fmt::format("the clock of {} is off by {} ms", name, now.clock_skew_ms),
                     "repair its time synchronization");
  if (node.kept_copies > 0)
    all.emplace_back(checks::kept_copies, name + " has quarantined replicas",
                     "check them for lost records; 'varve node list' names them");
  if (now.is_outdated)
    all.emplace_back(checks::node_outdated,
                     name + " runs an older release, so not all of its faults are known",
                     "upgrade it, and read its log meanwhile");
  for (const Finding& one : reported)
    all.emplace_back(one).cause = fmt::format("node {}: {}", node.id, one.cause);
  for (Finding& one : all) one.node = node.id;
  return all;
}

void add_upgrade_finding(const ClusterView& view, Findings& all) {
  const auto holder = std::ranges::find_if(
      view.nodes, [](const NodeInfo& node) { return !node.release.auto_upgrade; });
  if (holder == view.nodes.end() || view.protocol_level >= holder->release.level) return;
  all.emplace_back(
      checks::upgrade_held,
      fmt::format("node {} has cluster.auto_upgrade=false, so the cluster stays at protocol level "
                  "{}, without the features of varve {}",
                  holder->id, view.protocol_level, holder->release.version),
      "once all nodes are upgraded and you will not go back, run 'varve node finish-upgrade'");
}

void add_replication_findings(const TopicMetadata& topic, Findings& all) {
  const auto add = [&](const Check& check, const char* what, const char* remedy, auto has) {
    const auto first = std::ranges::find_if(topic.partitions, has);
    if (first == topic.partitions.end()) return;
    const TopicPartition id{topic.name,
                            static_cast<std::int32_t>(first - topic.partitions.begin())};
    const auto count = static_cast<std::size_t>(std::ranges::count_if(topic.partitions, has));
    const std::string in_sync = fmt::format("{}", fmt::join(first->in_sync, ","));
    all.emplace_back(
        check,
        fmt::format("{} {} (replicas: {}; in sync: {})", what, some_partitions(count, id),
                    fmt::join(first->replicas, ","), in_sync.empty() ? "none" : in_sync),
        remedy, FindingScope{id.topic, id.partition});
  };
  add(checks::leaderless, "there is no leader for",
      "start the nodes of the replicas; if they are lost for good, see 'varve partition recover'",
      [](const PartitionMetadata& one) { return one.leader < 0; });
  add(checks::no_write_quorum, "too few replicas can store writes to",
      "start the nodes of the replicas, and free space on those that are full",
      [](const PartitionMetadata& one) { return one.lacks_quorum; });
  add(checks::under_replicated, "replicas are missing or behind in",
      "start or replace the missing nodes, and restart no other until they are in sync",
      [](const PartitionMetadata& one) { return one.leader >= 0 && one.under_replicated; });
}

}  // namespace

std::string outage_of(const ClusterView& view) {
  const std::optional<Finding> outage = outage_finding(view);
  return outage ? outage->cause + "; " + outage->remedy : "";
}

// An offline partition does not count: the others must stay reachable.
std::string why_not_ready(const Service& service) {
  if (service.is_closed()) return "the broker is stopping";
  const ClusterViewPtr view = service.catalog().cluster();
  if (view && !view->ready) return "this node has not joined its cluster yet";
  if (service.catalog().is_declaring()) return still_declaring().message;
  if (!view) return {};
  const NodeCondition own = view->own_condition();
  if (own.passes_probes()) return {};
  return fmt::format("this node's health is {}; see `varve health`", to_text(own.health));
}

ClusterView describe_nodes(Service& service) {
  if (const ClusterViewPtr view = service.catalog().cluster()) return *view;
  ClusterView alone{true, single_node_id, single_node_id, single_node_id};
  NodeInfo& node = alone.nodes.emplace_back(NodeInfo{.id = single_node_id, .alive = true});
  node.release = {VARVE_VERSION_STRING, protocol_level_latest};
  alone.protocol_level = protocol_level_latest;
  const Findings own = service.direct().own_findings();
  for (const Health health : {Health::disk_full, Health::disk_hung, Health::disk_failed})
    if (const auto found = std::ranges::find(own, to_text(health), &Finding::check);
        found != own.end())
      node.condition = {health, found->cause};
  return alone;
}

Findings known_findings(Service& service) {
  const Catalog& catalog = service.catalog();
  const ClusterViewPtr view = catalog.cluster();
  Findings own = service.direct().own_findings();
  Findings all;
  if (view) {
    if (auto outage = outage_finding(*view)) all.push_back(*std::move(outage));
    for (const NodeInfo& node : view->nodes) {
      if (node.state == NodeState::decommissioned) continue;
      const Findings reported =
          node.id == view->self ? std::exchange(own, {}) : node.condition.findings;
      for (Finding& one : findings_of_node(node, reported)) all.push_back(std::move(one));
    }
  }
  // Of a single broker, or of a node that is no active member.
  for (Finding& one : own) all.emplace_back(std::move(one)).node = view ? view->self : -1;
  if (view && !view->ready) return all;
  if (view) {
    add_upgrade_finding(*view, all);
    for (const TopicPtr& topic : catalog.topics()) add_replication_findings(*topic, all);
    for (const TopicMetadata& log : view->own_logs) add_replication_findings(log, all);
  }
  for (const auto& [group, topic] : missing_dead_letter_topics(catalog))
    all.emplace_back(
        checks::dead_letter_topic,
        fmt::format("a group's dead-letter topic is missing: '{}' without '{}'", group, topic),
        fmt::format("create the topic or remove the group's {}, before its failed records block it",
                    dead_letter_setting),
        FindingScope{.group = group});
  return all;
}

Findings abridged(Findings all, std::size_t per_check) {
  struct Tally {
    std::size_t count = 0;
    std::size_t last = 0;
  };
  std::map<std::string, Tally> tallies;
  Findings kept;
  for (Finding& one : all) {
    Tally& tally = tallies[one.check];
    if (++tally.count > per_check) continue;
    tally.last = kept.size();
    kept.push_back(std::move(one));
  }
  for (const auto& [check, tally] : tallies)
    if (tally.count > per_check)
      kept[tally.last].cause += fmt::format("; {} more are not shown", tally.count - per_check);
  return kept;
}

}  // namespace varve::inline v0::stream
