// ComparingFollower: frees a follower's disk as release 0.2 does, until its leader commits heads.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "stream/tiering/archive_roles.hpp"
#include "stream/tiering/legacy/first_head.hpp"

namespace varve::inline v0::stream {

// It releases the records that it has found in the archive, and lists less and less often while
// that brings no progress.
class ComparingFollower final : public ArchiveFollower {
 public:
  explicit ComparingFollower(Uploader& uploader) : uploader_(uploader) {}

  Result<void> follow(Partition& partition, const PartitionView& view) override;

 private:
  bool is_due(Offset wanted);
  bool awaits_fork(const Comparison& matched);
  Result<bool> adopt_history(const Partition& partition, const PartitionView& view,
                             const Comparison& matched);

  Uploader& uploader_;
  bool link_checked_ = false;
  std::optional<std::pair<std::uint64_t, Offset>> first_seen_;  // a history and its end
  std::optional<std::uint64_t> adopted_history_;
  Offset awaited_end_{};
  std::uint32_t pause_turns_ = 0;
  std::uint32_t turns_to_skip_ = 0;
  std::uint32_t refusals_ = 0;  // listings in a row whose next object was not this log's
  Result<void> outcome_;        // of the last listing, which lasts through a pause
};

}  // namespace varve::inline v0::stream
