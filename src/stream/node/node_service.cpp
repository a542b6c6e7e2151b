#include "stream/node/node_service.hpp"

#include <algorithm>
#include <memory>
#include <vector>

#include "stream/base/disk_budget.hpp"
#include "stream/base/watched_request.hpp"
#include "stream/node/disk_keeper.hpp"
#include "stream/partition/fetch.hpp"
#include "stream/partition/fetch_session.hpp"
#include "stream/partition/replica_selector.hpp"

namespace varve::inline v0::stream {
namespace {

template <class R>
void serve_at(const BrokerNode& node, Sent<R>& sent) {
  if (const auto partition = node.find_partition(sent.request.of))
    return partition->handle(std::move(sent.request), std::move(sent.done));
  sent.done(R::failed(node.missing(sent.request.of)));
}

void serve_at(BrokerNode& node, Sent<PartitionBackup>& sent) {
  if (const auto partition = node.find_partition(sent.request.of))
    return node.backups().serve(sent, partition, node.catalog());
  sent.done({node.missing(sent.request.of)});
}

void serve_at(const BrokerNode& node, Sent<DescribePartitions>& sent) {
  const std::vector<TopicPartition>& ids = sent.request.partitions;
  const Gather<PartitionDescription> all(ids.size(), std::move(sent.done));
  for (std::size_t i = 0; i < ids.size(); ++i) {
    if (const auto partition = node.find_partition(ids[i])) {
      partition->settle(
          [partition, with_producers = sent.request.with_producers,
           slot = all.slot(i)](const Status&) { slot(partition->describe(with_producers)); });
    } else {
      all.slot(i)({ids[i], node.missing(ids[i])});
    }
  }
}

void serve_at(const BrokerNode& node, Sent<DescribePartitionsV2>& sent) {
  Sent<DescribePartitions> inner{std::move(sent.request.request),
                                 [done = std::move(sent.done)](DescribePartitions::Reply all) {
                                   done(DescribePartitionsV2::reply_of(std::move(all)));
                                 }};
  serve_at(node, inner);
}

}  // namespace

void NodeService::disk_space(const Done<DiskSpace>& done) {
  node_.context().executor.post([volume = node_.context().volume, done] {
    const auto space = volume->disk_space();
    if (!space) return done({});
    done({static_cast<std::int64_t>(space->capacity), static_cast<std::int64_t>(space->available)});
  });
}

// The outcomes come last, because the state of a partition explains those of its requests.
void NodeService::report(Findings& all) {
  add_node_findings(node_, all);
  outcomes()->report(all);
}

DiskSpace NodeService::measured_space() const { return node_.context().disk->space(); }

void NodeService::watch(void (*review)(DirectService&)) {
  node_.set_review([this, review] { review(*this); });
  if (!catalog().cluster()) prober_.watch();
}

void NodeService::probe_disk(const Done<Findings>& done) { prober_.probe(done); }

void NodeService::call_after(Millis delay, const std::function<void()>& task) {
  node_.context().executor.at(Clock::now() + delay, task);
}

// One listing at a time, so that callers cannot occupy the workers that sync.
void NodeService::describe_disk(const Done<DiskReport>& done) {
  std::unique_lock lock(listing_mutex_);
  awaiting_holds_.push_back(done);
  if (std::exchange(is_listing_, true)) return;
  lock.unlock();
  node_.context().executor.post_flush([this] { list_holds(); });
}

void NodeService::list_holds() {
  std::unique_lock lock(listing_mutex_);
  while (!awaiting_holds_.empty()) {
    const std::vector<Done<DiskReport>> waiting = std::exchange(awaiting_holds_, {});
    lock.unlock();
    const DiskBudget& budget = *node_.context().disk;
    DiskReport report{budget.is_full()};
    if (budget.is_limited())
      report.available_bytes = report.is_full ? 0 : std::max<std::int64_t>(budget.available(), 0);
    if (!is_closed()) (void)detail::guarded([&] { report.holds = merge_holds(node_.holds()); });
    for (const Done<DiskReport>& done : waiting) (void)detail::guarded([&] { done(report); });
    lock.lock();
  }
  is_listing_ = false;
}

BrokerCounters NodeService::counters() const {
  BrokerCounters all = node_.context().counters.read();
  node_.count(all);
  node_.context().capacity.count(all);
  return all;
}

std::shared_ptr<void> NodeService::count_connection() {
  return node_.context().capacity.count_connection();
}

bool NodeService::has_excess_connections() const {
  return node_.context().capacity.has_excess_connections();
}

// One host at its own limit keeps out no other client.
void NodeService::note_refused_connection(std::string_view why, bool is_of_host) {
  const Work connections{
      .name = is_of_host ? "a host's connections" : "connections",
      .failing = {checks::limit_reached.name, is_of_host ? Severity::warning : Severity::error},
      .remedy = is_of_host ? "find the client that leaks connections, or raise the listener's "
                             "connections_per_host_max; the log names the host"
                           : "find the client that leaks connections, or raise the listener's "
                             "connections_max or the limit of open files"};
  outcomes()->note(connections, FindingScope(), {Errc::policy_violation, std::string(why)});
}

std::string NodeService::store_claim_id() const {
  return node_.tiering() != nullptr ? node_.tiering()->claim_id() : std::string();
}

TierMetrics NodeService::tier_metrics() const {
  return node_.tiering() != nullptr ? node_.tiering()->metrics() : TierMetrics();
}

void NodeService::produce(ProduceRequest request, Done<ProduceResult> done) {
  watch_request(*outcomes(), Outcomes::Role::owner, request, done);
  const auto partition = node_.find_partition(request.to);
  if (partition) return partition->produce(std::move(request), std::move(done));
  ++node_.context().counters.batches_refused;
  done({node_.missing(request.to)});
}

Cancel NodeService::fetch(FetchRequest request, Done<FetchResult> done) {
  std::vector<std::shared_ptr<Partition>> partitions;
  std::vector<Status> reasons;
  for (const FetchPartition& one : request.partitions) {
    if (partitions.emplace_back(node_.find_partition(one.from))) continue;
    reasons.resize(request.partitions.size());
    reasons[partitions.size() - 1] = node_.missing(one.from);
  }
  return start_fetch(node_.context(), std::move(request), std::move(partitions), std::move(done),
                     std::move(reasons));
}

std::shared_ptr<FetchSession> NodeService::open_fetch_session() {
  return make_fetch_session(node_.context(), std::bind_front(&BrokerNode::find_partition, &node_));
}

std::shared_ptr<ReplicaSelector> NodeService::open_replica_selector(const std::string& rack) {
  if (rack.empty() || !catalog().cluster()) return nullptr;
  return std::make_shared<ReplicaSelector>(node_.context(), catalog(), rack);
}

void NodeService::dispatch(LeaderRequest sent) {
  sent.visit([this](auto& one) {
    watch_request(*outcomes(), Outcomes::Role::owner, one);
    serve_at(node_, one);
  });
}

void NodeService::dispatch(CoordinatorRequest sent) {
  sent.visit([this](auto& one) { watch_request(*outcomes(), Outcomes::Role::owner, one); });
  node_.coordinate(std::move(sent));
}

}  // namespace varve::inline v0::stream
