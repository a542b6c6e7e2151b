// Trimmer: forgets a log's oldest records, when retention says so or the host does, and removes
// their files in time.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string_view>
#include <vector>

#include "maintenance/log_structure.hpp"
#include "maintenance/named_pins.hpp"
#include "varve/detail/segment/segment_meta.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

class Trimmer {
 public:
  Trimmer(LogStructure& structure, const NamedPins& named_pins);

  // Forgets what retention gives up, and the segments that were truncated before they were sealed;
  // `next` is set to when there may be more.
  Result<void> trim_when_due(Deadline& next);

  // Forgets the records below `new_start`, which are durable, then removes the files of the
  // segments that hold none besides.
  Result<void> trim_to(std::uint64_t new_start);

  // Returns how far towards `wanted` pins and the replicator let the start move now.
  std::uint64_t allowed_start(std::uint64_t wanted) const;

  // Replaces or removes the checkpoint, and in the same manifest moves the start as far as allowed
  // towards its trim offset. The records below it are durable. `check` is called with the locks
  // held, and `no_compaction` is released before observers are called.
  using Check = std::function<Result<void>()>;
  Result<void> replace_checkpoint(const std::optional<CheckpointMeta>& checkpoint,
                                  const Check& check, std::unique_lock<std::mutex> no_compaction);

  // Whether the checkpoint, or truncate_prefix on a replica, asks for a later start.
  bool has_deferred() const;
  // Returns the start to move to for those, if a move is possible and worth a manifest now.
  std::optional<std::uint64_t> deferred_start() const;
  // Moves the start there, as far as the records are durable.
  Result<void> trim_deferred();

  // Whether there are sealed segments that trim_when_due() and trim_to() remove wherever the log
  // starts.
  bool has_spent() const;

  // Whether there are named readers, and they and all pins have reached `offset`.
  bool is_consumed(std::uint64_t offset) const;

  // Whether a pin held back retention the last time that segments were due.
  bool is_held() const;

  // Where retention last wanted a replicated log to start.
  std::uint64_t expired_below() const noexcept { return expired_below_; }

  // To be called when the manifest dropped segments otherwise: their files go in time, too.
  void queue_removals();

  // No files are removed while that is held. The caller holds the structure's lock.
  std::unique_lock<std::mutex> pause_removals() { return std::unique_lock(removing_); }

  // Removes all of these files now. Whether there were any.
  bool remove_all();

  // Whether there are files that remove_when_due() is to remove.
  bool has_removals() const;
  void remove_when_due(Deadline& next);

 private:
  // What the log has forgotten: the records of [old_start, start), and these segments.
  struct Forgotten {
    std::uint64_t old_start = 0;
    std::uint64_t start = 0;
    std::vector<SegmentMeta> segments{};
  };
  // What retention would have forgotten, but for a pin.
  struct Held {
    std::uint64_t pinned = 0;
    std::uint64_t wanted = 0;
    friend bool operator==(const Held&, const Held&) = default;
  };
  // Wrapped, because the manifest may also be changed to have no checkpoint.
  struct NewCheckpoint {
    std::optional<CheckpointMeta> meta{};
  };
  // The lowest position of a named reader, or nullopt if there is none.
  Result<std::optional<std::uint64_t>> lowest_position(LogTime time) const;
  Result<std::optional<std::uint64_t>> lowest_pin(LogTime time) const;
  Result<std::uint64_t> consumed_below(const std::vector<SegmentMeta>& sealed, LogTime time,
                                       Deadline& next) const;
  void warn_of_growth(const Retention& retention, const Held& held);
  std::uint64_t requested_start() const;
  Result<void> trim_sealed();
  std::uint64_t spare_entries(std::uint64_t new_start) const;
  Result<Forgotten> forget_below(std::uint64_t new_start,
                                 const NewCheckpoint* replacement = nullptr);
  void tell_forgotten(const Forgotten& forgotten, std::string_view why) const;
  bool note_held(const std::optional<Held>& held);
  bool remove_some();

  LogStructure& structure_;
  LogCore& core_;
  const NamedPins& named_pins_;
  std::mutex removing_;       // held while files are removed; after the structure's
  mutable std::mutex mutex_;  // taken after the structure's, never held while files are removed
  std::vector<DroppedSegment> removals_{};  // the next one last
  std::optional<Held> held_{};
  std::atomic<std::uint64_t> expired_below_{0};
  std::atomic<std::uint64_t> warned_bytes_{0};  // the size at the last warning of this hold
  std::chrono::steady_clock::time_point next_removal_{};
};

}  // namespace varve::inline v0::detail
