// The positions of named readers, as a Reader and the trimmer see them.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "varve/detail/base/deadline.hpp"
#include "varve/detail/base/holds.hpp"
#include "varve/result.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::detail {

// Where one named Reader commits. The Reader owns it, so it may outlive the Log. One thread at a
// time, except for tend().
class ReaderPosition {
 public:
  virtual ~ReaderPosition() = default;

  // Stores `offset`. The records below it are those that the log had in `epoch`.
  virtual Result<void> store(Offset offset, Epoch epoch) = 0;

  // Called while the Reader has caught up: renews a position that can expire, and syncs one that
  // was committed without a sync. Returns when to call it again. It does not wait for the disk,
  // except with Background::manual.
  virtual Deadline tend() noexcept { return std::nullopt; }

  // Called before the name's lock is released. Nothing is written afterwards.
  virtual void close() noexcept {}
};

struct OpenedPosition {
  std::unique_ptr<ReaderPosition> position{};
  Offset offset{};  // where the Reader resumes
};

// The positions of a replica, which are separate from its pins. Thread-safe.
class ReplicaPositions {
 public:
  virtual ~ReplicaPositions() = default;

  // The lowest position, or nullopt if there is none.
  virtual std::optional<Hold> lowest() const = 0;
};

}  // namespace varve::inline v0::detail
