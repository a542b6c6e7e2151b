#include "stream/coordinator/coordinator.hpp"

#include <utility>

#include <fmt/format.h>

#include "stream/base/invariant.hpp"
#include "stream/format/wire.hpp"
#include "stream/group/group_coordinator.hpp"
#include "stream/transaction/restores.hpp"
#include "stream/transaction/transaction_coordinator.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

// The keys of the coordinator's table.
constexpr const char* groups_prefix = "g/";
constexpr const char* transactions_prefix = "t/";
constexpr const char* producers_prefix = "p/";
constexpr const char* metadata_position_key = "metadata";
constexpr const char* recoveries_key = "recoveries";

constexpr Millis metadata_poll{20};
constexpr Millis feature_poll{200};

ItemErrors refuse_items(Errc error, std::size_t count) {
  return {error, std::vector(count, error)};
}

std::string encode_recoveries(std::uint32_t count) {
  return WireWriter::versioned().i32(static_cast<std::int32_t>(count)).take();
}

}  // namespace

// The coordinators of one Leadership. Their unfinished writes and markers keep it alive.
class Coordinator::Session : public std::enable_shared_from_this<Session> {
  // The keys with one prefix.
  class Section final : public Store {
   public:
    Section(Session& session, std::string prefix) : session_(session), prefix_(std::move(prefix)) {}

    std::optional<std::string> get(std::string_view key) const override {
      return session_.table_->get(prefix_ + std::string(key));
    }
    Changes scan(std::string_view prefix) const override {
      Changes found = session_.table_->scan(prefix_ + std::string(prefix));
      for (KeyValue& one : found) one.key.erase(0, prefix_.size());
      return found;
    }
    void enqueue(Changes changes, Done<Status> done) override {
      for (KeyValue& change : changes) change.key.insert(0, prefix_);
      session_.enqueue(std::move(changes), std::move(done));
    }
    void kick() override { session_.table_->kick(); }
    Error undecodable() const override { return session_.table_->undecodable(); }
    Errc refusal() const override {
      return session_.is_active() ? Errc::none : Errc::not_coordinator;
    }
    Task guard(Task task) const override { return session_.guard(std::move(task)); }

   private:
    void go_offline(std::string_view violated_rule) override {
      session_.end();
      session_.table_->go_offline(
          check_invariant(session_.context_, folder, false, violated_rule).error());
    }

    Session& session_;
    const std::string prefix_;
  };

 public:
  Session(Context& context, const Ports& ports, std::shared_ptr<ReplicatedTable> table,
          Leadership leadership)
      : context_(context),
        ports_(ports),
        table_(std::move(table)),
        leadership_(leadership),
        groups_(context, group_store_,
                {ports.topic_id,
                 [this](const auto& transaction, const auto& group) {
                   return transactions_.check_offsets(transaction, group);
                 },
                 [this](auto producer, const auto& group) {
                   return transactions_.owes_offsets(producer, group);
                 },
                 true}),
        transactions_(context, transaction_store_, producer_ids_,
                      {[this](const auto& id) { return ports_.topic_id(id).has_value(); },
                       [this](const auto& id, auto producer, bool commit, auto done) {
                         write_marker({id, producer, commit, leadership_.epoch}, std::move(done));
                       },
                       [this](const auto& group, auto producer, bool commit, auto done) {
                         groups_.complete_transaction(group, producer.id, commit, std::move(done));
                       }}) {}

  GroupCoordinator& groups() { return groups_; }
  TransactionCoordinator& transactions() { return transactions_; }

  bool is_active() const { return !ended_ && !context_.closed; }
  void end() {
    ended_ = true;
    groups_.close();
  }

  // With older metadata, the offsets and markers of a new topic would look like a deleted one's.
  bool has_metadata() const {
    const auto stored = table_->get(metadata_position_key);
    return !stored || synced_ ||
           ports_.metadata_position() >=
               static_cast<std::uint64_t>(WireReader::versioned(*stored).i64());
  }

  // After a forced recovery of the metadata, its position can stay below the stored one for long.
  void sync_metadata() {
    if (!ports_.sync_metadata || syncing_.exchange(true)) return;
    ports_.sync_metadata(hold([this](const Status& status) {
      if (status.ok()) synced_ = true;
      syncing_ = false;
    }));
  }

  Result<void> load() {
    VARVE_TRY(producer_ids_.load(context_.options.environment->random()));
    VARVE_TRY(transactions_.load());
    return groups_.load();
  }

  void start() {
    const std::string recoveries = encode_recoveries(ports_.recoveries ? ports_.recoveries() : 0);
    const auto stored = table_->get(recoveries_key);
    const auto restore = Restore::find(context_, *table_);
    // Until these are stored, a successor fences the producers again.
    const auto on_fenced = [this, recoveries, stored, restore] {
      if (restore.entry) table_->write(leadership_, {*restore.entry}, nullptr);
      Restore::confirm(context_);
      if (stored != recoveries) store_recoveries(recoveries, stored.has_value());
    };
    transactions_.start(restore.needs_fencing() || (stored && stored != recoveries),
                        guard(on_fenced));
    schedule_expiration();
  }

  // A forced recovery counts as a loss once. Later leaders of that partition ask again.
  void rewind(RewindRequest request, Done<Status> done) {
    using Loss = RewindRequest::Loss;
    KeyValue seen{fmt::format("{}/{}/{}", recoveries_key, to_text(request.topic_id),
                              request.partition.partition),
                  encode_recoveries(request.recoveries)};
    if (request.recoveries == 0 || table_->get(seen.key) == seen.value)
      return request.loss == Loss::none ? done({}) : groups_.rewind(request, std::move(done));
    request.loss = Loss::certain;
    groups_.rewind(request, hold([this, seen, done = std::move(done)](const Status& status) {
                     status.ok() ? table_->write(leadership_, {seen}, done) : done(status);
                   }));
  }

  void confirm(Done<Status> done) { table_->write(leadership_, {}, hold(std::move(done))); }

  // Runs `task` on a worker, unless the session has ended by then.
  void after(Millis delay, Task task) {
    context_.executor.at(Clock::now() + delay,
                         [&executor = context_.executor, guarded = guard(std::move(task))] {
                           executor.post(guarded);
                         });
  }

 private:
  Task guard(Task task) {
    return [weak = weak_from_this(), task = std::move(task)] {
      if (const auto self = weak.lock(); self && self->is_active()) task();
    };
  }

  Done<Status> hold(Done<Status> done) {
    return [self = shared_from_this(), done = std::move(done)](Status status) {
      if (done) done(std::move(status));
    };
  }

  // The first count is stored only when every node would keep it up to date.
  void store_recoveries(const std::string& value, bool exists) {
    if (exists || context_.supports(Feature::recovery_counts))
      return table_->write(leadership_, {{recoveries_key, value}}, nullptr);
    after(feature_poll, [this, value] { store_recoveries(value, false); });
  }

  void write_marker(const MarkerRequest& marker, Done<Status> done) {
    auto check_office = [self = shared_from_this()](bool barrier, const Done<Status>& checked) {
      if (!self->is_active()) return checked({Errc::not_coordinator});
      barrier ? self->confirm(checked) : checked({});
    };
    ports_.write_marker(marker, std::move(check_office), hold(std::move(done)));
  }

  void enqueue(Store::Changes changes, Done<Status> done) {
    const std::lock_guard lock(enqueuing_);
    if (const auto position = ports_.metadata_position(); !changes.empty() && position != stored_) {
      // A write that is too large is dropped, so this one is separate.
      std::string value = WireWriter::versioned().i64(static_cast<std::int64_t>(position)).take();
      table_->enqueue(leadership_, {{metadata_position_key, std::move(value)}}, nullptr);
      stored_ = position;
    }
    table_->enqueue(leadership_, std::move(changes), hold(std::move(done)));
  }

  void schedule_expiration() {
    after(context_.options.expiration_interval, [this] {
      schedule_expiration();
      groups_.expire();
      transactions_.expire();
    });
  }

  Context& context_;
  const Ports& ports_;
  const std::shared_ptr<ReplicatedTable> table_;
  const Leadership leadership_;
  std::atomic<bool> ended_{false};
  std::atomic<bool> syncing_{false};
  std::atomic<bool> synced_{false};
  std::mutex enqueuing_;
  std::optional<std::uint64_t> stored_;  // the metadata position

  Section group_store_{*this, groups_prefix};
  Section transaction_store_{*this, transactions_prefix};
  Section producer_store_{*this, producers_prefix};
  ProducerIds producer_ids_{producer_store_};
  GroupCoordinator groups_;
  TransactionCoordinator transactions_;
};

Coordinator::Coordinator(Context& context, Ports ports)
    : context_(context), ports_(std::move(ports)) {}

Coordinator::~Coordinator() = default;

Result<void> Coordinator::open_replica() {
  auto table = std::make_shared<ReplicatedTable>(
      context_, folder,
      ReplicatedTable::Ports{ports_.replicate, nullptr,
                             [this](auto leadership) { on_leadership(leadership); },
                             ports_.on_replication});
  {
    const std::lock_guard lock(mutex_);
    if (table_) return {};
    table_ = table;
  }
  auto opened = table->open();
  if (!opened) (void)close_replica();
  return opened;
}

Result<void> Coordinator::close_replica() {
  std::unique_lock lock(mutex_);
  const auto table = table_;
  lock.unlock();
  auto closed = table ? table->close() : Result<void>();
  lock.lock();
  table_.reset();
  return closed;
}

Result<void> Coordinator::import_tables(const Table& metadata, const Table& groups,
                                        const Table& transactions, Table& into) {
  TableMap all;
  const auto add = [&](const char* prefix, const Store::Changes& entries) {
    for (const KeyValue& one : entries) all.apply({prefix + one.key, one.value});
  };
  add(producers_prefix, metadata.scan(ProducerIds::key));
  add("", metadata.scan(restore_prefix));
  add(groups_prefix, groups.scan(""));
  add(transactions_prefix, transactions.scan(""));
  for (std::string key;;) {
    Store::Changes chunk = all.next_chunk(key);
    if (chunk.empty()) return {};
    VARVE_TRY(into.write_now(std::move(chunk)).result());
  }
}

void Coordinator::on_leadership(std::optional<Leadership> leadership) {
  std::unique_lock lock(mutex_);
  const SessionPtr next =
      leadership ? std::make_shared<Session>(context_, ports_, table_, *leadership) : nullptr;
  const SessionPtr previous = std::exchange(session_, next);
  loaded_ = false;
  ++period_;
  lock.unlock();
  if (previous) previous->end();
  if (next) load(next);
}

void Coordinator::load(const SessionPtr& session) {
  if (!session->has_metadata()) {
    session->sync_metadata();
    return session->after(metadata_poll,
                          [this, weak = std::weak_ptr(session)] { load(weak.lock()); });
  }
  {
    const std::lock_guard loading(loading_);
    if (auto loaded = session->load(); !loaded) {
      context_.log(LogLevel::error, "table_failed",
                   {{"folder", folder}, {"error", loaded.error().message()}});
      return session->end();
    }
    session->start();
    const std::lock_guard lock(mutex_);
    if (session_ != session) return;
    loaded_ = true;
  }
  context_.log(
      LogLevel::info, "coordinator_loaded",
      {{"groups", static_cast<std::int64_t>(session->groups().size())},
       {"open_transactions", static_cast<std::int64_t>(session->transactions().open_count())}});
}

Coordinator::SessionPtr Coordinator::current() const {
  const std::lock_guard lock(mutex_);
  return loaded_ && session_->is_active() ? session_ : nullptr;
}

// Why current() returned null.
Errc Coordinator::absence() const {
  const std::lock_guard lock(mutex_);
  return session_ && session_->is_active() ? Errc::coordinator_load_in_progress
                                           : Errc::not_coordinator;
}

Errc Coordinator::refusal() const { return current() ? Errc::none : absence(); }

std::uint64_t Coordinator::period() const {
  const std::lock_guard lock(mutex_);
  return period_;
}

// For requests that may be answered without a write: a deposed leader's memory is out of date.
void Coordinator::confirm(Use use) {
  const SessionPtr session = current();
  if (!session) return use(nullptr, absence());
  session->confirm([session, use = std::move(use)](const Status& status) {
    use(status.ok() ? session : nullptr, Errc::not_coordinator);
  });
}

void Coordinator::drop_topic(const Uuid& topic_id) {
  std::unique_lock loading(loading_);
  const SessionPtr session = current();
  loading.unlock();
  if (session) session->groups().drop_topic(topic_id);
}

void Coordinator::count(BrokerCounters& counters) const {
  const SessionPtr session = current();
  counters.groups = session ? session->groups().size() : 0;
  counters.transactions_open = session ? session->transactions().open_count() : 0;
}

void Coordinator::join_group(JoinRequest request, Done<JoinResult> done) {
  const SessionPtr session = current();
  if (!session) return done({.error = absence(), .member_id = request.member.member_id});
  session->groups().join(std::move(request), std::move(done));
}

// Kafka clients do not expect Errc::coordinator_load_in_progress here or from a heartbeat.
void Coordinator::sync_group(SyncRequest request, Done<SyncResult> done) {
  const SessionPtr session = current();
  if (!session) return done({Errc::not_coordinator});
  session->groups().sync(std::move(request), std::move(done));
}

Errc Coordinator::heartbeat(const MemberRef& member) {
  const SessionPtr session = current();
  return session ? session->groups().heartbeat(member) : Errc::not_coordinator;
}

void Coordinator::leave_group(const std::string& group, const std::vector<LeavingMember>& members,
                              const Done<ItemErrors>& done) {
  const SessionPtr session = current();
  done(session ? session->groups().leave(group, members) : refuse_items(absence(), members.size()));
}

Listing<GroupDescription> Coordinator::list_groups() const {
  const SessionPtr session = current();
  if (!session) return {absence()};
  return {Errc::none, session->groups().list()};
}

GroupDescription Coordinator::describe_group(std::string_view group) const {
  const SessionPtr session = current();
  if (!session) return {std::string(group), absence()};
  return session->groups().describe(group);
}

void Coordinator::delete_group(const std::string& group, Done<Errc> done) {
  const SessionPtr session = current();
  if (!session) return done(absence());
  session->groups().remove(group, std::move(done));
}

void Coordinator::commit_offsets(CommitRequest request, Done<ItemErrors> done) {
  const SessionPtr session = current();
  if (!session) return done(refuse_items(absence(), request.offsets.size()));
  session->groups().commit(std::move(request), std::move(done));
}

void Coordinator::fetch_offsets(FetchOffsetsRequest request, Done<FetchOffsetsResult> done) {
  confirm([request = std::move(request), done = std::move(done)](const auto& session, Errc error) {
    if (session) return session->groups().fetch(request, done);
    FetchOffsetsResult result = GroupOffsets().fetch(request);
    result.error = error;
    for (CommittedOffset& one : result.offsets) one.error = error;
    done(std::move(result));
  });
}

void Coordinator::delete_offsets(const std::string& group,
                                 const std::vector<TopicPartition>& partitions,
                                 Done<ItemErrors> done) {
  const SessionPtr session = current();
  if (!session) return done(refuse_items(absence(), partitions.size()));
  session->groups().remove_offsets(group, partitions, std::move(done));
}

void Coordinator::init_producer(InitProducerRequest request, Done<InitProducerResult> done) {
  confirm([request = std::move(request), done = std::move(done)](const auto& session, Errc error) {
    if (!session) return done({{error, "this node is not the coordinator"}});
    session->transactions().init(request, done);
  });
}

void Coordinator::add_partitions_to_transaction(TransactionRef transaction,
                                                std::vector<TopicPartition> partitions,
                                                Done<ItemErrors> done) {
  confirm([transaction = std::move(transaction), partitions = std::move(partitions),
           done = std::move(done)](const auto& session, Errc error) {
    if (!session) return done(refuse_items(error, partitions.size()));
    session->transactions().add_partitions(transaction, partitions, done);
  });
}

void Coordinator::add_offsets_to_transaction(TransactionRef transaction, std::string group,
                                             Done<Errc> done) {
  confirm([transaction = std::move(transaction), group = std::move(group), done = std::move(done)](
              const auto& session, Errc error) {
    if (!session) return done(error);
    session->transactions().add_group(transaction, group, done);
  });
}

void Coordinator::end_transaction(TransactionRef transaction, bool commit, Done<Errc> done) {
  confirm([transaction = std::move(transaction), commit, done = std::move(done)](
              const auto& session, Errc error) {
    if (!session) return done(error);
    session->transactions().end(transaction, commit, done);
  });
}

Listing<TransactionDescription> Coordinator::list_transactions() const {
  const SessionPtr session = current();
  if (!session) return {absence()};
  return {Errc::none, session->transactions().list()};
}

TransactionDescription Coordinator::describe_transaction(std::string_view id) const {
  const SessionPtr session = current();
  if (!session) return {std::string(id), absence()};
  return session->transactions().describe(id);
}

void Coordinator::check_transaction(ProducerId producer, TopicPartition partition,
                                    Done<Errc> done) {
  confirm([producer, partition = std::move(partition), done = std::move(done)](const auto& session,
                                                                               Errc error) {
    done(session ? session->transactions().check_write(producer, partition) : error);
  });
}

void Coordinator::owes_marker(std::int64_t producer_id, TopicPartition partition, Done<Errc> done) {
  confirm([producer_id, partition = std::move(partition), done = std::move(done)](
              const auto& session, Errc error) {
    if (!session) return done(error);
    const bool owed = session->transactions().owes_marker(producer_id, partition);
    done(owed ? Errc::none : Errc::invalid_txn_state);
  });
}

void Coordinator::rewind_offsets(RewindRequest request, Done<Errc> done) {
  confirm([request = std::move(request), done = std::move(done)](const auto& session, Errc error) {
    if (!session) return done(error);
    session->rewind(request, [done](const Status& status) {
      done(status.ok() ? Errc::none : Errc::coordinator_not_available);
    });
  });
}

}  // namespace varve::inline v0::stream
