// Opening and closing a replica, and taking over as the leader.
#include "stream/partition/replicated_partition.hpp"

#include <utility>

#include "stream/api/checks.hpp"
#include "stream/base/removal.hpp"
#include "stream/partition/write_cache.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

// A follower applies committed batches this late, so that it wakes once for many of them. It does
// not wait while a consumer does.
constexpr Millis replay_delay{50};
constexpr Millis barrier_retry{100};
// Opening needs no free space, so only some time without a failure shows that a replica works.
constexpr Millis trial_time{10'000};
constexpr std::string_view replication_task = "replication";

Status not_leading(const Replication& state) {
  if (state.role == Replication::Role::leader)
    return {Errc::not_leader_or_follower, "this node is taking over the partition"};
  if (state.leader.empty()) return {Errc::not_leader_or_follower, "the partition has no leader"};
  return {Errc::not_leader_or_follower, "the partition's leader is " + state.leader};
}

}  // namespace

void ReplicatedPartition::post(const std::shared_ptr<Self>& self, std::function<void(Self&)> work) {
  if (self) self->Partition::post([&replica = *self, work = std::move(work)] { work(replica); });
}

void ReplicatedPartition::post_after(Millis delay, std::function<void(Self&)> work) {
  context().executor.at(
      Clock::now() + delay,
      [weak = std::weak_ptr(shared()), work = std::move(work)] { post(weak.lock(), work); });
}

void ReplicatedPartition::start() {
  state().holds().set_window(ports().snapshot_spread);
  post(shared(), &Self::open);
}

void ReplicatedPartition::open() {
  if (is_closed() || state().log()) return;
  if (auto loaded = load(); !loaded) return go_offline(loaded.error());
  if (is_offline() || on_trial_) begin_trial();
  mark_online();
  state().set_replication(state().replication(), /*damaged=*/false);
  state().set_status(not_leading(state().replication()));
  catch_up();
  trim(Millis(0));
}

void ReplicatedPartition::begin_trial() {
  on_trial_ = true;
  if (relapse_)
    findings().fail(replication_task, checks::replica_failed, *relapse_,
                    "fix the cause, and the log reopens; see partition_offline");
  post_after(trial_time, [opening = opening_](Self& self) {
    if (self.opening_ != opening) return;
    self.on_trial_ = false;
    self.relapse_.reset();
    self.findings().recover(replication_task);
  });
}

Result<void> ReplicatedPartition::load() {
  VARVE_TRY_ASSIGN(replicator_, ports().replicate(id(), topic_id()));
  VARVE_TRY(replicator_->set_write_quorum(settings().write_quorum));
  const auto on_committed = [weak = std::weak_ptr(shared())](Offset) {
    const auto self = weak.lock();
    if (!self) return;
    const bool awaited = self->followed_epoch_ >= 0 && self->state().is_watched();
    self->catch_up_after(awaited ? Millis(0) : replay_delay);
  };
  VARVE_TRY(replicator_->watch({on_committed, while_open<Replication>(&Self::on_changed)}));
  if (ports().share_cache) {
    const auto end_loss = [](Self& self, const std::uint32_t& epoch) {
      self.cache()->end_loss(epoch);
    };
    ports().share_cache(*replicator_, cache(), while_open<std::uint32_t>(end_loss));
  }

  Options options = log_options(while_open<Offset>([](Self& self, const Offset& end) {
    self.sealed_end_ = as_number(end);
    self.after_apply();
  }));
  options.replicator = replicator_;
  VARVE_TRY_ASSIGN(const auto log, open_files(std::move(options)));
  if (has_lost_cache())
    context().log(LogLevel::warn, "replica_cache_lost",
                  {{"folder", folder()}, {"end_offset", log->end_offset()}});
  const auto restored = state().restore(log.get());  // before readers see the log
  state().change_producers([](ProducerState& all) { all.distrust_earlier_requests(); });
  state().replace_log(log);
  if (!restored) return restored.error();
  sealed_end_ = 0;
  for (const SegmentInfo& segment : log->core().segments())
    if (segment.sealed) sealed_end_ = as_number(segment.offsets.end);
  return apply_settings();
}

Result<void> ReplicatedPartition::apply_settings() {
  VARVE_TRY(replicator_->set_write_quorum(settings().write_quorum));
  auto applied = apply_policies();
  share_deletion();
  if (applied || !settings().compaction || applied.error() != varve::Errc::invalid_argument)
    return applied;
  // The replicator does not support it. Keeping all records is better than serving none.
  context().log(LogLevel::warn, "compaction_unavailable",
                {{"folder", state().folder()}, {"error", applied.error().message()}});
  return {};
}

Status ReplicatedPartition::reconfigure(bool reopens) {
  if (reopens) {
    store_snapshot();
    (void)shut_down({Errc::not_leader_or_follower, "the partition is being reopened"});
    open();
  } else if (auto applied = apply_settings(); !applied) {
    go_offline(applied.error());
  }
  return is_offline() ? state().status() : Status();
}

// Closing the log lets the other replicas elect a leader.
void ReplicatedPartition::go_offline(const Error& error) {
  if (is_closed()) return;
  const Status status{Errc::storage_error, error.message()};
  const bool damaged = error == varve::Errc::corrupt;
  ++context().counters.storage_errors;
  if (on_trial_) relapse_ = error;
  mark_offline(status);
  (void)shut_down(status);
  Replication failed;
  failed.failure = error;
  state().set_replication(std::move(failed), damaged);
  post_after(std::chrono::seconds(damaged ? 10 : 1), &Self::open);
  report();
}

Result<void> ReplicatedPartition::shut_down(const Status& reason) {
  ++opening_;
  followed_epoch_ = -1;
  state().set_replication({}, replica_status().damaged);
  stop_serving(reason);
  const std::shared_ptr<PartitionLog> log = state().replace_log(nullptr);
  donation_.reset();
  donation_requested_ = false;
  auto closed = log ? close_files(*log) : Result<void>();
  replicator_.reset();
  return closed;
}

void ReplicatedPartition::on_changed(const Replication& now) {
  // A replica that was removed from its group stays open until its owner closes it.
  if (now.failure && !is_removal(*now.failure)) return go_offline(*now.failure);
  const bool continues = now.role == Replication::Role::leader && state().leads() &&
                         now.epoch == state().replication().epoch;
  state().set_replication(now, /*damaged=*/false);
  const bool follows =
      now.role == Replication::Role::follower && !now.leader.empty() && !now.failure;
  followed_epoch_ = follows ? static_cast<std::int32_t>(now.epoch.value) : -1;
  if (!continues) {
    stop_serving(not_leading(now));
    request_barrier();
    request_donation();
  }
  report();
}

// A round that is in flight still gets its result from the replicator.
void ReplicatedPartition::stop_serving(const Status& reason) {
  ++leadership_;
  serve_at_.reset();
  donors_.reset();
  writes_ = Writes::open;
  state().set_status(reason);
  Deferred after;
  for (Done<Status>& done : std::exchange(settling_, {})) after.reply(done, reason);
  refuse_all(reason);
}

void ReplicatedPartition::settle(Done<Status> done) {
  post(shared(), [done = std::move(done)](Self& self) {
    if (!self.state().leads()) return done(self.state().status());
    self.settling_.push_back(done);
    self.request_barrier();
  });
}

void ReplicatedPartition::append_note(const LogNote& note, const Done<Result<void>>& done) {
  post(shared(), [note, done](Self& self) {
    if (!self.replicator_) return done(varve::Errc::closed);
    self.ports().append_note(*self.replicator_, note, done);
  });
}

void ReplicatedPartition::find_note(const Done<Result<LogNote>>& done) {
  post(shared(), [done](Self& self) {
    if (!self.replicator_) return done(varve::Errc::closed);
    self.ports().find_note(*self.replicator_, done);
  });
}

// An offset beyond the end may have come from a newer leader, so it is no error before a barrier.
bool ReplicatedPartition::is_unsettled(std::int64_t offset, bool /*impatient*/) const {
  return state().leads_short_of(offset);
}

void ReplicatedPartition::watch(std::shared_ptr<Watcher> watcher) {
  Partition::watch(std::move(watcher));
  if (followed_epoch_ >= 0 && catch_up_due_) post(shared(), &Self::catch_up);
}

// Only the leader reads the archive, because only it has checked that the log continues it.
std::optional<PartitionView> ReplicatedPartition::follower_view() const {
  PartitionView now = replica_view();
  now.leader_epoch = followed_epoch_;
  if (!now.log || now.leader_epoch < 0 || replay_failing_) return std::nullopt;
  // After a power loss the producer snapshot can be ahead of the log's high watermark. A fetch would
  // find no records in between, and skip them as compacted.
  if (now.high_watermark > as_number(now.log->core().high_watermark())) return std::nullopt;
  now.status = {};
  now.archive = nullptr;
  return now;
}

// The first barrier of a leadership tells how far to replay. Later ones only confirm it, because a
// leader has applied all that it has acknowledged.
void ReplicatedPartition::request_barrier() {
  if (!state().leads() || barrier_running_ || serve_at_ ||
      (state().status().ok() && settling_.empty()))
    return;
  barrier_running_ = true;
  const auto waiters = std::make_shared<std::vector<Done<Status>>>();
  if (state().status().ok()) waiters->swap(settling_);
  replicator_->submit_barrier(
      [owner = shared(), waiters, leadership = leadership_](const Result<Offset>& result) {
        post(owner, [waiters, leadership, result](Self& self) {
          self.barrier_running_ = false;
          if (self.leadership_ == leadership) self.on_barrier(result);
          for (const Done<Status>& done : *waiters) done(self.state().status());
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
  if (state().status().ok()) return;
  serve_at_ = as_number(*result);
  catch_up();
}

void ReplicatedPartition::serve() {
  if (auto checked = state().check(); !checked) return go_offline(checked.error());
  serve_at_.reset();
  if (state().archive()) state().archive()->drop_listing();  // earlier leaders have changed it
  state().set_status({});
  queue_.expect_retries();
  report();
  request_barrier();
  watch_transactions();
  submit_next();
}

void ReplicatedPartition::report() {
  if (ports().on_replica_change) ports().on_replica_change(id(), topic_id(), replica_status());
}

}  // namespace varve::inline v0::stream
