// Environment: time and randomness, the two things that a log takes from the world besides storage.
#pragma once

#include <cstdint>
#include <optional>

#include "varve/types.hpp"

namespace varve::inline v0 {

// The time from one start of a machine to the next.
struct Boot {
  std::uint64_t id = 0;  // not 0, and different for each
  Timestamp date{};      // of its beginning: now() less the time that has really passed since
};

// Give a Log one of your own to make it deterministic or to test what clocks do. All members may
// be called from any thread, also while varve holds locks: they must be quick and must not call the
// Log.
class Environment {
 public:
  virtual ~Environment() = default;

  // Wall-clock time. May run backwards: the log's own times do not.
  virtual Timestamp now() noexcept = 0;

  // 64 random bits. Identities of logs and the salts of their segments are made of them, so they
  // must not repeat between runs over the same storage.
  virtual std::uint64_t random() noexcept = 0;

  // The time that has certainly been reached. Retention, tombstones, pins and a broker's offsets and
  // ids expire by it. Return a time before now() to delay deletion while the clock is in doubt, or
  // Timestamp() to suspend it. A time after now() counts as now().
  virtual Timestamp expiry_horizon() noexcept { return Timestamp::max(); }

  // Lets a log tell a clock that was set forward from time that has passed. Retention then counts
  // the age of earlier records of this boot without that step. Nullopt: every step is such time.
  virtual std::optional<Boot> boot() noexcept { return std::nullopt; }
};

}  // namespace varve::inline v0
