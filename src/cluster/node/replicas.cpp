#include "cluster/node/replicas.hpp"

#include <utility>

#include "cluster/node/replica_files.hpp"
#include "cluster/node/restored_files.hpp"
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

// The survivor of a forced recovery may continue an old copy, and then lacks this replica's records.
std::optional<std::string> reason_to_keep_unchosen(stream::Context& broker,
                                                   const LocalReplica& replica) {
  const auto last = last_entry_of(broker, replica);
  const bool is_empty =
      last ? last->index == 0
           : last.error() == varve::Errc::invalid_argument || detail::is_missing(last.error());
  if (is_empty) return std::nullopt;
  return "a forced recovery chose another replica, which may have another history";
}

}  // namespace

Replicas::Replicas(NodeCore& core, Steward& steward, const Views& views, DamageList& damage,
                   VoterCheck& voter_check, const stream::PartitionPorts& ports,
                   stream::ReplicatedCoordinator& coordinator)
    : core_(core),
      steward_(steward),
      views_(views),
      damage_(damage),
      voter_check_(voter_check),
      ports_(ports),
      coordinator_(coordinator),
      archive_check_(core, ports, [this](const GroupId& group) { reconcile(group); }) {}

Result<void> Replicas::load() {
  directory_ = core_.identity.directory;
  VARVE_TRY_ASSIGN(const auto records, core_.local.replicas());
  for (const LocalReplica& record : records) {
    slots_[record.group].record = record;
    slots_[record.group].may_be_restored = true;
    if (record.has_begun && !core_.broker.volume->open(folder_of(record), false))
      log(LogLevel::warn, "replica_missing", record);
  }
  return {};
}

void Replicas::reconcile(const GroupId& group) {
  const Assignment* const wanted = core_.metadata->assignment(group);
  if (group == metadata_group || !core_.ready ||
      (!slots_.contains(group) && (wanted == nullptr || !wanted->has_host(core_.self()))))
    return;
  // Not behind other work, because a DeleteRecords request is waiting for it.
  if (Slot& slot = slots_[group]; wanted != nullptr && slot.open && !slot.busy && !stopped_)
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

void Replicas::note_begun(const GroupId& group, bool has_leader) {
  const auto found = slots_.find(group);
  if (found == slots_.end() || !found->second.record) return;
  if (damage_.find(group) == nullptr) note_current(group, found->second);
  if (has_leader) archive_check_.note_leader(group);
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
  if (const auto found = slots_.find(group); found != slots_.end()) {
    found->second.discard = true;
    // The replica may reopen before it is closed, which clears its damage.
    found->second.keep_because = reason_to_keep(group, false);
  }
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
  if (wanted != nullptr && wanted->has_host(core_.self())) return step_wanted(group, slot, *wanted);
  if (slot.record) step_unwanted(group, slot);
}

void Replicas::step_unwanted(const GroupId& group, Slot& slot) {
  const LocalReplica record = *slot.record;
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
  ArchiveCheck::Verdict verdict{.keep_because = reason_to_keep(group, false)};
  if (!verdict.keep_because) verdict = archive_check_.advance(record, ArchiveCheck::InOutage::wait);
  if (verdict.waiting) return;
  const auto erase = [this, record, listed = slot.listed, verdict]() -> Result<void> {
    std::optional<std::string> reason = verdict.keep_because;
    if (!reason && !listed && core_.kept.has_copy_of(metadata_folder))
      reason = "the cluster does not list it, but the metadata that this node has kept may";
    VARVE_TRY(dispose(record, reason));
    return core_.local.erase(record.group);
  };
  run(group, slot, erase, [this, record](Slot& done) {
    done = {};
    archive_check_.cancel(record.group);
    voter_check_.cancel(record.group);
    damage_.clear(record.group);
    log(LogLevel::info, "replica_deleted", record);
  });
}

void Replicas::step_wanted(const GroupId& group, Slot& slot, const Assignment& wanted) {
  slot.listed = true;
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
  start_store(group, slot, record);
}

void Replicas::start_store(const GroupId& group, Slot& slot, const LocalReplica& record) {
  run(
      group, slot, [this, record] { return core_.local.store(std::vector{record}); },
      [record](Slot& done) { done.record = record; });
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
  ArchiveCheck::Verdict verdict{.keep_because = reason_to_keep(group, recovers && !restores)};
  // The partition lacks a replica until the rebuild, so that does not wait out an outage.
  if (!verdict.keep_because && (!recovers || (restores && !survives)))
    verdict = archive_check_.advance(record, ArchiveCheck::InOutage::keep);
  if (verdict.waiting) return;
  record.generation = wanted.generation;
  record.has_begun = true;
  const TopicRecord* const topic = core_.metadata->topic(group.topic);
  stream::Tiering* const tiering = topic != nullptr && stream::is_tiered(topic->config) && !restores
                                       ? ports_.tiering.get()
                                       : nullptr;
  // Each order leaves a state from which the work is repeated, or is not needed, after a crash.
  const auto renew = [this, record, recovers, survives, keeps_files, tiering, restores,
                      end = wanted.restored_end, verdict]() -> Result<void> {
    std::optional<std::string> reason = verdict.keep_because;
    if (!reason && recovers && !restores && !survives)
      reason = reason_to_keep_unchosen(core_.broker, record);
    if (!recovers) VARVE_TRY(core_.local.store(std::vector{record}));
    VARVE_TRY(keeps_files ? core_.kept.salvage_if_damaged(folder_of(record))
                          : dispose(record, reason));
    if (restores && keeps_files) VARVE_TRY(restore_replica(core_.broker, record, end));
    if (survives) VARVE_TRY(make_sole_survivor(core_, record, !keeps_files, tiering));
    VARVE_TRY(core_.local.unmark_old(record.group));
    return recovers ? core_.local.store(std::vector{record}) : Result<void>();
  };
  run(group, slot, renew, [this, record, survives](Slot& done) {
    done.record = record;
    done.discard = done.may_be_restored = false;
    done.keep_because.reset();
    archive_check_.cancel(record.group);
    voter_check_.cancel(record.group);
    damage_.clear(record.group);
    if (!survives) log(LogLevel::warn, "replica_discarded", record);
  });
}

// A forced recovery cannot tell how much a damaged replica has.
std::optional<std::string> Replicas::reason_to_keep(const GroupId& group,
                                                    bool is_last_resort) const {
  const ReplicaDamage* const damage = damage_.find(group);
  if (damage == nullptr || (!damage->must_be_kept && !is_last_resort))
    return slots_.at(group).keep_because;
  return damage->reason;
}

Result<void> Replicas::dispose(const LocalReplica& replica,
                               const std::optional<std::string>& reason) {
  if (reason) VARVE_TRY(core_.kept.keep(folder_of(replica), *reason));
  return erase_replica(core_.broker, replica);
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
    slot.applied = {topic->config, wanted.factor, wanted.write_quorum};
    auto resolved = resolve(slot.applied);
    if (!resolved) return fail(group, slot, resolved.error());
    settings = *std::move(resolved);
  }
  const LocalReplica record{group, topic != nullptr ? topic->name : "", wanted.generation,
                            core_.identity.generation, slot.record && slot.record->has_begun};
  if (!slot.record || slot.record->metadata_generation != record.metadata_generation)
    return start_store(group, slot, record);
  slot.discard = false;
  archive_check_.restart(group);
  slot.start_offset = wanted.start_offset;
  steward_.track(group, log_name(folder_of(record), record.generation), record.generation);
  run(
      group, slot,
      [this, record, settings, has_other_voters, start = wanted.start_offset] {
        return open_replica(record, settings, start, has_other_voters);
      },
      [](Slot& done) { done.open = true; });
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
  run(group, slot, read, [](Slot&) {});
}

Result<std::shared_ptr<const stream::TopicSettings>> Replicas::resolve(
    const Applied& applied) const {
  VARVE_TRY_ASSIGN(stream::TopicSettings settings,
                   stream::resolve_settings(applied.config, core_.broker.options, applied.factor));
  settings.write_quorum = applied.write_quorum;
  return std::make_shared<const stream::TopicSettings>(std::move(settings));
}

void Replicas::configure(const GroupId& group, Slot& slot, const Assignment& wanted) {
  const PartitionPtr partition = find(group);
  if (!partition || slot.record->generation != wanted.generation) return;
  if (std::exchange(slot.start_offset, wanted.start_offset) != wanted.start_offset)
    partition->set_start_offset(wanted.start_offset);
  Applied next{core_.metadata->topic(group.topic)->config, wanted.factor, wanted.write_quorum};
  if (next == slot.applied) return;
  slot.applied = std::move(next);
  const auto settings = resolve(slot.applied);
  if (!settings) return fail(group, slot, settings.error());
  partition->configure(*settings, [](const Status&) {});
}

void Replicas::run(const GroupId& group, Slot& slot, Work work,
                   std::function<void(Slot&)> on_success) {
  slot.busy = true;
  ++running_;
  core_.on_disk(std::move(work),
                [this, group, on_success = std::move(on_success)](const Result<void>& result) {
                  Slot& done = slots_[group];
                  --running_;
                  done.busy = false;
                  result ? on_success(done) : fail(group, done, result.error());
                  due_.insert(group);
                  drain();
                });
}

void Replicas::fail(const GroupId& group, Slot& slot, const Error& error) {
  ++core_.broker.counters.storage_errors;
  if (group == coordinator_group && !slot.open) damage_.note(group, error);
  slot.retry_at = Clock::now() + replica_retry;
  core_.post_after(replica_retry, [this, group] { reconcile(group); });
  if (std::exchange(slot.warned, true)) return;
  const TopicPartition name = core_.metadata->name_of(group);
  core_.broker.log(LogLevel::error, "replica_failed",
                   {{"topic", name.topic},
                    {"partition", std::int64_t{name.partition}},
                    {"error", error.message()}});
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
  if (replicator.has_value() && !group.is_internal()) {
    raft::NodeControl::watch_overwrites(**replicator, [this, record](OffsetRange offsets) {
      core_.overwritten.save(record, offsets);
    });
  }
  return replicator;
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
