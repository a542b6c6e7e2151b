// CoordinatorShard: groups, transactions and producer ids, on a single node and in a cluster.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "stream/api/requests.hpp"
#include "stream/backup/backup_server.hpp"
#include "stream/group/group_coordinator.hpp"
#include "stream/share/share_coordinator.hpp"
#include "stream/transaction/transaction_coordinator.hpp"

namespace varve::inline v0::stream {

// Any thread; no member but load() blocks.
class CoordinatorShard {
 public:
  struct Stores {
    Store& groups;
    Store& transactions;
    Store& producer_ids;  // also for other keys, because it ignores unknown ones
  };

  // See GroupCoordinator::Ports and TransactionCoordinator::Ports.
  struct Ports {
    std::function<std::optional<Uuid>(const TopicPartition&)> topic_id{};
    std::function<void(const MarkerRequest&, Done<Status>)> write_marker{};
    bool is_replicated = false;
    std::function<std::optional<std::int64_t>(const TopicPartition&)> log_end{};
    std::function<void(Sent<CoordinatorBackup>&, const CoordinatorStores&)> backup{};
    std::function<ShareRetryRules(const std::string&)> retry_rules{};
    std::function<bool()> may_pack{};
    std::function<void(const TopicPartition&, Done<OffsetResult>)> find_start{};
  };

  CoordinatorShard(Context& context, Stores stores, const Ports& ports);

  // Once the executor runs. Then call transactions().start().
  Result<void> load();
  void dispatch(CoordinatorRequest sent);
  void expire();
  // Sets the gauges of groups, transactions and producers.
  void count(BrokerCounters& counters) const;
  // The part of count() that a node without a shard has too.
  static void count_producers(const Context& context, BrokerCounters& counters);

  // For groups of all types. See GroupCoordinator.
  void close();
  void rewind(const RewindOffsets& request, Done<Status> done);
  void drop_topic(const Uuid& topic_id);

  TransactionCoordinator& transactions() { return transactions_; }

 private:
  template <class R>
  void serve(Sent<R>& sent);
  void serve(Sent<CoordinatorBackup>& sent);
  // These also concern share groups.
  void serve(Sent<ListGroups>& sent);
  void serve(Sent<ListGroupPage>& sent);
  void serve(Sent<DescribeGroup>& sent);
  void serve(Sent<DeleteGroup>& sent);
  void serve(Sent<FetchOffsets>& sent);
  void serve(Sent<RewindOffsets>& sent);
  void serve(Sent<FindReaders>& sent);
  Listing<GroupDescription> list(const ListGroupPage& request) const;
  void evict_groups();

  Context& context_;
  const std::shared_ptr<IdBudget> group_budget_ =
      std::make_shared<IdBudget>(context_, IdBudget::Kind::groups);
  CommitGate commit_gate_;
  const CoordinatorStores stores_;
  const decltype(Ports::backup) backup_;
  ProducerIds producer_ids_;
  GroupCoordinator groups_;
  ShareCoordinator shares_;
  TransactionCoordinator transactions_;
  const std::shared_ptr<OffsetsTopic> offsets_topic_;
};

}  // namespace varve::inline v0::stream
