// SegmentMeta: what the log remembers of a segment without opening it.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "varve/detail/store/filename.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/observer.hpp"

namespace varve::inline v0::detail {

// Where a walk through the frames stands: what the next frame must say.
struct SegmentState {
  Position position{segment_header_bytes};
  std::uint64_t next_offset = 0;
  std::uint64_t next_sequence = 0;
  std::int64_t append_time_ms = no_time;  // of the last frame; that of the next is no less
  std::int64_t newest_ms = no_time;       // greatest timestamp of the segment's records so far
};

// What a compacted segment stands for.
struct Replaced {
  std::uint64_t span = 0;  // bytes that those segments took of the log's positions
  // The last of them, which the segment after names as the one before it.
  std::uint64_t last_id = 0;
  std::uint64_t last_end = 0;

  bool operator==(const Replaced&) const = default;
};

// Ids of compacted segments are random and have this bit; those of others count up without it. So
// compaction needs none of the numbers that promise what segments the manifest may not know yet.
inline constexpr std::uint64_t compacted_id = std::uint64_t{1} << 63;

// The next id that counts up, when a segment has that one.
inline std::uint64_t next_id_after(std::uint64_t next, std::uint64_t id) noexcept {
  return (id & compacted_id) != 0 ? next : std::max(next, id + 1);
}

// All that the log remembers of a segment: as the manifest has it.
struct SegmentMeta {
  std::uint64_t id = 0;
  std::uint64_t base_offset = 0;
  std::uint64_t end_offset = 0;
  std::uint64_t base_sequence = 0;
  std::uint64_t end_sequence = 0;
  std::uint64_t base_position = 0;  // what all segments before it add up to, in bytes
  std::int64_t newest_ms = no_time;
  std::uint32_t end_position = segment_header_bytes;
  bool sealed = false;
  std::optional<Replaced> replaced{};

  bool operator==(const SegmentMeta&) const = default;

  std::string name() const { return segment_name({base_offset}); }
  bool is_compacted() const noexcept { return (id & compacted_id) != 0; }

  // Where a walk through it begins.
  SegmentState start() const noexcept {
    SegmentState state;
    state.next_offset = base_offset;
    state.next_sequence = base_sequence;
    return state;
  }

  // It ends where a walk through it stands.
  void end_at(const SegmentState& end) noexcept {
    end_offset = end.next_offset;
    end_sequence = end.next_sequence;
    end_position = static_cast<std::uint32_t>(end.position.value);
    newest_ms = end.newest_ms;
  }

  // Where the segment after it starts, counted through all segments, and what that one names.
  std::uint64_t next_position() const noexcept {
    return base_position + (replaced ? replaced->span : end_position);
  }
  std::uint64_t named_id() const noexcept { return replaced ? replaced->last_id : id; }
  std::uint64_t named_end() const noexcept { return replaced ? replaced->last_end : end_position; }

  SegmentInfo info() const {
    std::optional<Timestamp> newest;
    if (newest_ms != no_time) newest = Timestamp(std::chrono::milliseconds(newest_ms));
    return {name(), {{base_offset}, {end_offset}}, end_position, newest, sealed};
  }
};

}  // namespace varve::inline v0::detail
