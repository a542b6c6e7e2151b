// How the backups on a node list their holds, and give way when its disk fills.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "stream/backup/backup_server.hpp"
#include "stream/base/disk_budget.hpp"

namespace varve::inline v0::stream {

void BackupServer::list_holds(Holds& all) {
  std::unique_lock lock(mutex_);
  const std::map<std::uint64_t, Session> sessions = sessions_;
  lock.unlock();
  for (const auto& [backup, session] : sessions) {
    const std::string owner = backup_owner(backup);
    const auto give_way = [this, number = backup](const TopicPartition& id) {
      return [this, number, id](std::int64_t) {
        yield(number, id);
        return std::int64_t{0};  // retention decides what goes
      };
    };
    for (const auto& [id, lease] : session.leases) {
      const auto partition = lease.partition.lock();
      const auto log = partition ? partition->replica_view().log : nullptr;
      if (!log) continue;
      for (const detail::Hold& hold : partition->holds()) {
        if (hold.owner != owner) continue;
        all.push_back({HoldKind::backup, owner, id.topic,
                       segment_bytes(log->core().segments(), {hold.offset}), hold.age,
                       give_way(id)});
      }
    }
    if (const std::int64_t size = session.log->own_bytes(session.copy.linked); size > 0) {
      all.push_back({HoldKind::backup_copy, owner, session.copy.topic, size,
                     std::chrono::floor<Millis>(Clock::now() - session.copy.since),
                     give_way(session.prepared)});
    }
  }
}

// The backup goes on. It moves to a later point in time only if records that it needs are deleted.
void BackupServer::yield(std::uint64_t backup, const TopicPartition& id) {
  Deferred after;
  std::unique_lock lock(mutex_);
  const auto find_lease = [&]() -> Lease* {
    const auto session = sessions_.find(backup);
    const bool has = session != sessions_.end() && session->second.leases.contains(id);
    return has ? &session->second.leases.at(id) : nullptr;
  };
  const auto partition = find_lease() != nullptr ? find_lease()->partition.lock() : nullptr;
  lock.unlock();
  const auto log = partition ? partition->replica_view().log : nullptr;
  if (!log) return;
  const auto hold = partition->find_hold(backup);
  const std::vector<SegmentInfo> segments = log->core().segments();
  // Compaction could free nothing more than before, and would cost the backup its cut.
  if (hold && hold->only_compacts && !context_.disk->is_full() &&
      std::ranges::none_of(segments, [&](const SegmentInfo& one) {
        return one.sealed && one.offsets.end > hold->offsets.end;
      }))
    return;
  const bool keeps_files = context_.disk->is_limited_by_volume();
  const Offset start = log->core().start_offset();
  lock.lock();
  Lease* const lease = find_lease();
  if (lease == nullptr) return;
  Session& session = sessions_.at(backup);
  if (hold) {
    lease->yielded_from = hold->offsets.begin;
    after.add([partition, backup] { partition->end_hold(backup); });
  } else if (keeps_files && session.prepared == id && lease->yielded_from.value_or(start) < start) {
    // The prepared log has hard links to segments that the partition has deleted.
    session.prepared = {};
    after.add([this, files = session.log] { disk_.post([files] { files->clear(); }); });
  }
  if (std::exchange(session.has_yielded, true)) return;
  after.add([this, backup] {
    context_.log(LogLevel::warn, "backup_yielded", {{"backup", fmt::format("{:016x}", backup)}});
  });
}

void BackupServer::report(Findings& all) {
  static constexpr Check backup_yielded{"backup-yielded", Severity::warning};
  const std::lock_guard lock(mutex_);
  for (const auto& [backup, session] : sessions_) {
    if (!session.has_yielded) continue;
    all.emplace_back(backup_yielded,
                     fmt::format("disk space is low, so backup {:016x} no longer holds back "
                                 "retention, and may have to start over",
                                 backup),
                     "free disk space, or run the backup with --full-speed");
  }
}

}  // namespace varve::inline v0::stream
