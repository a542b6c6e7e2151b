// ReplicaState: the file in which a replicated log keeps what belongs to its replica alone: what
// its replicator wants remembered, and up to where readers may see. See replica_format.hpp.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/endian.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/manifest/replica_format.hpp"
#include "varve/detail/manifest/sync_marks.hpp"
#include "varve/detail/store/checked_write.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/replicator.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

class ReplicaState {
 public:
  // Makes an empty one, durably, in place of any that there is. `page_bytes` selects the layout.
  static Result<std::unique_ptr<ReplicaState>> create(StorageBackend& storage,
                                                      std::size_t page_bytes = 4096);

  // Errors: Errc::corrupt, Errc::unsupported_format; a replica without its state must not take part
  // in anything.
  static Result<std::unique_ptr<ReplicaState>> open(StorageBackend& storage);

  // Whether it would open, by the same errors. Changes nothing; beside a writer, which may have
  // either copy half written, damage counts only if it is found again.
  static Result<void> check(StorageBackend& storage);

  ReplicaState(const ReplicaState&) = delete;
  ReplicaState& operator=(const ReplicaState&) = delete;
  ~ReplicaState() = default;

  // To be called with each manifest that is stored: keeps its sync mark, and shows a truncation.
  void note_manifest(const ManifestFacts& now) noexcept;

  // The state as of the last save that returned, or of a later one that did not.
  Bytes state() const noexcept { return state_; }
  Result<void> save(Bytes state);

  // What is for all who read the log.
  struct Shown {
    std::uint64_t high_watermark = 0;
    // How often the log was cut: what was there before must not be taken for what is.
    std::uint64_t cuts = 0;
  };

  // It is not flushed: the replicas know better after a loss of power. Any thread.
  void show_high_watermark(std::uint64_t offset) noexcept;
  void show_truncation() noexcept;
  // For a replica that has given up committed entries.
  void lower_high_watermark(std::uint64_t offset) noexcept;
  std::uint64_t high_watermark() const noexcept;

  // See ReplicaLog::synced_index. Any thread.
  std::uint64_t synced_index() const noexcept;
  void raise_synced_index(std::uint64_t index) noexcept;
  // Returns once a higher value cannot reappear after a power loss.
  Result<void> lower_synced_index(std::uint64_t index);

  // The start offset that the application has asked for; 0: none. Durable on return. Any thread.
  std::uint64_t requested_start() const noexcept { return requested_start_.load(); }
  Result<void> set_requested_start(std::uint64_t offset);

  // See ReplicaLog::set_notes. Any thread.
  void set_notes(Bytes notes) noexcept;
  std::vector<std::byte> notes() const;

  // For who only reads the log. Nullopt if it is damaged, or its writer died storing it.
  static Result<std::optional<Shown>> read_shown(const StorageFile& file);

 private:
  ReplicaState(const StorageBackend& storage, std::unique_ptr<StorageFile> file,
               const ReplicaLayout& layout)
      : file_(std::move(file)), layout_(layout), marks_(storage) {}
  static Result<Latest> read_durable(const StorageBackend& storage, StorageFile& file);
  Result<void> map();
  Result<void> write_copies();
  void show() noexcept;
  void show_synced_index() noexcept;
  std::uint64_t mark_synced(std::uint64_t generation) noexcept;
  void show_sync_mark() noexcept;

  std::unique_ptr<StorageFile> file_;
  ReplicaLayout layout_;
  const SyncMarks marks_;
  std::unique_ptr<StorageMapping> mapping_;
  std::vector<std::byte> state_;
  std::uint64_t generation_ = 0;
  std::size_t whole_ = 1;  // which of the copies surely is
  mutable std::mutex shown_mutex_;
  Shown shown_{};
  std::uint64_t synced_index_ = 0;
  std::uint64_t marked_generation_ = 0;  // 0: a write may await its sync
  bool is_closed_ = false;               // the manifest is clean
  std::atomic<std::uint64_t> requested_start_{0};
  // Held from a write to the end of its sync: only one of two concurrent syncs would see a failure.
  std::mutex sync_mutex_;
};

inline Result<std::unique_ptr<ReplicaState>> ReplicaState::create(StorageBackend& storage,
                                                                  std::size_t page_bytes) {
  const bool wide = page_bytes > first_copy;
  const ReplicaLayout& layout = wide ? wide_layout : narrow_layout;
  VARVE_TRY_ASSIGN(auto file, storage.open(replica_name, OpenMode::create));
  VARVE_TRY(file->allocate(layout.file_bytes));
  // The version is also where version 1 has its first copy, so that every reader finds it.
  if (wide) VARVE_TRY(file->write_at({first_copy}, encode_copy(layout.version, 0, {})));
  auto made = std::unique_ptr<ReplicaState>(new ReplicaState(storage, std::move(file), layout));
  // One sync serves both copies, because no manifest refers to the file yet.
  const std::vector<std::byte> copy = encode_copy(layout.version, ++made->generation_, {});
  for (const std::uint64_t at : layout.copies) VARVE_TRY(made->file_->write_at({at}, copy));
  VARVE_TRY(made->file_->sync());
  VARVE_TRY(storage.sync_names());
  VARVE_TRY(made->map());
  made->mark_synced(made->generation_);
  return made;
}

inline Result<std::unique_ptr<ReplicaState>> ReplicaState::open(StorageBackend& storage) {
  VARVE_TRY_ASSIGN(auto file, open_file(storage, OpenMode::write));
  VARVE_TRY_ASSIGN(Latest latest, read_durable(storage, *file));
  auto opened =
      std::unique_ptr<ReplicaState>(new ReplicaState(storage, std::move(file), latest.layout));
  opened->state_ = std::move(latest.state);
  opened->generation_ = latest.generation;
  opened->whole_ = latest.which;
  VARVE_TRY(opened->map());
  if (!latest.in_both) VARVE_TRY(opened->write_copies());  // repairs the other one
  opened->mark_synced(opened->generation_);
  opened->show_truncation();  // whoever wrote it last may have died between one and telling of it
  return opened;
}

// What the medium holds counts, once nothing else is on its way there.
inline Result<Latest> ReplicaState::read_durable(const StorageBackend& storage, StorageFile& file) {
  std::byte head[notes_at]{};
  VARVE_TRY(file.read_at({0}, head));
  if (const auto mark = load_le<std::uint64_t>(head + SyncMarks::state_at); mark != 0) {
    auto latest = read_latest(file);
    if (!latest && latest.error() != Errc::corrupt) return latest;
    if (latest && latest->in_both &&
        mark == SyncMarks(storage).of_state(latest->generation, load_le<std::uint64_t>(head + 8),
                                            load_le<std::uint64_t>(head + requested_start_at)))
      return latest;
  }
  VARVE_TRY(file.sync());
  VARVE_TRY_ASSIGN(Latest latest, read_latest(file));
  VARVE_TRY(renew_pages(file, {0}, {latest.layout.file_bytes}));
  return latest;
}

// Recovery has made an unclean manifest durable. A closed log has no marks: it may be replaced by a
// copy that is not synced.
inline void ReplicaState::note_manifest(const ManifestFacts& now) noexcept {
  std::unique_lock lock(shown_mutex_);
  is_closed_ = now.clean;
  show_sync_mark();
  const bool holds = !is_closed_ && now.dropped.empty();
  store_release(mapping_->data() + SyncMarks::manifest_at,
                holds ? marks_.of_manifest(now.log, now.generation) : 0);
  lock.unlock();
  if (now.truncating) show_truncation();
}

// Returns the generation that was marked before. 0 removes the mark.
inline std::uint64_t ReplicaState::mark_synced(std::uint64_t generation) noexcept {
  const std::lock_guard lock(shown_mutex_);
  std::swap(marked_generation_, generation);
  show_sync_mark();
  return generation;
}

inline void ReplicaState::show_sync_mark() noexcept {
  const std::uint64_t mark = marks_.of_state(marked_generation_, shown_.cuts, requested_start_);
  const bool holds = !is_closed_ && marked_generation_ != 0;
  store_release(mapping_->data() + SyncMarks::state_at, holds ? mark : 0);
}

inline Result<void> ReplicaState::check(StorageBackend& storage) {
  VARVE_TRY_ASSIGN(const auto file, open_file(storage, OpenMode::read));
  VARVE_TRY(read_latest(*file));
  return {};
}

inline Result<void> ReplicaState::map() {
  VARVE_TRY_ASSIGN(mapping_, file_->map(first_copy, MapMode::read_write));
  VARVE_TRY(mapping_->populate({0}, {first_copy}));
  VARVE_TRY_ASSIGN(const auto shown, read_shown(*file_));
  // If they are damaged: a number that no reader has seen, so that each looks at the log anew.
  const auto unheard_of = std::chrono::system_clock::now().time_since_epoch().count();
  shown_ = shown.value_or(Shown{.cuts = static_cast<std::uint64_t>(unheard_of)});
  show();
  // It counts only with the `cuts` that it was stored with, so a truncation is not taken for a loss.
  const std::byte* const synced = mapping_->data() + synced_index_at;
  if (checksum({synced, 8}, shown_.cuts) == load_le<std::uint64_t>(synced + 8))
    synced_index_ = load_le<std::uint64_t>(synced);
  const std::byte* const requested = mapping_->data() + requested_start_at;
  if (checksum({requested, 8}) == load_le<std::uint64_t>(requested + 8))
    requested_start_ = load_le<std::uint64_t>(requested);
  return {};
}

inline Result<void> ReplicaState::save(Bytes state) {
  if (state.size() > ReplicaLog::saved_bytes_max)
    return Error(Errc::invalid_argument,
                 "the replicator's state has " + std::to_string(state.size()) +
                     " bytes; the limit is " + std::to_string(ReplicaLog::saved_bytes_max));
  std::vector<std::byte> copy(state.begin(), state.end());
  state_.swap(copy);
  return write_copies();
}

inline Result<void> ReplicaState::write_copies() {
  const std::uint64_t generation = ++generation_;
  const std::vector<std::byte> copy = encode_copy(layout_.version, generation, state_);
  const std::lock_guard lock(sync_mutex_);
  mark_synced(0);
  // The last one that is whole goes last: another may have been left half written for want of room.
  for (const std::size_t next : {1 - whole_, whole_}) {
    VARVE_TRY(file_->write_at({layout_.copies[next]}, copy));
    VARVE_TRY(file_->sync());
    whole_ = next;
  }
  mark_synced(generation);
  return {};
}

inline void ReplicaState::show_high_watermark(std::uint64_t offset) noexcept {
  const std::lock_guard lock(shown_mutex_);
  shown_.high_watermark = std::max(shown_.high_watermark, offset);  // a later one may come first
  show();
}

inline void ReplicaState::lower_high_watermark(std::uint64_t offset) noexcept {
  const std::lock_guard lock(shown_mutex_);
  shown_.high_watermark = std::min(shown_.high_watermark, offset);
  show();
}

inline void ReplicaState::show_truncation() noexcept {
  const std::lock_guard lock(shown_mutex_);
  ++shown_.cuts;
  show();
  show_synced_index();
  show_sync_mark();
}

inline std::uint64_t ReplicaState::synced_index() const noexcept {
  const std::lock_guard lock(shown_mutex_);
  return synced_index_;
}

inline void ReplicaState::raise_synced_index(std::uint64_t index) noexcept {
  const std::lock_guard lock(shown_mutex_);
  if (index <= synced_index_) return;
  synced_index_ = index;
  show_synced_index();
}

// It also syncs if the value is low already, because an earlier attempt may have failed.
inline Result<void> ReplicaState::lower_synced_index(std::uint64_t index) {
  const std::lock_guard syncing(sync_mutex_);
  const std::uint64_t marked = mark_synced(0);
  {
    const std::lock_guard lock(shown_mutex_);
    synced_index_ = std::min(synced_index_, index);
    show_synced_index();
  }
  VARVE_TRY(file_->sync());
  mark_synced(marked);
  return {};
}

inline void ReplicaState::show_synced_index() noexcept {
  std::byte words[16];
  store_le(words, synced_index_);
  store_le(words + 8, checksum(Bytes(words).first(8), shown_.cuts));
  for (std::size_t at = 0; at < sizeof words; at += 8)
    store_release(mapping_->data() + synced_index_at + at, load_le<std::uint64_t>(words + at));
}

// One write, so that a kill leaves the old value or the new one.
inline Result<void> ReplicaState::set_requested_start(std::uint64_t offset) {
  std::byte words[16];
  store_le(words, offset);
  store_le(words + 8, checksum(Bytes(words).first(8)));
  const std::lock_guard lock(sync_mutex_);
  const std::uint64_t marked = mark_synced(0);
  VARVE_TRY(file_->write_at({requested_start_at}, words));
  VARVE_TRY(file_->sync());
  requested_start_ = offset;
  mark_synced(marked);
  return {};
}

inline void ReplicaState::set_notes(Bytes notes) noexcept {
  if (notes.size() > ReplicaLog::notes_bytes_max) return;
  const std::lock_guard lock(shown_mutex_);
  std::byte* const head = mapping_->data() + notes_at;
  store_le(head + 8, static_cast<std::uint32_t>(notes.size()));
  std::copy(notes.begin(), notes.end(), head + notes_head_bytes);
  store_le(head, checksum({head + 8, 4 + notes.size()}));
}

inline std::vector<std::byte> ReplicaState::notes() const {
  const std::lock_guard lock(shown_mutex_);
  const std::byte* const head = mapping_->data() + notes_at;
  const std::size_t size = load_le<std::uint32_t>(head + 8);
  if (size > ReplicaLog::notes_bytes_max ||
      checksum({head + 8, 4 + size}) != load_le<std::uint64_t>(head))
    return {};
  return {head + notes_head_bytes, head + notes_head_bytes + size};
}

inline void ReplicaState::show() noexcept {
  std::byte words[shown_bytes];
  store_le(words, shown_.high_watermark);
  store_le(words + 8, shown_.cuts);
  store_le(words + 16, checksum(Bytes(words).first(16)));
  for (std::size_t at = 0; at < shown_bytes; at += 8)
    store_release(mapping_->data() + at, load_le<std::uint64_t>(words + at));
}

inline std::uint64_t ReplicaState::high_watermark() const noexcept {
  const std::lock_guard lock(shown_mutex_);
  return shown_.high_watermark;
}

inline Result<std::optional<ReplicaState::Shown>> ReplicaState::read_shown(
    const StorageFile& file) {
  constexpr int attempts = 100;  // what is read while it is stored matches no check
  for (int attempt = 0; attempt < attempts; ++attempt) {
    std::byte words[shown_bytes];
    VARVE_TRY_ASSIGN(const std::size_t size, file.read_at({0}, words));
    const Shown shown{load_le<std::uint64_t>(words), load_le<std::uint64_t>(words + 8)};
    const auto check = load_le<std::uint64_t>(words + 16);
    const bool unchecked = check == 0 && shown.cuts == 0;  // by the first version 1
    if (size == shown_bytes && (unchecked || checksum(Bytes(words).first(16)) == check))
      return std::optional(shown);
  }
  return std::optional<Shown>();
}

}  // namespace varve::inline v0::detail
