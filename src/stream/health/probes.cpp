// The part of the diagnosis that sends requests.
#include <algorithm>
#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <span>
#include <utility>

#include <fmt/format.h>

#include "stream/admin/group_lag.hpp"
#include "stream/admin/open_transactions.hpp"
#include "stream/api/checks.hpp"
#include "stream/base/executor.hpp"
#include "stream/health/diagnosis.hpp"
#include "stream/node/disk_prober.hpp"
#include "stream/node/node_findings.hpp"

namespace varve::inline v0::stream {
namespace {

static_assert(DiskProber::patience <= probe_patience, "all tools must agree on a hung disk");

// Collects the results of probes. Each counts as late until it has replied.
class ProbeResults : public std::enable_shared_from_this<ProbeResults> {
 public:
  explicit ProbeResults(Done<Findings> done) : done_(std::move(done)) {}

  Done<Findings> expect(Findings if_late) {
    const std::lock_guard lock(mutex_);
    results_.push_back(std::move(if_late));
    ++pending_;
    return [self = shared_from_this(), index = results_.size() - 1](Findings found) {
      self->set(index, std::move(found));
    };
  }

  void finish() {
    Deferred after;
    const std::lock_guard lock(mutex_);
    if (!done_) return;
    Findings all;
    for (const Findings& some : results_) all.insert(all.end(), some.begin(), some.end());
    after.reply(done_, std::move(all));
  }

 private:
  void set(std::size_t index, Findings found) {
    std::unique_lock lock(mutex_);
    results_[index] = std::move(found);
    if (--pending_ != 0) return;
    lock.unlock();
    finish();
  }

  std::mutex mutex_;
  Done<Findings> done_;
  std::vector<Findings> results_;
  std::size_t pending_ = 0;
};

Finding stall_of(std::string_view what, FindingScope scope = {}) {
  Finding stall{
      checks::stalled,
      fmt::format("there is no response within {} s from {}", probe_patience.count() / 1000, what),
      "after a crash, wait for the recovery; otherwise check the disks and the network",
      std::move(scope)};
  stall.age = probe_patience;
  return stall;
}

Finding failed_check(std::string_view what, std::string_view why) {
  return {checks::incomplete, fmt::format("cannot check the {}: {}", what, why),
          "try again, and read the broker's log"};
}

// `partitions` are ordered by topic. Calls `visit` with those of each.
template <class T, class Topic, class Visit>
void for_each_topic(std::span<const T> partitions, const Topic& topic_of, const Visit& visit) {
  while (!partitions.empty()) {
    std::size_t count = 1;
    while (count < partitions.size() && topic_of(partitions[count]) == topic_of(partitions[0]))
      ++count;
    visit(partitions.first(count));
    partitions = partitions.subspan(count);
  }
}

Findings described_findings(std::int32_t node, const DescribePartitions::Reply& described) {
  Findings found;
  for_each_topic(
      std::span(described), [](const auto& one) { return std::string_view(one.id.topic); },
      [&](auto of_topic) { add_partition_findings(of_topic, checks::offline, found); });
  for (Finding& one : found) one.node = node;
  return found;
}

// `node` is their leader, or -1 for a single broker.
void probe_topic(Service& service, std::int32_t node, std::span<const TopicPartition> partitions,
                 ProbeResults& results) {
  const std::string& topic = partitions.front().topic;
  Finding late = stall_of(
      fmt::format("partitions of '{}'{}", topic, node < 0 ? "" : fmt::format(" on node {}", node)),
      {topic});
  late.node = node;
  service.send(DescribePartitions{{partitions.begin(), partitions.end()}},
               [node, reply = results.expect({late})](const auto& described) {
                 reply(described_findings(node, described));
               });
}

// One request serves all topics. Only if it is slow, one for each topic finds out which it waits for.
void probe_leader(Service& service, std::int32_t node, std::vector<TopicPartition> partitions,
                  const std::shared_ptr<ProbeResults>& results) {
  const auto is_decided = std::make_shared<std::atomic<bool>>(false);
  const auto reply = results->expect({stall_of("a leader")});
  service.send(DescribePartitions{partitions}, [=](const auto& described) {
    if (!is_decided->exchange(true)) reply(described_findings(node, described));
  });
  service.direct().call_after(std::chrono::seconds(1), [=, &service, all = std::move(partitions)] {
    if (is_decided->exchange(true)) return;
    for_each_topic(
        std::span(all), [](const auto& one) { return std::string_view(one.topic); },
        [&](auto of_topic) { probe_topic(service, node, of_topic, *results); });
    reply({});
  });
}

// Returns whether it has asked all partitions. The others have findings already.
bool probe_partitions(Service& service, const std::shared_ptr<ProbeResults>& results) {
  const bool is_single = service.catalog().cluster() == nullptr;
  std::map<std::int32_t, std::vector<TopicPartition>> by_leader;
  bool asks_all = true;
  for (const TopicPtr& topic : service.catalog().topics()) {
    std::int32_t index = 0;
    for (const PartitionMetadata& one : topic->partitions) {
      const bool responds = one.leader >= 0 && !one.lacks_quorum;
      if (responds) by_leader[is_single ? -1 : one.leader].push_back({topic->name, index});
      asks_all = asks_all && responds;
      ++index;
    }
  }
  for (auto& [node, partitions] : by_leader)
    probe_leader(service, node, std::move(partitions), results);
  return asks_all;
}

Findings transaction_findings(const OpenTransactions& open) {
  using namespace std::chrono_literals;
  if (open.error != Errc::none) return {failed_check("transactions", to_text(open.error))};
  Findings all;
  for (const TransactionInfo& one : open.items) {
    std::map<std::string, std::vector<std::int32_t>> held;
    for (const TransactionPartition& place : one.partitions)
      if (place.held_back > 0)
        held[place.topic].push_back(static_cast<std::int32_t>(place.partition));
    if (one.age < (held.empty() ? 60s : 30s)) continue;
    Finding general(
        checks::open_transaction,
        fmt::format("a transaction that began {} s ago holds back consumers", one.age / 1s),
        "see 'varve transaction list' and 'varve transaction abort'");
    general.age = one.age;
    if (held.empty()) all.push_back(general);
    for (const auto& [topic, partitions] : held) {
      Finding& found = all.emplace_back(general);
      found.scope = {topic, partitions.front()};
      found.cause += " of " + some_partitions(partitions.size(), {topic, partitions.front()});
    }
  }
  return all;
}

Findings lag_findings(const std::vector<std::string>& groups,
                      const std::vector<Listing<PartitionLag>>& lags) {
  Findings all;
  for (std::size_t i = 0; i < groups.size(); ++i) {
    if (lags[i].error != Errc::none) return {failed_check("groups", to_text(lags[i].error))};
    std::int64_t unread = 0;
    for (const PartitionLag& one : lags[i].items)
      if (one.committed < 0 && one.lag > 0) unread += one.lag;
    if (unread == 0) continue;
    all.emplace_back(checks::never_committed,
                     fmt::format("group '{}' has a lag of {} in partitions without a first commit",
                                 groups[i], unread),
                     "if this lasts, find the member with 'varve group describe'",
                     FindingScope{.group = groups[i]});
  }
  return all;
}

// A stalled partition delays the lags too, so only the listing says something of the coordinator.
void probe_groups(Service& service, bool measures_lag, ProbeResults& results) {
  const auto listed = results.expect({stall_of("the coordinator")});
  const auto measured = results.expect({failed_check("groups", "there is no response")});
  service.send(ListGroups{}, [=, &service](const Listing<GroupDescription>& all) {
    constexpr std::size_t groups_max = 1000;
    listed({});
    if (all.error != Errc::none) return measured({failed_check("groups", to_text(all.error))});
    if (!measures_lag) return measured({});
    std::vector<std::string> active;
    for (const GroupDescription& one : all.items)
      if (one.state != GroupState::empty && active.size() < groups_max) active.push_back(one.group);
    group_lags(service, active,
               [active, measured](const auto& lags) { measured(lag_findings(active, lags)); });
  });
}

// Calls `done` with the findings that are not among `known`.
void run_probes(Service& service, const Findings& known, Done<Findings> done) {
  const ClusterViewPtr view = service.catalog().cluster();
  if (view && !outage_of(*view).empty()) return done({});
  std::set<FindingKey> keys;
  for (const Finding& one : known) keys.insert(one.key());
  const auto results = std::make_shared<ProbeResults>(
      [keys = std::move(keys), done = std::move(done)](Findings found) {
        std::erase_if(found, [&](const Finding& one) { return keys.contains(one.key()); });
        done(std::move(found));
      });
  const auto all_sent = results->expect({});
  // The nodes of a cluster probe their disks every second.
  if (!view) service.direct().probe_disk(results->expect({DiskProber::hung_finding()}));
  const bool asks_all = probe_partitions(service, results);
  list_open_transactions(
      service, [reply = results->expect({failed_check("transactions", "there is no response")})](
                   const OpenTransactions& open) { reply(transaction_findings(open)); });
  probe_groups(service, asks_all, *results);
  service.direct().call_after(probe_patience, [weak = std::weak_ptr(results)] {
    if (const auto late = weak.lock()) late->finish();
  });
  all_sent({});
}

}  // namespace

void probe_findings(Service& service, Done<Findings> done) {
  run_probes(service, known_findings(service), std::move(done));
}

void diagnose(Service& service, Done<Findings> done) {
  Findings known = known_findings(service);
  run_probes(service, known, [known, done = std::move(done)](const Findings& more) mutable {
    known.insert(known.end(), more.begin(), more.end());
    if (!more.empty()) group_by_cause(known);
    done(std::move(known));
  });
}

}  // namespace varve::inline v0::stream
