#include "stream/coordinator/coordinator_shard.hpp"

#include <utility>

#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

// One member for each request.
struct ShardHandlers {
  GroupCoordinator& groups;
  TransactionCoordinator& transactions;

  void operator()(Sent<JoinGroup>& s) const {
    groups.join(std::move(s.request), std::move(s.done));
  }
  void operator()(Sent<SyncGroup>& s) const {
    groups.sync(std::move(s.request), std::move(s.done));
  }
  void operator()(Sent<Heartbeat>& s) const { s.done(groups.heartbeat(s.request.member)); }
  void operator()(Sent<LeaveGroup>& s) const {
    s.done(groups.leave(s.request.group, s.request.members));
  }
  void operator()(Sent<ListGroups>& s) const { s.done({Errc::none, groups.list()}); }
  void operator()(Sent<DescribeGroup>& s) const { s.done(groups.describe(s.request.group)); }
  void operator()(Sent<DeleteGroup>& s) const { groups.remove(s.request.group, std::move(s.done)); }
  void operator()(Sent<CommitOffsets>& s) const {
    groups.commit(std::move(s.request), std::move(s.done));
  }
  void operator()(Sent<FetchOffsets>& s) const {
    groups.fetch(std::move(s.request), std::move(s.done));
  }
  void operator()(Sent<DeleteOffsets>& s) const {
    groups.remove_offsets(s.request.group, s.request.partitions, std::move(s.done));
  }
  void operator()(Sent<RewindOffsets>& s) const {
    groups.rewind(s.request, [done = std::move(s.done)](const Status& status) {
      done(status.ok() ? Errc::none : Errc::coordinator_not_available);
    });
  }

  void operator()(Sent<InitProducer>& s) const { transactions.init(s.request, std::move(s.done)); }
  void operator()(Sent<AddPartitionsToTransaction>& s) const {
    transactions.add_partitions(s.request.transaction, std::move(s.request.partitions),
                                std::move(s.done));
  }
  void operator()(Sent<AddOffsetsToTransaction>& s) const {
    transactions.add_group(s.request.transaction, s.request.group, std::move(s.done));
  }
  void operator()(Sent<EndTransaction>& s) const {
    transactions.end(s.request.transaction, s.request.commit, std::move(s.done));
  }
  void operator()(Sent<ListTransactions>& s) const { s.done({Errc::none, transactions.list()}); }
  void operator()(Sent<DescribeTransaction>& s) const {
    s.done(transactions.describe(s.request.id));
  }
  void operator()(Sent<CheckTransaction>& s) const {
    s.done(transactions.check_write(s.request.producer, s.request.partition));
  }
  void operator()(Sent<OwesMarker>& s) const {
    const bool owed = transactions.owes_marker(s.request.producer_id, s.request.partition);
    s.done(owed ? Errc::none : Errc::invalid_txn_state);
  }
};

}  // namespace

CoordinatorShard::CoordinatorShard(Context& context, Stores stores, const Ports& ports)
    : context_(context),
      producer_ids_(stores.producer_ids),
      groups_(context, stores.groups,
              {ports.topic_id,
               [this](const auto& transaction, const auto& group) {
                 return transactions_.check_offsets(transaction, group);
               },
               [this](auto producer, const auto& group) {
                 return transactions_.owes_offsets(producer, group);
               },
               ports.is_replicated, ports.log_end}),
      transactions_(
          context, stores.transactions, producer_ids_,
          {[topic_id = ports.topic_id](const auto& id) { return topic_id(id).has_value(); },
           ports.write_marker,
           [this](const auto& group, auto producer, bool commit, auto done) {
             groups_.complete_transaction(group, producer.id, commit, std::move(done));
           }}) {}

Result<void> CoordinatorShard::load() {
  VARVE_TRY(producer_ids_.load(context_.options.environment->random()));
  VARVE_TRY(transactions_.load());
  return groups_.load();
}

void CoordinatorShard::dispatch(CoordinatorRequest sent) {
  std::visit(ShardHandlers{groups_, transactions_}, sent);
}

void CoordinatorShard::expire() {
  groups_.expire();
  transactions_.expire();
}

void CoordinatorShard::count(BrokerCounters& counters) const {
  counters.groups = groups_.size();
  counters.transactions_open = transactions_.open_count();
}

}  // namespace varve::inline v0::stream
