// Opening and closing a replica, and taking over as the leader.
#include "stream/partition/replicated_partition.hpp"

#include <utility>

#include "stream/partition/producer_snapshots.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

// A follower applies committed batches this late, so that it wakes once for many of them.
constexpr Millis replay_delay{50};
constexpr Millis barrier_retry{100};

Status not_leading(const Replication& state) {
  if (state.role == Replication::Role::leader)
    return {Errc::not_leader_or_follower, "this node is taking over the partition"};
  if (state.leader.empty()) return {Errc::not_leader_or_follower, "the partition has no leader"};
  return {Errc::not_leader_or_follower, "the partition's leader is " + state.leader};
}

}  // namespace

// Has a snapshot stored after each roll, which bounds the replay after a crash to one segment.
class ReplicatedPartition::Rolls final : public Observer {
 public:
  explicit Rolls(Self& partition)
      : tell_(partition.while_open<Offset>([](Self& self, const Offset& end) {
          self.sealed_end_ = static_cast<std::int64_t>(end.value);
          self.after_apply();
        })) {}

  void on_rolled(const SegmentInfo& sealed) override { tell_(sealed.offsets.end); }

 private:
  std::function<void(const Offset&)> tell_;
};

void ReplicatedPartition::post(std::shared_ptr<Self> self, std::function<void(Self&)> work) {
  if (!self) return;
  const Strand strand = self->strand_;
  strand.post([self = std::move(self), work = std::move(work)] {
    if (!detail::guarded([&] { work(*self); }))
      self->go_offline(Error(std::make_error_code(std::errc::not_enough_memory)));
  });
}

void ReplicatedPartition::post_after(Millis delay, std::function<void(Self&)> work) {
  context_.executor.at(Clock::now() + delay, [weak = std::weak_ptr(shared()),
                                              work = std::move(work)] { post(weak.lock(), work); });
}

void ReplicatedPartition::start() { post(shared(), &Self::open); }

void ReplicatedPartition::open() {
  if (closed_ || log_) return;
  if (auto loaded = load(); !loaded) return go_offline(loaded.error());
  if (std::exchange(offline_, false)) log_online();
  {
    const std::lock_guard lock(mutex_);
    status_ = not_leading(replication_);
    damaged_ = false;
  }
  catch_up();
  trim(Millis(0));
}

Result<void> ReplicatedPartition::load() {
  VARVE_TRY_ASSIGN(replicator_, ports_.replicate(id_, topic_id_));
  VARVE_TRY(replicator_->set_write_quorum(settings_->write_quorum));
  const auto on_committed = [weak = std::weak_ptr(shared())](Offset) {
    const auto self = weak.lock();
    if (!self || self->catch_up_due_.exchange(true)) return;
    self->post_after(replay_delay, [](Self& later) {
      later.catch_up_due_ = false;
      later.catch_up();
    });
  };
  VARVE_TRY(replicator_->watch({on_committed, while_open<Replication>(&Self::on_changed)}));

  PartitionLogSpec spec = log_spec();
  spec.options.observer = std::make_shared<Rolls>(*this);
  spec.options.replicator = replicator_;
  VARVE_TRY_ASSIGN(auto log, open_local_log(*context_.volume, std::move(spec)));
  auto recovered = load_producer_snapshot(*context_.volume, folder_, *log);
  {
    const std::lock_guard lock(mutex_);
    log_ = std::move(log);
    if (!recovered) return recovered.error();
    producers_ = std::move(recovered->state);
    producers_.distrust_earlier_requests();
    end_ = high_watermark_ = snapshot_offset_ = recovered->snapshot_offset;
  }
  Log& local = *log_->local();
  const std::vector<SegmentInfo> segments = local.segments();
  sealed_end_ = 0;
  for (const SegmentInfo& segment : segments)
    if (segment.sealed) sealed_end_ = static_cast<std::int64_t>(segment.offsets.end.value);
  while (!pin_) {  // catch-up may move the start meanwhile
    const Offset first = local.start_offset();
    auto pin = local.pin(first);
    if (!pin && local.start_offset() == first) return pin.error();
    if (pin) pin_.emplace(*std::move(pin));
  }
  return apply_settings();
}

Result<void> ReplicatedPartition::apply_settings() {
  VARVE_TRY(replicator_->set_write_quorum(settings_->write_quorum));
  auto applied = apply_policies();
  share_deletion();
  if (applied || !settings_->compaction || applied.error() != varve::Errc::invalid_argument)
    return applied;
  // The replicator does not support it. Keeping all records is better than serving none.
  context_.log(LogLevel::warn, "compaction_unavailable",
               {{"folder", folder_}, {"error", applied.error().message()}});
  return {};
}

void ReplicatedPartition::configure(std::shared_ptr<const TopicSettings> settings,
                                    Done<Status> done) {
  post(shared(), [settings = std::move(settings), done = std::move(done)](Self& self) {
    const auto old = std::exchange(self.settings_, settings);
    if (!self.log_) return done({});
    if (old->segment_bytes != settings->segment_bytes ||
        old->segment_age != settings->segment_age) {
      self.store_snapshot();
      (void)self.shut_down({Errc::not_leader_or_follower, "the partition is being reopened"});
      self.open();
    } else if (auto applied = self.apply_settings(); !applied) {
      self.go_offline(applied.error());
    }
    done(self.offline_ ? self.status_ : Status());
  });
}

// Closing the log lets the other replicas elect a leader.
void ReplicatedPartition::go_offline(const Error& error) {
  if (closed_) return;
  const Status status{Errc::storage_error, error.message()};
  const bool damaged = error == varve::Errc::corrupt;
  ++context_.counters.storage_errors;
  if (!std::exchange(offline_, true)) log_offline(status);
  (void)shut_down(status);
  {
    const std::lock_guard lock(mutex_);
    replication_.failure = error;
    damaged_ = damaged;
  }
  post_after(std::chrono::seconds(damaged ? 10 : 1), &Self::open);
  report();
}

void ReplicatedPartition::close(Status reason, Done<Status> done) {
  post(shared(), [reason = std::move(reason), done = std::move(done)](Self& self) {
    if (std::exchange(self.closed_, true)) return done({});
    if (reason.code == Errc::broker_not_available) self.store_snapshot();
    if (std::exchange(self.offline_, false)) --self.context_.counters.partitions_offline;
    if (self.archive_) self.archive_->detach();
    const auto closed = self.shut_down(reason);
    // After the results that closing has posted.
    self.strand_.post([done, closed] { done(closed ? Status() : to_status(closed.error())); });
  });
}

Result<void> ReplicatedPartition::shut_down(const Status& reason) {
  ++opening_;
  std::shared_ptr<PartitionLog> log;
  {
    const std::lock_guard lock(mutex_);
    leads_ = false;
    replication_ = {};
  }
  stop_serving(reason);
  {
    const std::lock_guard lock(mutex_);
    log.swap(log_);
  }
  pin_.reset();
  donation_.reset();
  donation_requested_ = false;
  auto closed = log ? log->close() : Result<void>();
  replicator_.reset();
  return closed;
}

void ReplicatedPartition::on_changed(const Replication& state) {
  // A replica that was removed from its group stays open until its owner closes it.
  if (state.failure && state.failure->code() != std::errc::operation_not_permitted)
    return go_offline(*state.failure);
  const bool leads = state.role == Replication::Role::leader;
  const bool continues = leads && leads_ && state.epoch == replication_.epoch;
  {
    const std::lock_guard lock(mutex_);
    replication_ = state;
    leads_ = leads;
  }
  if (!continues) {
    stop_serving(not_leading(state));
    request_barrier();
    request_donation();
  }
  report();
}

// A round that is in flight still gets its result from the replicator.
void ReplicatedPartition::stop_serving(const Status& reason) {
  ++leadership_;
  serve_at_.reset();
  writes_ = Writes::open;
  Deferred after;
  {
    const std::lock_guard lock(mutex_);
    status_ = reason;
    wake_watchers(after);
  }
  for (Done<Status>& done : std::exchange(settling_, {})) after.reply(done, reason);
  for (QueuedAppend& request : queue_.take_all()) refuse(request, reason);
}

void ReplicatedPartition::settle(Done<Status> done) {
  post(shared(), [done = std::move(done)](Self& self) {
    if (!self.leads_) return done(self.status_);
    self.settling_.push_back(done);
    self.request_barrier();
  });
}

// An offset beyond the end may have come from a newer leader, so it is no error before a barrier.
bool ReplicatedPartition::is_unsettled(std::int64_t offset, bool /*impatient*/) const {
  const std::lock_guard lock(mutex_);
  return leads_ && (!status_.ok() || offset > end_);
}

// The first barrier of a leadership tells how far to replay. Later ones only confirm it, because a
// leader has applied all that it has acknowledged.
void ReplicatedPartition::request_barrier() {
  if (!leads_ || barrier_running_ || serve_at_ || (status_.ok() && settling_.empty())) return;
  barrier_running_ = true;
  const auto waiters = std::make_shared<std::vector<Done<Status>>>();
  if (status_.ok()) waiters->swap(settling_);
  replicator_->submit_barrier(
      [owner = shared(), waiters, leadership = leadership_](const Result<Offset>& result) {
        post(owner, [waiters, leadership, result](Self& self) {
          self.barrier_running_ = false;
          if (self.leadership_ == leadership) self.on_barrier(result);
          for (const Done<Status>& done : *waiters) done(self.status_);
          if (result || self.leadership_ != leadership + 1) return self.request_barrier();
          self.post_after(barrier_retry, &Self::request_barrier);
        });
      });
}

void ReplicatedPartition::on_barrier(const Result<Offset>& result) {
  if (!result) {
    stop_serving({Errc::not_leader_or_follower, result.error().message()});
    return report();
  }
  if (status_.ok()) return;
  serve_at_ = static_cast<std::int64_t>(result->value);
  catch_up();
}

void ReplicatedPartition::serve() {
  if (auto checked = check_state(); !checked) return go_offline(checked.error());
  serve_at_.reset();
  if (archive_) archive_->begin_leading();
  {
    const std::lock_guard lock(mutex_);
    status_ = {};
    leader_epoch_ = static_cast<std::int32_t>(replication_.epoch.value);
  }
  queue_.expect_retries();
  report();
  request_barrier();
  watch_transactions();
  submit_next();
}

ReplicaStatus ReplicatedPartition::replica_status() const {
  const std::lock_guard lock(mutex_);
  return {replication_, status_, damaged_};
}

void ReplicatedPartition::report() {
  if (ports_.on_replica_change) ports_.on_replica_change(id_, topic_id_, replica_status());
}

}  // namespace varve::inline v0::stream
