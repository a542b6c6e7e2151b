// What needs the records of a log. limit() in detail/base/holds.hpp decides by these lists.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "maintenance/named_pins.hpp"
#include "varve/detail/base/holds.hpp"
#include "varve/detail/state/log_core.hpp"

namespace varve::inline v0::detail {

using HoldList = std::vector<Hold>;

inline HoldList checkpoint_holds(const std::optional<CheckpointMeta>& checkpoint) {
  return checkpoint ? HoldList{{HoldKind::checkpoint, checkpoint->offset}} : HoldList();
}

inline HoldList with_replication_holds(HoldList holds, const LogCore& core) {
  if (!core.replicated) return holds;
  const std::uint64_t entry = core.needed_entry.load();
  std::uint64_t offset = core.needed_offset.load();
  // A segment may end in needed entries without records, which no offset protects.
  const auto list = core.current.list();
  const std::size_t released =
      list->sealed.count_before([&](const SegmentMeta& one) { return one.end_sequence <= entry; });
  if (released < list->sealed.size())
    offset = std::min(offset, std::max<std::uint64_t>(list->sealed[released].end_offset, 1) - 1);
  holds.push_back({HoldKind::replication, offset});
  holds.push_back({HoldKind::uncommitted, core.marks.committed.load()});
  return holds;
}

// All holds that can stop a truncation or a compaction. Needs no I/O.
inline HoldList structural_holds(const LogCore& core) {
  return with_replication_holds(checkpoint_holds(core.checkpoint.get()), core);
}

// Adds the lowest Pin and the lowest named reader. Fails if a reader's file cannot be read. If any
// hold below `enough` stops the caller, a log without replicas stops looking at the first of them.
inline Result<HoldList> with_reader_holds(HoldList holds, const LogCore& core,
                                          const NamedPins& named, LogTime time,
                                          std::uint64_t enough = 0,
                                          Deletion deletion = Deletion::retention) {
  if (auto pin = core.pins.lowest(deletion)) holds.push_back(*std::move(pin));
  auto reader = core.replica_positions ? core.replica_positions->lowest() : std::nullopt;
  if (!core.replicated && limit(Deletion::retention, holds).offset >= enough) {
    VARVE_TRY_ASSIGN(reader, named.lowest(time, enough));
  }
  if (reader) holds.push_back(*std::move(reader));
  return holds;
}

// The same, and the lowest named pin of a replica, which is not one of its readers.
inline Result<HoldList> with_pin_holds(HoldList holds, const LogCore& core, const NamedPins& named,
                                       LogTime time, std::uint64_t enough = 0,
                                       Deletion deletion = Deletion::retention) {
  if (core.replicated) {
    VARVE_TRY_ASSIGN(auto pin, named.lowest(time));
    if (pin) holds.push_back(*std::move(pin));
  }
  return with_reader_holds(std::move(holds), core, named, time, enough, deletion);
}

}  // namespace varve::inline v0::detail
