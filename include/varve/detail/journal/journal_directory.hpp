// JournalDirectory: the locked directory of a journal, which holds either a log or a ring.
//
// A journal is a log (version 1) until a lease needs the ring. Replacing MANIFEST commits that change.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <span>
#include <string_view>
#include <utility>

#include "varve/detail/base/dispose.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/recovery/recovery.hpp"
#include "varve/detail/replay/stored_journal.hpp"
#include "varve/detail/store/spare_file.hpp"
#include "varve/forwarding_storage.hpp"

namespace varve::inline v0::detail {

inline bool is_ring_file(std::string_view name) {
  return name == ring_names[0] || name == ring_names[1] || name == ring_proof_name;
}

// Whether the file belongs to a journal only while that is a log.
inline bool is_journal_log_file(std::string_view name) {
  return is_varve_name(name) && !is_ring_file(name) && name != manifest_name && name != lock_name &&
         name != journal_name;
}

// One thread at a time, except where noted.
class JournalDirectory {
 public:
  static Result<std::unique_ptr<JournalDirectory>> lock(std::shared_ptr<StorageBackend> storage,
                                                        std::shared_ptr<Environment> environment) {
    VARVE_TRY(check_place(*storage, {}));  // a lock is a file, too
    auto locked = storage->lock();
    if (!locked && locked.error() == Errc::locked && await_disposals()) locked = storage->lock();
    if (!locked) return locked.error();
    return std::make_unique<JournalDirectory>(std::move(storage), std::move(environment),
                                              *std::move(locked));
  }

  JournalDirectory(std::shared_ptr<StorageBackend> storage,
                   std::shared_ptr<Environment> environment,
                   std::unique_ptr<StorageLock> lock) noexcept
      : storage_(std::move(storage)),
        environment_(std::move(environment)),
        lock_(std::move(lock)) {}

  StorageBackend& storage() const noexcept { return *storage_; }  // any thread
  void mark_recovered() noexcept { lock_->mark_recovered(); }
  void unlock() noexcept { lock_.reset(); }
  Result<void> sync_names() noexcept {
    return sync_once([this] { return storage_->sync_names(); });
  }

  // ---- while it holds a log ----

  // Creates or recovers the log. Returns its metrics.
  Result<Metrics> recover_log(LeaseTable& leases) {
    if (lacks_manifest() && has_ring_files())
      return Error(Errc::corrupt, "MANIFEST: the file is missing");
    VARVE_TRY_ASSIGN(Log log, open_log());
    const auto scanned = scan_leases(log, leases);
    const bool is_known = storage_->stat(journal_name).has_value();
    if (!scanned && !is_known && scanned.error() == Errc::unsupported_format)
      return Error(Errc::invalid_argument,
                   storage_->describe() + " holds a log; give the journal a directory of its own");
    if (!scanned) return scanned.error();
    if (!is_known) VARVE_TRY(storage_->open(journal_name, OpenMode::create));
    if (has_ring_files()) {  // of an interrupted conversion
      VARVE_TRY(storage_->sync_names());
      VARVE_TRY(remove_ring_files());
    }
    return close_log(log);
  }

  // Any thread.
  Result<void> read_log(std::span<const RecordPlace> places, const FramesVisitor& visit) const {
    if (places.empty()) return {};
    std::unique_lock lock(reader_mutex_);
    if (!reader_) {
      VARVE_TRY_ASSIGN(Log log, read_journal_log(storage_));
      reader_ = new_shared<const Log>(std::move(log));
    }
    const std::shared_ptr<const Log> reader = reader_;
    lock.unlock();
    return read_frames(*reader, places, visit);
  }

  // Durably releases these leases, and with `empties` deletes all records. Returns the log's metrics.
  Result<Metrics> release_in_log(std::span<const std::uint64_t> ids, bool empties) {
    close_reader();
    VARVE_TRY_ASSIGN(Log log, open_log());
    if (empties) {
      VARVE_TRY_ASSIGN(const Offset end, log.roll());
      VARVE_TRY(log.truncate_prefix(end));
      return close_log(log);
    }
    for (const std::uint64_t id : ids) VARVE_TRY(append(log, {JournalKind::release, id}));
    VARVE_TRY(log.sync());
    return close_log(log);
  }

  // Replaces the log with the ring, whose files are synced and hold all leases. After a transient
  // error the log is still the journal.
  Result<void> commit_ring(std::uint64_t ring_id) {
    // The log's second copy would stand in for a damaged manifest of the ring.
    auto removed = storage_->remove(manifest_second_name);
    if (!removed && !is_missing(removed.error())) return removed;
    VARVE_TRY(sync_names());
    VARVE_TRY(write_new_file(*storage_, manifest_new_name, encode_ring_manifest(ring_id)));
    VARVE_TRY(storage_->rename(manifest_new_name, manifest_name));
    return sync_names();
  }

  Result<void> remove_ring_files() { return remove_files(is_ring_file); }

  // ---- while it holds a ring ----

  // The ring's manifest must be durable.
  Result<void> remove_log_files() {
    close_reader();
    return remove_files(is_journal_log_file);
  }

  // Fails if another program has deleted a file, whose records would be lost in a crash. Looks about
  // twice a second.
  Result<void> check_files(const RingFiles& ring) {
    const auto now = std::chrono::steady_clock::now();
    if (now < next_check_) return {};
    if (lock_->names_changed() || is_check_incomplete_) {
      is_check_incomplete_ = true;
      for (const std::uint32_t file : {0u, 1u})
        if (!ring.file(file).is_named(ring_names[file])) return deleted(ring_names[file]);
      if (lacks_manifest()) return deleted(manifest_name);
      VARVE_TRY(lock_->renew());
      is_check_incomplete_ = false;
    }
    next_check_ = now + std::chrono::milliseconds(500);
    return {};
  }

 private:
  // Lets a Log open under the directory's lock.
  class LockedStorage final : public ForwardingStorage {
   public:
    using ForwardingStorage::ForwardingStorage;
    Result<std::unique_ptr<StorageLock>> lock() override { return std::make_unique<StorageLock>(); }
  };

  bool lacks_manifest() const {
    const auto status = storage_->stat(manifest_name);
    return !status && is_missing(status.error());
  }
  bool has_ring_files() const {
    return storage_->stat(ring_names[0]) || storage_->stat(ring_names[1]) ||
           storage_->stat(ring_proof_name);
  }

  Error deleted(std::string_view name) const {
    return {Errc::corrupt, storage_->describe() + "/" + std::string(name) +
                               " was deleted or replaced while the journal was open"};
  }

  static Result<Offset> append(Log& log, const JournalRecord& record) {
    const JournalKey key = journal_key(record);
    return log.append(Record{Bytes(key), record.data}, {.ack = Ack::os});
  }

  Result<Log> open_log() {
    Options options;
    options.segment_bytes = 68u << 20;  // the largest that a journal of version 1 has
    options.batch_bytes_max = 3u << 20;
    options.reserve_bytes = 16u << 10;
    options.background = Background::manual;
    options.environment = environment_;
    return Log::open(new_shared<LockedStorage>(storage_), std::move(options));
  }

  static Result<Metrics> close_log(Log& log) {
    const Metrics metrics = log.metrics();
    if (const auto closed = log.close(); !closed && !is_transient(closed.error()))
      return closed.error();
    return metrics;
  }

  void close_reader() {
    const std::lock_guard lock(reader_mutex_);
    reader_.reset();
  }

  Result<void> remove_files(bool (*matches)(std::string_view)) {
    VARVE_TRY_ASSIGN(const auto entries, storage_->list());
    for (const FileEntry& entry : entries)
      if (matches(entry.name)) VARVE_TRY(storage_->remove(entry.name));
    return {};
  }

  const std::shared_ptr<StorageBackend> storage_;
  const std::shared_ptr<Environment> environment_;
  std::unique_ptr<StorageLock> lock_;
  std::chrono::steady_clock::time_point next_check_{};
  bool is_check_incomplete_ = false;
  mutable std::mutex reader_mutex_;
  mutable std::shared_ptr<const Log> reader_;
};

}  // namespace varve::inline v0::detail
