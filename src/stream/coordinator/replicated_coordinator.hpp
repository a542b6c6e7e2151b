// ReplicatedCoordinator: a node's part in coordinating the groups and transactions of a cluster.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "stream/api/requests.hpp"
#include "stream/coordinator/commit_marks.hpp"
#include "stream/table/replicated_table.hpp"
#include "stream/table/table.hpp"

namespace varve::inline v0::stream {

struct CoordinatorStores;

// Every node has one for its whole life. It serves requests while the node has a replica of the
// coordinator log and leads it. Otherwise they fail with Errc::not_coordinator, or with
// Errc::coordinator_load_in_progress during a take-over.
//
// Any thread; only the members that say so block. Destroy it after the executor has stopped.
class VARVE_EXPORT ReplicatedCoordinator {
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
    // Optional. BackupServer::serve.
    std::function<void(Sent<CoordinatorBackup>&, const CoordinatorStores&)> backup{};
    // Optional. As in ShareCoordinator::Ports.
    std::function<ShareRetryRules(const std::string&)> retry_rules{};
    // Optional. Whether the metadata has restore_entry().
    std::function<bool()> was_restored{};
    // Optional. Makes a restored cluster stop counting as the owner of its object store.
    std::function<void(Done<Status>)> disown_store{};
    // Optional.
    CommitMarks::Ports marks{};
    // Optional. The ends at which a declared restore has left the partitions.
    std::function<std::vector<RewindOffsets>()> restored_ends{};
    // Optional. As in GroupCoordinator::Ports.
    std::function<bool()> may_pack{};
    std::function<void(const TopicPartition&, Done<OffsetResult>)> find_start{};
  };

  ReplicatedCoordinator(Context& context, Ports ports);
  ReplicatedCoordinator(const ReplicatedCoordinator&) = delete;
  ReplicatedCoordinator& operator=(const ReplicatedCoordinator&) = delete;
  ~ReplicatedCoordinator();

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
  // Sets `groups` and `transactions_open` if this node serves requests.
  void count(BrokerCounters& counters) const;
  // Errc::none if this node serves requests now.
  Errc refusal() const;
  // Differs for each period in which this node serves requests.
  std::uint64_t period() const;

  // As Service::send().
  template <class R>
  void send(R request, Done<typename R::Reply> done) {
    send_to(*this, std::move(request), std::move(done));
  }
  void dispatch(CoordinatorRequest sent);

 private:
  class Session;
  using SessionPtr = std::shared_ptr<Session>;

  SessionPtr current() const;
  Errc absence() const;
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
