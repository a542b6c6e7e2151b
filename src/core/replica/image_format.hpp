// The parts of a ReplicaImage: a head, then sealed frames or a piece of the checkpoint.
// docs/internals/format.md describes them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "varve/checkpoint.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/store/store.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0::detail {

inline constexpr std::size_t image_head_bytes = 64;
inline constexpr std::uint64_t image_salt = 0;

struct CheckpointPart {
  CheckpointInfo info{};
  std::uint64_t position = 0;  // in the state
  bool encrypted = false;
};

struct ImageHead {
  bool first = false;
  bool last = false;
  // Only those of the last part count.
  std::uint64_t start_offset = 0;
  ReplicaPoint prefix{};  // the end of the compacted prefix; index 0: there is none
  ReplicaPoint end{};
  std::optional<CheckpointPart> checkpoint{};  // the part has state instead of frames
};

inline Error bad_image(const std::string& what) {
  return {Errc::corrupt, "the received image is invalid: " + what};
}

// Errors: Errc::corrupt, Errc::unsupported_format.
Result<ImageHead> parse_image_head(Bytes part);

// Builds one part.
class ImagePartBuilder {
 public:
  // `span`: of a compacted frame, and otherwise ignored. With `begins_segment` the receiver starts
  // a segment at this frame.
  void add(const FrameFields& fields, Bytes body, std::uint32_t count, std::uint32_t span,
           bool begins_segment);

  void add_state(Bytes state) { bytes_.insert(bytes_.end(), state.begin(), state.end()); }

  bool is_full(std::size_t bytes_max) const noexcept {
    return bytes_.size() > image_head_bytes && bytes_.size() >= bytes_max;
  }

  std::vector<std::byte> finish(const ImageHead& head) &&;
  std::vector<std::byte> finish(const CheckpointPart& part) &&;

 private:
  std::vector<std::byte> bytes_ = std::vector<std::byte>(image_head_bytes);
};

// Reads the frames of one segment that take up offsets or sequence numbers. It skips the segment's
// begin and end frames unread, so that damage to them does not stop a copy.
class ContentCursor {
 public:
  explicit ContentCursor(Segment segment);

  // Returns the next verified frame, or nullopt after the last. Errors: Errc::corrupt,
  // Errc::unsupported_format, or the system's.
  Result<std::optional<Frame>> next();

  const SegmentState& state() const noexcept { return state_; }  // `newest_ms`: of the last frame

  // Returns true on the first call for a frame that covers offsets.
  bool begins_segment(const Frame& frame) noexcept;

  // Fails if the disk could not supply bytes of the frames that were returned.
  Result<void> check_disk() const;

 private:
  const Segment segment_;
  const SegmentFrames frames_;
  SegmentState state_;
  bool begun_ = false;
};

}  // namespace varve::inline v0::detail
