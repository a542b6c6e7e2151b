// The checkpoint in a ReplicaImage. Its parts precede those with frames.
#pragma once

#include <memory>
#include <optional>

#include "replica/image_format.hpp"
#include "varve/checkpoint.hpp"
#include "varve/detail/checkpoint/checkpoint_output.hpp"
#include "varve/detail/state/checkpoint_cursor.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0::detail {

// Returns an image of `checkpoint` followed by `records`, none of whose parts is marked as first.
std::unique_ptr<ReplicaImage> image_with_checkpoint(std::unique_ptr<CheckpointCursor> checkpoint,
                                                    std::unique_ptr<ReplicaImage> records);

// Writes the checkpoint parts of an image to a file of the log, and deletes that file unless keep()
// is called. One thread at a time.
class CheckpointReceiver {
 public:
  // `first`: of the first part. `core` outlives this.
  CheckpointReceiver(LogCore& core, const CheckpointPart& first);

  // The file, but not its name, is durable after the last part. Errors: Errc::corrupt,
  // Errc::no_space, or the system's.
  Result<void> add(const CheckpointPart& part, Bytes data);

  bool is_complete() const noexcept { return complete_; }
  const CheckpointMeta& meta() const noexcept { return output_.meta(); }
  void keep() noexcept { output_.keep(); }

 private:
  const CheckpointInfo info_;
  CheckpointOutput output_;
  bool complete_ = false;
};

}  // namespace varve::inline v0::detail
