// Appender: places records at the end of a log and rolls its segments. Any number of threads
// append, ordered by a short lock. BatchEncoder prepares their records, SegmentAllocator the files,
// WritePolicy chooses how the bytes get there, and LogFlusher makes them durable.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <vector>

#include "append/file_watch.hpp"
#include "runtime/doorbell.hpp"
#include "varve/detail/append/batch_encoder.hpp"
#include "varve/detail/append/log_flusher.hpp"
#include "varve/detail/append/segment_allocator.hpp"
#include "varve/detail/append/write_policy.hpp"
#include "varve/detail/append/zero_policy.hpp"
#include "varve/detail/manifest/log_end.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/segment/segment_writer.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/detail/store/store.hpp"
#include "varve/detail/version/edits.hpp"
#include "varve/detail/version/version_set.hpp"
#include "varve/options.hpp"
#include "varve/record.hpp"
#include "varve/replicator.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

// The active segment, if it has records.
struct Filling {
  std::shared_ptr<SegmentWriter> segment{};
  Position end{};                                 // of what is sealed in it
  std::optional<std::int64_t> first_append_ms{};  // unless that was before the log was opened
};

// A part of the active segment that is complete, and probably only in the page cache.
struct Unwritten {
  std::shared_ptr<SegmentFile> file{};  // null: there is none
  Position begin{};
  Position end{};
  bool has_more = false;
};

class Appender final : FlushSource {
 public:
  // `active`: the segment to go on with, after a clean close; null otherwise. The references outlive it.
  Appender(std::shared_ptr<LogCore> core, VersionSet& versions, const BatchEncoder& encoder,
           const LogEnd& end, std::shared_ptr<SegmentWriter> active,
           const std::shared_ptr<OpenJournal>& journal);
  Appender(const Appender&) = delete;
  Appender& operator=(const Appender&) = delete;

  // Not for a replicated log: see append_entries(). `held`: although the call has Ack::os, its caller
  // waits for a sync before it acknowledges the records. See FileFlusher::hold.
  Result<OffsetRange> append(const MeasuredBatch& batch, const AppendOptions& options,
                             bool held = false);

  // The common case of append() with Ack::os and default compression, without its layers: the
  // record joins the open frame. Returns false, with nothing appended, if it takes more than that.
  Result<bool> try_join(const Record& record, Offset& offset);

  // Appends each body as a frame if the log ends at `end`; EAGAIN otherwise. Advances `frames` and
  // `end` past those that were appended, also when it fails. Does not flush.
  Result<void> append_at(std::span<const FrameBody>& frames, Offset& end, bool held);

  // Errc::failed or Errc::closed if the log accepts no more appends.
  Result<void> check_open() const;

  LogFlusher& flusher() noexcept { return flusher_; }

  // Seals that segment, which has records, if it still is the active one.
  Result<void> roll_if_active(const SegmentWriter& segment);

  // See Log::close_idle_files.
  void close_idle_files() noexcept;

  // Appends and syncs wait while it exists, so that an edit can move the log's end.
  class Pause {
   public:
    const PausedEnd& end() const noexcept { return end_; }

    // Lets other threads look at the appender again. Only for the thread that appends to a replica.
    void allow_queries() { lock_.unlock(); }

    // Commits an edit that moves the end, and makes appends continue there.
    Result<Changes> commit(const VersionEdit& edit);

   private:
    friend class Appender;
    explicit Pause(Appender& appender) : appender_(appender), lock_(appender.mutex_) {}

    Appender& appender_;
    std::unique_lock<std::mutex> lock_;
    PausedEnd end_{};
  };

  // Makes all appends durable, and runs `change` in a pause. An exception from it becomes ENOMEM.
  Result<void> paused(const MutexLock& change_lock,
                      const std::function<Result<void>(Pause&)>& change);

  // Refuses all appends from now on and makes the rest durable.
  Result<void> close();

  // The epoch of what was appended last, or of what is to come.
  Epoch epoch() const noexcept { return {epoch_.load(std::memory_order_relaxed)}; }

  // ---- for a replicated log, whose records come back here as entries ----

  // Adds entries at the end, each as a frame of its own.
  Result<void> append_entries(std::span<const ReplicaEntry> entries);

  // Opens a frame after the last entry: it tells where that ends, should it ever be damaged
  // itself. Whether one stands there.
  bool mark_end();

  // ---- for the background ----

  // Returns each part once, and only of a log whose WritePlan asks for that.
  Unwritten take_unwritten(std::uint64_t bytes_max) noexcept;

  // Gets the disk space that an append of that size needs, but appends nothing.
  Result<void> reserve_append(std::uint64_t bytes);

  FileWatch& file_watch() noexcept { return files_; }
  Result<void> make_ready();  // pages ahead of the active segment's end
  // The next segment's file, if the active one is half full, and a piece of the zeros that it is to get.
  Result<void> prepare_spare();
  void discard_spare() { allocator_.discard(); }
  OldBytes old_in_spare() { return allocator_.old_in_spare(); }
  Result<void> erase_old_bytes();  // of the active segment, now

  bool wants_sync() const;  // SyncPolicy::every_bytes is reached, or a sync is owed
  bool will_roll() const;   // the active segment is half full
  bool has_unsynced() const;
  std::shared_ptr<SegmentWriter> active() const;
  Filling filling() const;
  SegmentMeta active_meta() const;  // id 0: there is none
  SegmentMeta unrecorded_after(std::size_t rolled) const override;
  LogEnd end() const;

 private:
  // What the background was asked to do for the active segment. Each request wakes it once.
  struct Asked {
    std::uint64_t pages_until = 0;
    PageShape pages{};
    std::uint64_t pages_from = 0;  // what was ready at the last wake-up
    bool spare = false;
    bool write_out = false;
    std::uint64_t written_out = 0;  // the end of the last Unwritten
  };

  Result<std::optional<OffsetRange>> append_packed(const MeasuredBatch& batch,
                                                   const Compression* how,
                                                   const AppendOptions& options, bool held);
  Result<void> append_entry(const ReplicaEntry& entry);
  Result<std::optional<OffsetRange>> append_frame(const FrameBody& body, const MeasuredBatch& batch,
                                                  std::int64_t base_time_ms,
                                                  const AppendOptions& options, bool held);
  Result<void> admit(const AppendOptions& options, std::span<const Record> records = {}) const;
  Result<OffsetRange> place_frame(const FrameBody& body, std::uint64_t counted_bytes, bool held);
  bool joins(std::uint64_t bytes, std::uint64_t count) const noexcept;
  // The records of a frame share its append time. One for each millisecond would add half to the
  // size of a log with small records.
  bool frame_is_old() const noexcept {
    return now_ms_ - active_->open_time_ms() >= append_time_precision.count();
  }
  Result<void> check_stored();
  Result<void> check_files();
  LogEnd end_locked() const noexcept;
  void note_clock_behind(std::int64_t clock_ms) noexcept;
  [[gnu::cold]] Error fail_not_stored();
  void show(const OffsetRange& range, std::uint64_t bytes) noexcept;
  Result<void> wait_disk(std::uint64_t end, std::chrono::steady_clock::time_point called);
  Result<void> check_offsets(std::uint64_t count) const;
  Result<void> prepare_records(std::uint64_t bytes, std::uint64_t count);
  Result<BodyPath> prepare_frame(std::uint64_t body_bytes, std::uint64_t count);
  void make_plan(std::uint64_t reach) noexcept;
  Result<void> prepare_pages(std::uint64_t reach);
  void ask_ahead(std::uint64_t reach) noexcept;
  bool wants_early_roll() const noexcept;
  bool must_leave_large_page() const noexcept;
  bool wants_spare() const noexcept;
  ActiveBlocks active_blocks() const noexcept;
  Result<void> write_zeros();
  Result<void> begin_writing();
  Result<void> roll_early(std::uint64_t body_bytes);
  Result<void> roll(std::uint64_t body_bytes = 0);
  Result<void> enlarge(std::uint64_t body_bytes);
  void publish_active(const std::optional<RolledSegment>& previous,
                      const std::shared_ptr<ActiveView>& view, CurrentVersion::Roll& roll) noexcept;
  std::optional<RolledSegment> install(std::shared_ptr<SegmentWriter> next) noexcept;
  void open_frame() noexcept {
    active_->open_frame(fields(), sync_lag(), core_->options.segment_bytes);
  }
  // A segment from a larger Options::segment_bytes ends at today's. One without records cannot end.
  std::uint64_t fill_limit() const noexcept {
    return active_->has_records() ? core_->options.segment_bytes : SegmentWriter::no_limit;
  }
  void seal_and_open_frame() noexcept;
  FrameFields fields() const noexcept;
  std::uint64_t next_offset() const noexcept {
    return active_ ? active_->next_offset() : end_.next_offset;
  }
  std::uint64_t end_position() const noexcept;  // where the open frame starts
  std::uint64_t unsynced_bytes() const noexcept;
  std::uint32_t sync_lag() const noexcept;
  void tick_clock(Ack ack) noexcept;
  void note_first_append() noexcept;
  void notice_work() noexcept;
  std::uint64_t unwritten_begin() const noexcept;
  std::uint64_t unwritten_bytes() const noexcept;

  // FlushSource
  SegmentWriter* written_segment() const noexcept override {
    return writing_ ? active_.get() : nullptr;
  }
  Result<void> check_flush() override;
  LogPoint seal_for_flush() noexcept override;
  void notice_flush(std::uint64_t position, std::chrono::nanoseconds took) noexcept override;

  const std::shared_ptr<LogCore> core_;
  VersionSet& versions_;
  const BatchEncoder& encoder_;
  std::atomic<std::uint32_t> epoch_;  // stored under the lock
  const bool has_policy_;             // SyncPolicy asks for a look at every append

  // The end of the log. The lock is held for the placing of records, and for a roll.
  mutable std::mutex mutex_;
  LogEnd end_;                             // of the last segment, while none is active
  std::shared_ptr<SegmentWriter> active_;  // null until the first append to a new or recovered log
  std::optional<std::int64_t> first_append_ms_;  // to the active segment, since the log was opened
  bool writing_ = false;                         // begin_writing() is done
  bool as_closed_;                               // nothing was written since the log was closed
  std::int64_t now_ms_;                          // the log's clock: never runs backwards
  std::int64_t timestamp_ms_ = 0;                // for records without one; see default_timestamp()
  std::int64_t skew_noticed_ms_ = no_time;       // now_ms_ when maintenance was last woken for skew
  Doorbell followers_{};                         // in other processes
  std::uint64_t idle_position_ = 0;              // the end at the last close_idle_files()
  WritePolicy policy_;
  ZeroPolicy zeros_;
  WritePlan plan_;                                // of the last append that needed room
  std::atomic<std::uint64_t> written_bytes_min_;  // of that plan, for those without the lock
  Asked asked_;
  bool sync_noticed_ = false;  // since the last flush
  FileWatch files_{*core_};

  SegmentAllocator allocator_;  // its lock is taken after mutex_
  LogFlusher flusher_;
};

// A store that the medium could not take went nowhere, and nothing after it will be found. The
// caller holds mutex_.
[[gnu::always_inline]] inline Result<void> Appender::check_stored() {
  if (!active_->shared_file()->mapping->faulted()) [[likely]]
    return {};
  return fail_not_stored();
}

// Lets readers see what was appended, and counts it. The caller holds mutex_.
[[gnu::always_inline]] inline void Appender::show(const OffsetRange& range,
                                                  std::uint64_t bytes) noexcept {
  annotate_release(&core_->marks.end);
  core_->marks.end.store(range.end.value, std::memory_order_release);
  followers_.ring();
  core_->counters.records.add(range.end - range.begin);
  core_->counters.batches.add(1);
  core_->counters.bytes.add(bytes);
}

}  // namespace varve::inline v0::detail
