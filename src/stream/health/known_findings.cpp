// The part of the diagnosis that reads memory only.
#include <algorithm>
#include <cstdlib>
#include <map>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "stream/api/checks.hpp"
#include "stream/base/finding_history.hpp"
#include "stream/base/outcomes.hpp"
#include "stream/base/protocol_level.hpp"
#include "stream/health/diagnosis.hpp"
#include "stream/node/node_findings.hpp"
#include "stream/share/group_settings.hpp"
#include "stream/topic/topic_rules.hpp"
#include "varve/version.hpp"

namespace varve::inline v0::stream {
namespace {

// Twice the time in which a partition with healthy replicas must accept writes.
constexpr Millis change_grace{30'000};

std::optional<Finding> outage_finding(const ClusterView& view) {
  const auto outage = [](const char* cause, const char* remedy) {
    return Finding(checks::unavailable, cause, remedy);
  };
  if (!view.ready)
    return outage("the node has not joined its cluster yet",
                  "start all of --peers for a new cluster, or else a majority of the nodes, and "
                  "see 'waiting' in its log; a new cluster of one node needs 'varve node init'");
  const Health own = view.own_condition().health;
  if (own == Health::cut_off)
    return outage("the node is cut off from the majority of its cluster",
                  "check the network between the nodes, or use another node");
  if (own == Health::no_majority)
    return outage("the cluster has no working majority", "start the nodes that are down");
  if (view.controller >= 0 && view.coordinator >= 0) return std::nullopt;
  Finding vacancy =
      outage(view.controller < 0 ? "the cluster has no controller, which needs a majority"
                                 : "the cluster has no coordinator for groups and transactions",
             "start the nodes that are down, or wait for the election");
  if (own == Health::up) vacancy.grace = change_grace;
  return vacancy;
}

bool has_replicas(const Catalog& catalog, const ClusterView& view, std::int32_t node) {
  const auto is_hosted = [node](const TopicMetadata& topic) {
    return std::ranges::any_of(topic.partitions, [node](const PartitionMetadata& one) {
      return std::ranges::count(one.replicas, node) != 0;
    });
  };
  return std::ranges::any_of(view.own_logs, is_hosted) ||
         std::ranges::any_of(catalog.topics(),
                             [&](const TopicPtr& one) { return is_hosted(*one); });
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

// The findings of nodes that can explain those of partitions.
class ReplicaFaults {
 public:
  explicit ReplicaFaults(const Findings& of_nodes) {
    for (const Finding& one : of_nodes) {
      if (one.check == checks::replica_failed.name ||
          std::ranges::find(health_names, one.check) != health_names.end())
        faults_.try_emplace({one.node, one.scope.topic}, one.key());
    }
  }

  // Null if its replicas have none. A replica that is in sync is the less likely cause.
  const FindingKey* of(const std::string& topic, const PartitionMetadata& partition) const {
    const FindingKey* found = nullptr;
    for (const std::int32_t node : partition.replicas) {
      auto fault = faults_.find({node, ""});
      if (fault == faults_.end()) fault = faults_.find({node, topic});
      if (fault == faults_.end()) continue;
      if (std::ranges::count(partition.in_sync, node) == 0) return &fault->second;
      if (partition.leader < 0 || partition.lacks_quorum) found = &fault->second;
    }
    return found;
  }

 private:
  std::map<std::pair<std::int32_t, std::string>, FindingKey> faults_;
};

// Unless a replica has a fault, these also arise while a partition is new or changes its leader.
void add_replication_findings(const TopicMetadata& topic, const ReplicaFaults& faults,
                              Findings& all) {
  const auto add = [&](const Check& check, const char* what, const char* remedy, auto has) {
    const auto first = std::ranges::find_if(topic.partitions, has);
    if (first == topic.partitions.end()) return;
    const TopicPartition id{topic.name,
                            static_cast<std::int32_t>(first - topic.partitions.begin())};
    std::size_t count = 0;
    std::size_t explained = 0;
    for (const PartitionMetadata& one : topic.partitions) {
      if (!has(one)) continue;
      ++count;
      if (faults.of(topic.name, one) != nullptr) ++explained;
    }
    const std::string in_sync = fmt::format("{}", fmt::join(first->in_sync, ","));
    Finding& added = all.emplace_back(
        check,
        fmt::format("{} {} (replicas: {}; in sync: {})", what, some_partitions(count, id),
                    fmt::join(first->replicas, ","), in_sync.empty() ? "none" : in_sync),
        remedy, FindingScope{id.topic, id.partition});
    if (explained == 0) added.grace = change_grace;
    if (const FindingKey* const cause = faults.of(topic.name, *first)) added.caused_by = *cause;
  };
  add(checks::leaderless, "there is no leader for",
      "start the nodes of the replicas; if they are lost for good, see 'varve partition recover'",
      [](const PartitionMetadata& one) { return one.leader < 0; });
  add(checks::no_write_quorum, "too few replicas can store writes to",
      "start the nodes of the replicas, and free space on those that are full; while new replicas "
      "catch up, wait or lower write.quorum and min.insync.replicas",
      [](const PartitionMetadata& one) {
        return one.lacks_quorum && one.write_quorum <= one.factor;
      });
  add(checks::under_replicated, "replicas are missing or behind in",
      "start or replace the missing nodes, and restart no other until they are in sync",
      [](const PartitionMetadata& one) { return one.leader >= 0 && one.under_replicated; });
}

// No node's return helps here, and a single broker can have it too.
void add_excessive_quorum(const TopicMetadata& topic, const BrokerOptions& broker, Findings& all) {
  const std::uint32_t least = least_write_quorum(topic.config, broker);
  for (std::int32_t i = 0; i < std::ssize(topic.partitions); ++i) {
    const PartitionMetadata& one = topic.partitions[static_cast<std::size_t>(i)];
    const std::uint32_t quorum = std::max(least, one.write_quorum);
    if (quorum <= one.factor) continue;
    all.emplace_back(checks::no_write_quorum,
                     fmt::format("the write quorum of {} exceeds the number of replicas of '{}'",
                                 quorum, topic.name),
                     quorum_remedy(one.factor), FindingScope{topic.name, i});
    return;
  }
}

// A single broker does not start with such a default.
void add_excessive_default_quorum(const ClusterView& view, const BrokerOptions& broker,
                                  Findings& all) {
  const std::int64_t least = least_write_quorum({}, broker);
  const auto active = std::ranges::count(view.nodes, NodeState::active, &NodeInfo::state);
  if (least <= std::max<std::int64_t>(active, 1)) return;
  all.emplace_back(checks::no_write_quorum,
                   fmt::format("no topic can be created with the default write quorum of {}, "
                               "because the number of active nodes is {}",
                               least, active),
                   "add nodes, or lower write.quorum and min.insync.replicas in topics.defaults");
}

void add_findings_of_nodes(const Catalog& catalog, const ClusterView& view, Findings& own,
                           Findings& all) {
  for (const NodeInfo& node : view.nodes) {
    if (node.state == NodeState::decommissioned) continue;
    const Findings reported =
        node.id == view.self ? std::exchange(own, {}) : node.condition.findings;
    for (Finding& one : findings_of_node(node, reported)) {
      // A node that joins is a member before it is ready.
      if (view.ready && one.check == to_text(Health::down) && !has_replicas(catalog, view, node.id))
        one.grace = change_grace;
      all.push_back(std::move(one));
    }
  }
}

// `view` is null for a single broker.
Findings gather_findings(const Catalog& catalog, const ClusterViewPtr& view, Findings own) {
  Findings all;
  if (view) {
    if (auto outage = outage_finding(*view)) all.push_back(*std::move(outage));
    add_findings_of_nodes(catalog, *view, own, all);
  }
  // Of a single broker, or of a node that is no active member.
  for (Finding& one : own) all.emplace_back(std::move(one)).node = view ? view->self : -1;
  if (view && !view->ready) return all;
  if (view) {
    add_upgrade_finding(*view, all);
    add_excessive_default_quorum(*view, catalog.options(), all);
    const ReplicaFaults faults(all);
    for (const TopicPtr& topic : catalog.topics()) add_replication_findings(*topic, faults, all);
    for (const TopicMetadata& log : view->own_logs) add_replication_findings(log, faults, all);
  }
  for (const TopicPtr& topic : catalog.topics())
    add_excessive_quorum(*topic, catalog.options(), all);
  for (const auto& [group, topic] : missing_dead_letter_topics(catalog))
    all.emplace_back(
        checks::dead_letter_topic,
        fmt::format("a group's dead-letter topic is missing: '{}' without '{}'", group, topic),
        fmt::format("create the topic or change the group's {}, before its failed records block it",
                    dead_letter_setting),
        FindingScope{.group = group});
  return all;
}

}  // namespace

std::string outage_of(const ClusterView& view) {
  const std::optional<Finding> outage = outage_finding(view);
  return outage ? outage->cause + "; " + outage->remedy : "";
}

// Neither an offline partition nor failing requests count: the other partitions must stay reachable,
// and one client could cause those.
std::string why_not_ready(Service& service) {
  if (service.is_closed()) return "the broker is stopping";
  const ClusterViewPtr view = service.catalog().cluster();
  if (view && !view->ready) return "this node has not joined its cluster yet";
  if (service.catalog().is_declaring()) return still_declaring().message;
  for (const Finding& one : service.direct().own_findings())
    if (one.stops_serving)
      return fmt::format("this node has the finding {}; see `varve health`", one.check);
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
  node.condition.space = service.direct().measured_space();
  return alone;
}

Findings known_findings(Service& service) {
  DirectService& node = service.direct();
  const ClusterViewPtr view = service.catalog().cluster();
  Findings all = gather_findings(service.catalog(), view, node.own_findings());
  // Until it has joined, the other nodes only look down.
  if (!view || view->ready) group_by_cause(all);
  if (FindingHistory* const history = node.finding_history()) history->update(all, Clock::now());
  if (Outcomes* const outcomes = node.outcomes()) {
    for (const Finding& one : all)
      if (one.caused_by && one.node == (view ? view->self : -1)) outcomes->mark_explained(one);
  }
  return all;
}

void watch_findings(Service& service) {
  service.direct().watch([](DirectService& node) { (void)known_findings(node); });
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
