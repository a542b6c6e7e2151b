#include "stream/partition/partition_holds.hpp"

#include <algorithm>
#include <utility>

namespace varve::inline v0::stream {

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

std::int64_t PartitionHolds::first_in_window(std::int64_t limit) const {
  const std::lock_guard lock(mutex_);
  if (commits_.empty()) return limit;
  const auto first = std::ranges::upper_bound(commits_, Clock::now(), {}, &Commit::until);
  return first == commits_.end() ? limit : std::min(limit, first->offset);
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

bool PartitionHolds::has_backup() const {
  const std::lock_guard lock(mutex_);
  return !backups_.empty();
}

std::int64_t PartitionHolds::first_for_backups(std::int64_t limit) const {
  const std::lock_guard lock(mutex_);
  for (const auto& [backup, hold] : backups_)
    limit = std::min(limit, as_number(hold.offsets.begin));
  return limit;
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
