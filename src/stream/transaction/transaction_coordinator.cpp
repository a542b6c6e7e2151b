#include "stream/transaction/transaction_coordinator.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "stream/base/task_group.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::size_t transactional_id_bytes_max = 4096;
constexpr Millis transaction_retry{500};
constexpr const char* coordinator_stopped = "the coordinator has stopped";

Status check_init(const InitProducer& request, const TransactionLimits& limits) {
  if (request.transactional_id->empty() ||
      request.transactional_id->size() > transactional_id_bytes_max)
    return {Errc::invalid_request, "a transactional id must have 1 to 4096 bytes"};
  if (*request.transactional_id == last_eviction_key)
    return {Errc::invalid_request, "this transactional id is reserved; use another"};
  if ((request.current.id < 0) != (request.current.epoch < 0))
    return {Errc::invalid_request, "send both the producer id and its epoch, or neither"};
  if (request.transaction_timeout <= Millis(0) ||
      request.transaction_timeout > limits.timeout_max) {
    return {Errc::invalid_transaction_timeout,
            fmt::format("the timeout must be 1 to {} ms", limits.timeout_max.count())};
  }
  return {};
}

// Requests that arrive after this one must not be older.
bool is_in_time(const SentAfter& sent_after, Clock::time_point& from) {
  if (sent_after && *sent_after < from) return false;
  from = sent_after.value_or(from);
  return true;
}

// The outcome of a transaction is deleted with its id, so a commit cannot succeed. Clients give up
// a fenced commit, whereas Flink restarts forever on an unknown id.
Errc end_refusal(Errc error, const auto& request) {
  const bool is_deleted =
      error == Errc::invalid_producer_id_mapping && request.transaction.producer.id >= 0;
  return is_deleted && request.commit ? Errc::producer_fenced : error;
}

// A commit of version 2 ended the caller's epoch. Flink repeats it in version 1 when it recovers.
bool repeats_commit(const EndTransaction& request, const TransactionRecord& record) {
  return request.commit && record.is_commit() && request.transaction.producer == record.previous;
}

}  // namespace

Result<void> TransactionCoordinator::load() {
  const std::lock_guard lock(mutex_);
  for (const KeyValue& stored : table_.scan("")) {
    auto record = TransactionRecord::decode(*stored.value);
    if (!record) return table_.undecodable();
    if (stored.key == last_eviction_key) {
      last_eviction_ms_ = record->update_ms;
      continue;
    }
    const auto entry = add(stored.key);
    adopt(entry, *std::move(record));
    Entry& state = entry->second;
    state.inherited = true;
    // Which connections the producer has abandoned is not stored.
    state.offsets_from = Clock::now();
    if (state.record.state == TransactionState::ongoing) state.requests_from = Clock::now();
  }
  return {};
}

void TransactionCoordinator::start(bool lost_writes, Task on_fenced) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  for (auto entry = entries_.begin(); entry != entries_.end(); ++entry) {
    Entry& state = entry->second;
    state.revoked = lost_writes;
    if (state.awaits_fencing()) unfenced_.insert(entry->first);
    if (state.record.is_decided()) {
      state.busy = true;
      after.add([this, entry] { write_markers(entry, nullptr); });
    } else if (state.awaits_fencing()) {
      store(entry, state.record.revoked(), nullptr, after);
    } else {
      release(entry, after);
    }
  }
  if (!unfenced_.empty()) {
    on_fenced_ = std::move(on_fenced);
  } else if (on_fenced) {
    after.add(std::move(on_fenced));
  }
}

void TransactionCoordinator::when_idle(const std::string& id, const Action& action) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  const auto entry = entries_.find(id);
  if (entry == entries_.end() || !entry->second.busy) return action(entry, after);
  entry->second.waiting.push_back(action);
}

// Makes a stored record the current one.
void TransactionCoordinator::adopt(Iterator entry, TransactionRecord record) {
  Entry& state = entry->second;
  if (record.state == TransactionState::ongoing && state.record.state != record.state) {
    // The wall clock may have been changed since the transaction began.
    const Millis passed(context_.now_ms() - record.start_ms);
    state.deadline = Clock::now() + record.timeout - std::clamp(passed, Millis(0), record.timeout);
    ++state.transactions;
  }
  if (record.is_decided()) state.unwritten = record;
  if (record.state == TransactionState::prepare_commit) state.committed_id = record.producer.id;
  if (record.state != TransactionState::ongoing) state.joined = false;
  if (record.state == TransactionState::prepare_abort) state.offsets_from = Clock::now();
  if (record.state == TransactionState::empty)
    state.requests_from = state.offsets_from = Clock::time_point::min();
  if (record.producer.id != state.record.producer.id) {
    state.inherited = state.revoked = false;
    state.other_id.reset();
  }
  by_producer_.erase(state.record.producer.id);
  state.record = std::move(record);
  by_producer_[state.record.producer.id] = &state.record;
  state.charge.set(memory_of(entry->first, state.record));
}

// Ends the busy state. Erases an entry that has no producer. The waiting requests run here, because
// a repeated end that a newer request overtook would end the next transaction.
void TransactionCoordinator::release(Iterator entry, Deferred& after) {
  Entry& state = entry->second;
  state.busy = false;
  state.charge.set(state.record.producer.id < 0 ? 0 : memory_of(entry->first, state.record));
  if (on_fenced_ && !state.awaits_fencing() && unfenced_.erase(entry->first) > 0 &&
      unfenced_.empty())
    after.add(std::exchange(on_fenced_, nullptr));
  while (!state.busy && !state.waiting.empty()) {
    const Action action = std::move(state.waiting.front());
    state.waiting.pop_front();
    action(state.record.producer.id < 0 ? entries_.end() : entry, after);
  }
  if (state.busy) return;
  const Clock::time_point retry = Clock::now() + transaction_retry;
  if (state.record.is_decided() || state.awaits_fencing() || state.unsaved)
    set_timer(entry, retry);
  else if (state.record.state == TransactionState::ongoing)
    set_timer(entry, state.deadline > Clock::now() ? state.deadline : retry);
  else
    set_timer(entry, std::nullopt);
  if (state.record.producer.id < 0) entries_.erase(entry);
}

void TransactionCoordinator::set_timer(Iterator entry, std::optional<Clock::time_point> when) {
  auto& timer = entry->second.timer;
  if (timer) context_.executor.cancel(*timer);
  timer.reset();
  if (!when) return;
  timer = context_.executor.at(*when, table_.guard([this, id = entry->first] { on_timer(id); }));
}

void TransactionCoordinator::on_timer(const std::string& id) {
  when_idle(id, [this](Iterator entry, Deferred& after) {
    if (entry == entries_.end() || table_.refusal() != Errc::none) return;
    Entry& state = entry->second;
    if (state.record.is_decided()) {
      state.busy = true;
      after.add([this, entry] { write_markers(entry, nullptr); });
    } else if (state.awaits_fencing()) {
      store(entry, state.record.revoked(), nullptr, after);
    } else if (state.record.state == TransactionState::ongoing && Clock::now() >= state.deadline) {
      after.add([this, name = entry->first] {
        context_.log(LogLevel::warn, "transaction_timed_out", {{"transactional_id", name}});
      });
      // In version 2 the producer may abort too, and so get the next epoch.
      store(entry,
            state.joined ? state.record.ended(false, state.inherited) : state.record.fenced({}),
            nullptr, after);
    } else if (std::exchange(state.unsaved, false)) {
      write_behind(entry->first, state.record);
      release(entry, after);
    }
  });
}

// A busy entry is not erased. After a decision it stays busy while the markers are written.
void TransactionCoordinator::store(Iterator entry, TransactionRecord next, Done<Errc> done,
                                   Deferred& after) {
  const TransactionRecord& record = entry->second.record;
  const bool reuses_id =
      next.producer.id != record.producer.id && by_producer_.contains(next.producer.id);
  if (!table_.ensure(record.may_become(next), "a transaction passes its states in order", after) ||
      !table_.ensure(!reuses_id, "a producer id belongs to one transactional id", after)) {
    if (done) after.reply(done, Errc::coordinator_not_available);
    return;
  }
  IdBudget::Charge& charge = entry->second.charge;
  if (const std::uint64_t size = memory_of(entry->first, next); size > charge.bytes()) {
    if (next.state == TransactionState::ongoing &&
        !budget_->admit({entry->first, size - charge.bytes()}, after).ok())
      return after.reply(done, Errc::policy_violation);
    charge.set(size);
  }
  next.update_ms = context_.now_ms();
  if (may_write_behind(entry->second, next)) {
    write_behind(entry->first, next);
    adopt(entry, std::move(next));
    if (done) after.reply(done, Errc::none);
    return release(entry, after);
  }
  entry->second.busy = true;
  Store::Changes changes{{entry->first, next.encode()}};
  table_.enqueue(std::move(changes), [this, entry, next = std::move(next),
                                      done = std::move(done)](const Status& status) mutable {
    Deferred replies;
    const std::lock_guard lock(mutex_);
    if (status.ok()) adopt(entry, std::move(next));
    if (status.ok() && entry->second.record.is_decided()) {
      const bool commit = entry->second.record.state == TransactionState::prepare_commit;
      ++(commit ? context_.counters.transactions_committed
                : context_.counters.transactions_aborted);
      return replies.add([this, entry, done] { write_markers(entry, done); });
    }
    if (done) replies.reply(done, status.ok() ? Errc::none : Errc::coordinator_not_available);
    release(entry, replies);
  });
  after.add([this] { table_.kick(); });
}

// The entry is busy, so its record does not change. `done` gets success in any case, because the
// decision is stored.
void TransactionCoordinator::write_markers(Iterator entry, Done<Errc> done) {
  const TransactionRecord todo = entry->second.unwritten;
  const TransactionRecord& stored = entry->second.record;
  if (Deferred after; !table_.ensure(
          stored.is_decided() && todo.state == stored.state && todo.producer == stored.producer,
          "markers follow the stored decision", after)) {
    if (done) after.reply(done, Errc::coordinator_not_available);
    return;
  }
  const bool commit = todo.state == TransactionState::prepare_commit;
  auto finish = [this, entry, todo, done = std::move(done)](const std::vector<Status>& results) {
    Deferred after;
    const std::lock_guard lock(mutex_);
    TransactionRecord& left = entry->second.unwritten;
    auto result = results.begin();
    for (const TopicPartition& partition : todo.partitions)
      if ((result++)->ok()) left.partitions.erase(partition);
    for (const std::string& group : todo.groups)
      if ((result++)->ok()) left.groups.erase(group);
    if (done) after.add([done] { done(Errc::none); });
    if (!left.partitions.empty() || !left.groups.empty()) return release(entry, after);
    const TransactionRecord completed = entry->second.record.completed();
    store(entry, entry->second.revoked ? completed.revoked() : completed, nullptr, after);
  };
  const Gather<Status> written(todo.partitions.size() + todo.groups.size(), std::move(finish));
  std::size_t slot = 0;
  std::optional<TaskGroup> one_sync;
  if (ports_.writes_behind) one_sync.emplace();
  for (const TopicPartition& partition : todo.partitions)
    ports_.write_marker({partition, todo.producer, commit}, written.slot(slot++));
  for (const std::string& group : todo.groups)
    ports_.end_offsets(group, todo.producer, commit, written.slot(slot++));
}

void TransactionCoordinator::handle(const InitProducer& request, Done<InitProducerResult> done) {
  if (const Errc error = table_.refusal(); error != Errc::none)
    return done({{error, coordinator_stopped}});
  if (!request.transactional_id) return init_idempotent(done);
  if (Status status = check_init(request, context_.options.transactions); !status.ok())
    return done({std::move(status)});
  when_idle(*request.transactional_id,
            [this, request, done = std::move(done)](Iterator entry, Deferred& after) {
              init_entry(entry, request, done, after);
            });
}

void TransactionCoordinator::init_idempotent(const Done<InitProducerResult>& done) {
  if (const auto id = ids_.take()) return done({{}, {*id, 0}});
  ids_.reserve([this, done](const Status& status) {
    if (status.ok()) return init_idempotent(done);
    done({{Errc::coordinator_not_available, status.message}});
  });
}

void TransactionCoordinator::init_entry(Iterator entry, const InitProducer& request,
                                        Done<InitProducerResult> done, Deferred& after) {
  const auto refuse = [&](Errc error, const char* why) { after.reply(done, {{error, why}}); };
  const auto again = [this, request, done](Errc error) {
    if (error == Errc::none) return handle(request, done);
    done({{Errc::coordinator_not_available, "the transaction's state could not be stored"}});
  };
  if (const Errc error = table_.refusal(); error != Errc::none)
    return refuse(error, coordinator_stopped);
  const bool known = entry != entries_.end();
  if (Status status = known ? Status() : admit_id(request, after); !status.ok())
    return after.reply(done, {std::move(status)});
  const TransactionRecord record = known ? entry->second.record : TransactionRecord();
  const bool retries = known && request.current.id >= 0 && request.current == record.previous;
  if (known && request.current.id >= 0 && !retries && request.current != record.producer)
    return refuse(Errc::producer_fenced, "a newer producer has this transactional id");
  if (record.is_decided())
    return refuse(Errc::concurrent_transactions, "the previous transaction is still ending");
  if (record.state == TransactionState::ongoing)
    return store(entry, record.fenced(request.current), again, after);
  // The empty state shows that the current epoch was issued to this caller.
  const bool inherited = known && entry->second.inherited;
  if (retries && record.producer.epoch <= TransactionRecord::epoch_max &&
      (!inherited || record.state == TransactionState::empty))
    return after.reply(done, {{}, record.producer});

  TransactionRecord next{record.producer, request.current, TransactionState::empty,
                         request.transaction_timeout};
  if (known && !inherited && record.producer.epoch < TransactionRecord::epoch_max) {
    ++next.producer.epoch;
  } else if (const auto id = ids_.take()) {
    // Epoch 0 tells a client that the transactional id is unused. Flink ends its cleanup there.
    next.producer = {*id, static_cast<std::int16_t>(known ? 1 : 0)};
  } else {
    return after.add(
        [this, again] { ids_.reserve([again](const Status& status) { again(status.code); }); });
  }
  auto reply = [done, again, producer = next.producer](Errc error) {
    if (error != Errc::none) return again(error);
    done({{}, producer});
  };
  store(add(*request.transactional_id), std::move(next), reply, after);
}

// Errc::none if the caller may change its transaction now.
Errc TransactionCoordinator::admit(Iterator entry, const TransactionRef& caller) {
  if (const Errc refused = table_.refusal(); refused != Errc::none) return refused;
  if (entry == entries_.end()) return Errc::invalid_producer_id_mapping;
  Entry& state = entry->second;
  if (state.revoked) return Errc::producer_fenced;
  const Errc error = state.record.check(caller.producer);
  if (error != Errc::none && error != Errc::concurrent_transactions) return error;
  return is_in_time(caller.sent_after, state.requests_from) ? error : late_request;
}

// Begins the transaction if necessary, and stores it after `edit`.
void TransactionCoordinator::change(const TransactionRef& transaction,
                                    std::function<void(TransactionRecord&)> edit, Done<Errc> done) {
  when_idle(transaction.transactional_id,
            [this, transaction, edit = std::move(edit), done = std::move(done)](
                Iterator entry, Deferred& after) mutable {
              if (const Errc error = admit(entry, transaction); error != Errc::none)
                return after.reply(done, error);
              const TransactionRecord& record = entry->second.record;
              TransactionRecord next = record.ongoing(context_.now_ms());
              edit(next);
              if (next.state == record.state && next.partitions == record.partitions &&
                  next.groups == record.groups)
                return after.reply(done, Errc::none);
              store(entry, std::move(next), std::move(done), after);
            });
}

void TransactionCoordinator::handle(AddPartitionsToTransaction request, Done<ItemErrors> done) {
  ItemErrors refused;
  for (const TopicPartition& partition : request.partitions) {
    refused.items.push_back(ports_.has_partition(partition) ? Errc::operation_not_attempted
                                                            : Errc::unknown_topic_or_partition);
  }
  if (std::count(refused.items.begin(), refused.items.end(), Errc::unknown_topic_or_partition) != 0)
    return done(std::move(refused));
  change(
      request.transaction,
      [added = std::move(request.partitions)](TransactionRecord& next) {
        next.partitions.insert(added.begin(), added.end());
      },
      [count = refused.items.size(), done = std::move(done)](Errc error) {
        done(ItemErrors::all(error, count));
      });
}

void TransactionCoordinator::handle(const AddOffsetsToTransaction& request, Done<Errc> done) {
  auto add = [group = request.group](TransactionRecord& next) { next.groups.insert(group); };
  change(request.transaction, std::move(add), std::move(done));
}

void TransactionCoordinator::handle(const EndTransaction& request, Done<Errc> done) {
  when_idle(request.transaction.transactional_id,
            [this, request, done = std::move(done)](Iterator entry, Deferred& after) mutable {
              const Errc error = admit(entry, request.transaction);
              if (error == Errc::producer_fenced && !entry->second.revoked &&
                  repeats_commit(request, entry->second.record))
                return after.reply(done, Errc::none);
              if (error != Errc::none && error != Errc::concurrent_transactions)
                return after.reply(done, end_refusal(error, request));
              const TransactionRecord& record = entry->second.record;
              const auto decided = request.commit ? TransactionState::prepare_commit
                                                  : TransactionState::prepare_abort;
              const auto ended = request.commit ? TransactionState::complete_commit
                                                : TransactionState::complete_abort;
              if (record.state == decided || record.state == ended)
                return after.reply(done, Errc::none);
              if (record.state != TransactionState::ongoing)
                return after.reply(done, Errc::invalid_txn_state);
              TransactionRecord next = record;
              next.state = decided;
              store(entry, std::move(next), std::move(done), after);
            });
}

// Errc::none if the entry takes requests of version 2.
Errc TransactionCoordinator::admit_epoch(Iterator entry) const {
  if (const Errc refused = table_.refusal(); refused != Errc::none) return refused;
  if (entry == entries_.end()) return Errc::invalid_producer_id_mapping;
  return entry->second.revoked ? Errc::producer_fenced : Errc::none;
}

void TransactionCoordinator::handle(const JoinTransaction& request, Done<Errc> done) {
  if (request.partition && !ports_.has_partition(*request.partition))
    return done(Errc::unknown_topic_or_partition);
  Deferred after;
  const std::lock_guard lock(mutex_);
  const auto entry = entries_.find(request.transaction.transactional_id);
  if (entry == entries_.end() || !entry->second.busy) {
    Joins one{{request, std::move(done)}};
    return join_all(entry, one, after);
  }
  auto joins = entry->second.joins.lock();
  if (!joins) {
    entry->second.joins = joins = std::make_shared<Joins>();
    entry->second.waiting.emplace_back(
        [this, joins](Iterator idle, Deferred& later) { join_all(idle, *joins, later); });
  }
  joins->emplace_back(request, std::move(done));
}

void TransactionCoordinator::join_all(Iterator entry, Joins& joins, Deferred& after) {
  if (Errc error = admit_epoch(entry); error != Errc::none) {
    if (error == Errc::producer_fenced) error = Errc::invalid_producer_epoch;
    for (auto& [request, done] : joins) after.reply(done, error);
    return;
  }
  const TransactionRecord& record = entry->second.record;
  TransactionRecord next = record.ongoing(context_.now_ms());
  std::vector<Done<Errc>> admitted;
  for (auto& [request, done] : joins) {
    if (const Errc error = record.check_join(request.transaction.producer); error != Errc::none) {
      after.reply(done, error);
      continue;
    }
    if (request.partition) next.partitions.insert(*request.partition);
    if (request.group) next.groups.insert(*request.group);
    entry->second.joined = true;
    admitted.push_back(std::move(done));
  }
  Done<Errc> reply = [all = std::move(admitted)](Errc error) {
    for (const Done<Errc>& one : all) one(error);
  };
  if (next.partitions == record.partitions && next.groups == record.groups)
    return after.reply(reply, Errc::none);
  store(entry, std::move(next), std::move(reply), after);
}

void TransactionCoordinator::handle(const EndTransactionEpoch& request,
                                    Done<InitProducerResult> done) {
  when_idle(request.transaction.transactional_id,
            [this, request, done = std::move(done)](Iterator entry, Deferred& after) {
              end_epoch(entry, request, done, after);
            });
}

// If the producer id has no epoch left, or is inherited, this takes two passes: the first ends the
// transaction and retires the id, and the second, like a retry, finds that and issues a new one.
void TransactionCoordinator::end_epoch(Iterator entry, const EndTransactionEpoch& request,
                                       Done<InitProducerResult> done, Deferred& after) {
  const auto refuse = [&](Errc error) { after.reply(done, {{error}}); };
  const auto reply_with = [&](ProducerId next) {
    return [this, request, done, next](Errc error) {
      if (error != Errc::none) return done({{Errc::coordinator_not_available}});
      next.epoch > TransactionRecord::epoch_max ? handle(request, done) : done({{}, next});
    };
  };
  if (const Errc error = admit_epoch(entry); error != Errc::none)
    return refuse(end_refusal(error, request));
  const TransactionRecord& record = entry->second.record;
  const ProducerId caller = request.transaction.producer;
  if (caller.id < 0 || caller != record.previous || record.state == TransactionState::empty) {
    if (const Errc error = record.check(caller); error != Errc::none) return refuse(error);
    // An abort needs no transaction, because the first batch may still be on its way.
    if (request.commit && !record.is_open()) return refuse(Errc::invalid_txn_state);
    const TransactionRecord next = record.ended(request.commit, entry->second.inherited);
    return store(entry, next, reply_with(next.producer), after);
  }
  if (request.commit != record.is_commit())
    return refuse(request.commit ? Errc::producer_fenced : Errc::invalid_txn_state);
  if (record.producer.epoch <= TransactionRecord::epoch_max)
    return after.reply(done, {{}, record.producer});
  if (record.is_decided()) return refuse(Errc::concurrent_transactions);
  if (const auto id = ids_.take()) {
    TransactionRecord next = record;
    next.producer = {*id, 0};
    return store(entry, next, reply_with(next.producer), after);
  }
  after.add([this, again = reply_with(record.producer)] {
    ids_.reserve([again](const Status& status) { again(status.code); });
  });
}

void TransactionCoordinator::handle(const FenceTransaction& request, Done<Errc> done) {
  const auto includes = [request](const Entries::value_type& item) {
    const TransactionRecord& record = item.second.record;
    return record.producer.id == request.producer.id &&
           (request.partition.topic.empty() ? record.is_open()
                                            : record.partitions.contains(request.partition));
  };
  std::unique_lock lock(mutex_);
  const auto found = std::ranges::find_if(entries_, includes);
  const std::string id = found == entries_.end() ? "" : found->first;
  lock.unlock();
  when_idle(id, [this, includes, producer = request.producer, done = std::move(done)](
                    Iterator entry, Deferred& after) mutable {
    if (const Errc error = table_.refusal(); error != Errc::none) return after.reply(done, error);
    if (entry == entries_.end() || !includes(*entry))
      return after.reply(done, Errc::invalid_txn_state);
    const TransactionRecord& record = entry->second.record;
    if (record.is_decided())
      return after.reply(done, record.is_commit() ? Errc::operation_not_attempted : Errc::none);
    if (record.producer != producer) return after.reply(done, Errc::invalid_producer_epoch);
    after.add([this, name = entry->first] {
      context_.log(LogLevel::warn, "transaction_abort_requested", {{"transactional_id", name}});
    });
    store(entry, record.fenced({}), std::move(done), after);
  });
}

Errc TransactionCoordinator::check_write(ProducerId producer,
                                         const TopicPartition& partition) const {
  const std::lock_guard lock(mutex_);
  const auto found = by_producer_.find(producer.id);
  if (found == by_producer_.end()) return Errc::invalid_producer_id_mapping;
  const TransactionRecord& record = *found->second;
  if (producer.epoch != record.producer.epoch) return Errc::invalid_producer_epoch;
  const bool included =
      record.state == TransactionState::ongoing && record.partitions.contains(partition);
  return included ? Errc::none : Errc::invalid_txn_state;
}

Errc TransactionCoordinator::check_offsets(const TransactionRef& transaction,
                                           const std::string& group) {
  const std::lock_guard lock(mutex_);
  const auto entry = entries_.find(transaction.transactional_id);
  if (entry == entries_.end()) return Errc::invalid_producer_id_mapping;
  const TransactionRecord& record = entry->second.record;
  const Errc error = record.check(transaction.producer);
  if (error == Errc::producer_fenced) return Errc::invalid_producer_epoch;  // as Kafka replies
  if (error == Errc::invalid_producer_id_mapping) return error;
  const bool included = record.state == TransactionState::ongoing && record.groups.contains(group);
  if (!included) return Errc::invalid_txn_state;
  return is_in_time(transaction.sent_after, entry->second.offsets_from) ? Errc::none : late_request;
}

Errc TransactionCoordinator::handle(const OwesMarker& request) const {
  const std::lock_guard lock(mutex_);
  const auto found = by_producer_.find(request.producer_id);
  const bool owed =
      found != by_producer_.end() && found->second->partitions.contains(request.partition);
  return owed ? Errc::none : Errc::invalid_txn_state;
}

bool TransactionCoordinator::owes_offsets(std::int64_t producer_id,
                                          const std::string& group) const {
  const std::lock_guard lock(mutex_);
  const auto found = by_producer_.find(producer_id);
  return found != by_producer_.end() && found->second->groups.contains(group);
}

}  // namespace varve::inline v0::stream
