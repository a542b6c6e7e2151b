// Reader: the first records after a seek, which verify as little of a large frame as they can.
#include <cstdint>
#include <utility>
#include <vector>

#include "read/reader_impl.hpp"
#include "varve/detail/base/thread_buffer.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/store/frame_slice.hpp"

namespace varve::inline v0 {

// Starts to load what reading `next` will probably need, so that the cache misses for the headers,
// the table and the record overlap. A wrong guess costs nothing but bandwidth.
void Reader::Impl::prefetch_between(const detail::IndexEntry& from,
                                    const detail::IndexEntry& until) const noexcept {
  if (until.position <= from.position || until.position > end_position_.value ||
      next < from.offset || next >= until.offset)
    return;
  constexpr std::uint64_t line = 64;
  constexpr std::uint64_t small_frame = detail::frame_header_bytes + detail::frame_body_target;
  const std::byte* const begin = file_->mapping->data() + from.position;
  const std::uint64_t bytes = until.position - from.position;
  const std::uint64_t guess = bytes * (next - from.offset) / (until.offset - from.offset) % bytes;
  __builtin_prefetch(begin);
  __builtin_prefetch(begin + line - 1);
  if (bytes > 2 * small_frame) {
    __builtin_prefetch(begin + guess);
    __builtin_prefetch(begin + bytes - 1);
    return;
  }
  // Frames are sealed just short of the default index interval, so there are usually two.
  const std::uint64_t frame = bytes > small_frame ? bytes / 2 : bytes;
  const std::byte* const first = guess < frame ? begin : begin + frame;
  // Into the second-level cache, which keeps more loads in flight than the first.
  for (std::uint64_t at = 0; at < frame; at += line) __builtin_prefetch(first + at, 0, 2);
}

// Does what enter_frame() does. Leaves everything unusual to it, damage included.
Result<bool> Reader::Impl::enter_frame_near() {
  if (position_ >= end_position_ || is_fleeting()) return enter_frame();
  const auto peeked = frames_->read_unverified(position_);
  if (!peeked || !peeked->header_valid || peeked->header.base_offset != expected_ ||
      peeked->header.is_control() || next < expected_)
    return enter_frame();
  const detail::Frame& frame = *peeked;
  if (next >= frame.end_offset()) {  // none of its bytes are returned
    from_index_ = false;
    position_ = frame.end();
    expected_ = frame.end_offset();
    return false;
  }
  // A reader that goes on is scanning, for which whole frames are faster.
  const std::uint32_t wanted = std::exchange(slice_records_, 0);
  if (!detail::FrameSlice::is_possible(frame) || wanted > frame.count / 2) return enter_frame();
  if (enter_slice(frame, wanted)) return true;

  detail::ThreadBuffer<std::vector<std::uint64_t>> sums;
  detail::BlockSums::compute(frame, *sums);
  VARVE_TRY_ASSIGN(const bool entered, enter_frame());
  if (entered && frame_check_ == frame.header.body_check) file_->block_sums->store(frame, *sums);
  return entered;
}

// Enters up to `count` records from `next` on. False if they cannot be verified by themselves.
bool Reader::Impl::enter_slice(const detail::Frame& frame, std::uint32_t count) noexcept {
  const auto first = static_cast<std::uint32_t>(next - expected_);
  const auto slice = detail::FrameSlice::cut(frame, *file_->block_sums, first, count);
  if (!slice) return false;
  take_header(frame.header);
  base_time_ms_ = slice->base_time_ms;
  rest = slice->records;
  frame_index_ = first;
  frame_count_ = slice->end;
  sliced_ = slice->end < frame.count;
  constexpr std::uint32_t growth = 8;
  slice_records_ = count * growth;
  growing_.reset();
  from_index_ = false;
  position_ = frame.end();
  expected_ = frame.end_offset();
  in_frame_ = true;
  return true;
}

// Goes back to the start of the current frame, to read it again.
void Reader::Impl::rewind_frame() noexcept {
  in_frame_ = false;
  position_ = frame_position_;
  expected_ = frame_base_;
}

}  // namespace varve::inline v0
