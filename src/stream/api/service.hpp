// Service: the interface between a broker and its gateways. Get it from Broker::service().
#pragma once

#include <cstdint>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "stream/api/cluster.hpp"
#include "stream/api/common.hpp"
#include "stream/api/groups.hpp"
#include "stream/api/partitions.hpp"
#include "stream/api/topics.hpp"
#include "stream/api/transactions.hpp"
#include "varve/detail/base/process.hpp"
#include "varve/stream/options.hpp"

namespace varve::inline v0::stream {

inline Status not_a_cluster() {
  return {Errc::invalid_request, "this broker is a single node; start it with a cluster address"};
}

// Every member may be called from any thread and, except for close(), never waits for the disk.
// Members that return a value read memory only. The others call `done` exactly once, also after
// close() (with an error): either before they return, or later on a thread of the broker. No lock
// is held then, so `done` may call the Service; it must not block, throw or call close().
//
// Nothing here checks authorization.
class VARVE_EXPORT Service {
 public:
  Service() noexcept { detail::watch_forks(); }
  Service(const Service&) = delete;
  Service& operator=(const Service&) = delete;
  virtual ~Service() = default;

  // A forked child has none of the broker's threads, so it must neither call nor destroy it.
  bool is_inherited() const noexcept { return process_ != detail::process_generation(); }
  Result<void> check_process() const {
    if (!is_inherited()) return {};
    return Error(Errc::broker_not_available,
                 "the Broker belongs to the parent process; open it again after fork()");
  }

  // The broker.
  virtual Result<void> close() = 0;
  virtual bool is_closed() const = 0;
  virtual const BrokerOptions& options() const = 0;  // `environment` is never null
  virtual std::string cluster_id() const = 0;
  virtual std::string location() const = 0;  // the directory
  virtual BrokerCounters counters() const = 0;
  virtual TierMetrics tier_metrics() const { return {}; }

  // The cluster. The defaults are those of a single node, whose view is null.
  virtual ClusterViewPtr cluster() const { return nullptr; }
  // The same broker for clients that find leaders themselves: requests for a partition or the
  // coordinator on another node fail instead of being forwarded. It lives as long as this object.
  virtual Service& direct() { return *this; }
  // Tells the other nodes the HOST:PORT at which clients reach a listener of this node.
  virtual void advertise(const std::string& /*listener*/, const std::string& /*endpoint*/) {}
  // These four complete when the controller has stored the request; replicas move afterwards.
  virtual void reassign(const ReassignRequest& /*request*/, const Done<Status>& done) {
    done(not_a_cluster());
  }
  virtual void rebalance(const Done<Status>& done) { done(not_a_cluster()); }
  virtual void decommission_node(std::int32_t /*node*/, const Done<Status>& done) {
    done(not_a_cluster());
  }
  // Deletes a decommissioned or dead node from the cluster.
  virtual void remove_node(std::int32_t /*node*/, const Done<Status>& done) {
    done(not_a_cluster());
  }
  // Has the partition's first replica lead it. Errors: Errc::election_not_needed,
  // Errc::preferred_leader_not_available.
  virtual void elect_leader(const TopicPartition& /*partition*/, const Done<Status>& done) {
    done({Errc::election_not_needed});
  }
  virtual std::vector<Reassignment> reassignments() const { return {}; }  // ordered by partition
  virtual std::vector<ReplicaLag> replica_lag(const TopicMetadata& /*topic*/) const { return {}; }

  // Topics. There are no internal topics.
  virtual std::vector<TopicPtr> topics() const = 0;         // ordered by name
  virtual TopicPtr topic(std::string_view name) const = 0;  // null if it does not exist
  virtual TopicPtr topic(const Uuid& id) const = 0;
  // Finds a topic, or creates it if `create` and BrokerOptions::auto_create_topics are both set.
  virtual void resolve_topic(std::string name, bool create, Done<TopicResult> done) = 0;
  virtual void create_topic(CreateTopicRequest request, Done<TopicResult> done) = 0;
  virtual void delete_topic(std::string name, Done<Status> done) = 0;
  virtual void add_partitions(std::string name, std::int32_t total, bool validate_only,
                              Done<Status> done) = 0;

  // Settings by Kafka's names, ordered by name. The broker's are read-only.
  virtual std::vector<ConfigEntry> describe_config(const TopicMetadata& topic) const = 0;
  virtual std::vector<ConfigEntry> describe_broker_config() const = 0;
  virtual void alter_config(AlterConfigRequest request, Done<Status> done) = 0;

  // Partitions. These never create a topic. Batches for one partition are appended in the order of
  // the calls; their callbacks may run in another order.
  virtual void produce(ProduceRequest request, Done<ProduceResult> done) = 0;
  virtual Cancel fetch(FetchRequest request, Done<FetchResult> done) = 0;
  virtual void list_offset(ListOffsetRequest request, Done<OffsetResult> done) = 0;
  // OffsetForLeaderEpoch. `current_epoch` is checked unless it is -1.
  virtual void end_of_epoch(TopicPartition of, std::int32_t epoch, std::int32_t current_epoch,
                            Done<OffsetResult> done) = 0;
  // Deletes the records below `offset` (-1: the high watermark) and returns the new start.
  virtual void delete_records(TopicPartition of, std::int64_t offset, Done<OffsetResult> done) = 0;
  virtual void describe_partitions(std::vector<TopicPartition> partitions, bool with_producers,
                                   Done<std::vector<PartitionDescription>> done) = 0;

  // Consumer groups.
  virtual void join_group(JoinRequest request, Done<JoinResult> done) = 0;
  virtual void sync_group(SyncRequest request, Done<SyncResult> done) = 0;
  virtual Errc heartbeat(const MemberRef& member) = 0;
  virtual void leave_group(std::string group, std::vector<LeavingMember> members,
                           Done<ItemErrors> done) = 0;
  virtual std::vector<GroupDescription> list_groups() const = 0;  // ordered by name
  virtual GroupDescription describe_group(std::string_view group) const = 0;
  virtual void delete_group(std::string group, Done<Errc> done) = 0;
  virtual void commit_offsets(CommitRequest request, Done<ItemErrors> done) = 0;
  virtual void fetch_offsets(FetchOffsetsRequest request, Done<FetchOffsetsResult> done) = 0;
  virtual void delete_offsets(std::string group, std::vector<TopicPartition> partitions,
                              Done<ItemErrors> done) = 0;
  virtual void group_lag(std::string group, Done<std::vector<PartitionLag>> done) = 0;

  // Producers and transactions. end_transaction() completes when all markers are on disk.
  virtual void init_producer(InitProducerRequest request, Done<InitProducerResult> done) = 0;
  virtual void add_partitions_to_transaction(TransactionRef transaction,
                                             std::vector<TopicPartition> partitions,
                                             Done<ItemErrors> done) = 0;
  virtual void add_offsets_to_transaction(TransactionRef transaction, std::string group,
                                          Done<Errc> done) = 0;
  virtual void end_transaction(TransactionRef transaction, bool commit, Done<Errc> done) = 0;
  virtual std::vector<TransactionDescription> list_transactions() const = 0;  // ordered by id
  virtual TransactionDescription describe_transaction(std::string_view id) const = 0;

  // In a cluster, the members above that return groups, transactions or the result of a heartbeat
  // know only this node's coordinator. These work at any node.
  virtual void heartbeat_async(const MemberRef& member, const Done<Errc>& done) {
    done(heartbeat(member));
  }
  virtual void list_groups_async(const Done<Listing<GroupDescription>>& done) {
    done({Errc::none, list_groups()});
  }
  virtual void describe_group_async(const std::string& group, const Done<GroupDescription>& done) {
    done(describe_group(group));
  }
  virtual void list_transactions_async(const Done<Listing<TransactionDescription>>& done) {
    done({Errc::none, list_transactions()});
  }
  virtual void describe_transaction_async(const std::string& id,
                                          const Done<TransactionDescription>& done) {
    done(describe_transaction(id));
  }

  // Small durable values, such as users and ACLs. A `space` is a short name without '/'. One write
  // is atomic, has at most 256 KiB, and is visible once it is on disk. The revision grows with each
  // write to any space, before `done` is called: compare it to know when a cache is stale.
  virtual std::optional<std::string> value(std::string_view space, std::string_view key) const = 0;
  virtual std::vector<KeyValue> values(std::string_view space) const = 0;  // ordered by key
  virtual std::uint64_t values_revision() const = 0;
  virtual void write_values(std::string space, std::vector<KeyValue> changes,
                            Done<Status> done) = 0;

 private:
  const std::uint32_t process_ = detail::process_generation();
};

// Resets an owner of something inherited, without destroying what it owns.
void abandon(auto& owner) noexcept { std::construct_at(&owner); }

// Blocks until `start(done)` has completed. Not for threads of the broker or socket threads.
//
//   Status status = wait_for<Status>([&](auto done) { service.delete_topic("orders", done); });
template <class T, class Start>
T wait_for(Start&& start) {
  auto promise = std::make_shared<std::promise<T>>();
  auto future = promise->get_future();
  std::forward<Start>(start)(Done<T>([promise](T value) { promise->set_value(std::move(value)); }));
  return future.get();
}

}  // namespace varve::inline v0::stream
