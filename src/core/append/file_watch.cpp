#include "append/file_watch.hpp"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/detail/store/filename.hpp"

namespace varve::inline v0::detail {
namespace {

constexpr std::chrono::milliseconds file_check_interval{500};

Error deleted_while_open(const StorageBackend& storage, std::string_view name) {
  return advised({Errc::corrupt, storage.describe() + "/" + std::string(name) +
                                     " was deleted or replaced while the log was open"},
                 "; restore a backup or run `varve salvage`, unless the log has other replicas",
                 Advice::restore);
}

bool is_absent(const StorageBackend& storage, std::string_view name) {
  const auto status = storage.stat(name);
  return !status && is_missing(status.error());
}

}  // namespace

void FileWatch::start(StorageLock& lock) noexcept {
  lock_ = &lock;
  expire();
}

Result<void> FileWatch::check(const SegmentFile* active) {
  if (lock_ == nullptr || core_.closed.load(std::memory_order_relaxed)) return {};
  if (core_.failure.happened()) return core_.failure.answer();
  if (const auto now = Steady::now(); now >= next_check_) {
    if (lock_->names_changed() || incomplete_) {
      // After a pause the background would find a deleted sealed segment only once this call has
      // been acknowledged, and closing would not wait for it at all. The first check starts no thread.
      const bool overdue = now >= next_check_ + file_check_interval;
      Result<void> found;
      const bool finished = guarded([&] {
        found = find_deleted(active);
        if (found && overdue) found = find_deleted_sealed();
      });
      incomplete_ = !finished || !found;
      VARVE_TRY(fail_on(found));
      if ((!overdue || incomplete_) && !core_.current.list()->sealed.empty())
        sealed_due_.store(true);
    }
    sealed_requested_ = sealed_due_.load();
    // An error leaves the check due, so that appends resume as soon as there is space.
    if (active != nullptr) VARVE_TRY(active->file->check_space());
    next_check_ = now + file_check_interval;
  }
  checked_ms_ = time_ms_;
  return {};
}

Result<void> FileWatch::find_deleted(const SegmentFile* active) const {
  const StorageBackend& storage = *core_.storage;
  if (active != nullptr && !active->file->is_named(active->name))
    return deleted_while_open(storage, active->name);
  if (!has_manifest(storage)) return deleted_while_open(storage, manifest_name);
  if (core_.replicated && is_absent(storage, replica_name))
    return deleted_while_open(storage, replica_name);
  // Last, so that no LOCK is created in a directory that is being removed.
  return lock_->renew();
}

Result<void> FileWatch::check_sealed() {
  if (!sealed_due_.load() || core_.closed.load()) return {};
  const auto begin = Steady::now();
  if (begin < next_sealed_check_.load()) return {};
  sealed_due_.store(false);
  const Result<void> found = find_deleted_sealed();
  // Listing a very large log may take at most a twentieth of the time.
  next_sealed_check_.store(begin + 20 * (Steady::now() - begin));
  return fail_on(found);
}

Result<void> FileWatch::find_deleted_sealed() const {
  const std::vector<SegmentMeta> listed = core_.current.get()->recorded();
  if (listed.empty()) return {};
  const auto entries = core_.storage->list();
  if (!entries) return {};  // says nothing about the files
  std::vector<std::uint64_t> present;
  for (const FileEntry& entry : *entries)
    if (const auto base = parse_segment_name(entry.name)) present.push_back(base->value);
  std::sort(present.begin(), present.end());
  for (const SegmentMeta& meta : listed) {
    if (std::binary_search(present.begin(), present.end(), meta.base_offset) ||
        !is_absent(*core_.storage, meta.name()))
      continue;
    // A rewritten segment is listed before it is renamed.
    if (!is_absent(*core_.storage, compact_name({meta.base_offset})) ||
        !is_absent(*core_.storage, meta.name()))
      continue;
    // The log deletes a segment only after the manifest has dropped it.
    const std::vector<SegmentMeta> now = core_.current.get()->recorded();
    if (std::any_of(now.begin(), now.end(), [&](const auto& one) { return one.id == meta.id; }))
      return deleted_while_open(*core_.storage, meta.name());
    return {};  // the directory is changing, so another check follows
  }
  return {};
}

Result<void> FileWatch::fail_on(const Result<void>& found) {
  if (found || is_transient(found.error())) return {};
  core_.fail(found.error());
  return core_.failure.answer();
}

}  // namespace varve::inline v0::detail
