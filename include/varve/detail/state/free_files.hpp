// FreeFiles: the disk space that a log no longer needs. Freeing a large file at once stalls every
// sync on a file system that discards, so a file is either reused for a new segment or shrunk in
// small steps.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/deadline.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/segment/segment_space.hpp"
#include "varve/detail/state/current_version.hpp"
#include "varve/detail/state/tasks.hpp"
#include "varve/options.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// A file is changed only through StorageFile::resize_if_exclusive, or after that has succeeded, so
// no reader or copy sees it. Thread-safe; its lock is taken after all others.
class FreeFiles {
 public:
  // Deleted records leave the disk within this time.
  static constexpr std::chrono::milliseconds keep_time{60'000};
  // How often the time and the free space are checked while old records are on the disk.
  static constexpr std::chrono::milliseconds poll_interval{1'000};

  // Borrows all four.
  FreeFiles(StorageBackend& storage, LogId log, const Options& options,
            const CurrentVersion& current, Tasks& tasks)
      : storage_(storage), log_(log), options_(options), current_(current), tasks_(tasks) {}

  // Only a log that begins segments often has a use for old files. One thread at a time; never waits.
  void note_new_segment(std::int64_t created_ms) noexcept {
    earlier_begun_ms_ = std::exchange(last_begun_ms_, created_ms);
  }

  // Only segments that have left the start of the log are reused.
  void note_trimmed(const SegmentMeta& segment) noexcept {
    const std::lock_guard lock(mutex_);
    std::shift_left(trimmed_.begin(), trimmed_.end(), 1);
    trimmed_.back() = {segment.id, whole_pages(segment.end_position)};
  }

  // No segment that was dropped so far is reused.
  void end_reuse() noexcept {
    const std::lock_guard lock(mutex_);
    trimmed_ = {};
    for (File& file : files_) file.is_kept = false;
  }

  // Renames the file `name` of the dropped segment `id`. Returns false if the caller is to delete it.
  bool set_aside(std::uint64_t id, const std::string& name);

  // That rename is durable, so the file may change.
  void confirm(std::uint64_t id) noexcept {
    const std::lock_guard lock(mutex_);
    for (File& file : files_) file.is_confirmed = file.is_confirmed || file.id == id;
    if (!files_.empty()) tasks_.wake(Work::free_space);
  }

  // Frees what a suffix truncation has left after the end of a sealed segment.
  void add_tail(const SegmentMeta& segment, std::uint64_t file_bytes) {
    const std::lock_guard lock(mutex_);
    std::erase_if(files_, [&](const File& file) { return file.id == segment.id; });
    files_.push_back({.name = segment.name(),
                      .id = segment.id,
                      .bytes = file_bytes,
                      .live_bytes = segment.end_position,
                      .dropped_ms = now(),
                      .is_confirmed = true});
    tasks_.wake(Work::free_space);
  }

  // Renames a kept file to the spare, with at most `bytes_max`. Nullopt: none can be had.
  std::optional<OldBytes> claim(std::uint64_t bytes_max);

  // Takes back the spare, which has the segment id `id` and is closed. False: the caller deletes it.
  bool give_back(std::uint64_t id, const OldBytes& old);

  // Whether old bytes may stay on the disk until the next poll.
  bool may_stay(const OldBytes& old) const noexcept {
    return is_within(old.dropped_ms, reuse_time) && has_room(old.bytes);
  }

  // The same in the active segment, whose size the log's limit counts already.
  bool may_keep_in_use(const OldBytes& old) const noexcept {
    return is_within(old.dropped_ms, reuse_time) && has_disk_room(old.bytes);
  }

  // Frees one step. Lowers `next` to when it is to be called again.
  void free_some(Deadline& next);

  // Frees everything now. Returns whether there was anything.
  bool free_all() {
    const std::lock_guard lock(mutex_);
    for (File& file : files_) finish(file);
    return !std::exchange(files_, {}).empty();
  }

 private:
  static constexpr std::size_t kept_max =
      4;  // retention passes several segments of a fast writer at once
  // The rest of keep_time is for freeing a file that was not reused.
  static constexpr std::chrono::milliseconds reuse_time{50'000};
  // A reader that was just passed soon closes the file. If it were the last to, it would free it.
  static constexpr std::chrono::milliseconds reader_time{3'000};
  static constexpr std::uint64_t small_file_bytes = 1u << 20;
  static constexpr std::uint64_t ample_bytes = 256u << 20;

  struct File {
    std::string name{};
    std::uint64_t id = 0;
    std::uint64_t bytes = 0;
    std::uint64_t live_bytes = 0;  // not zero: it is a segment of the log, which ends there
    std::int64_t dropped_ms = 0;
    bool is_kept = false;  // for reuse
    bool is_confirmed = false;
    bool is_shared = false;  // at the last attempt
  };
  struct Trimmed {
    std::uint64_t id = 0;
    std::uint64_t bytes = 0;
  };

  std::int64_t now() const noexcept { return now_ms(options_.environment.get(), Precision::exact); }
  bool is_within(std::int64_t since_ms, std::chrono::milliseconds time) const noexcept {
    const std::int64_t now_ms = now();
    return since_ms <= now_ms && since_ms > now_ms - time.count();
  }
  bool is_forced() const noexcept { return options_.reuse_segments.value_or(false); }
  bool has_room(std::uint64_t bytes) const noexcept;
  bool has_disk_room(std::uint64_t bytes) const noexcept {
    const auto available = storage_.unused_bytes();
    return !available || *available >= 4 * bytes + (is_forced() ? 0 : ample_bytes);
  }

  // These need mutex_.
  std::uint64_t total_bytes() const noexcept;
  bool wants_another() const noexcept;
  Result<bool> resize(const File& file, std::uint64_t bytes) const;
  Result<bool> make_spare(const File& file, std::uint64_t bytes) const;
  bool shrink(File& file, std::uint64_t step_bytes) const;
  void finish(const File& file) const;

  StorageBackend& storage_;
  const LogId log_;
  const Options& options_;
  const CurrentVersion& current_;
  Tasks& tasks_;
  std::int64_t last_begun_ms_ = no_time;
  std::atomic<std::int64_t> earlier_begun_ms_{no_time};

  std::mutex mutex_;
  std::vector<File> files_;  // oldest first
  std::array<Trimmed, kept_max> trimmed_{};
};

inline bool FreeFiles::set_aside(std::uint64_t id, const std::string& name) {
  if (!options_.reuse_segments.value_or(options_.segment_bytes >= small_file_bytes)) return false;
  const std::lock_guard lock(mutex_);
  const auto trimmed = std::ranges::find(trimmed_, id, &Trimmed::id);
  File file{.name = name, .id = id, .dropped_ms = now()};
  file.is_kept = trimmed != trimmed_.end() && wants_another();
  if (!file.is_kept && !is_forced() && options_.background == Background::manual) return false;
  const auto status = storage_.stat(name);
  if (!status || (!is_forced() && status->size < small_file_bytes)) return false;
  file.bytes = file.is_kept ? std::min(status->size, trimmed->bytes) : status->size;
  // The second changes nothing, but tells whether the storage can find other users of a file.
  if (!has_room(total_bytes() + file.bytes) || !resize(file, status->size).has_value())
    return false;

  file.name = free_name(id);
  files_.reserve(files_.size() + 1);
  if (!storage_.rename(name, file.name)) return false;
  files_.push_back(std::move(file));
  return true;
}

inline std::optional<OldBytes> FreeFiles::claim(std::uint64_t bytes_max) {
  const std::lock_guard lock(mutex_);
  for (auto file = files_.begin(); file != files_.end(); ++file) {
    if (!file->is_kept || !file->is_confirmed) continue;
    const OldBytes old{std::min(file->bytes, bytes_max), file->dropped_ms};
    if (make_spare(*file, old.bytes).value_or(false)) {
      files_.erase(file);
      return old;
    }
    file->is_kept = false;
    tasks_.wake(Work::free_space);
  }
  return std::nullopt;
}

inline bool FreeFiles::give_back(std::uint64_t id, const OldBytes& old) {
  const std::lock_guard lock(mutex_);
  File file{.name = free_name(id), .id = id, .bytes = old.bytes, .dropped_ms = old.dropped_ms};
  file.is_kept = may_stay(old) && wants_another();
  file.is_confirmed = true;
  files_.reserve(files_.size() + 1);
  if (!storage_.rename(spare_name, file.name)) return false;
  files_.insert(files_.begin(), std::move(file));
  tasks_.wake(Work::free_space);
  return true;
}

inline void FreeFiles::free_some(Deadline& next) {
  const std::lock_guard lock(mutex_);
  if (files_.empty()) return;
  const std::uint64_t total = total_bytes();
  const bool may_wait = has_room(total);
  std::erase_if(files_, [&](File& file) {
    file.is_kept = file.is_kept && is_within(file.dropped_ms, reuse_time);
    const bool waits = file.is_shared && file.live_bytes == 0;
    if (may_wait && is_within(file.dropped_ms, waits ? reader_time : keep_time)) return false;
    finish(file);
    return true;
  });
  if (!files_.empty()) be_called_in(next, poll_interval);

  // Steps grow with the backlog, so that freeing keeps up with any writer.
  const std::uint64_t step_bytes = std::max(free_step_bytes, whole_pages(total / 2048));
  for (auto file = files_.begin(); file != files_.end(); ++file) {
    if (file->is_kept || !file->is_confirmed) continue;
    const auto begin = std::chrono::steady_clock::now();
    const bool is_done = shrink(*file, step_bytes);
    if (!is_done && file->is_shared) continue;
    if (is_done) files_.erase(file);
    return pause_freeing(next, begin);
  }
}

// Old bytes must take neither the log's allowance nor space that others may soon need.
inline bool FreeFiles::has_room(std::uint64_t bytes) const noexcept {
  if (options_.log_bytes_max != 0) {
    std::uint64_t used = bytes + options_.segment_bytes;
    const auto list = current_.list();
    for (const SegmentMeta& meta : list->sealed) used += meta.end_position;
    if (used > options_.log_bytes_max) return false;
  }
  return has_disk_room(bytes);
}

inline std::uint64_t FreeFiles::total_bytes() const noexcept {
  std::uint64_t total = 0;
  for (const File& file : files_) total += file.bytes - std::min(file.bytes, file.live_bytes);
  return total;
}

inline bool FreeFiles::wants_another() const noexcept {
  const auto kept = static_cast<std::size_t>(std::ranges::count_if(files_, &File::is_kept));
  return kept < kept_max && (is_forced() || is_within(earlier_begun_ms_, keep_time / 2));
}

inline Result<bool> FreeFiles::resize(const File& file, std::uint64_t bytes) const {
  if (file.live_bytes == 0) {
    VARVE_TRY_ASSIGN(const auto opened, storage_.open(file.name, OpenMode::write));
    return opened->resize_if_exclusive(bytes);
  }
  // Another segment may have the name by now.
  VARVE_TRY_ASSIGN(const auto segment,
                   SegmentFile::open(storage_, file.name, OpenMode::write, log_, file.id));
  return segment->file->resize_if_exclusive(bytes);
}

// A reader may have been interrupted between finding the old name and opening the file. The second
// check sees it if it has read the header by then. Otherwise it finds no header.
inline Result<bool> FreeFiles::make_spare(const File& file, std::uint64_t bytes) const {
  VARVE_TRY_ASSIGN(const auto opened, storage_.open(file.name, OpenMode::write));
  auto is_exclusive = opened->resize_if_exclusive(bytes);
  if (!is_exclusive.value_or(false)) return is_exclusive;
  VARVE_TRY(opened->write_zeros({0}, {segment_header_bytes}));
  is_exclusive = opened->resize_if_exclusive(bytes);
  if (is_exclusive.value_or(false)) VARVE_TRY(storage_.rename(file.name, spare_name));
  return is_exclusive;
}

// Returns whether nothing is left to do for the file.
inline bool FreeFiles::shrink(File& file, std::uint64_t step_bytes) const {
  if (file.bytes <= step_bytes && file.live_bytes == 0) {
    finish(file);
    return true;
  }
  const std::uint64_t bytes =
      std::max(file.live_bytes, file.bytes - std::min(file.bytes, step_bytes));
  const auto resized = resize(file, bytes);
  if (!resized.has_value()) {
    finish(file);
    return true;
  }
  file.is_shared = !*resized;
  if (*resized) file.bytes = bytes;
  return file.bytes == file.live_bytes;
}

// The next open deletes a file that cannot be deleted now.
inline void FreeFiles::finish(const File& file) const {
  if (file.live_bytes == 0)
    (void)storage_.remove(file.name);
  else
    (void)resize(file, file.live_bytes);
}

}  // namespace varve::inline v0::detail
