// TransactionCoordinator: two-phase commit across partitions and groups.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "stream/api/partitions.hpp"
#include "stream/api/transactions.hpp"
#include "stream/base/context.hpp"
#include "stream/base/id_budget.hpp"
#include "stream/table/store.hpp"
#include "stream/transaction/producer_ids.hpp"
#include "stream/transaction/transaction_record.hpp"

namespace varve::inline v0::stream {

// Any thread; only load() and commit_embedded() block. A state takes effect once it is on disk, except for those
// in fewer_syncs.cpp. The decision is stored before any marker is written, and markers are written
// again until all are on disk.
class TransactionCoordinator {
 public:
  // Called without the coordinator's lock. The last two must be idempotent.
  struct Ports {
    std::function<bool(const TopicPartition&)> has_partition;
    std::function<void(const MarkerRequest&, Done<Status>)> write_marker;
    std::function<void(const std::string& group, ProducerId, bool commit, Done<Status>)>
        end_offsets;
    // For a single node, which must kick the table once more when its threads have stopped.
    bool writes_behind = false;
  };

  TransactionCoordinator(Context& context, Store& table, ProducerIds& ids, Ports ports)
      : context_(context), table_(table), ids_(ids), ports_(std::move(ports)) {}

  Result<void> load();
  // Completes the decided transactions, and starts the timeouts of the ongoing ones.
  // If the table has `lost_writes`, its transactions may not be those that the producers mean, so
  // all of them are fenced. `on_fenced` runs when that is stored, which can wait for markers.
  void start(bool lost_writes = false, Task on_fenced = {});

  void handle(const InitProducer& request, Done<InitProducerResult> done);
  void handle(AddPartitionsToTransaction request, Done<ItemErrors> done);
  void handle(const AddOffsetsToTransaction& request, Done<Errc> done);
  void handle(const EndTransaction& request, Done<Errc> done);
  void handle(const JoinTransaction& request, Done<Errc> done);
  void handle(const EndTransactionEpoch& request, Done<InitProducerResult> done);
  void handle(const FenceTransaction& request, Done<Errc> done);
  Listing<TransactionDescription> handle(const ListTransactions& request) const;
  TransactionDescription handle(const DescribeTransaction& request) const;
  Errc handle(const CheckTransaction& request) const {
    return check_write(request.producer, request.partition);
  }
  Errc handle(const OwesMarker& request) const;
  void expire();
  // Before each transaction of a producer that ends with this process. Returns the producer id for
  // it: one of two, which alternate after each decision to commit, share the epoch and have their own sequences.
  ProducerId begin_embedded(const TransactionRef& caller);
  // Returns whether a commit marker is on disk. Readers must not see it any earlier.
  using DecidingMarker = std::function<bool(const TopicPartition&)>;
  // As EndTransaction, for such a producer whose records are on disk. A transaction with one
  // partition and no group needs no stored decision, if `write_marker` succeeds on this thread.
  void commit_embedded(const TransactionRef& caller, const DecidingMarker& write_marker,
                       Done<Errc> done);

  Errc check_write(ProducerId producer, const TopicPartition& partition) const;
  Errc check_offsets(const TransactionRef& transaction, const std::string& group);
  bool owes_offsets(std::int64_t producer_id, const std::string& group) const;

  std::size_t size() const;  // the number of transactional ids
  std::size_t open_count() const;
  const IdBudget& budget() const { return *budget_; }

 private:
  struct Entry;
  using Entries = std::map<std::string, Entry, std::less<>>;
  using Iterator = Entries::iterator;
  // Called under the lock, with end() if the id is unknown.
  using Action = std::function<void(Iterator, Deferred&)>;
  using Joins = std::vector<std::pair<JoinTransaction, Done<Errc>>>;

  struct Entry {
    IdBudget::Charge charge;
    TransactionRecord record{};   // without a producer until its first write is on disk
    bool busy = false;            // a write or the markers are in progress
    std::list<Action> waiting{};  // requests that arrived meanwhile
    std::optional<Executor::Timer> timer{};
    Clock::time_point deadline{};   // of an ongoing transaction
    TransactionRecord unwritten{};  // the partitions and groups that lack their marker
    // The producer id was loaded, so later epochs of it may have been issued and lost.
    bool inherited = false;
    bool revoked = false;  // its producer is fenced; the table says so once the markers are written
    // The least SentAfter of a request to this coordinator, and of a commit of offsets.
    Clock::time_point requests_from = Clock::time_point::min();
    Clock::time_point offsets_from = Clock::time_point::min();
    std::weak_ptr<Joins> joins{};            // those among `waiting`, which share one write
    bool joined = false;                     // the ongoing transaction is known to be of version 2
    std::uint64_t transactions = 0;          // begun since it was loaded
    ProducerId embedded{};                   // the last result of begin_embedded()
    std::optional<std::int64_t> other_id{};  // for the next one
    bool unsaved = false;                    // a write that nobody waited for has failed
    std::int64_t committed_id = -1;  // the producer id of the last stored decision to commit

    // Whether a restart could still send commit markers that would end this id's next transaction.
    bool may_repeat_commit() const {
      return record.state == TransactionState::complete_commit &&
             record.producer.id == committed_id;
    }
    bool awaits_fencing() const {
      return revoked && record.producer.id >= 0 &&
             (record.producer.epoch <= TransactionRecord::epoch_max || record.previous.id >= 0);
    }
  };

  void when_idle(const std::string& id, const Action& action);
  void change(const TransactionRef& transaction, std::function<void(TransactionRecord&)> edit,
              Done<Errc> done);
  void write_markers(Iterator entry, Done<Errc> done);
  void on_timer(const std::string& id);
  void init_idempotent(const Done<InitProducerResult>& done);

  // These require the lock.
  Errc admit(Iterator entry, const TransactionRef& caller);
  void init_entry(Iterator entry, const InitProducer& request, Done<InitProducerResult> done,
                  Deferred& after);
  Errc admit_epoch(Iterator entry) const;
  void join_all(Iterator entry, Joins& joins, Deferred& after);
  void end_epoch(Iterator entry, const EndTransactionEpoch& request, Done<InitProducerResult> done,
                 Deferred& after);
  void store(Iterator entry, TransactionRecord next, Done<Errc> done, Deferred& after);
  bool may_write_behind(const Entry& state, const TransactionRecord& next) const;
  void write_behind(const std::string& id, const TransactionRecord& record);
  void adopt(Iterator entry, TransactionRecord record);
  void release(Iterator entry, Deferred& after);
  void set_timer(Iterator entry, std::optional<Clock::time_point> when);

  // Limits and eviction. These require the lock too.
  static std::uint64_t memory_of(const std::string& id, const TransactionRecord& record);
  Iterator add(const std::string& id);
  Status admit_id(const InitProducer& request, Deferred& after);
  void evict(const std::string& new_id, Deferred& after);
  void erase(Iterator entry, Store::Changes changes);

  Context& context_;
  Store& table_;
  ProducerIds& ids_;
  const Ports ports_;
  const std::shared_ptr<IdBudget> budget_ =
      std::make_shared<IdBudget>(context_, IdBudget::Kind::transactions);

  mutable std::mutex mutex_;
  Entries entries_;
  std::unordered_map<std::int64_t, const TransactionRecord*> by_producer_;
  std::set<std::string> unfenced_;  // revoked, but not yet in the table
  Task on_fenced_;
  bool kick_due_ = false;  // a timer is going to start the queued writes
  std::optional<std::int64_t> last_eviction_ms_;
};

}  // namespace varve::inline v0::stream
