// DiskSpace: the owner of every removed record that is still on the disk. It knows the state of each,
// and decides when it must go. Reclaimer takes the steps that need a commit or the appender.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/log_space.hpp"
#include "varve/detail/manifest/dropped.hpp"
#include "varve/detail/policy/reuse.hpp"
#include "varve/detail/segment/segment_space.hpp"
#include "varve/detail/state/current_version.hpp"
#include "varve/detail/state/room.hpp"
#include "varve/detail/state/tasks.hpp"
#include "varve/detail/store/spare_file.hpp"

namespace varve::inline v0::detail {

// Freeing a large file at once stalls every sync on a file system that discards, so such a file is
// reused or shrunk in steps. It changes only after StorageFile::resize_if_exclusive has succeeded,
// under a name that no reader opens. Thread-safe; its lock is taken after all but that of Tasks.
class DiskSpace {
 public:
  // How often the time and the free space are checked while removed records are on the disk.
  static constexpr std::chrono::milliseconds poll_interval{1'000};

  // Borrows all five.
  DiskSpace(StorageBackend& storage, const Options& options, const Room& room,
            const CurrentVersion& current, Tasks& tasks)
      : policy(ReusePolicy::of(options)),
        storage_(storage),
        environment_(options.environment.get()),
        room_(room),
        current_(current),
        tasks_(tasks) {}

  const ReusePolicy policy;

  std::vector<SpaceUse> account();

  // After a commit, and after opening.
  void note() {
    const auto facts = current_.facts();
    if (facts->start_offset < erased_start_) erased_start_ = 0;
    if (!facts->dropped.empty() || has_tails_ || has_head_to_erase()) tasks_.wake(Work::free_space);
  }
  // Only a log that begins segments often has a use for old files. One thread at a time.
  void note_new_segment(std::int64_t created_ms) noexcept {
    earlier_begun_ms_ = std::exchange(last_begun_ms_, created_ms);
  }

  // The dropped segments below the start. Another name may pass to a new segment between looking at
  // the file and deleting it, so the change that drops such a file deletes it itself.
  std::vector<DroppedSegment> deletable() const;
  // Renames the file of a dropped segment. Returns false if the caller is to delete it.
  bool take_file(const DroppedSegment& segment, const std::string& name);
  // The names of these segments are durably gone, so their files may change.
  void note_gone(const std::vector<DroppedSegment>& gone);

  // Renames a kept file to the spare segment, with at most `bytes_max`.
  std::optional<OldBytes> take_spare(std::uint64_t bytes_max);
  // Takes back the spare segment, which has that id and is closed. False: the caller deletes it.
  bool return_spare(std::uint64_t id, const OldBytes& old);
  // Whether old bytes may stay until the next poll. The log's limit counts the active segment anyway.
  bool may_stay(const OldBytes& old, bool is_active = false) const noexcept {
    return is_within(old.dropped_ms, reuse_time) &&
           (is_active ? has_disk_room(old.bytes) : has_room(old.bytes));
  }
  // Whether the spare segment may get these zeros. They stay and go as the old bytes of a reused file.
  bool may_add_zeros(const OldBytes& zeros) {
    const std::lock_guard lock(mutex_);
    return may_stay({total_bytes() + zeros.bytes, zeros.dropped_ms});
  }

  // Frees one step of the renamed files, and lowers `next` to when to go on.
  void free_some(Deadline& next);
  // Frees them all, and returns whether there were any.
  bool free_now() {
    const std::lock_guard lock(mutex_);
    return std::erase_if(files_, [&](const File& file) { return remove(file); }) != 0;
  }

  // Whether there are such files, or tails.
  bool holds_removed() {
    const std::lock_guard lock(mutex_);
    return !files_.empty() || !tails_.empty();
  }

  // `is_new`: it was not found by opening the log, so it may stay for a while.
  void add_tail(const SegmentMeta& segment, std::uint64_t file_bytes, bool is_new);
  // The listed segments whose tails must go now, or `all` that have one.
  std::vector<SegmentMeta> due_tails(bool all, Deadline& next);
  bool has_tail_at(std::uint64_t end_offset) {
    Deadline ignored;
    const std::vector<SegmentMeta> all = due_tails(/*all=*/true, ignored);
    return std::ranges::count(all, end_offset, &SegmentMeta::end_offset) != 0;
  }
  void note_tail_erased(std::uint64_t id) {
    const std::lock_guard lock(mutex_);
    std::erase_if(tails_, [&](const Tail& tail) { return tail.segment.id == id; });
  }

  // Whether the records below the start are erased before the call that removes them returns.
  bool erases_at_once() const noexcept { return policy.erases_at_once && !erases_heads_; }
  void erase_heads() {
    erases_heads_ = true;
    note();
  }
  bool has_head_to_erase() const { return (policy.erases_at_once || erases_heads_) && head(); }
  bool is_head_due(Deadline& next);
  void note_head_erased(std::uint64_t start) noexcept;

  // Whether take_file() has renamed any file. Deleting those takes no sync.
  bool has_taken_files() const noexcept { return has_taken_files_; }

 private:
  // Retention passes several segments of a fast writer at once.
  static constexpr std::size_t kept_max = 4;
  // Removed records leave the disk within this time. The last ten seconds are for freeing them.
  static constexpr std::chrono::milliseconds keep_time{60'000};
  static constexpr std::chrono::milliseconds reuse_time{50'000};
  // A reader that was just passed soon closes the file. If it were the last to, it would free it.
  static constexpr std::chrono::milliseconds reader_time{3'000};

  struct File {
    std::uint64_t id = 0;
    OldBytes old{};
    bool is_kept = false;
    bool is_renamed = false;  // durably
    bool is_shared = false;   // at the last attempt
  };
  struct Tail {
    SegmentMeta segment{};
    OldBytes old{};
  };

  std::int64_t now() const noexcept { return now_ms(environment_, Precision::exact); }
  bool is_within(std::int64_t since_ms, std::chrono::milliseconds time) const noexcept {
    const std::int64_t now_ms = now();
    return since_ms <= now_ms && since_ms > now_ms - time.count();
  }
  // Old bytes must take neither the log's allowance nor space that others may soon need.
  bool has_room(std::uint64_t bytes) const noexcept {
    return room_.allows(current_.list()->sealed, bytes) && has_disk_room(bytes);
  }
  bool has_disk_room(std::uint64_t bytes) const noexcept {
    const auto available = storage_.unused_bytes();
    return !available || *available >= 4 * bytes + policy.free_bytes_min;
  }
  // A scan tells a reused file's old frames from new ones by their lower offsets.
  bool is_below_start(const OldBytes& old) const {
    return old.end_offset <= current_.facts()->start_offset;
  }
  // Each new segment uses up a kept file, so the limit need not be checked again for that.
  std::uint64_t counted_bytes(const File& file) const noexcept {
    return file.is_kept ? room_.as_segment(file.old.bytes) : file.old.bytes;
  }
  std::optional<std::uint64_t> head() const;
  bool cannot_wait(const File& file) const noexcept {
    return !file.is_kept && !policy.shrinks_files;
  }
  bool remove(const File& file) const {
    const auto removed = storage_.remove(free_name(file.id));
    return removed || is_missing(removed.error());
  }

  // These need mutex_.
  std::uint64_t total_bytes() const noexcept;
  bool wants_another(const OldBytes& old) const;
  bool shrink(File& file, std::uint64_t step_bytes) const;

  StorageBackend& storage_;
  Environment* const environment_;
  const Room& room_;
  const CurrentVersion& current_;
  Tasks& tasks_;
  std::int64_t last_begun_ms_ = no_time;
  std::atomic<std::int64_t> earlier_begun_ms_{no_time};
  std::atomic<bool> erases_heads_{false};
  std::atomic<bool> has_taken_files_{false};
  std::atomic<bool> has_tails_{false};          // or has had
  std::atomic<std::uint64_t> erased_start_{0};  // the records below it are erased
  std::atomic<std::int64_t> head_since_ms_{no_time};

  std::mutex mutex_;
  std::vector<File> files_;  // oldest first
  std::vector<Tail> tails_;
};

inline std::vector<SpaceUse> DiskSpace::account() {
  std::vector<SpaceUse> all;
  const auto add = [&](std::string name, SpaceState state) {
    if (const auto file = storage_.stat(name)) all.push_back({std::move(name), state, file->size});
  };
  const Manifest manifest = current_.get()->manifest();
  for (const DroppedSegment& one : manifest.dropped)
    if (!manifest.lists(one.base_offset)) add(segment_name({one.base_offset}), SpaceState::dropped);
  add(std::string(checkpoint_spare_name), SpaceState::reserve);
  if (const auto base = head()) all.push_back({segment_name({*base}), SpaceState::head});
  const std::lock_guard lock(mutex_);
  for (const File& file : files_)
    add(free_name(file.id), file.is_kept ? SpaceState::kept : SpaceState::freeing);
  for (const Tail& tail : tails_)
    all.push_back({tail.segment.name(), SpaceState::tail, tail.old.bytes});
  return all;
}

// ---- dropped files -----------------------------------------------------------------------------

inline std::vector<DroppedSegment> DiskSpace::deletable() const {
  if (current_.facts()->dropped.empty()) return {};
  Manifest manifest = current_.get()->manifest();
  std::vector<DroppedSegment> some = std::move(manifest.dropped);
  std::erase_if(some, [&](const DroppedSegment& one) {
    return one.base_offset >= manifest.start_offset || manifest.lists(one.base_offset);
  });
  return some;
}

inline bool DiskSpace::take_file(const DroppedSegment& segment, const std::string& name) {
  if (!policy.takes_files) return false;
  const std::lock_guard lock(mutex_);
  File file{segment.id, {whole_pages(segment.used_bytes), now(), segment.end_offset}};
  file.is_kept = wants_another(file.old) && std::ranges::none_of(tails_, [&](const Tail& tail) {
                   return tail.segment.id == segment.id;
                 });
  if (cannot_wait(file)) return false;
  const auto status = storage_.stat(name);
  if (!status) return false;
  // A new segment reserves a megabyte, however little it gets.
  const bool is_large = status->size > small_file_bytes ||
                        (status->size == small_file_bytes && file.old.bytes > small_file_bytes / 2);
  file.old.bytes = file.is_kept ? std::min(status->size, file.old.bytes) : status->size;
  if ((!is_large && !policy.takes_all) || !has_room(total_bytes() + counted_bytes(file)))
    return false;

  const std::string free = free_name(file.id);
  files_.reserve(files_.size() + 1);
  if (!storage_.rename(name, free)) return false;
  files_.push_back(file);
  has_taken_files_ = true;
  // This changes nothing, but tells whether the storage can find other users of a file.
  if (!shrink_if_exclusive(storage_, free, status->size).has_value() && remove(file))
    files_.pop_back();
  return true;
}

inline void DiskSpace::note_gone(const std::vector<DroppedSegment>& gone) {
  const std::lock_guard lock(mutex_);
  const auto is_gone = [&](std::uint64_t id) {
    return std::ranges::count(gone, id, &DroppedSegment::id) != 0;
  };
  std::erase_if(tails_, [&](const Tail& tail) { return is_gone(tail.segment.id); });
  for (File& file : files_) file.is_renamed = file.is_renamed || is_gone(file.id);
  if (!files_.empty()) tasks_.wake(Work::free_space);
}

inline std::optional<OldBytes> DiskSpace::take_spare(std::uint64_t bytes_max) {
  const std::lock_guard lock(mutex_);
  for (auto file = files_.begin(); file != files_.end();) {
    if (file->is_kept && file->is_renamed) {
      OldBytes old = file->old;
      old.bytes = std::min(old.bytes, bytes_max);
      if (is_below_start(old) && recycle_file(storage_, free_name(file->id), spare_name, old.bytes,
                                              segment_header_bytes)) {
        files_.erase(file);
        return old;
      }
      file->is_kept = false;
      tasks_.wake(Work::free_space);
    }
    file = cannot_wait(*file) && remove(*file) ? files_.erase(file) : file + 1;
  }
  return std::nullopt;
}

inline bool DiskSpace::return_spare(std::uint64_t id, const OldBytes& old) {
  const std::lock_guard lock(mutex_);
  const File file{id, old, may_stay(old) && wants_another(old), /*is_renamed=*/true};
  files_.reserve(files_.size() + 1);
  if (cannot_wait(file) || !storage_.rename(spare_name, free_name(id))) return false;
  files_.insert(files_.begin(), file);
  tasks_.wake(Work::free_space);
  return true;
}

inline void DiskSpace::free_some(Deadline& next) {
  const std::lock_guard lock(mutex_);
  if (files_.empty()) return;
  const std::uint64_t total = total_bytes();
  const bool may_wait = has_room(total);
  for (File& file : files_)
    file.is_kept = file.is_kept && is_within(file.old.dropped_ms, reuse_time);
  std::erase_if(files_, [&](const File& file) {
    const auto time = file.is_shared ? reader_time : keep_time;
    return (cannot_wait(file) || !may_wait || !is_within(file.old.dropped_ms, time)) &&
           remove(file);
  });
  if (!files_.empty()) be_called_in(next, poll_interval);

  // Steps grow with the backlog, so that freeing keeps up with any writer.
  const std::uint64_t step_bytes = std::max(free_step_bytes, whole_pages(total / 2048));
  for (auto file = files_.begin(); file != files_.end(); ++file) {
    if (file->is_kept || !file->is_renamed) continue;
    const auto begin = std::chrono::steady_clock::now();
    if (!shrink(*file, step_bytes)) continue;
    if (file->old.bytes == 0) files_.erase(file);
    return pause_freeing(next, begin);
  }
}

// Returns whether it has freed anything.
inline bool DiskSpace::shrink(File& file, std::uint64_t step_bytes) const {
  if (file.old.bytes > step_bytes) {
    const auto shrunk =
        shrink_if_exclusive(storage_, free_name(file.id), file.old.bytes - step_bytes);
    file.is_shared = !shrunk.value_or(true);
    if (shrunk.value_or(false)) file.old.bytes -= step_bytes;
    if (shrunk.has_value()) return *shrunk;
  }
  if (!remove(file)) return false;
  file.old.bytes = 0;
  return true;
}

inline std::uint64_t DiskSpace::total_bytes() const noexcept {
  std::uint64_t total = 0;
  for (const File& file : files_) total += counted_bytes(file);
  for (const Tail& tail : tails_) total += tail.old.bytes;
  return total;
}

inline bool DiskSpace::wants_another(const OldBytes& old) const {
  const auto kept = static_cast<std::size_t>(std::ranges::count_if(files_, &File::is_kept));
  return kept < kept_max && is_below_start(old) &&
         (policy.takes_all || is_within(earlier_begun_ms_, keep_time / 2));
}

// ---- removed records in a segment that stays ---------------------------------------------------

inline void DiskSpace::add_tail(const SegmentMeta& segment, std::uint64_t file_bytes, bool is_new) {
  const std::lock_guard lock(mutex_);
  auto tail = std::ranges::find(tails_, segment.id, [](const Tail& one) { return one.segment.id; });
  if (tail == tails_.end()) tail = tails_.insert(tail, {segment, {0, is_new ? now() : no_time}});
  has_tails_ = true;
  tail->segment = segment;
  tail->old.bytes = file_bytes - segment.end_position;
  tasks_.wake(Work::free_space);
}

inline std::vector<SegmentMeta> DiskSpace::due_tails(bool all, Deadline& next) {
  std::vector<SegmentMeta> due;
  const std::lock_guard lock(mutex_);
  if (tails_.empty()) return due;
  be_called_in(next, poll_interval);
  const bool may_wait = !all && has_room(total_bytes());
  const auto list = current_.list();
  for (const auto& [segment, old] : tails_)
    if (list->find(segment.base_offset) == segment &&
        !(may_wait && is_within(old.dropped_ms, reuse_time)))
      due.push_back(segment);
  return due;
}

// The base offset of the first segment, if that may have records below the start.
inline std::optional<std::uint64_t> DiskSpace::head() const {
  const auto version = current_.get();
  const SegmentList& list = *version->segments;
  const std::uint64_t start = version->facts->start_offset;
  std::uint64_t base = list.active ? list.active->segment.meta().base_offset : start;
  if (!list.sealed.empty()) base = list.sealed.front().base_offset;
  return base < start && erased_start_.load() != start ? std::optional(base) : std::nullopt;
}

// It waits, so that frequent trims share a rewrite.
inline bool DiskSpace::is_head_due(Deadline& next) {
  if (!has_head_to_erase()) {
    head_since_ms_ = no_time;
    return false;
  }
  be_called_in(next, poll_interval);
  if (head_since_ms_ == no_time) head_since_ms_ = now();
  return erases_at_once() || !is_within(head_since_ms_, reuse_time);
}

inline void DiskSpace::note_head_erased(std::uint64_t start) noexcept {
  erased_start_ = start;
  head_since_ms_ = no_time;
}

}  // namespace varve::inline v0::detail
