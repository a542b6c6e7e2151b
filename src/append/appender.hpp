// Appender: the one place where records enter a log. Any number of threads append; a short lock
// orders them; those who want durability share one flush (group commit).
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

#include "append/encoded_frames.hpp"
#include "append/gathering.hpp"
#include "runtime/doorbell.hpp"
#include "varve/detail/base/event_count.hpp"
#include "varve/detail/manifest/log_end.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/segment/segment_writer.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/detail/store/batch_packer.hpp"
#include "varve/detail/store/store.hpp"
#include "varve/options.hpp"
#include "varve/record.hpp"
#include "varve/replicator.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

// A segment that was succeeded by another and is to be recorded as sealed.
struct RolledSegment {
  SegmentMeta meta{};
  std::shared_ptr<SegmentWriter> writer{};
};

// The active segment, if it has records.
struct Filling {
  std::shared_ptr<SegmentWriter> segment{};
  Position end{};                                 // of what is sealed in it
  std::optional<std::int64_t> first_append_ms{};  // unless that was before the log was opened
};

// Two facts about the flush that is under way (or the last one, if none is), in one atomic word
// because they change together: the offset below which it covers every record, and which of the two
// `Watermarks::covered` the threads that wait for it sleep on.
class Coverage {
 public:
  bool covers(std::uint64_t end) const noexcept { return std::min(end, end_max) <= word_ >> 1; }
  std::size_t turn() const noexcept { return word_ & 1; }
  std::size_t next_turn() const noexcept { return turn() ^ 1; }
  Coverage followed_by(std::uint64_t end) const noexcept {
    Coverage next;
    next.word_ = std::min(end, end_max) << 1 | next_turn();
    return next;
  }
  bool operator==(const Coverage&) const = default;

 private:
  static constexpr std::uint64_t end_max = ~std::uint64_t{0} >> 1;

  std::uint64_t word_ = 0;
};

class Appender {
 public:
  // `active`: the segment to go on with, after a clean close; null otherwise.
  Appender(std::shared_ptr<LogCore> core, std::shared_ptr<ManifestKeeper> manifest,
           const LogEnd& end, std::shared_ptr<SegmentWriter> active);

  Result<OffsetRange> append(std::span<const Record> records, const AppendOptions& options);

  // Appends each body as a frame if the log ends at `end`; EAGAIN otherwise. Advances `frames` and
  // `end` past those that were appended, also when it fails. Does not flush.
  Result<void> append_at(std::span<const FrameBody>& frames, Offset& end);
  std::uint32_t body_bytes_max() const noexcept { return body_bytes_max_; }

  // Makes everything durable, the names of all files included.
  Result<void> sync();

  // What a flush made durable; null: there was nothing to do. Observers are to hear of it when no
  // lock is held.
  struct Synced {
    std::uint64_t end_offset = 0;
    std::chrono::nanoseconds took{};
  };
  void tell(const std::optional<Synced>& synced) const noexcept;

  // The same of the segments that were rolled only: their successor is still growing, and dear to
  // flush. Does not tell.
  Result<std::optional<Synced>> sync_rolled();

  // Seals that segment, which has records, if it still is the active one.
  Result<void> roll_if_active(const SegmentWriter& segment);

  // Waits until all below `end` is durable, leading flushes if need be. False when the time is
  // over.
  Result<bool> wait_durable(std::uint64_t end, const Deadline& deadline);

  // Refuses all appends from now on and makes the rest durable.
  Result<void> close();

  // The epoch of what was appended last, or of what is to come.
  Epoch epoch() const noexcept { return {epoch_.load(std::memory_order_relaxed)}; }

  // ---- for a replicated log, whose records come back here as entries ----

  // Adds entries at the end, each as a frame of its own.
  Result<void> append_entries(std::span<const ReplicaEntry> entries);

  // Where else appending is to go on.
  struct NewEnd {
    LogEnd end{};  // all before it is durable
    std::shared_ptr<SegmentWriter> active{};
  };

  // Has `change` make the log end elsewhere, while nothing is flushed, and goes on there. Nobody
  // appends meanwhile. A failure leaves a log that has failed, unless it is transient and `change`
  // has not set `begun`.
  Result<void> change_end(const std::function<Result<NewEnd>(bool& begun)>& change);

  // Opens a frame after the last entry: it tells where that ends, should it ever be damaged
  // itself. Whether one stands there.
  bool mark_end();

  // ---- for the background ----

  // Sets what is called when there is something to prepare, and when there is something to record
  // or to flush. Neither must call back.
  void on_work(std::function<void()> ahead, std::function<void()> chores);

  Result<void> make_ready();     // pages ahead of the active segment's end
  Result<void> prepare_spare();  // the next segment's file, if the active one is half full
  void discard_spare();
  std::vector<RolledSegment> rolled() const;       // those not yet recorded, oldest first
  void forget_rolled(std::size_t count) noexcept;  // the first ones are
  std::size_t rolled_count() const noexcept {
    return rolled_count_.load(std::memory_order_relaxed);
  }
  bool wants_sync() const;  // SyncPolicy::every_bytes is reached
  bool has_unsynced() const;
  std::shared_ptr<SegmentWriter> active() const;
  Filling filling() const;
  SegmentMeta active_meta() const;                         // id 0: there is none
  SegmentMeta unrecorded_after(std::size_t rolled) const;  // the segment after that many, as begun
  LogEnd end() const;

 private:
  Result<OffsetRange> append(std::span<const Record> records, std::span<const RecordSize> sizes,
                             std::uint64_t bytes, const AppendOptions& options);
  Result<std::optional<OffsetRange>> append_packed(std::span<const Record> records,
                                                   std::span<const RecordSize> sizes,
                                                   std::uint64_t bytes, const Compression* how,
                                                   Ack ack);
  Result<OffsetRange> replicate(std::span<const Record> records, std::span<const RecordSize> sizes,
                                std::uint64_t bytes, const Compression* how,
                                std::optional<Ack> ack);
  Result<void> append_entry(const ReplicaEntry& entry);
  Result<void> check_compression(const Compression& how) const;
  Result<std::optional<OffsetRange>> append_frame(const BatchPacker& batch, std::uint32_t count,
                                                  std::uint64_t bytes, std::int64_t base_time_ms,
                                                  Ack ack);
  Result<OffsetRange> place_frame(const FrameBody& body, std::uint64_t counted_bytes);
  Result<void> check_stored();
  void show(const OffsetRange& range, std::uint64_t bytes) noexcept;
  Result<void> wait_disk(std::uint64_t end, std::chrono::steady_clock::time_point called);
  Result<void> check_keys(std::span<const Record> records) const;
  Error too_large(std::size_t record, std::size_t records, std::uint64_t bytes);
  Result<void> check_open() const;
  Result<void> check_offsets(std::uint64_t count) const;
  Result<void> make_room(std::uint64_t bytes, std::uint64_t count);
  Result<void> make_room_for_frame(std::uint64_t body_bytes, std::uint64_t count);
  Result<void> wait_ready(std::uint64_t reach);
  Result<void> begin_writing();
  Result<void> roll_if(bool needed, std::uint64_t body_bytes = 0);
  Result<void> roll(std::uint64_t body_bytes = 0);
  Result<void> enlarge(std::uint64_t body_bytes);
  Result<void> ensure_spare(std::uint64_t body_bytes = 0);
  void install(std::shared_ptr<SegmentWriter> next, SegmentList& list) noexcept;
  void open_frame() noexcept { active_->open_frame(fields(), sync_lag()); }  // the next one
  void seal_and_open_frame() noexcept;
  FrameFields fields() const noexcept;
  std::uint64_t end_position() const noexcept;  // where the open frame starts
  std::uint64_t unsynced_bytes() const noexcept;
  bool wants_large_pages() const noexcept;
  std::uint32_t sync_lag() const noexcept;
  std::uint32_t lag_to(std::uint64_t position) const noexcept;
  void tick_clock(Ack ack) noexcept;
  void note_first_append() noexcept;
  void notice_work() noexcept;
  void notice_flush(std::uint64_t bytes) noexcept;
  enum class Reach : std::uint8_t { all, rolled };  // of a flush
  struct Lead;
  void become_leader();
  bool has_leader() const noexcept;
  Result<std::optional<Synced>> lead_flush(Reach reach);
  void prove_durable(bool leading) noexcept;
  struct Unsynced;
  Result<bool> take_unsynced(Reach reach, Unsynced& taken);
  Result<std::optional<Synced>> flush(Reach reach);
  bool list_first_segment();
  Result<void> sync_files(const std::vector<std::shared_ptr<SegmentFile>>& files, bool names);

  const std::shared_ptr<LogCore> core_;
  const std::shared_ptr<ManifestKeeper> manifest_;
  const std::uint32_t body_bytes_max_;
  // Appends of so many are frames of their own, made before they are placed.
  const std::uint64_t packed_bytes_;
  std::atomic<std::uint32_t> epoch_;      // stored under the lock
  const Compression* const compression_;  // what Options ask for; null: nothing
  const bool has_policy_;                 // SyncPolicy asks for a look at every append

  // The end of the log. The lock is held for the placing of records, and for a roll.
  mutable std::mutex mutex_;
  LogEnd end_;                             // of the last segment, while none is active
  std::shared_ptr<SegmentWriter> active_;  // null until the first append to a new or recovered log
  std::optional<std::int64_t> first_append_ms_;  // to the active segment, since the log was opened
  bool writing_ = false;                         // begin_writing() is done
  bool as_closed_;                               // nothing was written since the log was closed
  std::int64_t now_ms_;                          // the log's clock: never runs backwards
  Doorbell followers_{};                         // in other processes
  std::uint64_t durable_position_;               // of the durable end, counted through all segments
  std::vector<std::shared_ptr<SegmentFile>> unsynced_;  // rolled since the last flush
  bool names_unsynced_ = false;
  bool list_active_ = false;  // the manifest does not list the active segment yet
  std::vector<RolledSegment> rolled_;
  std::atomic<std::size_t> rolled_count_{0};
  std::uint64_t noticed_at_ = 0;  // the active segment's ready() when the chores were last told
  bool writes_bodies_ = false;    // the last append did: nobody need make anything ready ahead
  bool spare_noticed_ = false;
  // How many flushes one after the other had little to write and wrote a large page for it. So many
  // cost what a roll does.
  static constexpr int flushes_in_large_page_max = 4;
  int flushes_in_large_page_ = 0;
  bool sync_noticed_ = false;         // since the last flush
  std::atomic<Coverage> coverage_{};  // stored under the lock
  std::function<void()> call_ahead_;
  std::function<void()> call_chores_;

  std::mutex spare_mutex_;  // after mutex_, if both
  std::shared_ptr<SegmentWriter> spare_;
  std::uint64_t next_segment_id_;

  std::atomic<bool> flushing_{false};     // whoever sets it leads the flush
  std::atomic<std::uint32_t> claims_{0};  // how many wait to lead one of their own
  Gathering gathering_;
};

// Held by the thread that leads a flush, that is, the one that set flushing_. However that ends, it
// gives up the lead and wakes those who wait.
struct Appender::Lead {
  Appender& appender;
  ~Lead() {
    Watermarks& marks = appender.core_->marks;
    const Coverage coverage = appender.coverage_.load();
    appender.flushing_.store(false);
    marks.covered[coverage.next_turn()].notify_one();
    marks.covered[coverage.turn()].notify_all();
    marks.synced.notify_all();
  }
};

// A store that the medium could not take went nowhere, and nothing after it will be found. The
// caller holds mutex_.
inline Result<void> Appender::check_stored() {
  if (!active_->shared_file()->mapping->faulted()) [[likely]]
    return {};
  core_->fail(not_stored(*active_->shared_file()));
  return core_->failure.answer();
}

// Lets readers see what was appended, and counts it. The caller holds mutex_.
inline void Appender::show(const OffsetRange& range, std::uint64_t bytes) noexcept {
  core_->marks.end.store(range.end.value, std::memory_order_release);
  followers_.ring();
  core_->counters.records.add(range.end - range.begin);
  core_->counters.batches.add(1);
  core_->counters.bytes.add(bytes);
}

}  // namespace varve::inline v0::detail
