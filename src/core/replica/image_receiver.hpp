// ImageReceiver: verifies the parts of an image and writes them as a checkpoint and sealed
// segments. They count only once the manifest lists them. The segments have the temporary names of
// compaction.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "replica/image_checkpoint.hpp"
#include "replica/image_format.hpp"
#include "varve/detail/index/index.hpp"
#include "varve/detail/manifest/log_end.hpp"
#include "varve/detail/segment/segment_output.hpp"
#include "varve/detail/state/log_core.hpp"

namespace varve::inline v0::detail {

// One thread at a time. `core` outlives it. After an error only remove_files() may be called.
class ImageReceiver {
 public:
  // `position`: where the first segment begins, counted through all segments of the log.
  ImageReceiver(LogCore& core, std::uint64_t position) : core_(core) {
    end_.next_position = position;
  }

  Result<void> add(const ImageHead& head, Bytes part);

  // Whether the last part was added. All files are then durable, and the members below are valid.
  bool is_complete() const noexcept { return head_.last; }
  const ImageHead& head() const noexcept { return head_; }
  const LogEnd& end() const noexcept { return end_; }
  std::uint32_t epoch() const noexcept { return epoch_; }
  const std::vector<SegmentMeta>& segments() const noexcept { return segments_; }
  std::uint64_t start_offset() const noexcept;
  std::optional<CheckpointMeta> checkpoint() const {
    return checkpoint_ ? std::optional(checkpoint_->meta()) : std::nullopt;
  }

  bool has_encrypted_data() const noexcept {
    return has_encrypted_frame_ || (checkpoint_ && checkpoint_->meta().is_encrypted());
  }
  // Of its frames. Empty if the log has no cipher.
  const KeyNames& key_names() const noexcept { return key_names_; }

  // Gives the files their final names, durably. The manifest must list them already.
  Result<void> name_files();

  void remove_files();

 private:
  Result<void> add_frames(const ImageHead& head, Bytes part, bool first);
  Result<void> add_frame(const Frame& frame, const SegmentState& after);
  Result<void> begin_segment(const FrameHeader& first);
  Result<void> end_segment();
  Result<void> finish(const ImageHead& head, bool first);
  void remove_segments();

  LogCore& core_;
  ImageHead head_{};
  std::optional<CheckpointReceiver> checkpoint_{};
  bool follows_checkpoint_ = false;      // the next part is the first with frames
  std::optional<SegmentState> state_{};  // after the last frame
  std::uint32_t epoch_ = 0;
  KeyNames key_names_{};
  bool has_encrypted_frame_ = false;
  LogEnd end_{};                         // after the last finished segment
  std::vector<SegmentMeta> segments_{};  // the last is being written if there is an output_
  std::vector<std::unique_ptr<GrowingIndex>> indexes_{};
  std::unique_ptr<StorageFile> file_{};
  std::optional<SegmentOutput> output_{};
};

}  // namespace varve::inline v0::detail
