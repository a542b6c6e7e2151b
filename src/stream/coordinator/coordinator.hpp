// Coordinator: a node's part in coordinating the groups and transactions of a cluster.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "stream/api/groups.hpp"
#include "stream/api/partitions.hpp"
#include "stream/api/transactions.hpp"
#include "stream/table/replicated_table.hpp"
#include "stream/table/table.hpp"

namespace varve::inline v0::stream {

// Every node has one for its whole life. It serves requests while the node has a replica of the
// coordinator log and leads it. Otherwise they fail with Errc::not_coordinator, or with
// Errc::coordinator_load_in_progress during a take-over.
//
// Any thread; only the members that say so block. Destroy it after the executor has stopped.
class VARVE_EXPORT Coordinator {
 public:
  static constexpr const char* folder = "_coordinator";

  // Succeeds if the coordinator that has decided a transaction is still in office. Only with
  // `barrier` does it ask the other replicas.
  using CheckOffice = std::function<void(bool barrier, Done<Status>)>;

  struct Ports {
    // As ReplicatedTable::Ports.
    std::function<Result<std::shared_ptr<Replicator>>()> replicate{};
    std::function<void(const Replication&)> on_replication{};

    // From this node's metadata; nullopt if there is no such partition. Both are called under a
    // lock. The position must not be below that of any topic that topic_id() has found.
    std::function<std::optional<Uuid>(const TopicPartition&)> topic_id{};
    std::function<std::uint64_t()> metadata_position{};
    // Optional. Succeeds when this node has all the metadata that the controller had at the call.
    // A new coordinator needs it only if its position is below its predecessor's.
    std::function<void(Done<Status>)> sync_metadata{};

    // Peers::write_marker.
    std::function<void(const MarkerRequest&, CheckOffice, Done<Status>)> write_marker{};
    // Optional. How often the coordinator log has been recovered by force.
    std::function<std::uint32_t()> recoveries{};
  };

  Coordinator(Context& context, Ports ports);
  Coordinator(const Coordinator&) = delete;
  Coordinator& operator=(const Coordinator&) = delete;
  ~Coordinator();

  // Open and close this node's replica in `folder`, any number of times, one call at a time. They
  // block, and do nothing if there is nothing to do. Close it before the executor stops.
  Result<void> open_replica();
  Result<void> close_replica();

  // Copies the groups, transactions and producer ids of a single node into `into`, an open Table
  // whose log is then converted to the first replica. Blocks.
  static Result<void> import_tables(const Table& metadata, const Table& groups,
                                    const Table& transactions, Table& into);

  // Call it on every node, without a lock, when topic_id() no longer finds the topic.
  void drop_topic(const Uuid& topic_id);
  // Sets `groups` and `transactions_open`.
  void count(BrokerCounters& counters) const;
  // Errc::none if this node serves requests now.
  Errc refusal() const;
  // Differs for each period in which this node serves requests.
  std::uint64_t period() const;

  // As in Service.
  void join_group(JoinRequest request, Done<JoinResult> done);
  void sync_group(SyncRequest request, Done<SyncResult> done);
  Errc heartbeat(const MemberRef& member);
  void leave_group(const std::string& group, const std::vector<LeavingMember>& members,
                   const Done<ItemErrors>& done);
  Listing<GroupDescription> list_groups() const;
  GroupDescription describe_group(std::string_view group) const;
  void delete_group(const std::string& group, Done<Errc> done);
  void commit_offsets(CommitRequest request, Done<ItemErrors> done);
  void fetch_offsets(FetchOffsetsRequest request, Done<FetchOffsetsResult> done);
  void delete_offsets(const std::string& group, const std::vector<TopicPartition>& partitions,
                      Done<ItemErrors> done);
  void init_producer(InitProducerRequest request, Done<InitProducerResult> done);
  void add_partitions_to_transaction(TransactionRef transaction,
                                     std::vector<TopicPartition> partitions, Done<ItemErrors> done);
  void add_offsets_to_transaction(TransactionRef transaction, std::string group, Done<Errc> done);
  void end_transaction(TransactionRef transaction, bool commit, Done<Errc> done);
  Listing<TransactionDescription> list_transactions() const;
  TransactionDescription describe_transaction(std::string_view id) const;

  // For partitions. They first confirm that this node is still the coordinator.
  //
  // Errc::none if the producer's ongoing transaction includes the partition.
  void check_transaction(ProducerId producer, TopicPartition partition, Done<Errc> done);
  // Errc::none if a marker is going to be sent, Errc::invalid_txn_state if not. Any other result
  // means that it is not known.
  void owes_marker(std::int64_t producer_id, TopicPartition partition, Done<Errc> done);
  void rewind_offsets(RewindRequest request, Done<Errc> done);

 private:
  class Session;
  using SessionPtr = std::shared_ptr<Session>;
  // Gets a session, or null and the reason.
  using Use = std::function<void(const SessionPtr&, Errc)>;

  SessionPtr current() const;
  Errc absence() const;
  void confirm(Use use);
  void on_leadership(std::optional<Leadership> leadership);
  void load(const SessionPtr& session);

  Context& context_;
  const Ports ports_;

  std::mutex loading_;  // so that a topic cannot be dropped between a load and its publication
  mutable std::mutex mutex_;
  std::shared_ptr<ReplicatedTable> table_;
  SessionPtr session_;
  std::uint64_t period_ = 0;
  bool loaded_ = false;
};

}  // namespace varve::inline v0::stream
