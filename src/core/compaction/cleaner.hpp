// Cleaner: compacts a log when that is due or the host asks, and puts the segments that a Compactor
// wrote in the places of those that they replace.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "log/log_impl.hpp"
#include "varve/detail/base/runner.hpp"
#include "varve/detail/compaction/compactor.hpp"
#include "varve/detail/compaction/expiry_schedule.hpp"
#include "varve/detail/segment/segment_meta.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

class Cleaner final : public Feature {
 public:
  static constexpr Slot slot = Slot::compaction;

  explicit Cleaner(LogImpl& log)
      : versions_(*log.versions),
        core_(*log.core),
        appender_(*log.appender),
        sealer_(log.editor->sealer),
        pins_(log.editor->pins),
        ages_(log.editor->ages),
        expiry_(core_.current.facts()->expiry_pass_ms) {}

  // Compacts all that is recorded as sealed.
  Result<CompactionReport> compact(const CompactOptions& options);

  // Replaces each sealed segment that overlaps `offsets` with a copy that has the same records.
  using Rewrite = std::function<Result<Rewritten>(const SegmentMeta&)>;
  Result<void> rewrite_each(OffsetRange offsets, const Rewrite& rewrite_one);

  // Runs a pass if one is due; `next` is set to when there may be another. At no Pace but
  // Pace::free it may take very long; it ends soon after the log is closed.
  Result<void> run_due(Deadline& next, Pace pace);

  Result<void> tick() override {
    Deadline ignored;
    return run_due(ignored, Pace::free);
  }
  bool runs_here() const noexcept override { return runner_.runs_here(); }
  void close(CloseStep step) override;

  // Stops the running pass. None starts until resume().
  void suspend();
  // `log_replaced`: what earlier passes found no longer applies.
  void resume(bool log_replaced);

 private:
  // What a pass is to do.
  struct Goal {
    const Compaction& how;
    std::uint64_t end = 0;  // of the segments that may be compacted
    Pace pace = Pace::free;
    bool dry_run = false;
    const Progress& progress;
  };
  Result<void> compact_when_due(Deadline& next, Pace pace);
  void compact_at_closing();
  std::size_t share_at_closing(const Compaction& how, std::span<const SegmentMeta> due) const
      VARVE_REQUIRES(versions_.locks.compaction);
  std::span<const SegmentMeta> compactable(const Compaction& how,
                                           std::span<const SegmentMeta> sealed) const;
  std::uint64_t pinned_offset(LogTime time, std::uint64_t enough = 0) const;
  bool has_expired(const Compaction& how, std::span<const SegmentMeta> allowed, Deadline& next)
      VARVE_REQUIRES(versions_.locks.compaction);
  Result<std::optional<CompactionReport>> compact_once(const Goal& goal)
      VARVE_REQUIRES(versions_.locks.compaction);
  Result<CompactionReport> run_pass(const Goal& goal, std::vector<SegmentMeta> sealed)
      VARVE_REQUIRES(versions_.locks.compaction);
  Result<std::optional<Rewritten>> rewrite(Compactor& compactor, const Compactor::Group& group);
  Result<void> check_released(const SegmentMeta& meta, std::uint64_t end) const;
  Result<void> note_done(const Compactor::Done& done, std::int64_t expiry_pass_ms)
      VARVE_REQUIRES(versions_.locks.compaction);
  Result<bool> replace(const Rewritten& made);
  void discard_rewritten(const SegmentMeta& first) VARVE_REQUIRES(versions_.locks.change);
  void tell_compacted(const CompactionReport& report) const;
  void tell_recovered();

  VersionSet& versions_;
  LogCore& core_;
  const Appender& appender_;
  Sealer& sealer_;
  const NamedPins& pins_;
  SegmentAges& ages_;
  ClosingDebt debt_{};                   // set by compact_at_closing()
  Runner runner_{};                      // of the pass
  std::atomic<bool> is_failing_{false};  // and the observer was told so
  std::uint64_t left_alone_from_ VARVE_GUARDED_BY(versions_.locks.compaction) =
      Compactor::Done{}.left_alone_from;
  std::uint64_t failed_passes_ VARVE_GUARDED_BY(versions_.locks.compaction) = 0;  // in a row
  std::chrono::steady_clock::time_point next_pass_ VARVE_GUARDED_BY(versions_.locks.compaction);
  ExpirySchedule expiry_ VARVE_GUARDED_BY(versions_.locks.compaction);
  // The first expired tombstone that the last pass kept for a pin.
  std::optional<std::uint64_t> first_held_ VARVE_GUARDED_BY(versions_.locks.compaction);
};

// Returns what compaction would do to a read-only log. Retries if the writer replaces segments.
// With `with_active`, the active segment counts as sealed.
Result<CompactionReport> preview_compaction(LogCore& core, const Progress& progress,
                                            bool with_active = false);

}  // namespace varve::inline v0::detail
