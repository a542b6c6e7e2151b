// PrefixTrimmer: moves the start of a log, for retention, for a checkpoint, or on request.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "append/appender.hpp"
#include "maintenance/log_holds.hpp"
#include "maintenance/named_pins.hpp"
#include "maintenance/sealer.hpp"
#include "maintenance/segment_ages.hpp"
#include "varve/detail/version/version_set.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

// Thread-safe. The caller holds no lock. The dropped files are left to the Reclaimer.
class PrefixTrimmer {
 public:
  PrefixTrimmer(VersionSet& versions, Appender& appender, Sealer& sealer, const NamedPins& pins,
                SegmentAges& ages)
      : versions_(versions),
        core_(versions.core),
        appender_(appender),
        sealer_(sealer),
        pins_(pins),
        ages_(ages) {}

  // Moves the start towards `new_start` as far as replication allows.
  Result<void> truncate_prefix(Offset new_start);

  // Replaces or removes the checkpoint, and in the same commit moves the start as far as allowed
  // towards its trim offset. `check` is called last, under the change lock.
  using Check = std::function<Result<void>()>;
  Result<void> replace_checkpoint(const std::optional<CheckpointMeta>& checkpoint,
                                  const Check& check);

  // Drops the segments that retention or Options::delete_consumed give up, and those below the
  // start. Lowers `next` to when there may be more.
  Result<void> apply_retention(Deadline& next);

  // Continues a checkpoint's trim, or a replica's truncate_prefix, that a hold has stopped.
  Result<void> continue_deferred(Deadline& next);
  bool has_deferred() const;

  // Applies Options::drop_oldest if the log is full.
  // With `ahead`, also if the next roll would fill it. Returns whether such a log had room in the
  // end. Other threads may have used it since.
  Result<bool> drop_oldest(bool ahead = false);

  // Whether a sealed segment lies wholly below the start: the start passed it while it was active.
  bool has_spent() const;
  Result<void> drop_spent() { return trim_to(0); }

  // Whether there are named readers, and they and all pins have reached `offset`.
  bool is_consumed(std::uint64_t offset) const;

  // Whether a pin held back retention the last time that segments were due.
  bool is_held() const noexcept { return core_.retention_held.load(); }

  // Where retention last wanted a replica to start.
  std::uint64_t expired_below() const noexcept { return expired_below_.load(); }

 private:
  // What a pass of retention wants, before holds are considered.
  struct Due {
    std::vector<SegmentMeta> sealed{};
    std::uint64_t truncations = 0;
    std::uint64_t expired = 0;  // the records below these offsets
    std::uint64_t consumed = 0;
  };
  // Retention would start the log at `wanted`, but for a pin or the checkpoint at `pinned`.
  struct Held {
    std::uint64_t pinned = 0;
    std::uint64_t wanted = 0;
    bool operator==(const Held&) const = default;
  };

  // What a trim asks for. The holds that stop every deletion are applied to it afterwards.
  struct Wanted {
    std::uint64_t start = 0;
    std::string_view event{};                    // the cause that is logged
    std::optional<std::uint64_t> truncations{};  // see VersionEdit
    std::optional<std::optional<CheckpointMeta>> checkpoint{};
  };
  // The one sequence that moves the start. `wanted` is called under the change lock, and if pins stop
  // that `cause`, while none can be added. `replaces_checkpoint` also waits for a compaction pass.
  Result<Changes> trim(Deletion cause, const std::function<Result<Wanted>()>& wanted,
                       bool replaces_checkpoint = false);
  Result<Changes> commit(const Wanted& wanted) VARVE_REQUIRES(versions_.locks.change);

  Result<Due> find_due(const Retention& retention, LogTime time, Deadline& next);
  void warn_of_hold(const Retention& retention, const Held& held);
  std::uint64_t checkpoint_limit(const CheckpointMeta& checkpoint, std::uint64_t enough = 0) const;
  std::uint64_t requested_start() const;
  std::optional<std::uint64_t> deferred_start() const;
  bool is_worth_sealing(Offset new_start) const;
  Result<void> make_removable(Offset new_start);
  Result<void> trim_to(std::uint64_t new_start);

  VersionSet& versions_;
  LogCore& core_;
  Appender& appender_;
  Sealer& sealer_;
  const NamedPins& pins_;
  SegmentAges& ages_;
  std::optional<Held> held_ VARVE_GUARDED_BY(versions_.locks.change);
  std::atomic<std::uint64_t> expired_below_{0};
  std::atomic<std::uint64_t> warned_bytes_{0};  // the log's size at the last warning of this hold
};

}  // namespace varve::inline v0::detail
