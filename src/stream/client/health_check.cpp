#include "stream/client/health_check.hpp"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include <fmt/format.h>

#include "stream/base/executor.hpp"
#include "stream/client/cluster_health.hpp"
#include "stream/client/group_lag.hpp"
#include "stream/client/open_transactions.hpp"
#include "stream/share/group_settings.hpp"

namespace varve::inline v0::stream {
namespace {

// One finding for all the items that are `affected`, with the first as the example.
void add_finding(HealthFindings& all, HealthFinding finding, const auto& items, auto affected,
                 auto describe) {
  const auto first = std::ranges::find_if(items, affected);
  if (first == items.end()) return;
  finding.problem +=
      fmt::format(": {}, such as {}", std::ranges::count_if(items, affected), describe(*first));
  all.push_back(std::move(finding));
}

std::string partition_in_words(const TopicPartition& id) {
  return fmt::format("partition {} of '{}'", id.partition, id.topic);
}

HealthFinding unchecked_finding(std::string_view what, Errc code) {
  return {true, "incomplete", fmt::format("cannot check the {}: {}", what, to_text(code)),
          "try again, and read the coordinator's log"};
}

const char* node_remedy(Health health) {
  switch (health) {
    case Health::down:
      return "start it and check the network; if it is lost for good, see 'varve node remove'";
    case Health::cut_off:
    case Health::no_majority:
      return "restore a majority of the nodes, and do not restart those that run";
    case Health::disk_full:
      return "free disk space, or lower the retention of its topics";
    case Health::catching_up:
      return "wait, and restart no other node meanwhile";
    default:
      return "check its disk and the kernel's log";
  }
}

void add_node_findings(HealthFindings& all, const NodeInfo& node) {
  if (node.state == NodeState::decommissioned) return;
  const NodeCondition& now = node.condition;
  const std::string name = fmt::format("node {} at {}", node.id, node.address);
  const Health health = now.health == Health::up && !node.alive ? Health::down : now.health;
  if (health != Health::up)
    all.push_back({health != Health::catching_up, std::string(to_text(health)),
                   fmt::format("{} has health '{}'{}{}", name, to_text(health),
                               now.reason.empty() ? "" : ": ", now.reason),
                   node_remedy(health)});
  if (now.clock_ms >= 0 && std::abs(now.clock_skew_ms) > 1000)
    all.push_back({false, "clock-skew",
                   fmt::format("the clock of {} is off by {} ms", name, now.clock_skew_ms),
                   "repair its time synchronization"});
  if (node.kept_copies > 0)
    all.push_back({false, "kept-copies", name + " has quarantined replicas",
                   "check them for lost records; 'varve node list' names them"});
}

HealthFindings partition_findings(const std::vector<PartitionDescription>& partitions) {
  const auto describe = [](const PartitionDescription& one) {
    const std::string_view why = one.status.message.empty() ? to_text(one.status.code)
                                                            : std::string_view(one.status.message);
    return fmt::format("{} ({})", partition_in_words(one.id), why.substr(0, why.find('\n')));
  };
  HealthFindings all;
  add_finding(
      all,
      {true, "offline", "offline partitions",
       "fix the cause of partition_offline in the leader's log"},
      partitions,
      [](const auto& one) {
        return !one.status.ok() && one.status.code != Errc::unknown_topic_or_partition;
      },
      describe);
  add_finding(
      all,
      {true, "damaged", "partitions with damaged records",
       "choose another leader with 'varve partition reassign', or stop a single node and run "
       "'varve salvage'"},
      partitions, [](const auto& one) { return one.status.ok() && !one.status.message.empty(); },
      describe);
  return all;
}

HealthFindings transaction_findings(const OpenTransactions& open) {
  if (open.error != Errc::none) return {unchecked_finding("transactions", open.error)};
  HealthFindings all;
  add_finding(
      all,
      {false, "open-transaction", "old transactions that hold back consumers",
       "see 'varve transaction list' and 'varve transaction abort'"},
      open.items, [](const TransactionInfo& one) { return one.age > std::chrono::minutes(1); },
      [](const TransactionInfo& one) {
        return fmt::format("one that began {} s ago", one.age.count() / 1000);
      });
  return all;
}

HealthFindings lag_findings(const std::vector<std::string>& groups,
                            const std::vector<Listing<PartitionLag>>& lags) {
  std::vector<std::pair<std::string, std::int64_t>> unread;
  for (std::size_t i = 0; i < groups.size(); ++i) {
    if (lags[i].error != Errc::none) return {unchecked_finding("groups", lags[i].error)};
    std::int64_t& sum = unread.emplace_back(groups[i], 0).second;
    for (const PartitionLag& one : lags[i].items) sum += one.committed < 0 ? one.lag : 0;
  }
  HealthFindings all;
  add_finding(
      all,
      {false, "never-committed", "groups with records but no first commit in a partition",
       "if this lasts, find the member with 'varve group describe'"},
      unread, [](const auto& one) { return one.second > 0; },
      [](const auto& one) { return fmt::format("'{}' with a lag of {}", one.first, one.second); });
  return all;
}

HealthFindings dead_letter_findings(const Catalog& catalog) {
  HealthFindings all;
  add_finding(
      all,
      {false, "dead-letter-topic", "groups whose dead-letter topic is missing",
       fmt::format("create the topic or remove the group's {}, before its failed records block it",
                   dead_letter_setting)},
      missing_dead_letter_topics(catalog), [](const auto&) { return true; },
      [](const auto& one) { return fmt::format("'{}' without '{}'", one.first, one.second); });
  return all;
}

void check_group_health(Service& service, Done<HealthFindings> done) {
  auto listed = [&service, done = std::move(done)](const Listing<GroupDescription>& all) {
    constexpr std::size_t groups_max = 1000;
    if (all.error != Errc::none) return done({unchecked_finding("groups", all.error)});
    std::vector<std::string> active;
    for (const GroupDescription& one : all.items)
      if (one.state != GroupState::empty && active.size() < groups_max) active.push_back(one.group);
    group_lags(service, active,
               [active, done](const auto& lags) { done(lag_findings(active, lags)); });
  };
  service.send(ListGroups{}, std::move(listed));
}

}  // namespace

std::string_view outage_of(const ClusterView& view) {
  if (!view.ready)
    return "the node has not joined its cluster yet; start all of --peers for a new cluster, or "
           "else a majority of the nodes, and see 'waiting' in its log";
  const Health own = view.own_condition().health;
  if (own == Health::cut_off)
    return "the node is cut off from the majority of its cluster; check the network between the "
           "nodes, or use another node";
  if (own == Health::no_majority)
    return "the cluster has no working majority; start the nodes that are down";
  if (view.controller < 0)
    return "the cluster has no controller, which needs a majority; start the nodes that are down, "
           "or wait for the election";
  if (view.coordinator < 0)
    return "the cluster has no coordinator for groups and transactions; start the nodes that are "
           "down, or wait for the election";
  return {};
}

HealthFindings check_node_health(Service& service) {
  HealthFindings all;
  for (const Finding& one : service.direct().own_findings())
    all.push_back({one.severity == Severity::error, one.check, one.cause, one.remedy});
  if (service.options().tier.store && service.tier_metrics().failing != 0)
    all.push_back({false, "tier-failing",
                   "this broker's work on the object store is failing, so its disk can fill",
                   "see tier_failed in its log; after a restore, see tier_unclaimed and run "
                   "'varve archive claim'"});
  const ClusterViewPtr view = service.catalog().cluster();
  if (!view) {
    if (service.counters().disk_full != 0)
      all.push_back({true, "disk-full", "the broker refuses producers for lack of disk space",
                     node_remedy(Health::disk_full)});
    return all;
  }
  for (const NodeInfo& node : view->nodes) add_node_findings(all, node);
  const std::vector<UnsettledPartition> unsettled = summarize_cluster(service).unsettled;
  const auto describe = [](const UnsettledPartition& one) { return partition_in_words(one.id); };
  add_finding(
      all,
      {true, "leaderless", "partitions without a leader",
       "start the nodes of their replicas; see 'varve partition list --under-replicated'"},
      unsettled, [](const auto& one) { return one.placement.leader < 0; }, describe);
  add_finding(
      all,
      {true, "under-replicated", "under-replicated partitions",
       "start or replace the missing nodes, and restart no other until they are in sync; see "
       "'varve partition list --under-replicated'"},
      unsettled,
      [](const auto& one) { return one.placement.leader >= 0 && one.placement.under_replicated; },
      describe);
  return all;
}

void check_data_health(Service& service, Done<HealthFindings> done) {
  const Gather<HealthFindings> parts(4, [done = std::move(done)](const auto& found) {
    HealthFindings all;
    for (const HealthFindings& some : found) all.insert(all.end(), some.begin(), some.end());
    done(std::move(all));
  });
  parts.slot(0)(dead_letter_findings(service.catalog()));
  DescribePartitions led;
  bool all_led = true;
  for (const TopicPtr& topic : service.catalog().topics()) {
    std::int32_t index = 0;
    for (const PartitionMetadata& one : topic->partitions) {
      if (one.leader >= 0) led.partitions.push_back({topic->name, index});
      all_led = all_led && one.leader >= 0;
      ++index;
    }
  }
  service.send(std::move(led),
               [slot = parts.slot(1)](const auto& all) { slot(partition_findings(all)); });
  list_open_transactions(
      service, [slot = parts.slot(2)](const auto& all) { slot(transaction_findings(all)); });
  // Measuring lag would wait for the missing leaders.
  all_led ? check_group_health(service, parts.slot(3)) : parts.slot(3)({});
}

}  // namespace varve::inline v0::stream
