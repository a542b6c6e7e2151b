#include "stream/backup/backup_server.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "stream/backup/broker_directory.hpp"
#include "stream/base/disk_budget.hpp"
#include "stream/partition/write_cache.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

Error cut_lost() {
  return {backup_state_lost, "the coordinator has changed, or commits were paused for too long"};
}

bool compacts_topic(const Catalog& catalog, const TopicMetadata& topic) {
  const auto settings = resolve_settings(topic.config, catalog.options(), /*replicas=*/UINT32_MAX);
  return !settings || settings->compaction;
}

// The sender retries this, so a backup outlasts a short outage of the store.
Error archive_unavailable(const std::string& cause) {
  return {Errc::request_timed_out,
          "its archive is unavailable" + (cause.empty() ? "" : ": " + cause)};
}

// A temporary copy must not cost producers their space. The sender retries this too.
Result<void> check_space_for_copy(const Context& context, std::uint64_t size) {
  const std::int64_t left = context.disk->available_on_volume();
  constexpr std::uint64_t margin_bytes_max = std::uint64_t{4} << 30;
  const std::uint64_t needed = size + std::min(size, margin_bytes_max);
  // They have none to lose on a full disk, which must not prevent a backup.
  if (left <= 0 || context.disk->is_full() || std::cmp_less_equal(needed, left)) return {};
  return Error(Errc::request_timed_out,
               fmt::format("its leader needs {} bytes of free disk space for a temporary copy; "
                           "free some there, see 'varve disk'",
                           needed));
}

void list_archived(const BackupStep& step, const PartitionView& view,
                   const Done<BackupReply>& done) {
  constexpr std::size_t keys_max = 2000;  // of at most 400 bytes each
  if (!view.archive) return done({{backup_state_lost, "its leader has no archive"}});
  view.archive->post([start = step.partition.start, archive = view.archive, done] {
    auto listed = archive->keys_from(std::max<std::int64_t>(start, 0), keys_max);
    if (!listed) return done(to_reply(archive_unavailable(listed.error().message())));
    done(to_reply(BackupAnswer{listed->end.value, {}, std::move(listed->keys)}));
  });
}

// The hold under which the step's cut was taken, if it has lasted until now.
std::optional<BackupHold> hold_of_cut(const BackupStep& step, const Partition& partition) {
  auto hold = partition.unbroken_hold(step.backup);
  if (hold && hold->token != step.partition.hold) hold.reset();
  return hold;
}

void end_hold_of(std::uint64_t backup, const std::weak_ptr<Partition>& weak) {
  if (const auto partition = weak.lock()) partition->end_hold(backup);
}

}  // namespace

void BackupServer::start(Ports ports) {
  ports_ = std::move(ports);
  logs_.reserve(backups_max);
  for (std::size_t i = 0; i < backups_max; ++i)
    logs_.emplace_back(*context_.volume, fmt::format("_backup.{}", i));
  disk_.post([this] { std::ranges::for_each(logs_, &PreparedLog::clear); });
  schedule_expiry();
}

BackupServer::Session* BackupServer::find(const BackupStep& step) {
  const auto found = sessions_.find(step.backup);
  if (found == sessions_.end()) return nullptr;
  Session& session = found->second;
  session.expires = Clock::now() + backup_lease;
  if (const auto held = session.leases.find(step.partition.id); held != session.leases.end())
    held->second.expires = session.expires;
  return &session;
}

Result<BackupServer::Session*> BackupServer::find_or_add(const BackupStep& step) {
  if (Session* const known = find(step)) return known;
  for (PreparedLog& log : logs_) {
    if (std::ranges::any_of(sessions_, [&](const auto& one) { return one.second.log == &log; }))
      continue;
    sessions_[step.backup].log = &log;
    ++context_.counters.backups;
    return find(step);
  }
  return Error(Errc::policy_violation,
               fmt::format("{} backups are running, which is the limit; wait for one to end. One "
                           "that was killed counts for another minute",
                           backups_max));
}

BackupServer::Cut* BackupServer::find_cut(const BackupStep& step) {
  Session* const session = find(step);
  if (session == nullptr || !session->cut || session->cut->attempt != step.attempt) return nullptr;
  return &*session->cut;
}

void BackupServer::serve(Sent<CoordinatorBackup>& sent, const CoordinatorStores& stores) {
  const auto decoded = decode_backup<BackupStep>(sent.request.step);
  const Reply& done = sent.done;
  if (!decoded) return done({malformed_backup_message()});
  if (context_.closed) return done({closed_status()});
  const BackupStep& step = *decoded;
  switch (step.action) {
    case BackupAction::begin:
      return ports_.sync([this, step, done](const Status& synced) {
        if (!synced.ok()) return done({synced});
        context_.executor.post([this, step, done] { done(to_reply(begin(step))); });
      });
    case BackupAction::pause:
      return pause(step, stores, done);
    case BackupAction::resume:
      return done(to_reply(resume(step, stores.transactions)));
    case BackupAction::prepare:
      return disk_.post([this, step, done] { done(to_reply(prepare_table(step))); });
    case BackupAction::release:
      (void)resume(step, stores.transactions);
      [[fallthrough]];
    default:
      return serve_common(step, done);
  }
}

void BackupServer::serve(Sent<PartitionBackup>& sent, const std::shared_ptr<Partition>& partition,
                         const Catalog& catalog) {
  const auto decoded = decode_backup<BackupStep>(sent.request.step);
  const Reply& done = sent.done;
  if (!decoded) return done({malformed_backup_message()});
  if (context_.closed) return done({closed_status()});
  const BackupStep& step = *decoded;
  // A node that has restarted, or a new leader, protects the records that are left.
  if (step.action == BackupAction::renew && !has_yielded(step))
    return begin_hold(step, partition, done);
  if (step.action != BackupAction::hold && step.action != BackupAction::prepare &&
      step.action != BackupAction::prepare_archived && step.action != BackupAction::list_archived)
    return serve_common(step, done);
  const TopicPtr topic = catalog.topic(step.partition.topic_id);
  if (!topic || partition->folder() != Partition::folder_name(sent.request.of, topic->id))
    return done({{Errc::unknown_topic_or_partition, "the topic was deleted"}});
  if (step.action == BackupAction::hold) return begin_hold(step, partition, done);
  const bool compacted = compacts_topic(catalog, *topic);
  partition->with_view([this, step, done, partition, compacted](const PartitionView& view) {
    if (!view.status.ok()) return done({view.status});
    if (step.action == BackupAction::list_archived) return list_archived(step, view, done);
    if (step.action == BackupAction::prepare_archived)
      return open_archived(step, *partition, view, done);
    disk_.post([=, this] { done(to_reply(prepare_partition(step, *partition, view, compacted))); });
  });
}

void BackupServer::begin_hold(const BackupStep& step, const std::shared_ptr<Partition>& partition,
                              const Reply& done) {
  partition->hold_for_backup(step.backup, [=, this](const Result<BackupHold>& hold) {
    if (!hold) return done(to_reply(hold.error()));
    auto answer = lease(step, partition, *hold);
    if (!answer) partition->end_hold(step.backup);
    done(to_reply(std::move(answer)));
  });
}

// The end is read under the hold, so that compaction cannot have passed it.
Result<BackupAnswer> BackupServer::lease(const BackupStep& step,
                                         const std::shared_ptr<Partition>& partition,
                                         const BackupHold& hold) {
  const PartitionView view = partition->view();
  VARVE_TRY(view.status.result());
  const std::lock_guard lock(mutex_);
  VARVE_TRY_ASSIGN(Session* const session, find_or_add(step));
  session->leases[step.partition.id] = {partition};
  const BackupPartition held{step.partition.id,   step.partition.topic_id, view.local_start,
                             view.high_watermark, view.leader_epoch,       hold.token};
  const std::string mark = view.epochs ? CacheMark{.epochs = *view.epochs}.encode() : "";
  return BackupAnswer{as_offset(view.start).value, {held}, {}, mark};
}

bool BackupServer::has_yielded(const BackupStep& step) {
  const std::lock_guard lock(mutex_);
  const Session* const session = find(step);
  return session != nullptr && session->leases.contains(step.partition.id) &&
         session->leases.at(step.partition.id).yielded_from.has_value();
}

void BackupServer::open_archived(const BackupStep& step, const Partition& partition,
                                 const PartitionView& view, const Reply& done) {
  if (step.partition.start < view.start) {
    // Under the cut's hold, only a deletion that had begun earlier may have moved the start.
    const auto hold = hold_of_cut(step, partition);
    if (step.partition.hold == 0 || (hold && hold->deleting_below == partition.deleting_below()))
      return done(to_reply(BackupAnswer{as_offset(view.start).value}));
    return done({{backup_state_lost, "archived records were deleted before they were copied"}});
  }
  if (!view.archive) return done({{backup_state_lost, "its leader has no archive"}});
  view.archive->post([=, this] {
    disk_.post([=, this, part = view.archive->open(step.partition.start)] {
      done(to_reply(prepare_archived(step, view, part)));
    });
  });
}

void BackupServer::serve_common(const BackupStep& step, const Reply& done) {
  if (step.action == BackupAction::read || step.action == BackupAction::digest ||
      step.action == BackupAction::outline)
    return disk_.post([this, step, done] { done(to_reply(read(step))); });
  if (step.action == BackupAction::release)
    return disk_.post([this, step, done] { done(to_reply(release(step))); });
  if (step.action != BackupAction::renew) return done({malformed_backup_message()});
  std::unique_lock lock(mutex_);
  find(step);
  lock.unlock();
  done(to_reply(BackupAnswer()));
}

Result<BackupAnswer> BackupServer::begin(const BackupStep& step) {
  VARVE_TRY_ASSIGN(const Store::Changes metadata, ports_.metadata());
  std::unique_lock lock(mutex_);
  VARVE_TRY_ASSIGN(Session* const session, find_or_add(step));
  if (!session->cut || session->cut->attempt < step.attempt) session->cut = Cut{step.attempt};
  lock.unlock();
  context_.log(LogLevel::info, "backup_started", {{"attempt", std::int64_t{step.attempt}}});
  return BackupAnswer{1, partitions_in(metadata)};
}

void BackupServer::pause(const BackupStep& step, const CoordinatorStores& stores,
                         const Reply& done) {
  std::unique_lock lock(mutex_);
  if (Cut* const cut = find_cut(step); cut != nullptr && cut->pause == 0) {
    cut->pause = detail::random_bits(nullptr) | 1;
    stores.transactions.pause(cut->pause,
                              std::clamp(Millis(step.pause_ms), Millis(0), backup_pause_max));
  }
  lock.unlock();
  // After this barrier, the table shows every commit that has passed the gate.
  stores.transactions.write({}, [this, step, stores, done](const Status& status) {
    done(status.ok() ? to_reply(capture(step, stores)) : BackupReply{status});
  });
}

Result<BackupAnswer> BackupServer::capture(const BackupStep& step,
                                           const CoordinatorStores& stores) {
  Store::Changes transactions = stores.transactions.scan("");
  std::shared_ptr<const BackupTables> tables;
  if (std::ranges::none_of(transactions, CommitGate::is_committing)) {
    // In this order, the metadata has the topics of all offsets.
    Store::Changes groups = stores.groups.scan("");
    VARVE_TRY_ASSIGN(Store::Changes metadata, ports_.metadata());
    tables = std::make_shared<const BackupTables>(make_backup_tables(
        std::move(metadata), stores.producer_ids, std::move(groups), std::move(transactions)));
  }
  const std::lock_guard lock(mutex_);
  Cut* const cut = find_cut(step);
  if (cut == nullptr || !stores.transactions.is_paused(cut->pause)) return cut_lost();
  if (!cut->tables) cut->tables = std::move(tables);
  if (!cut->tables) return Error(Errc::concurrent_transactions, "a commit is still in progress");
  return BackupAnswer{cut->pause, partitions_in(cut->tables->at(metadata_table))};
}

Result<BackupAnswer> BackupServer::resume(const BackupStep& step, CommitGate& gate) {
  std::unique_lock lock(mutex_);
  Cut* const cut = find_cut(step);
  if (cut == nullptr) return cut_lost();
  const std::uint64_t id = cut->pause;
  if (gate.is_paused(id) && id == step.token && cut->tables) cut->is_valid = true;
  const bool is_valid = cut->is_valid;
  lock.unlock();
  gate.resume(id);
  if (!is_valid) return cut_lost();
  return BackupAnswer();
}

Result<BackupAnswer> BackupServer::prepare_table(const BackupStep& step) {
  std::unique_lock lock(mutex_);
  const Cut* const cut = find_cut(step);
  if (cut == nullptr || !cut->is_valid || cut->pause != step.token) return cut_lost();
  const auto tables = cut->tables;
  PreparedLog& log = *sessions_.at(step.backup).log;
  lock.unlock();
  if (!tables->contains(step.name)) return malformed_backup_message().error();
  return log.prepare(step, [&](const auto& to) -> Result<void> {
    note_copy(step);
    if (step.deleted.empty()) return write_table(context_, tables->at(step.name), to);
    VARVE_TRY_ASSIGN(Store::Changes entries, ports_.metadata());
    if (erase_topics(entries, step.deleted) != 0)
      return Error(backup_state_lost, "a node did not know a new topic yet");
    entries = tables->at(step.name);
    erase_topics(entries, step.deleted);
    return write_table(context_, entries, to);
  });
}

Result<BackupAnswer> BackupServer::prepare_partition(const BackupStep& step,
                                                     const Partition& partition,
                                                     const PartitionView& view, bool compacted) {
  auto answer = prepare(step, [&](const auto& to) -> Result<void> {
    std::int64_t deleting = hold_of_cut(step, partition).value_or(BackupHold()).deleting_below;
    if (step.name == backup_may_be_archived && view.archive && view.start <= step.partition.start)
      deleting = std::max(deleting, step.partition.end - 1);
    VARVE_TRY_ASSIGN(CopyPlan plan, plan_copy(*context_.volume, partition.folder(), view, *to));
    VARVE_TRY(check_space_for_copy(context_, plan.copied_bytes));
    note_copy(step, std::move(plan.linked));
    auto written = write_partition(context_, view, step.partition, deleting, to);
    // Without the hold, records after the cut may have replaced earlier ones.
    const bool has_grown = view.log && view.log->end_offset() != step.partition.end;
    if (compacted && has_grown && !hold_of_cut(step, partition))
      return Error(backup_state_lost, "its leader has changed");
    return written;
  });
  if (!answer && answer.error() == backup_state_lost && has_yielded(step))
    return Error(backup_state_lost,
                 "its leader needed the disk space of records that were not copied yet");
  return answer;
}

Result<BackupAnswer> BackupServer::prepare_archived(const BackupStep& step,
                                                    const PartitionView& view,
                                                    const Result<ArchivedPart>& part) {
  if (part && part->damage) {
    return Error(Errc::storage_error,
                 fmt::format("the archived records at offset {} cannot be read: {}; repair the "
                             "store, or leave out archived records",
                             step.partition.start, part->damage->cause));
  }
  if (!part || !part->log) return archive_unavailable(part ? "" : part.error().message());
  BackupStep for_object = step;  // the same step for another object is no repetition
  for_object.name = part->key;
  auto answer = prepare(for_object, [&](const auto& to) -> Result<void> {
    VARVE_TRY(check_space_for_copy(context_, part->log->core().metrics().bytes));
    note_copy(step);
    return write_archived(context_, view, step.partition, part->log->core(), to);
  });
  if (answer) answer->chunk = part->key;
  return answer;
}

Result<BackupAnswer> BackupServer::prepare(const BackupStep& step,
                                           const PreparedLog::Write& write) {
  std::unique_lock lock(mutex_);
  VARVE_TRY_ASSIGN(Session* const session, find_or_add(step));
  session->leases.try_emplace(step.partition.id);  // the session lasts until its `release`
  session->prepared = step.action == BackupAction::prepare ? step.partition.id : TopicPartition();
  PreparedLog& log = *session->log;
  lock.unlock();
  return log.prepare(step, write);
}

void BackupServer::note_copy(const BackupStep& step, LinkedSegments linked) {
  const std::lock_guard lock(mutex_);
  if (Session* const session = find(step))
    session->copy = {step.partition.id.topic, std::move(linked)};
}

Result<BackupAnswer> BackupServer::read(const BackupStep& step) {
  std::unique_lock lock(mutex_);
  const Session* const session = find(step);
  if (session == nullptr) return Error(backup_state_lost, "its leader has changed");
  const PreparedLog& log = *session->log;
  lock.unlock();
  return log.read(step);
}

Result<BackupAnswer> BackupServer::release(const BackupStep& step) {
  std::unique_lock lock(mutex_);
  Session* const session = find(step);
  if (session == nullptr) return BackupAnswer();
  PreparedLog& log = *session->log;
  const auto ended = session->leases.extract(step.partition.id);
  if (step.partition.id.topic.empty()) session->cut.reset();
  if (session->leases.empty() && !session->cut) {
    sessions_.erase(step.backup);
    --context_.counters.backups;
  }
  lock.unlock();
  if (ended) end_hold_of(step.backup, ended.mapped().partition);
  log.clear();
  return BackupAnswer();
}

void BackupServer::schedule_expiry() {
  context_.executor.at(Clock::now() + backup_lease / 10, [this] {
    disk_.post([this] {
      schedule_expiry();
      expire();
    });
  });
}

void BackupServer::expire() {
  const auto is_due = [now = Clock::now()](const auto& one) { return one.second.expires <= now; };
  for (;;) {
    std::unique_lock lock(mutex_);
    const auto due = std::ranges::find_if(sessions_, is_due);
    if (due == sessions_.end()) break;
    const std::uint64_t backup = due->first;
    const Session session = std::move(due->second);
    sessions_.erase(due);
    --context_.counters.backups;
    lock.unlock();
    for (const auto& one : session.leases) end_hold_of(backup, one.second.partition);
    session.log->clear();
    context_.log(LogLevel::warn, "backup_abandoned",
                 {{"partitions", static_cast<std::int64_t>(session.leases.size())}});
  }
  Deferred after;
  const std::lock_guard lock(mutex_);
  for (auto& [id, session] : sessions_) {
    for (const auto& one : session.leases)
      if (is_due(one)) after.add(std::bind_front(end_hold_of, id, one.second.partition));
    std::erase_if(session.leases, is_due);
  }
}

}  // namespace varve::inline v0::stream
