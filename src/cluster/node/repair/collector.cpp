#include "cluster/node/repair/collector.hpp"

#include <algorithm>
#include <filesystem>
#include <vector>

#include <fmt/format.h>

#include "cluster/node/repair/replica_files.hpp"
#include "stream/partition/partition.hpp"
#include "varve/detail/base/log_file.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::cluster {

Result<void> remove_draft(stream::Volume& volume, const std::string& replica,
                          std::string_view suffix) {
  return volume.remove(replica + std::string(suffix));
}

Result<void> Collector::load() {
  VARVE_TRY_ASSIGN(const auto copies, core_.local.retired());
  for (const RetiredReplica& copy : copies) track(copy);
  return {};
}

// ---- setting aside -----------------------------------------------------------------------------

RetiredReplica Collector::name_copy(const LocalReplica& replica, RetireReason reason) const {
  const std::uint64_t unique = core_.broker.options.environment->random() >> 16;
  return {fmt::format("_retired.{:012x}.{:.200}", unique, folder_of(replica)), replica, reason};
}

// A verdict that needs no inquiry writes nothing, so deleting a topic frees a full disk.
Result<void> Collector::retire(const LocalReplica& replica, const Retirement& retirement) {
  stream::Context& broker = core_.broker;
  const std::string folder = folder_of(replica);
  DisposalEvidence evidence;
  if (retirement.is_untiered || !may_be_tiered(replica) || !may_have_segments(broker, folder))
    evidence.partition = DisposalEvidence::Partition{};  // clang 14 rejects emplace() here
  if (retirement.reason == RetireReason::restored && may_have_segments(broker, folder))
    evidence.partition.reset();
  const Disposal::Fate fate = judge_copy(retirement.reason, evidence).fate;
  if (fate == Disposal::Fate::keep) VARVE_TRY(core_.kept.keep(folder, retirement.detail));
  if (fate == Disposal::Fate::wait) VARVE_TRY(move_aside(name_copy(replica, retirement.reason)));
  VARVE_TRY(broker.journal.remove_log(broker, folder));
  if (replica.group.is_internal()) return {};
  return stream::erase_partition(*broker.volume, {replica.topic, replica.group.partition},
                                 replica.group.topic);
}

// The record is stored first, so that a crash leaves no folder without one.
Result<void> Collector::move_aside(const RetiredReplica& copy) {
  VARVE_TRY(core_.local.store_retired(copy));
  auto moved = core_.broker.volume->rename(folder_of(copy.replica), copy.folder);
  if (!moved && moved.error().code() == std::errc::not_supported) return copy_aside(copy);
  add(copy);  // also after an error, which may have come after the rename
  return moved;
}

Result<void> Collector::set_aside(const LocalReplica& replica, RetireReason reason,
                                  Offset committed, Offset end) {
  if (!may_be_tiered(replica)) return {};
  RetiredReplica copy = name_copy(replica, reason);
  copy.committed = stream::as_number(committed);
  copy.end = stream::as_number(end);
  {
    // A reset is tried again and again on a full disk.
    const std::lock_guard lock(mutex_);
    for (const auto& [folder, entry] : entries_) {
      const RetiredReplica& other = entry.copy;
      if (other.replica.group == replica.group && other.replica.generation == replica.generation &&
          other.reason == reason && other.end == copy.end)
        return {};
    }
  }
  return copy_aside(std::move(copy));
}

Result<void> Collector::copy_aside(RetiredReplica copy) {
  const RetireReason reason = std::exchange(copy.reason, RetireReason::empty);  // until it is whole
  VARVE_TRY(core_.local.store_retired(copy));
  auto copied = link_replica(*core_.broker.volume, folder_of(copy.replica), copy.folder);
  copy.reason = reason;
  if (copied) copied = core_.local.store_retired(copy);
  if (copied) {
    add(copy);
  } else if (core_.broker.volume->remove(copy.folder)) {
    (void)core_.local.erase_retired(copy.folder);
  }
  return copied;
}

void Collector::add(const RetiredReplica& copy) {
  core_.broker.log(LogLevel::info, "replica_retired",
                   {{"folder", folder_of(copy.replica)},
                    {"copy", copy.folder},
                    {"reason", reason_name(copy.reason)}});
  track(copy);
}

void Collector::track(const RetiredReplica& copy) {
  const Entry entry{copy, folder_bytes(*core_.broker.volume, copy.folder)};
  const std::lock_guard lock(mutex_);
  entries_.try_emplace(copy.folder, entry);
}

// ---- giving way --------------------------------------------------------------------------------

void Collector::list_holds(stream::Holds& all) {
  core_.kept.list_holds(all);
  const std::lock_guard lock(mutex_);
  for (const auto& [folder, entry] : entries_) {
    all.push_back({stream::HoldKind::retired_copy, folder, entry.copy.replica.topic, entry.bytes,
                   std::chrono::floor<Millis>(Clock::now() - entry.since),
                   [this, name = folder](std::int64_t) { return yield(name); }});
  }
}

// The archive's own word is better than the copy's, so the store first gets some time to reply.
// How much of the copy is archived is not known yet, so this promises nothing.
std::int64_t Collector::yield(const std::string& folder) {
  const std::lock_guard lock(mutex_);
  const auto found = entries_.find(folder);
  if (found == entries_.end()) return 0;
  Entry& entry = found->second;
  const Clock::time_point now = Clock::now();
  if (now < entry.shrink_at || (!entry.has_warned && now < entry.since + std::chrono::seconds(5)))
    return 0;
  entry.shrink_at = now + 2 * core_.broker.options.tier.interval;
  entry.must_shrink = true;
  return 0;
}

Result<void> Collector::shrink(const std::vector<RetiredReplica>& copies) {
  Inquiry inquiry(core_, inquiry_ports_, ports_.tiering.get());
  VARVE_TRY(inquiry.sync_metadata());
  stream::Volume& volume = *core_.broker.volume;
  for (const RetiredReplica& copy : copies) {
    const Offset end = inquiry.archived_below(copy);
    if (end == Offset{}) continue;
    const std::lock_guard files(files_mutex_);
    std::unique_lock lock(mutex_);
    if (!entries_.contains(copy.folder) || !entries_.at(copy.folder).may_shrink) continue;
    Entry& entry = entries_.at(copy.folder);
    lock.unlock();
    VARVE_TRY_ASSIGN(const auto storage, volume.open(copy.folder, false));
    VARVE_TRY(detail::drop_segments_below(*storage, end));
    const std::int64_t left = folder_bytes(volume, copy.folder);
    lock.lock();
    const std::int64_t freed = std::exchange(entry.bytes, left) - left;
    lock.unlock();
    if (freed <= 0) continue;
    core_.broker.log(LogLevel::info, "replica_shrunk",
                     {{"copy", copy.folder}, {"offset", stream::as_number(end)}, {"bytes", freed}});
  }
  return {};
}

// ---- collecting --------------------------------------------------------------------------------

void Collector::tick() {
  if (!core_.ready) return;
  std::vector<RetiredReplica> due;
  std::vector<RetiredReplica> in_the_way;
  {
    const std::lock_guard lock(mutex_);
    for (auto& [folder, entry] : entries_) {
      if (!collecting_ && entry.retry_at <= Clock::now()) due.push_back(entry.copy);
      if (!shrinking_ && std::exchange(entry.must_shrink, false) && entry.may_shrink)
        in_the_way.push_back(entry.copy);
    }
  }
  if (!in_the_way.empty()) {
    shrinking_ = true;
    // After a failure, the next shortage asks again.
    core_.on_disk([this, in_the_way] { return shrink(in_the_way); },
                  [this](const Result<void>&) { shrinking_ = false; });
  }
  if (due.empty()) return;
  collecting_ = true;
  core_.on_disk([this, due] { return collect(due); },
                [this](const Result<void>&) { collecting_ = false; });
}

// First the copies that need neither a leader nor the store.
Result<void> Collector::collect(const std::vector<RetiredReplica>& due) {
  Inquiry inquiry(core_, inquiry_ports_, ports_.tiering.get());
  const Result<void> synced = inquiry.sync_metadata();
  std::vector<RetiredReplica> undecided;
  for (const RetiredReplica& copy : due) {
    const auto verdict =
        synced.and_then([&] { return inquiry.judge(copy, Inquiry::Reach::local); });
    if (verdict && verdict->fate == Disposal::Fate::wait)
      undecided.push_back(copy);
    else
      conclude(copy, verdict);
  }
  for (const RetiredReplica& copy : undecided) {
    const auto verdict = inquiry.judge(copy, Inquiry::Reach::remote);
    conclude(copy, verdict);
    if (!verdict) return verdict.error();  // it may have taken long; the others stay due
  }
  return {};
}

void Collector::conclude(const RetiredReplica& copy, const Result<Disposal>& verdict) {
  constexpr int pause_intervals_max = 60;
  if (core_.broker.closed) return;
  const std::lock_guard files(files_mutex_);
  const std::string folder = folder_of(copy.replica);
  const Disposal::Fate fate = verdict ? verdict->fate : Disposal::Fate::wait;
  Result<void> done = verdict ? Result<void>() : verdict.error();
  if (fate == Disposal::Fate::keep) done = core_.kept.keep(folder, verdict->why, copy.folder);
  if (fate == Disposal::Fate::remove) done = remove(copy);
  if (done && fate != Disposal::Fate::wait) done = core_.local.erase_retired(copy.folder);
  // It may be the last copy, so it must not shrink after a restart either.
  RetiredReplica judged = copy;
  if (verdict && verdict->archive_lacks_records && may_trust_pin(copy.reason)) {
    judged.reason = RetireReason::unarchived;
    if (!core_.local.store_retired(judged)) judged = copy;  // the next inquiry tries again
  }

  std::unique_lock lock(mutex_);
  Entry& entry = entries_.at(copy.folder);
  if (done && fate != Disposal::Fate::wait) return (void)entries_.erase(copy.folder);
  entry.copy = judged;
  if (verdict && (fate == Disposal::Fate::keep || verdict->archive_lacks_records))
    entry.may_shrink = false;
  const Millis interval = core_.broker.options.tier.interval;
  entry.pause = std::clamp(2 * entry.pause, interval, pause_intervals_max * interval);
  entry.retry_at = Clock::now() + entry.pause;
  if (done || std::exchange(entry.has_warned, true)) return;
  lock.unlock();
  core_.broker.log(LogLevel::warn, "tier_replica_unchecked",
                   {{"folder", folder}, {"error", done.error().message()}});
}

Result<void> Collector::remove(const RetiredReplica& copy) {
  stream::Context& broker = core_.broker;
  const std::string folder = folder_of(copy.replica);
  // Otherwise what a crash leaves of it would be quarantined as damaged. The disk may be full.
  (void)core_.local.store_retired({copy.folder, copy.replica, RetireReason::empty});
  VARVE_TRY(broker.volume->remove(copy.folder));
  broker.log(LogLevel::info, "replica_collected", {{"folder", folder}, {"copy", copy.folder}});
  // The journal knows a log that was not closed cleanly by its old folder, which other copies share.
  VARVE_TRY_ASSIGN(const auto all, core_.local.retired());
  const auto group_of = [](const RetiredReplica& one) { return one.replica.group; };
  const auto journal = broker.journal.get(broker).value_or(nullptr);
  if (journal && std::ranges::count(all, copy.replica.group, group_of) == 1 &&
      !core_.kept.has_copy_of(folder))
    (void)journal->release_missing(std::filesystem::path(broker.volume->describe()) / folder);
  return {};
}

}  // namespace varve::inline v0::cluster
