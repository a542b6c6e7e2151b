// Chores: what a log that is open for writing needs done besides appending. Run by the background
// threads, or by the host through Log::tick().
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <string_view>

#include "append/appender.hpp"
#include "maintenance/cleaner.hpp"
#include "maintenance/log_structure.hpp"
#include "maintenance/named_pins.hpp"
#include "maintenance/tail_editor.hpp"
#include "maintenance/trimmer.hpp"
#include "varve/detail/segment/segment_meta.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

class Chores {
 public:
  Chores(std::shared_ptr<LogCore> core, std::shared_ptr<ManifestKeeper> manifest,
         Appender& appender);

  // Gets ready what appends will need next: pages, and the next segment's file.
  Result<void> prepare();
  // Whether a failure of prepare() was reported, and a retry may end it.
  bool cannot_prepare() const noexcept {
    return cannot_prepare_.load() && !core_.failure.happened() && !core_.closed.load();
  }

  // Records and flushes what is due; `next` is set to when it should be called again even if nobody
  // asks.
  Result<void> run(Deadline& next);

  // For a full disk: deletes at once what was truncated or consumed. Whether there was anything.
  bool make_room();

  // Applies retention and deferred trims on the calling thread, so that a bounded log does not
  // refuse appends only because the background is behind. Errors are left for run() to report.
  // With Background::manual it also compacts a log that is still full.
  void trim_now();

  // Whether there are files that run() is to remove.
  bool has_removals() const { return trimmer_.has_removals() || trimmer_.has_spent(); }

  // See Trimmer::is_held().
  bool is_held() const { return trimmer_.is_held(); }

  // See Trimmer::has_deferred().
  bool has_deferred_trim() const { return trimmer_.has_deferred(); }

  // See Trimmer::expired_below().
  std::uint64_t expired_below() const noexcept { return trimmer_.expired_below(); }

  // How many rolled segments may wait to be recorded: each keeps its file open. With more, an
  // append records them itself. If there is a thread that records them, it may fall further behind
  // before appends have to help.
  static constexpr std::size_t rolled_max = 8;
  static constexpr std::size_t rolled_lag_max = 32;

  // Whether more rolled segments wait than the limits above and Options::backlog_bytes_max allow.
  bool is_behind() const noexcept {
    const std::size_t count = appender_.rolled_count();
    if (count <= 1) return false;
    const bool manual = core_.options.background == Background::manual;
    return count >= (manual ? rolled_max : rolled_lag_max) ||
           appender_.rolled_bytes() > core_.options.backlog_bytes_max;
  }

  // Returns when is_behind() is false. Records segments itself unless another thread does.
  Result<void> catch_up();

  // Records rolled segments as sealed, with their indexes. Also the first step of closing.
  Result<void> record_rolled();

  // Forgets the records below `new_start`, but none from `allowed` on, then removes the files of
  // the segments that hold none besides.
  Result<void> truncate_prefix(Offset new_start, Offset allowed);

  // Makes a complete checkpoint file the log's, and trims the log as far as that is allowed now.
  // `check` is called last while nothing else changes the log's structure.
  using Check = Trimmer::Check;
  Result<void> store_checkpoint(const CheckpointMeta& checkpoint, const Check& check);

  // See the members of Log with the same names.
  Result<void> remove_checkpoint();
  Result<void> skip_to(Offset new_start);
  Result<void> truncate_suffix(Offset new_end);
  Result<Offset> roll();
  Result<NamedPin> pin(std::string_view name, Offset offset, const PinOptions& options);
  Result<void> unpin(std::string_view name);
  NamedPins& named_pins() noexcept { return named_pins_; }

  // Logs a warning when the clock has jumped, and when the append time gets ahead of it.
  void warn_of_clock_skew();

  // Runs `change` while nothing else changes which segments there are, all are durable, and the
  // manifest has those that are sealed. What it dropped is removed in time.
  Result<void> exclusively(const std::function<Result<void>()>& change);

  // Runs `write` unless the log is closed, and keeps it from closing meanwhile.
  Result<void> while_open(const std::function<Result<void>()>& write) {
    const std::lock_guard lock(structure_.mutex);
    return structure_.retired ? Errc::closed : write();
  }

  // Compacts all that is sealed.
  Result<CompactionReport> compact(const CompactOptions& options);

  // Replaces the segments that hold the records of `usage` by ones without its key.
  Result<void> reencrypt(const KeyUsage& usage);

  // See Cleaner::compact_when_due().
  Result<void> compact_when_due(Deadline& next, Pace pace);

  // See Cleaner::suspend() and Cleaner::resume().
  void suspend_compaction() { cleaner_.suspend(); }
  void resume_compaction(bool log_replaced);

  // For a log that was closed: waits until no thread of the host compacts it, or prepares anything
  // for it.
  void wait_for_others();

  // Whether this is called by what Log::compact() calls.
  bool compacts_here() const noexcept { return cleaner_.runs_here(); }

  // Sets what is called when segments were recorded as sealed. It must not call back.
  void on_sealed(std::function<void()> call);

  // The last step of closing: changes nothing from now on, whoever calls, for the log is about to
  // be somebody else's. Marks it as closed properly before, if all of it is durable and recorded.
  Result<void> retire(bool all_recorded);

 private:
  Result<void> record_rolled(std::unique_lock<std::mutex> lock);
  Result<void> record_clean();
  Result<void> report(std::string_view task, Result<void> result, std::atomic<bool>& told);
  Result<void> get_ready();
  Result<void> sync_when_due(Deadline& next);
  Result<void> roll_when_old(Deadline& next);
  Result<void> roll_or_seal(const SegmentWriter& segment);
  Result<void> seal_active();
  bool delete_consumed_now();
  void look_for_disk_space(Deadline& next);
  bool is_worth_sealing(Offset new_start) const;
  Result<void> prepare_trim(Offset new_start);
  Result<void> trim_deferred(Deadline& next);
  Result<bool> restart_at(Offset new_start, const std::optional<CheckpointMeta>& checkpoint,
                          const Check& check);
  Result<TailEditor::Changes> edit_tail(
      const std::function<Result<TailEditor::Changes>(TailEditor&)>& edit);
  void tell_edited(const TailEditor::Changes& changes);
  void reserve_manifest_space();
  void tell_sealed(const SegmentMeta& meta);
  void give_back_cache();
  Result<void> write_index(const SegmentWriter& writer, const SegmentMeta& meta);
  Result<void> trim_active(const SegmentWriter& writer);

  LogStructure structure_;
  LogCore& core_;
  Appender& appender_;
  NamedPins named_pins_;
  Trimmer trimmer_;
  Cleaner cleaner_;
  // Exclusive for truncate_suffix; shared by calls that rely on the log's end not going down. Taken
  // after the locks of compaction and snapshots, and before Pins::lock().
  std::shared_mutex end_stays_;
  std::atomic<bool> clock_skewed_{false};
  bool space_reserved_ = false;  // under preparing_
  std::mutex preparing_;
  std::atomic<bool> cannot_prepare_{false};  // and the host was told so, likewise the next one
  std::atomic<bool> cannot_record_{false};
  // Position in the log after what was given back; under the structure's lock.
  std::uint64_t cached_from_;
  EventCount recorded_;  // rolled segments were
  std::mutex sealed_mutex_;
  std::function<void()> call_sealed_;
  std::mutex last_sync_mutex_;
  std::chrono::steady_clock::time_point last_sync_ = std::chrono::steady_clock::now();
};

}  // namespace varve::inline v0::detail
