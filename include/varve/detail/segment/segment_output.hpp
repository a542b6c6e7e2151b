// SegmentOutput: writes the file of a segment that is made of others.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <system_error>
#include <vector>

#include "varve/detail/base/try.hpp"
#include "varve/detail/index/index.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/detail/store/store.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// A segment's file in the making: frames, one after the other, through a buffer.
class SegmentOutput {
 public:
  // `header.capacity`: 0 for what the file comes to. `index` gets its frames; null: nobody wants
  // them.
  SegmentOutput(StorageFile& file, const SegmentHeader& header, GrowingIndex* index = nullptr)
      : file_(file), header_(header), index_(index) {}

  // `newest_ms`: the greatest timestamp of its records. `sync_lag`: of a compacted frame, its span.
  Result<void> append(const FrameFields& fields, Bytes body, std::uint32_t count,
                      std::uint32_t sync_lag, std::int64_t newest_ms) {
    const std::uint64_t frame_bytes = frame_header_bytes + align_frame(body.size());
    if (position_.value + frame_bytes > output_bytes_max) {
      return Error(std::make_error_code(std::errc::file_too_large),
                   compact_name({fields.base_offset}) +
                       ": the rewritten segment would exceed 2 GiB; lower Options::segment_bytes "
                       "or set Options::compression");
    }
    put_frame(buffer_, fields, body, BodySum(body), count, sync_lag, header_.salt, position_);
    if (index_ != nullptr && (fields.flags & flag_control) == 0)
      index_->add({fields.base_offset, position_.value, newest_ms_});
    newest_ms_ = std::max(newest_ms_, newest_ms);
    position_ = position_ + frame_bytes;
    return buffer_.size() < buffer_bytes ? Result<void>() : flush();
  }

  // Makes it durable, but for its name.
  Result<void> finish() {
    VARVE_TRY(flush());
    if (header_.capacity == 0)
      header_.capacity = static_cast<std::uint32_t>(whole_pages(position_.value));
    std::array<std::byte, segment_header_bytes> block{};
    store_segment_header(block.data(), header_);
    VARVE_TRY(file_.write_at({0}, block));
    return file_.sync();
  }

  Position position() const noexcept { return position_; }
  std::int64_t newest_ms() const noexcept { return newest_ms_; }

 private:
  static constexpr std::size_t buffer_bytes = 1u << 20;
  static constexpr std::uint64_t output_bytes_max = std::uint64_t{1}
                                                    << 31;  // positions have 32 bits

  Result<void> flush() {
    VARVE_TRY(file_.write_at({position_.value - buffer_.size()}, buffer_));
    buffer_.clear();
    return {};
  }

  StorageFile& file_;
  SegmentHeader header_;
  GrowingIndex* index_;
  Position position_{segment_header_bytes};
  std::int64_t newest_ms_ = no_time;
  std::vector<std::byte> buffer_;
};

}  // namespace varve::inline v0::detail
