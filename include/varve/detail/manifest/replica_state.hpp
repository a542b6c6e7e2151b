// ReplicaState: the file in which a replicated log keeps what belongs to its replica alone: what
// its replicator wants remembered, and up to where readers may see.
//
//        0  u64 high watermark, u64 cuts, u64 XXH3 of both: stored through a mapping, so that other
//           processes see them at once
//       64  u64 index of the last synced entry, u64 XXH3 of it with cuts as the seed
//       96  u64 requested start offset, u64 XXH3 of it
//      128  u64 XXH3 of what follows, u32 size, the replicator's notes
//     4096  first copy
//    20480  second copy
//
//   copy = u64 magic   u32 version   u32 size   u64 generation   u64 XXH3 of what precedes and of the state   the state
//
// Both copies are written, one after the other, first the one that may not be whole: a write that
// was torn leaves one of them, and so does later damage to either. A vote that was given can
// therefore not be forgotten by anything that damages one place.
//
// The kernel writes whole pages. Where a page is larger than 4096 bytes, a new file therefore has the
// wide layout (version 2), with the copies at 65536 and 131072. The file's size tells the layout.
#pragma once

#include <algorithm>
#include <array>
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
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/store/byte_source.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/replicator.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

struct ReplicaLayout {
  std::uint32_t version = 0;
  std::array<std::uint64_t, 2> copies{};  // file positions
  std::uint64_t file_bytes = 0;
};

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
  ReplicaState(std::unique_ptr<StorageFile> file, const ReplicaLayout& layout)
      : file_(std::move(file)), layout_(layout) {}
  Result<void> map();
  Result<void> write_copies();
  void show() noexcept;
  void show_synced_index() noexcept;

  std::unique_ptr<StorageFile> file_;
  ReplicaLayout layout_;
  std::unique_ptr<StorageMapping> mapping_;
  std::vector<std::byte> state_;
  std::uint64_t generation_ = 0;
  std::size_t whole_ = 1;  // which of the copies surely is
  mutable std::mutex shown_mutex_;
  Shown shown_{};
  std::uint64_t synced_index_ = 0;
  std::atomic<std::uint64_t> requested_start_{0};
  // Held from a write to the end of its sync: only one of two concurrent syncs would see a failure.
  std::mutex sync_mutex_;
};

inline constexpr std::uint64_t replica_state_magic = 0x4C50455245565256;  // "VRVEREPL"
inline constexpr std::uint64_t first_copy = 4096;
inline constexpr std::uint64_t state_copy_bytes = 16384;
inline constexpr ReplicaLayout narrow_layout{1, {first_copy, 20480}, 36864};
inline constexpr ReplicaLayout wide_layout{2, {65536, 131072}, 196608};
inline constexpr std::size_t head_bytes = 32;

inline constexpr std::size_t shown_bytes = 24;
inline constexpr std::size_t synced_index_at = 64;
inline constexpr std::size_t requested_start_at = 96;
inline constexpr std::size_t notes_at = 128;
inline constexpr std::size_t notes_head_bytes = 12;

inline Error damaged(const char* what) {
  return {Errc::corrupt, std::string(replica_name) + ": " + what};
}

inline std::uint64_t check_of(Bytes copy) {
  return checksum(copy.subspan(head_bytes), checksum(copy.first(head_bytes - 8)));
}

inline std::vector<std::byte> encode_copy(std::uint32_t version, std::uint64_t generation,
                                          Bytes state) {
  std::vector<std::byte> copy(head_bytes);
  store_le(copy.data(), replica_state_magic);
  store_le(copy.data() + 8, version);
  store_le(copy.data() + 12, static_cast<std::uint32_t>(state.size()));
  store_le(copy.data() + 16, generation);
  for (const std::byte one : state) copy.push_back(one);
  store_le(copy.data() + 24, check_of(copy));
  return copy;
}

struct Copy {
  std::uint64_t generation = 0;
  Bytes state{};
};

// Nullopt: it is damaged, or was never finished.
inline Result<std::optional<Copy>> parse(Bytes bytes, const ReplicaLayout& layout) {
  const std::byte* at = bytes.data();
  if (bytes.size() < head_bytes || load_le<std::uint64_t>(at) != replica_state_magic)
    return std::optional<Copy>();
  const auto size = load_le<std::uint32_t>(at + 12);
  if (size > bytes.size() - head_bytes) return std::optional<Copy>();
  bytes = bytes.first(head_bytes + size);
  if (check_of(bytes) != load_le<std::uint64_t>(at + 24)) return std::optional<Copy>();
  if (const auto version = load_le<std::uint32_t>(at + 8); version != layout.version)
    return Error(Errc::unsupported_format, std::string(replica_name) + ": format version " +
                                               std::to_string(version) + ", this varve reads " +
                                               std::to_string(layout.version) +
                                               " in a file of this size");
  return std::optional<Copy>({load_le<std::uint64_t>(at + 16), bytes.subspan(head_bytes)});
}

inline Result<std::unique_ptr<StorageFile>> open_file(StorageBackend& storage, OpenMode mode) {
  auto file = storage.open(replica_name, mode);
  if (!file && is_missing(file.error()))
    return advised(damaged("missing, so this replica's votes are unknown"),
                   "; delete its directory and join the group again");
  return file;
}

// The later one of the two copies, if both are whole.
struct Latest {
  std::uint64_t generation = 0;
  std::size_t which = 0;
  std::vector<std::byte> state{};
  ReplicaLayout layout{};
  bool in_both = false;
};

inline Result<Latest> read_latest(const StorageFile& file) {
  VARVE_TRY_ASSIGN(const std::uint64_t size, file.size());
  const ReplicaLayout& layout = size >= wide_layout.file_bytes ? wide_layout : narrow_layout;
  if (size < layout.file_bytes) return damaged("the file is truncated");
  MediumSource medium(file, std::string(replica_name), size);
  VARVE_TRY_ASSIGN(const Bytes bytes, medium.at({0}, layout.file_bytes));
  std::optional<Latest> latest;
  for (std::size_t i = 0; i < layout.copies.size(); ++i) {
    VARVE_TRY_ASSIGN(const auto copy,
                     parse(bytes.subspan(layout.copies[i], state_copy_bytes), layout));
    if (copy && latest)
      latest->in_both =
          copy->generation == latest->generation && std::ranges::equal(copy->state, latest->state);
    if (!copy || (latest && copy->generation <= latest->generation)) continue;
    latest = {copy->generation, i, {copy->state.begin(), copy->state.end()}, layout};
  }
  if (!latest) return damaged("checksum mismatch in both copies of the state");
  return *std::move(latest);
}

inline Result<std::unique_ptr<ReplicaState>> ReplicaState::create(StorageBackend& storage,
                                                                  std::size_t page_bytes) {
  const bool wide = page_bytes > first_copy;
  const ReplicaLayout& layout = wide ? wide_layout : narrow_layout;
  VARVE_TRY_ASSIGN(auto file, storage.open(replica_name, OpenMode::create));
  VARVE_TRY(file->allocate(layout.file_bytes));
  // A release that knows only version 1 finds this and reports the version, not damage.
  if (wide) VARVE_TRY(file->write_at({first_copy}, encode_copy(layout.version, 0, {})));
  auto made = std::unique_ptr<ReplicaState>(new ReplicaState(std::move(file), layout));
  // One sync serves both copies, because no manifest refers to the file yet.
  const std::vector<std::byte> copy = encode_copy(layout.version, ++made->generation_, {});
  for (const std::uint64_t at : layout.copies) VARVE_TRY(made->file_->write_at({at}, copy));
  VARVE_TRY(made->file_->sync());
  VARVE_TRY(storage.sync_names());
  VARVE_TRY(made->map());
  return made;
}

inline Result<std::unique_ptr<ReplicaState>> ReplicaState::open(StorageBackend& storage) {
  VARVE_TRY_ASSIGN(auto file, open_file(storage, OpenMode::write));
  VARVE_TRY(file->sync());  // then what the medium holds is what counts
  VARVE_TRY_ASSIGN(Latest latest, read_latest(*file));
  auto opened = std::unique_ptr<ReplicaState>(new ReplicaState(std::move(file), latest.layout));
  opened->state_ = std::move(latest.state);
  opened->generation_ = latest.generation;
  opened->whole_ = latest.which;
  if (!latest.in_both) VARVE_TRY(opened->write_copies());  // repairs the other one
  VARVE_TRY(opened->map());
  opened->show_truncation();  // whoever wrote it last may have died between one and telling of it
  return opened;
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
  // An earlier release changes `cuts` and not this, so what it has truncated is not taken for lost.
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
  const std::vector<std::byte> copy = encode_copy(layout_.version, ++generation_, state_);
  const std::lock_guard lock(sync_mutex_);
  // The last one that is whole goes last: another may have been left half written for want of room.
  for (const std::size_t next : {1 - whole_, whole_}) {
    VARVE_TRY(file_->write_at({layout_.copies[next]}, copy));
    VARVE_TRY(file_->sync());
    whole_ = next;
  }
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
  {
    const std::lock_guard lock(shown_mutex_);
    synced_index_ = std::min(synced_index_, index);
    show_synced_index();
  }
  return file_->sync();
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
  VARVE_TRY(file_->write_at({requested_start_at}, words));
  VARVE_TRY(file_->sync());
  requested_start_ = offset;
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
