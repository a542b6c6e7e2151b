// The steps of a transaction that a single node does not wait for. See docs/internals/transactions.md.
#include <utility>

#include "stream/transaction/transaction_coordinator.hpp"

namespace varve::inline v0::stream {

// Without the completion, a restart repeats the markers. Without the beginning, it aborts the
// transaction, which only a producer of this process cannot outlive.
bool TransactionCoordinator::may_write_behind(const Entry& state,
                                              const TransactionRecord& next) const {
  if (!ports_.writes_behind || state.revoked) return false;
  if (state.record.is_decided()) return true;
  return next.state == TransactionState::ongoing && next.producer == state.embedded &&
         !state.may_repeat_commit();
}

// The table's next sync includes it. It is queued now, so that a backup's barrier does too.
void TransactionCoordinator::write_behind(const std::string& id, const TransactionRecord& record) {
  table_.enqueue({{id, record.encode()}}, [this, id](const Status& status) {
    if (status.ok()) return;
    when_idle(id, [this](Iterator entry, Deferred& after) {
      if (entry == entries_.end()) return;
      entry->second.unsaved = true;
      release(entry, after);
    });
  });
  if (kick_due_) return;
  context_.executor.at(Clock::now() + context_.options.flush_delay, [this] {
    {
      const std::lock_guard lock(mutex_);
      kick_due_ = false;
    }
    table_.kick();
  });
  kick_due_ = true;
}

// The other id is free: the decision of this one has replaced its last decision in the table.
ProducerId TransactionCoordinator::begin_embedded(const TransactionRef& caller) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  const auto entry = entries_.find(caller.transactional_id);
  if (entry == entries_.end() || entry->second.busy || admit(entry, caller) != Errc::none)
    return caller.producer;
  Entry& state = entry->second;
  if (state.may_repeat_commit()) {
    if (const auto other = state.other_id ? state.other_id : ids_.take()) {
      adopt(entry, {.producer = {*other, caller.producer.epoch},
                    .timeout = state.record.timeout,
                    .update_ms = state.record.update_ms});
      state.other_id = caller.producer.id;
    } else {
      after.add([this] { ids_.reserve([](const Status&) {}); });
    }
  }
  return state.embedded = state.record.producer;
}

// The entry is busy from the check to the outcome, so no abort can come between them. A backup
// delays commits at their decision, so it needs one.
void TransactionCoordinator::commit_embedded(const TransactionRef& caller,
                                             const DecidingMarker& write_marker, Done<Errc> done) {
  Deferred after;
  std::unique_lock lock(mutex_);
  const auto entry = entries_.find(caller.transactional_id);
  const auto is_alone = [&](const Entry& state) {
    return !state.busy && state.record.state == TransactionState::ongoing &&
           state.record.partitions.size() == 1 && state.record.groups.empty();
  };
  if (admit(entry, caller) != Errc::none || !is_alone(entry->second) ||
      context_.counters.backups != 0) {
    lock.unlock();
    return handle(EndTransaction{caller, true}, std::move(done));
  }
  TransactionRecord decided = entry->second.record;
  decided.state = TransactionState::prepare_commit;
  entry->second.busy = true;
  lock.unlock();
  bool is_durable = false;
  (void)detail::guarded([&] { is_durable = write_marker(*decided.partitions.begin()); });
  lock.lock();
  // A marker that has failed may be in the log, so the only outcome left is to commit.
  if (!is_durable) return store(entry, std::move(decided), std::move(done), after);
  TransactionRecord completed = decided.completed();
  completed.update_ms = context_.now_ms();
  write_behind(entry->first, completed);
  adopt(entry, std::move(completed));
  ++context_.counters.transactions_committed;
  after.reply(done, Errc::none);
  release(entry, after);
}

}  // namespace varve::inline v0::stream
