// PageFetches: sizes the fetches for one page of records. The broker limits a fetch by bytes, and
// verifies and copies all of them, but a client asks for a number of records.
#pragma once

#include <cstddef>
#include <cstdint>

#include "stream/api/partitions.hpp"

namespace varve::inline v0::gateway {

// The first fetch expects small records, and each further one larger ones. Together they return no
// batch that one fetch of `bytes_max` would not, and stop early only when the page is full.
class PageFetches {
 public:
  explicit PageFetches(std::size_t bytes_max) noexcept : bytes_left_(bytes_max) {}

  // The limit for the next fetch, if the page lacks that many records.
  std::int32_t next_bytes(std::size_t records) noexcept {
    asks_for_all_ = records >= bytes_left_ / record_bytes_;
    const std::size_t bytes = asks_for_all_ ? bytes_left_ : records * record_bytes_;
    record_bytes_ *= 8;
    return static_cast<std::int32_t>(bytes);
  }

  // Whether the result of that fetch belongs to the page. The first always does. After a later one
  // that fails or is too large, the page is complete, and the next page begins with that fetch.
  bool accept(const stream::FetchedPartition& fetched) noexcept {
    const std::size_t size = fetched.size_bytes();
    const bool fits = fetched.status.ok() && size > 0 && size <= bytes_left_;
    bytes_left_ = fits && !asks_for_all_ ? bytes_left_ - size : 0;
    const bool is_first = !has_result_;
    has_result_ = true;
    return fits || is_first;
  }

  bool has_result() const noexcept { return has_result_; }

  // Whether a page that lacks records, and is not at the end of its partition, should fetch again.
  bool may_continue() const noexcept { return bytes_left_ > 0; }

 private:
  std::size_t bytes_left_;
  std::size_t record_bytes_ = 256;
  bool asks_for_all_ = false;
  bool has_result_ = false;
};

}  // namespace varve::inline v0::gateway
