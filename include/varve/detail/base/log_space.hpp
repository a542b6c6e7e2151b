// What the broker and the tests need of a log's disk space.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "varve/export.hpp"

namespace varve::inline v0 {
class Log;
}  // namespace varve::inline v0

namespace varve::inline v0::detail {

// Why bytes that are not live records are on the disk.
enum class SpaceState : std::uint8_t {
  dropped,  // a segment that has left the manifest, under its own name
  kept,     // such a file, renamed, that waits to become a new segment
  freeing,  // such a file that shrinks in steps
  tail,     // what a suffix truncation has removed from a segment that stays
  head,     // the records below the start in the first segment; their size is not known
  reserve,  // the space of the next checkpoint
};

struct SpaceUse {
  std::string name{};
  SpaceState state = SpaceState::dropped;
  std::uint64_t bytes = 0;
};

// Lists those bytes of a writer. Any thread.
VARVE_EXPORT std::vector<SpaceUse> disk_account(const Log& log);

// From now on the writer erases the records below its start within a minute, or when it closes.
// No call waits for that, even with Options::reuse_segments off.
VARVE_EXPORT void erase_trimmed_records(Log& log);

}  // namespace varve::inline v0::detail
