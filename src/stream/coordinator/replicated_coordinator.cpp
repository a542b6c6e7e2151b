#include "stream/coordinator/replicated_coordinator.hpp"

#include <utility>

#include <fmt/format.h>

#include "stream/base/invariant.hpp"
#include "stream/coordinator/coordinator_shard.hpp"
#include "stream/format/wire.hpp"
#include "stream/transaction/restores.hpp"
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

void refuse(const CoordinatorRequest& sent, Errc why) {
  sent.visit([why](const auto& one) {
    one.done(one.request.failed({why, "this node is not the coordinator"}));
  });
}

// A restore from snapshots may have to take the table back to the time of the earliest one.
Millis history_for_restores(Millis spread, const ReplicatedTable& table) {
  const bool has_commits = table.get(marks_key) && !table.scan(transactions_prefix).empty();
  return has_commits ? spread : Millis(0);
}

}  // namespace

// The shard of one Leadership. Its unfinished writes and markers keep it alive.
class ReplicatedCoordinator::Session : public std::enable_shared_from_this<Session> {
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
      if (prefix_ == transactions_prefix)
        return session_.marks_.enqueue(std::move(changes), session_.hold(std::move(done)));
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
        shard_(context, {group_store_, transaction_store_, producer_store_},
               {.topic_id = ports.topic_id,
                .write_marker = std::bind_front(&Session::write_marker, this),
                .is_replicated = true,
                .backup = ports.backup,
                .retry_rules = ports.retry_rules,
                .may_pack = ports.may_pack,
                .find_start = ports.find_start}) {}

  CoordinatorShard& shard() { return shard_; }

  bool is_active() const { return !ended_ && !context_.closed; }
  void end() {
    ended_ = true;
    shard_.close();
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

  void start() {
    const std::uint32_t generation = ports_.recoveries ? ports_.recoveries() : 0;
    maintain_marks(generation);
    const std::string recoveries = encode_generation(generation);
    const auto stored = table_->get(recoveries_key);
    const auto restore = Restore::find(context_, *table_, shard_.transactions().size() != 0,
                                       ports_.was_restored && ports_.was_restored());
    // Until these are stored, a successor fences the producers again.
    const auto on_fenced = [this, recoveries, stored, restore] {
      conclude_restore(restore);
      if (stored != recoveries) table_->write(leadership_, {{recoveries_key, recoveries}}, nullptr);
    };
    shard_.transactions().start(restore.needs_fencing() || (stored && stored != recoveries),
                                guard(on_fenced));
    // Before a consumer can fetch an offset beyond such an end. Each takes effect only once.
    if (ports_.restored_ends) {
      for (const RewindOffsets& one : ports_.restored_ends())
        dispatch(Sent<RewindOffsets>{one, [](Errc) {}});
    }
    schedule_expiration();
  }

  void dispatch(CoordinatorRequest sent) {
    if (auto* rewind = sent.get_if<Sent<RewindOffsets>>();
        rewind != nullptr && !count_loss(*rewind))
      return rewind->done(Errc::none);
    shard_.dispatch(std::move(sent));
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

  // A forced recovery counts as a loss once, and later leaders of that partition ask again. Returns
  // whether the partition may have lost records.
  bool count_loss(Sent<RewindOffsets>& sent) {
    RewindOffsets& request = sent.request;
    const KeyValue seen{fmt::format("{}/{}/{}", recoveries_key, to_text(request.topic_id),
                                    request.partition.partition),
                        encode_generation(request.recoveries)};
    if (request.recoveries == 0 || table_->get(seen.key) == seen.value)
      return request.loss != RewindOffsets::Loss::none;
    request.loss = RewindOffsets::Loss::certain;
    sent.done = [self = shared_from_this(), seen, done = std::move(sent.done)](Errc error) {
      if (error != Errc::none) return done(error);
      self->table_->write(self->leadership_, {seen}, [done](const Status& status) {
        done(status.ok() ? Errc::none : Errc::coordinator_not_available);
      });
    };
    return true;
  }

  void write_marker(MarkerRequest marker, Done<Status> done) {
    marker.coordinator_epoch = leadership_.epoch;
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

  void conclude_restore(const Restore& restore) {
    const auto finish = [this, restore](const Status& disowned) {
      if (!disowned.ok())
        return after(std::chrono::seconds(1), [this, restore] { conclude_restore(restore); });
      if (!restore.entries.empty()) table_->write(leadership_, restore.entries, nullptr);
      Restore::confirm(context_);
    };
    restore.needs_fencing() && ports_.disown_store ? ports_.disown_store(hold(finish)) : finish({});
  }

  void maintain_marks(std::uint32_t generation) {
    marks_.maintain(generation, hold([this, generation](const Status& status) {
                      after(std::chrono::seconds(status.ok() ? 600 : 1),
                            [this, generation] { maintain_marks(generation); });
                    }));
  }

  void schedule_expiration() {
    after(context_.options.expiration_interval, [this] {
      schedule_expiration();
      shard_.expire();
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

  Section whole_store_{*this, ""};
  CommitMarks marks_{context_, whole_store_, ports_.marks};
  Section group_store_{*this, groups_prefix};
  Section transaction_store_{*this, transactions_prefix};
  Section producer_store_{*this, producers_prefix};
  CoordinatorShard shard_;
};

ReplicatedCoordinator::ReplicatedCoordinator(Context& context, Ports ports)
    : context_(context), ports_(std::move(ports)) {}

ReplicatedCoordinator::~ReplicatedCoordinator() = default;

Result<void> ReplicatedCoordinator::open_replica() {
  auto table = std::make_shared<ReplicatedTable>(
      context_, folder,
      ReplicatedTable::Ports{ports_.replicate, nullptr,
                             [this](auto leadership) { on_leadership(leadership); },
                             ports_.on_replication,
                             std::bind_front(history_for_restores, ports_.marks.snapshot_spread)});
  {
    const std::lock_guard lock(mutex_);
    if (table_) return {};
    table_ = table;
  }
  auto opened = table->open();
  if (!opened) (void)close_replica();
  return opened;
}

Result<void> ReplicatedCoordinator::close_replica() {
  std::unique_lock lock(mutex_);
  const auto table = table_;
  lock.unlock();
  auto closed = table ? table->close() : Result<void>();
  lock.lock();
  table_.reset();
  return closed;
}

Result<void> ReplicatedCoordinator::import_tables(const Table& metadata, const Table& groups,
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

void ReplicatedCoordinator::on_leadership(std::optional<Leadership> leadership) {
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

void ReplicatedCoordinator::load(const SessionPtr& session) {
  if (!session->has_metadata()) {
    session->sync_metadata();
    return session->after(metadata_poll,
                          [this, weak = std::weak_ptr(session)] { load(weak.lock()); });
  }
  {
    const std::lock_guard loading(loading_);
    if (auto loaded = session->shard().load(); !loaded) {
      context_.log(LogLevel::error, "table_failed",
                   {{"folder", folder}, {"error", loaded.error().message()}});
      return session->end();
    }
    session->start();
    const std::lock_guard lock(mutex_);
    if (session_ != session) return;
    loaded_ = true;
  }
  BrokerCounters counted;
  session->shard().count(counted);
  context_.log(LogLevel::info, "coordinator_loaded",
               {{"groups", static_cast<std::int64_t>(counted.groups)},
                {"open_transactions", static_cast<std::int64_t>(counted.transactions_open)}});
}

ReplicatedCoordinator::SessionPtr ReplicatedCoordinator::current() const {
  const std::lock_guard lock(mutex_);
  return loaded_ && session_->is_active() ? session_ : nullptr;
}

// Why current() returned null.
Errc ReplicatedCoordinator::absence() const {
  const std::lock_guard lock(mutex_);
  return session_ && session_->is_active() ? Errc::coordinator_load_in_progress
                                           : Errc::not_coordinator;
}

Errc ReplicatedCoordinator::refusal() const { return current() ? Errc::none : absence(); }

std::uint64_t ReplicatedCoordinator::period() const {
  const std::lock_guard lock(mutex_);
  return period_;
}

void ReplicatedCoordinator::drop_topic(const Uuid& topic_id) {
  std::unique_lock loading(loading_);
  const SessionPtr session = current();
  loading.unlock();
  if (session) session->shard().drop_topic(topic_id);
}

void ReplicatedCoordinator::count(BrokerCounters& counters) const {
  CoordinatorShard::count_producers(context_, counters);
  if (const SessionPtr session = current()) session->shard().count(counters);
}

void ReplicatedCoordinator::dispatch(CoordinatorRequest sent) {
  const RequestTraits traits = sent.visit([]<class R>(const Sent<R>&) { return R::traits; });
  const SessionPtr session = current();
  if (!session) return refuse(sent, traits.hides_loading ? Errc::not_coordinator : absence());
  if (!traits.needs_barrier) return session->dispatch(std::move(sent));
  session->confirm([session, sent = std::move(sent)](const Status& status) mutable {
    if (!status.ok()) return refuse(sent, Errc::not_coordinator);
    session->dispatch(std::move(sent));
  });
}

}  // namespace varve::inline v0::stream
