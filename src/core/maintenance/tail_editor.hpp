// TailEditor: changes of the log's end that leave it without an active segment, as recovery does.
// Appends wait meanwhile, and the next one starts a new segment.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "maintenance/log_structure.hpp"
#include "maintenance/named_pins.hpp"
#include "varve/detail/compaction/compactor.hpp"

namespace varve::inline v0::detail {

// The caller holds the structure's lock.
class TailEditor {
 public:
  // What the caller reports to observers after it has released its locks.
  struct Changes {
    std::vector<SegmentMeta> sealed{};
    std::vector<SegmentMeta> removed{};
    std::uint64_t old_start = 0;
    std::uint64_t old_end = 0;
    bool edited = false;  // by truncate() or restart()
  };

  TailEditor(LogStructure& structure, NamedPins& pins)
      : structure_(structure), core_(*structure.core), pins_(pins) {}

  // Seals the active segment if it has records. Unlike a roll, this needs no disk space other than
  // for the manifest.
  Result<Changes> seal();

  // Removes the records from `new_end` on. Existing files are never modified, because readers and
  // hard-linked snapshots share them: the segment that contains `new_end` is replaced by a shorter
  // copy with the steps of a compaction. The commit point is one manifest.
  //
  // The caller also holds Pins::lock(), and excludes compaction, snapshots and file removal.
  Result<Changes> truncate(std::uint64_t new_end);

  // If the log ends below `new_start`, removes all records and continues there. The same manifest
  // makes `checkpoint` the log's; without one the log must have none. Locks as for truncate().
  Result<Changes> restart(std::uint64_t new_start, const std::optional<CheckpointMeta>& checkpoint);

 private:
  using Tail = Appender::Tail;

  std::vector<SegmentMeta> all_segments(const Tail& tail) const;
  Result<void> check_new_end(std::uint64_t new_end, const Tail& tail) const;
  Result<void> truncate(std::uint64_t new_end, Tail& tail, Changes& changes);
  Result<Rewritten> shorten(const SegmentMeta& segment, std::uint64_t new_end, const Tail& tail);
  Result<void> commit(const std::vector<SegmentMeta>& kept, const std::vector<SegmentMeta>& dropped,
                      Tail& tail, const std::function<void(Manifest&)>& also = {});
  void publish(const std::vector<SegmentMeta>& segments);
  Result<void> remove_truncated(const std::optional<Rewritten>& copy, std::uint64_t new_end);
  void finish_sealing(const Tail& tail, Changes& changes);

  LogStructure& structure_;
  LogCore& core_;
  NamedPins& pins_;
};

}  // namespace varve::inline v0::detail
