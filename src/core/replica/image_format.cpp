#include "replica/image_format.hpp"

#include <chrono>
#include <string>
#include <utility>

#include "varve/detail/base/endian.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/segment/control_frame.hpp"
#include "varve/detail/segment/segment_writer.hpp"

namespace varve::inline v0::detail {
namespace {

constexpr std::uint32_t image_version = 1;
// Of the parts of a checkpoint.
constexpr std::uint32_t image_checkpoint_version = 2;
constexpr std::uint32_t image_flag_first = 1;
constexpr std::uint32_t image_flag_last = 2;
constexpr std::uint32_t image_flag_encrypted = 4;
constexpr std::size_t image_check_at = image_head_bytes - 8;

std::uint32_t flags_of(const CheckpointPart& part) {
  return (part.position == 0 ? image_flag_first : 0u) |
         (part.encrypted ? image_flag_encrypted : 0u);
}

Result<ImageHead> parse_checkpoint_part(Bytes part) {
  const auto word = [&](std::size_t at) { return load_le<std::uint64_t>(part.data() + at); };
  const Bytes state = part.subspan(image_head_bytes);
  const std::chrono::milliseconds time(load_le<std::int64_t>(part.data() + 40));
  const auto flags = load_le<std::uint32_t>(part.data() + 4);
  const CheckpointPart place{
      {{word(16)}, word(32), Timestamp(time)}, word(24), (flags & image_flag_encrypted) != 0};
  if (word(8) != part.size() || flags != flags_of(place) || place.info.offset > offset_max ||
      place.info.bytes > position_max || place.position > place.info.bytes ||
      state.size() > place.info.bytes - place.position)
    return Error(Errc::corrupt, "a part of the image has an invalid head");
  if (checksum(state) != word(48))
    return Error(Errc::corrupt, "a part of the image's checkpoint does not match its checksum");
  return ImageHead{.first = place.position == 0, .checkpoint = place};
}

}  // namespace

Result<ImageHead> parse_image_head(Bytes part) {
  const std::byte* const at = part.data();
  if (part.size() < image_head_bytes ||
      checksum(part.first(image_check_at)) != load_le<std::uint64_t>(at + image_check_at))
    return Error(Errc::corrupt, "a part of the image does not match its checksum");
  const auto version = load_le<std::uint32_t>(at);
  if (version == image_checkpoint_version) return parse_checkpoint_part(part);
  if (version != image_version)
    return Error(Errc::unsupported_format,
                 "an image of version " + std::to_string(version) + "; upgrade varve");
  const auto flags = load_le<std::uint32_t>(at + 4);
  const auto word = [&](std::size_t position) { return load_le<std::uint64_t>(at + position); };
  const ImageHead head{(flags & image_flag_first) != 0,
                       (flags & image_flag_last) != 0,
                       word(16),
                       {word(24), {word(32)}},
                       {word(40), {word(48)}}};
  if (word(8) != part.size() || head.end.offset > offset_max ||
      head.prefix.index > head.end.index || head.prefix.offset > head.end.offset)
    return Error(Errc::corrupt, "a part of the image has an invalid head");
  return head;
}

void ImagePartBuilder::add(const FrameFields& fields, Bytes body, std::uint32_t count,
                           std::uint32_t span, bool begins_segment) {
  if (begins_segment) {
    FrameFields marker = fields;
    marker.flags = flag_control;
    const auto begin = encode(BeginBody{});
    put_frame(bytes_, marker, begin, BodySum(begin), 0, sync_lag_unknown, image_salt,
              {bytes_.size()});
  }
  put_frame(bytes_, fields, body, BodySum(body), count,
            (fields.flags & flag_compacted) != 0 ? span : sync_lag_unknown, image_salt,
            {bytes_.size()});
}

std::vector<std::byte> ImagePartBuilder::finish(const ImageHead& head) && {
  std::byte* const at = bytes_.data();
  store_le(at, image_version);
  store_le(at + 4, (head.first ? image_flag_first : 0u) | (head.last ? image_flag_last : 0u));
  store_le(at + 8, std::uint64_t{bytes_.size()});
  store_le(at + 16, head.start_offset);
  store_le(at + 24, head.prefix.index);
  store_le(at + 32, head.prefix.offset.value);
  store_le(at + 40, head.end.index);
  store_le(at + 48, head.end.offset.value);
  store_le(at + image_check_at, checksum({at, image_check_at}));
  return std::move(bytes_);
}

std::vector<std::byte> ImagePartBuilder::finish(const CheckpointPart& part) && {
  std::byte* const at = bytes_.data();
  store_le(at, image_checkpoint_version);
  store_le(at + 4, flags_of(part));
  store_le(at + 8, std::uint64_t{bytes_.size()});
  store_le(at + 16, part.info.offset.value);
  store_le(at + 24, part.position);
  store_le(at + 32, part.info.bytes);
  store_le(at + 40, std::int64_t{part.info.time.time_since_epoch().count()});
  store_le(at + 48, checksum(Bytes(bytes_).subspan(image_head_bytes)));
  store_le(at + image_check_at, checksum({at, image_check_at}));
  return std::move(bytes_);
}

ContentCursor::ContentCursor(Segment segment)
    : segment_(std::move(segment)), frames_(segment_.frames()), state_(segment_.meta().start()) {
  state_.position = after_begin;
}

Result<std::optional<Frame>> ContentCursor::next() {
  const SegmentMeta& meta = segment_.meta();
  while (state_.next_offset < meta.end_offset || state_.next_sequence < meta.end_sequence) {
    // Salvage keeps only the offsets continuous.
    if (state_.next_offset == meta.end_offset && state_.position.value >= meta.end_position) break;
    state_.newest_ms = no_time;
    SegmentWalk walk(frames_.reader(), state_);
    VARVE_TRY_ASSIGN(const Frame frame, walk.read());
    if (!frame.good())
      return damage_error(meta.name(),
                          "at " + std::to_string(frame.position.value) + ": " +
                              (frame.what[0] != 0 ? frame.what : "a frame is missing"));
    walk.accept(frame);
    const bool has_content = walk.state().next_offset != state_.next_offset ||
                             walk.state().next_sequence != state_.next_sequence;
    state_ = walk.state();
    if (has_content) return std::optional(frame);
  }
  return std::optional<Frame>();
}

bool ContentCursor::begins_segment(const Frame& frame) noexcept {
  return state_.next_offset > frame.header.base_offset && !std::exchange(begun_, true);
}

Result<void> ContentCursor::check_disk() const {
  if (!segment_.file()->mapping->faulted()) return {};
  return Error(std::make_error_code(std::errc::io_error),
               segment_.meta().name() +
                   ": the file could not be read; check the disk, then run `varve verify`");
}

}  // namespace varve::inline v0::detail
