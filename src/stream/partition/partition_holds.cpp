#include "stream/partition/partition_holds.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace varve::inline v0::stream {

std::string backup_owner(std::uint64_t backup) { return fmt::format("backup {:016x}", backup); }

void PartitionHolds::set_window(Millis time) {
  const std::lock_guard lock(mutex_);
  window_ = time;
}

void PartitionHolds::add_commit(std::int64_t stable_offset) {
  const std::lock_guard lock(mutex_);
  if (window_ == Millis(0)) return;
  const Clock::time_point now = Clock::now();
  if (!commits_.empty() && commits_.back().until >= now + window_) return;
  std::erase_if(commits_, [now](const Commit& one) { return one.until <= now; });
  commits_.push_back({stable_offset, now + window_ + std::chrono::seconds(1)});
}

std::optional<BackupHold> PartitionHolds::add_backup(std::uint64_t backup, BackupHold hold) {
  const std::lock_guard lock(mutex_);
  const auto [entry, is_new] = backups_.try_emplace(backup, hold);
  if (is_new) return std::nullopt;
  return std::exchange(entry->second, std::move(hold));
}

std::optional<BackupHold> PartitionHolds::remove_backup(std::uint64_t backup) {
  const std::lock_guard lock(mutex_);
  auto entry = backups_.extract(backup);
  if (!entry) return std::nullopt;
  return std::move(entry.mapped());
}

std::optional<BackupHold> PartitionHolds::find_backup(std::uint64_t backup) const {
  const std::lock_guard lock(mutex_);
  const auto found = backups_.find(backup);
  if (found == backups_.end()) return std::nullopt;
  return found->second;
}

void PartitionHolds::append_to(HoldList& holds) const {
  const std::lock_guard lock(mutex_);
  if (commits_.empty() && backups_.empty()) return;
  const Clock::time_point now = Clock::now();
  const auto first = std::ranges::upper_bound(commits_, now, {}, &Commit::until);
  if (first != commits_.end())
    holds.push_back({detail::HoldKind::restore_window, as_offset(first->offset).value});
  for (const auto& [backup, hold] : backups_) {
    holds.push_back({detail::HoldKind::backup, hold.offsets.begin.value, backup_owner(backup),
                     std::chrono::floor<Millis>(now - hold.since)});
  }
  if (!backups_.empty()) holds.push_back({detail::HoldKind::backup_cut, 0});
}

std::int64_t segment_bytes(const std::vector<SegmentInfo>& segments, Offset begin, Offset end) {
  std::uint64_t total = 0;
  for (const SegmentInfo& one : segments)
    if (one.offsets.end > begin && one.offsets.end <= end) total += one.bytes;
  return static_cast<std::int64_t>(total);
}

std::optional<Millis> age_at(const PartitionLog& log, std::int64_t offset, std::int64_t now_ms) {
  const auto appended = log.append_time_at(offset);
  if (!appended) return std::nullopt;
  return std::max(Timestamp(Millis(now_ms)) - *appended, Millis(0));
}

}  // namespace varve::inline v0::stream
