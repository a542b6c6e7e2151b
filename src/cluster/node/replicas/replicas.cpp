#include "cluster/node/replicas/replicas.hpp"

#include <utility>

#include <fmt/format.h>

#include "cluster/node/repair/replica_files.hpp"
#include "cluster/node/restore/restored_files.hpp"
#include "stream/api/checks.hpp"
#include "stream/api/service.hpp"
#include "stream/topic/topic_rules.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::cluster {
namespace {

constexpr Millis replica_retry{1000};

Status replica_closed() {
  return {stream::Errc::not_leader_or_follower, "this node no longer has the partition open"};
}

bool has_no_entries(stream::Context& broker, const LocalReplica& replica) {
  const auto last = last_entry_of(broker, replica);
  if (last) return last->index == 0;
  return last.error() == varve::Errc::invalid_argument || detail::is_missing(last.error());
}

}  // namespace

Replicas::Replicas(NodeCore& core, Steward& steward, const Views& views, DamageList& damage,
                   VoterCheck& voter_check, Collector& collector,
                   const stream::PartitionPorts& ports, stream::ReplicatedCoordinator& coordinator)
    : core_(core),
      steward_(steward),
      views_(views),
      damage_(damage),
      voter_check_(voter_check),
      collector_(collector),
      ports_(ports),
      coordinator_(coordinator) {}

Result<void> Replicas::load() {
  directory_ = core_.identity.directory;
  VARVE_TRY_ASSIGN(const auto records, core_.local.replicas());
  for (const LocalReplica& record : records) {
    slots_[record.group].record = record;
    slots_[record.group].may_be_restored = true;
    slots_[record.group].is_missing =
        record.has_begun && !core_.broker.volume->open(folder_of(record), false);
  }
  return {};
}

void Replicas::reconcile(const GroupId& group) {
  const Assignment* const wanted = core_.metadata->assignment(group);
  if (group == metadata_group || !core_.ready ||
      (!slots_.contains(group) && (wanted == nullptr || !wanted->has_host(core_.self()))))
    return;
  // Not behind other work, because a request to delete records or to raise the quorum waits for it.
  if (Slot& slot = slots_[group]; wanted != nullptr && slot.open && !stopped_)
    configure(group, slot, *wanted);
  due_.insert(group);
  drain();
}

void Replicas::reconcile_all() {
  suspended_ = false;
  for (const auto& [group, slot] : slots_) due_.insert(group);
  core_.metadata->for_each_group(
      [this](const GroupId& group, const Assignment&) { reconcile(group); });
  drain();
}

void Replicas::note_begun(const GroupId& group) {
  const auto found = slots_.find(group);
  if (found == slots_.end() || !found->second.record) return;
  if (damage_.find(group) == nullptr) note_current(group, found->second);
  if (found->second.record->has_begun) return;
  found->second.has_begun = true;
  reconcile(group);
}

// From now on, the replica can become the only voter in the regular way.
void Replicas::note_current(const GroupId& group, Slot& slot) {
  if (!std::exchange(slot.may_be_restored, false)) return;
  const std::lock_guard lock(mutex_);
  if (const auto found = opened_.find(group); found != opened_.end())
    found->second.has_other_voters = false;
}

void Replicas::discard(const GroupId& group) {
  // The replica may reopen before it is closed, which clears its damage.
  if (const auto found = slots_.find(group); found != slots_.end())
    found->second.discard = retirement(group, RetireReason::rebuilt);
  reconcile(group);
}

void Replicas::find_last_entry(const GroupId& group,
                               std::function<void(Result<raft::LastEntry>)> done) {
  const auto found = slots_.find(group);
  if (found == slots_.end() || !found->second.record || found->second.on_last_entry)
    return done(Error(varve::Errc::locked, "the replica is in use; try again"));
  found->second.on_last_entry = std::move(done);
  reconcile(group);
}

void Replicas::suspend(stream::Task done) {
  suspended_ = true;
  on_idle_.push_back(std::move(done));
  for (auto& [group, slot] : slots_) {
    slot.listed = false;
    slot.kept_until.reset();
    due_.insert(group);
  }
  drain();
}

void Replicas::stop(stream::Task done) {
  stopped_ = true;
  on_idle_ = {std::move(done)};
  drain();
}

void Replicas::drain() {
  if (stopped_) due_.clear();
  store_records();
  while (running_ < jobs_max() && !due_.empty()) {
    const GroupId group = due_.extract(due_.begin()).value();
    const auto found = slots_.find(group);
    if (found == slots_.end() || found->second.busy) continue;
    step(group, found->second);
    const Assignment* const wanted = core_.metadata->assignment(group);
    if (!found->second.busy && !found->second.record &&
        (wanted == nullptr || !wanted->has_host(core_.self())))
      slots_.erase(found);
  }
  store_records();
  if (running_ > 0) return;
  for (const stream::Task& task : std::exchange(on_idle_, {})) task();
}

void Replicas::step(const GroupId& group, Slot& slot) {
  if (suspended_ || slot.on_last_entry) {
    if (slot.open) return start_close(group, slot, replica_closed());
    if (slot.on_last_entry) start_last_entry(group, slot);
    return;
  }
  if (!core_.ready || Clock::now() < slot.retry_at) return;
  const Assignment* const wanted = core_.metadata->assignment(group);
  if (wanted != nullptr && wanted->has_host(core_.self())) {
    if (!slot.kept_until || slot.record->generation != wanted->generation)
      return step_wanted(group, slot, *wanted);
    // The group has moved back. The old copy is no member, and the leader may no longer have the
    // entries that would show it to be of the same history.
    slot.kept_until = Clock::now();
  }
  if (slot.record) step_unwanted(group, slot);
}

// Snapshots of the new nodes may predate the move, and then a restore needs this copy.
bool Replicas::outlasts_move(const GroupId& group, Slot& slot) {
  if (damage_.find(group) != nullptr) return false;
  if (!slot.kept_until) {
    slot.kept_until = Clock::now() + core_.options.snapshot_spread;
    core_.post_after(core_.options.snapshot_spread, [this, group] { reconcile(group); });
  }
  return Clock::now() < *slot.kept_until;
}

void Replicas::step_unwanted(const GroupId& group, Slot& slot) {
  LocalReplica record = *slot.record;
  if (slot.open) {
    const bool deleted = core_.metadata->assignment(group) == nullptr;
    return start_close(group, slot,
                       deleted ? stream::unknown_topic(record.topic) : replica_closed());
  }
  // The recovered metadata may merely lack the entry that put it here.
  if (record.metadata_generation < core_.identity.generation) {
    if (!std::exchange(slot.warned, true)) log(LogLevel::warn, "replica_orphaned", record);
    return;
  }
  const bool exists = core_.metadata->assignment(group) != nullptr;
  if (exists && outlasts_move(group, slot)) return;
  Retirement why = retirement(group, exists ? RetireReason::moved : RetireReason::deleted);
  // Metadata that shows a move has every setting from before it.
  const TopicRecord* const topic = core_.metadata->topic(group.topic);
  why.is_untiered = topic != nullptr && !stream::is_tiered(topic->config);
  const auto erase = [this, record, exists, listed = slot.listed, why]() mutable -> Result<void> {
    // So that the folder is not reported missing after a crash. A full disk must not stop the rest.
    record.has_begun = false;
    if (exists) (void)core_.local.store(std::vector{record});
    if (why.reason != RetireReason::diverged && !listed && core_.kept.has_copy_of(metadata_folder))
      why = {RetireReason::unlisted,
             "the cluster does not list it, but the metadata that this node has kept may"};
    VARVE_TRY(collector_.retire(record, why));
    if (why.reason == RetireReason::deleted) core_.overwritten.erase(record);
    return core_.local.erase(record.group);
  };
  run(group, slot, erase, [this, record](Slot& done) {
    done = {};
    voter_check_.cancel(record.group);
    damage_.clear(record.group);
    log(LogLevel::info, "replica_deleted", record);
  });
}

void Replicas::step_wanted(const GroupId& group, Slot& slot, const Assignment& wanted) {
  slot.listed = true;
  slot.kept_until.reset();
  // Not at the start, because a crash may have interrupted the deletion of an unwanted replica.
  if (std::exchange(slot.is_missing, false)) log(LogLevel::warn, "replica_missing", *slot.record);
  const bool outdated =
      slot.record && (slot.discard || slot.record->generation != wanted.generation);
  if (outdated)
    return slot.open ? start_close(group, slot, replica_closed())
                     : start_renew(group, slot, wanted);
  if (!slot.open) return start_open(group, slot, wanted);
  configure(group, slot, wanted);
  if (!slot.has_begun || slot.record->has_begun) return;
  LocalReplica record = *slot.record;
  record.has_begun = true;
  start_store(slot, record);
}

void Replicas::start_store(Slot& slot, const LocalReplica& record) {
  slot.busy = true;
  unstored_.push_back(record);
}

// The replicas of a new topic share a sync.
void Replicas::store_records() {
  constexpr std::ptrdiff_t records_max = 256;
  if (unstored_.empty() || running_ >= jobs_max() || std::exchange(storing_, true)) return;
  const auto end = unstored_.begin() + std::min(std::ssize(unstored_), records_max);
  const std::vector<LocalReplica> records(unstored_.begin(), end);
  unstored_.erase(unstored_.begin(), end);
  ++running_;
  core_.on_disk([this, records] { return core_.local.store(records); },
                [this, records](const Result<void>& result) {
                  --running_;
                  storing_ = false;
                  for (const LocalReplica& record : records)
                    finish(record.group, result, [&](Slot& done) { done.record = record; });
                  drain();
                });
}

void Replicas::start_renew(const GroupId& group, Slot& slot, const Assignment& wanted) {
  LocalReplica record = *slot.record;
  if (record.generation > wanted.generation) {
    if (!std::exchange(slot.warned, true)) log(LogLevel::warn, "replica_orphaned", record);
    return;
  }
  const bool recovers = record.generation < wanted.generation;
  const bool survives = recovers && wanted.survivor == core_.self();
  const bool restores = recovers && wanted.restored_end >= 0;
  const bool keeps_files = survives && !wanted.restarts_empty;
  Retirement why = retirement(group, restores   ? RetireReason::restored
                                     : recovers ? RetireReason::not_chosen
                                                : RetireReason::rebuilt);
  record.generation = wanted.generation;
  record.has_begun = true;
  const TopicRecord* const topic = core_.metadata->topic(group.topic);
  stream::Tiering* const tiering = topic != nullptr && stream::is_tiered(topic->config) && !restores
                                       ? ports_.tiering.get()
                                       : nullptr;
  // Each order leaves a state from which the work is repeated, or is not needed, after a crash.
  const auto renew = [this, record, recovers, survives, keeps_files, tiering, restores,
                      end = wanted.restored_end, why]() mutable -> Result<void> {
    // The survivor may continue an old copy, and then lacks this replica's records.
    if (why.reason == RetireReason::not_chosen && why.detail.empty()) {
      why.detail = "a forced recovery chose another replica, which may have another history";
      if (survives || has_no_entries(core_.broker, record)) why.reason = RetireReason::empty;
    }
    if (!recovers) VARVE_TRY(core_.local.store(std::vector{record}));
    VARVE_TRY(keeps_files ? core_.kept.salvage_if_damaged(folder_of(record))
                          : collector_.retire(record, why));
    if (restores && keeps_files) VARVE_TRY(restore_replica(core_.broker, record, end));
    if (survives) VARVE_TRY(make_sole_survivor(core_, collector_, record, !keeps_files, tiering));
    VARVE_TRY(core_.local.unmark_old(record.group));
    return recovers ? core_.local.store(std::vector{record}) : Result<void>();
  };
  run(group, slot, renew, [this, record, survives](Slot& done) {
    done.record = record;
    done.may_be_restored = false;
    done.discard.reset();
    voter_check_.cancel(record.group);
    damage_.clear(record.group);
    if (!survives) log(LogLevel::warn, "replica_discarded", record);
  });
}

Retirement Replicas::retirement(const GroupId& group, RetireReason otherwise) const {
  const ReplicaDamage* const damage = damage_.find(group);
  if (damage != nullptr && damage->must_be_kept) return {RetireReason::diverged, damage->reason};
  const std::optional<Retirement>& earlier = slots_.at(group).discard;
  if (earlier && earlier->reason == RetireReason::diverged) return *earlier;
  return {otherwise, damage != nullptr ? damage->reason : ""};
}

void Replicas::start_close(const GroupId& group, Slot& slot, Status reason) {
  const auto close = [this, group, reason = std::move(reason)] {
    // The replica is closed even after an error, and the next opening reports what is wrong.
    if (const PartitionPtr partition = find(group)) {
      stream::wait_for<Status>([&](auto done) { partition->close(reason, std::move(done)); });
    } else {
      (void)coordinator_.close_replica();
    }
    const std::lock_guard lock(mutex_);
    opened_.erase(group);
    return Result<void>();
  };
  run(group, slot, close, [this, group](Slot& done) {
    done.open = false;
    steward_.untrack(group);
  });
}

void Replicas::start_voter_check(const GroupId& group, Slot& slot) {
  const auto last = std::make_shared<std::optional<raft::LastEntry>>();
  const auto read = [this, record = *slot.record, last]() -> Result<void> {
    const auto found = last_entry_if_only_voter(core_.broker, record);
    if (!found.has_value()) {
      // A sector that stays unreadable makes the replica count as damaged, so that it is rebuilt.
      core_.post([this, record, error = found.error()] { damage_.note(record.group, error); });
      return found.error();
    }
    *last = *found;
    return {};
  };
  run(group, slot, read, [this, group, last](Slot& done) {
    done.may_be_restored = false;
    if (*last) voter_check_.begin(group, **last);
  });
}

void Replicas::start_open(const GroupId& group, Slot& slot, const Assignment& wanted) {
  if (slot.may_be_restored && voter_check_.applies_to(wanted))
    return start_voter_check(group, slot);
  const VoterCheck::Verdict verdict = voter_check_.advance(group, wanted);
  if (verdict == VoterCheck::Verdict::waiting) return;
  // An old copy stays refused if a move begins while the partition retries.
  const bool has_other_voters =
      verdict == VoterCheck::Verdict::old || (slot.may_be_restored && wanted.has_several_voters());
  const TopicRecord* const topic = core_.metadata->topic(group.topic);
  std::shared_ptr<const stream::TopicSettings> settings;
  if (topic != nullptr) {
    slot.applied = {core_.config_in_force(*topic), wanted.factor, core_.write_quorum(group),
                    core_.broker.deletion.topic_overrides()};
    auto resolved = resolve(slot.applied);
    if (!resolved) return fail(group, slot, resolved.error());
    settings = *std::move(resolved);
  }
  // A restored directory can predate the group. Its log is then created as in any recovery.
  const bool must_recover =
      !slot.record && wanted.restarts_empty && wanted.survivor == core_.self();
  const LocalReplica record{group, topic != nullptr ? topic->name : "",
                            wanted.generation - (must_recover ? 1 : 0), core_.identity.generation,
                            slot.record && slot.record->has_begun};
  if (!slot.record || slot.record->metadata_generation != record.metadata_generation)
    return start_store(slot, record);
  slot.discard.reset();
  slot.start_offset = wanted.start_offset;
  steward_.track(group, log_name(folder_of(record), record.generation), record.generation);
  run(
      group, slot,
      [this, record, settings, has_other_voters, start = wanted.start_offset] {
        return open_replica(record, settings, start, has_other_voters);
      },
      [this, group](Slot& done) {
        done.open = true;
        // It may lead already, with the settings from before it opened.
        if (const Assignment* const now = core_.metadata->assignment(group); now && !stopped_)
          configure(group, done, *now);
      });
}

Result<void> Replicas::open_replica(const LocalReplica& replica,
                                    const std::shared_ptr<const stream::TopicSettings>& settings,
                                    std::int64_t start_offset, bool has_other_voters) {
  {
    const std::lock_guard lock(mutex_);
    opened_[replica.group] = {replica, nullptr, has_other_voters};
  }
  if (replica.group == coordinator_group) return coordinator_.open_replica();
  const PartitionPtr partition =
      stream::make_partition(core_.broker, ports_, {replica.topic, replica.group.partition},
                             replica.group.topic, settings);
  partition->set_start_offset(start_offset);
  {
    const std::lock_guard lock(mutex_);
    opened_[replica.group].partition = partition;
  }
  // This only waits for the first attempt. After a failure the partition retries by itself.
  stream::wait_for<Status>([&](auto done) { partition->configure(settings, std::move(done)); });
  return {};
}

void Replicas::start_last_entry(const GroupId& group, Slot& slot) {
  const auto tell =
      core_.on_strand<Result<raft::LastEntry>>(std::exchange(slot.on_last_entry, nullptr));
  const auto read = [this, record = *slot.record, tell] {
    tell(last_entry_of(core_.broker, record));
    return Result<void>();
  };
  // A damaged sole voter leads for a moment when it opens, which would cancel the recovery.
  run(group, slot, read, [this, group](Slot& done) {
    if (damage_.find(group) != nullptr) pause(group, done);
  });
}

void Replicas::pause(const GroupId& group, Slot& slot) {
  slot.retry_at = Clock::now() + replica_retry;
  core_.post_after(replica_retry, [this, group] { reconcile(group); });
}

Result<std::shared_ptr<const stream::TopicSettings>> Replicas::resolve(
    const Applied& applied) const {
  VARVE_TRY_ASSIGN(stream::TopicSettings settings,
                   stream::resolve_settings(applied.config, core_.broker.options, applied.factor,
                                            applied.overrides));
  settings.write_quorum = applied.write_quorum;
  return std::make_shared<const stream::TopicSettings>(std::move(settings));
}

void Replicas::configure(const GroupId& group, Slot& slot, const Assignment& wanted) {
  const PartitionPtr partition = find(group);
  if (!partition || slot.record->generation != wanted.generation) return;
  if (std::exchange(slot.start_offset, wanted.start_offset) != wanted.start_offset)
    partition->set_start_offset(wanted.start_offset);
  Applied next{core_.config_in_force(*core_.metadata->topic(group.topic)), wanted.factor,
               core_.write_quorum(group), core_.broker.deletion.topic_overrides()};
  if (next == slot.applied) return;
  slot.applied = std::move(next);
  const auto settings = resolve(slot.applied);
  if (!settings) return fail(group, slot, settings.error());
  slot.failure.clear();
  partition->configure(*settings, [](const Status&) {});
}

void Replicas::run(const GroupId& group, Slot& slot, Work work,
                   std::function<void(Slot&)> on_success) {
  slot.busy = true;
  ++running_;
  core_.on_disk(std::move(work),
                [this, group, on_success = std::move(on_success)](const Result<void>& result) {
                  --running_;
                  finish(group, result, on_success);
                  drain();
                });
}

void Replicas::finish(const GroupId& group, const Result<void>& result,
                      const std::function<void(Slot&)>& on_success) {
  Slot& done = slots_[group];
  done.busy = false;
  done.failure.clear();
  result ? on_success(done) : fail(group, done, result.error());
  due_.insert(group);
}

void Replicas::fail(const GroupId& group, Slot& slot, const Error& error) {
  ++core_.broker.counters.storage_errors;
  if (group == coordinator_group && !slot.open) damage_.note(group, error);
  pause(group, slot);
  slot.failure = error.message();
  if (std::exchange(slot.warned, true)) return;
  const TopicPartition name = core_.metadata->name_of(group);
  core_.broker.log(LogLevel::error, "replica_failed",
                   {{"topic", name.topic},
                    {"partition", std::int64_t{name.partition}},
                    {"error", error.message()}});
}

stream::Findings Replicas::failures() const {
  stream::Findings all;
  const auto add = [&](const GroupId& group, std::string_view why) {
    const ReplicaDamage* const damage = damage_.find(group);
    if (damage != nullptr) why = damage->reason;
    if (damage == nullptr && why.empty()) return;
    const Assignment* const assignment = core_.metadata->assignment(group);
    if (assignment == nullptr || !assignment->has_host(core_.self())) return;
    const TopicPartition name = core_.metadata->name_of(group);
    all.emplace_back(
        stream::checks::replica_failed,
        fmt::format("it cannot use its replica of partition {} of '{}': {}", name.partition,
                    name.topic, why.substr(0, why.find('\n'))),
        damage != nullptr
            ? "it is rebuilt once the other replicas have a leader; see replica_damaged"
            : "fix the cause, and the node tries again; see replica_failed",
        stream::FindingScope{name.topic, name.partition});
  };
  add(metadata_group, "");
  for (const auto& [group, slot] : slots_) add(group, slot.failure);
  return all;
}

void Replicas::log(LogLevel level, std::string_view event, const LocalReplica& replica) const {
  core_.broker.log(level, event, {{"folder", folder_of(replica)}});
}

Replicas::PartitionPtr Replicas::find(const GroupId& group) const {
  const std::lock_guard lock(mutex_);
  const auto found = opened_.find(group);
  return found == opened_.end() ? nullptr : found->second.partition;
}

std::vector<Replicas::PartitionPtr> Replicas::partitions() const {
  std::vector<PartitionPtr> all;
  const std::lock_guard lock(mutex_);
  for (const auto& [group, opened] : opened_)
    if (opened.partition) all.push_back(opened.partition);
  return all;
}

// A founder's id may be used by one directory only, and only while it has all that it ever stored.
Result<std::shared_ptr<Replicator>> Replicas::replicate(const GroupId& group) const {
  std::unique_lock lock(mutex_);
  const auto found = opened_.find(group);
  if (found == opened_.end()) return replica_closed().error();
  const LocalReplica record = found->second.record;
  const bool has_other_voters = found->second.has_other_voters;
  lock.unlock();
  if (core_.local.is_old(group)) {
    return Error(varve::Errc::corrupt,
                 "this node's metadata was an old copy, so the replica may lack records that it "
                 "has acknowledged");
  }
  const MetadataPtr metadata = views_.metadata();
  const Assignment* const wanted = metadata->assignment(group);
  const bool is_current = wanted != nullptr && wanted->generation == record.generation;
  const bool founds =
      is_current && !record.has_begun &&
      std::any_of(wanted->founders.begin(), wanted->founders.end(),
                  [this](const Founder& one) { return one.directory == directory_; });
  auto replicator =
      core_.transport.replicate(log_name(folder_of(record), record.generation),
                                founds ? wanted->founders : std::vector<Founder>(),
                                has_other_voters || (is_current && wanted->has_several_voters()));
  if (replicator && !group.is_internal()) raft::NodeControl::set_hooks(**replicator, hooks(record));
  return replicator;
}

raft::ReplicaHooks Replicas::hooks(const LocalReplica& record) const {
  const auto before_reset = [this, record](Offset committed, Offset end) -> Result<void> {
    const MetadataPtr metadata = views_.metadata();
    const Assignment* const assignment = metadata->assignment(record.group);
    if (stream::as_number(end) <= (assignment != nullptr ? assignment->start_offset : 0)) return {};
    return collector_.set_aside(record, RetireReason::skipped, committed, end);
  };
  return {[this, record](OffsetRange offsets) { core_.overwritten.save(record, offsets); },
          before_reset, /*on_old_copy=*/{}, /*followers_can_wait=*/true};
}

Result<void> Replicas::set_aside(const GroupId& group, Offset end) const {
  std::unique_lock lock(mutex_);
  const auto found = opened_.find(group);
  if (found == opened_.end()) return varve::Errc::closed;
  const LocalReplica record = found->second.record;
  lock.unlock();
  return collector_.set_aside(record, RetireReason::unarchived, end, end);
}

Result<void> Replicas::close_all() {
  Result<void> closed = coordinator_.close_replica();
  const std::vector<PartitionPtr> all = partitions();
  const auto statuses = stream::wait_for<std::vector<Status>>([&](auto done) {
    const stream::Gather<Status> gather(all.size(), std::move(done));
    for (std::size_t i = 0; i < all.size(); ++i)
      all[i]->close(stream::closed_status(), gather.slot(i));
  });
  if (closed) closed = stream::first_failure(statuses).result();
  const std::lock_guard lock(mutex_);
  opened_.clear();
  return closed;
}

}  // namespace varve::inline v0::cluster
