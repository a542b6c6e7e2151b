// SegmentTable: what a log remembers of its segments, in some 20 bytes each instead of 96.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <span>
#include <vector>

#include "varve/detail/base/varint.hpp"
#include "varve/detail/segment/segment_meta.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::detail {

// A compact list of segments. Nearly each begins where the one before it ends, which takes only a
// few bytes to say. Every fourth is stored in full, so that those after it can be decoded without
// all that come before: like the restart points in LevelDB's blocks.
class SegmentTable {
 public:
  SegmentTable() = default;
  explicit SegmentTable(std::span<const SegmentMeta> segments);

  std::size_t size() const noexcept { return size_; }
  bool empty() const noexcept { return size_ == 0; }
  SegmentMeta operator[](std::size_t i) const noexcept { return *Iterator(*this, i); }
  SegmentMeta front() const noexcept { return (*this)[0]; }
  const SegmentMeta& back() const noexcept { return last_; }

  // The segment that it points to is its own.
  class Iterator {
   public:
    Iterator(const SegmentTable& table, std::size_t i) noexcept;

    const SegmentMeta& operator*() const noexcept { return segment_; }
    Iterator& operator++() noexcept {
      ++i_;
      take();
      return *this;
    }
    bool operator==(std::default_sentinel_t) const noexcept { return i_ >= table_->size_; }

   private:
    void take() noexcept;

    const SegmentTable* table_;
    std::size_t i_;
    Bytes rest_{};
    SegmentMeta segment_{};
  };

  Iterator begin() const noexcept { return {*this, 0}; }
  std::default_sentinel_t end() const noexcept { return {}; }
  std::vector<SegmentMeta> all() const;

  // How many come before the first that is not `before`; none after that may be.
  template <class Before>
  std::size_t count_before(Before before) const {
    std::size_t low = 0;  // so many of those told in full are
    for (std::size_t high = restarts_.size(); low < high;) {
      const std::size_t middle = low + (high - low) / 2;
      if (before((*this)[middle * restart_interval]))
        low = middle + 1;
      else
        high = middle;
    }
    if (low == 0) return 0;
    std::size_t count = (low - 1) * restart_interval;
    for (Iterator at(*this, count); at != end() && before(*at); ++at) ++count;
    return count;
  }

  // Skips to a few segments before the first whose newest record is at or after that time.
  Iterator skip_older(std::int64_t time_ms) const noexcept {
    const auto groups = std::ranges::lower_bound(newest_, time_ms) - newest_.begin();
    return {*this, static_cast<std::size_t>(groups) * restart_interval};
  }

  void reserve_one();  // so that the next push_back() does not allocate
  void push_back(const SegmentMeta& segment);

 private:
  static constexpr std::size_t restart_interval = 4;

  std::vector<std::byte> bytes_{};
  std::vector<std::uint32_t> restarts_{};  // where in there those are that are told in full
  std::vector<std::int64_t> newest_{};     // for each restart: the greatest time before the next
  std::size_t size_ = 0;
  SegmentMeta last_{};
};

// A segment is a byte of these flags, then numbers: where it begins unless it follows, how far it
// goes, and what it replaced.
inline constexpr std::uint8_t told_sealed = 1;
inline constexpr std::uint8_t told_follows = 2;
inline constexpr std::uint8_t told_replaced = 4;
inline constexpr std::size_t told_bytes_max = 1 + 11 * varint_bytes_max;

// What those that are told in full are compared with.
inline SegmentMeta nothing_before() noexcept {
  SegmentMeta nothing;
  nothing.newest_ms = 0;
  return nothing;
}

inline bool begins_after(const SegmentMeta& before, const SegmentMeta& segment) noexcept {
  return segment.id == before.id + 1 && segment.base_offset == before.end_offset &&
         segment.base_sequence == before.end_sequence &&
         segment.base_position == before.next_position();
}

// Differences wrap around, so that any value comes back.
inline std::uint64_t time_since(std::int64_t time, std::int64_t before) noexcept {
  return zigzag(static_cast<std::int64_t>(static_cast<std::uint64_t>(time) -
                                          static_cast<std::uint64_t>(before)));
}
inline std::int64_t time_after(std::uint64_t since, std::int64_t before) noexcept {
  return static_cast<std::int64_t>(static_cast<std::uint64_t>(before) +
                                   static_cast<std::uint64_t>(unzigzag(since)));
}

inline SegmentTable::SegmentTable(std::span<const SegmentMeta> segments) {
  for (const SegmentMeta& segment : segments) push_back(segment);
  bytes_.shrink_to_fit();
  restarts_.shrink_to_fit();
  newest_.shrink_to_fit();
}

inline std::vector<SegmentMeta> SegmentTable::all() const {
  std::vector<SegmentMeta> segments;
  segments.reserve(size_ + 1);
  for (const SegmentMeta& segment : *this) segments.push_back(segment);
  return segments;
}

inline void SegmentTable::reserve_one() {
  bytes_.reserve(bytes_.size() + told_bytes_max);
  restarts_.reserve(restarts_.size() + 1);
  newest_.reserve(newest_.size() + 1);
}

inline void SegmentTable::push_back(const SegmentMeta& segment) {
  const bool restart = size_ % restart_interval == 0;
  const SegmentMeta before = restart ? nothing_before() : last_;
  const bool follows = begins_after(before, segment);
  std::array<std::byte, told_bytes_max> told{};
  std::byte* out = told.data();
  *out++ =
      static_cast<std::byte>((segment.sealed ? told_sealed : 0) | (follows ? told_follows : 0) |
                             (segment.replaced ? told_replaced : 0));
  if (!follows) {
    out = put_varint(out, segment.id);
    out = put_varint(out, segment.base_offset);
    out = put_varint(out, segment.base_sequence);
    out = put_varint(out, segment.base_position);
  }
  out = put_varint(out, segment.end_offset - segment.base_offset);
  out = put_varint(out, segment.end_sequence - segment.base_sequence);
  out = put_varint(out, segment.end_position);
  out = put_varint(out, time_since(segment.newest_ms, before.newest_ms));
  if (segment.replaced) {
    out = put_varint(out, segment.replaced->span);
    out = put_varint(out, segment.replaced->last_id);
    out = put_varint(out, segment.replaced->last_end);
  }
  if (restart) {
    restarts_.push_back(static_cast<std::uint32_t>(bytes_.size()));
    newest_.push_back(newest_.empty() ? no_time : newest_.back());
  }
  bytes_.insert(bytes_.end(), told.data(), out);
  newest_.back() = std::max(newest_.back(), segment.newest_ms);
  last_ = segment;
  ++size_;
}

inline SegmentTable::Iterator::Iterator(const SegmentTable& table, std::size_t i) noexcept
    : table_(&table), i_(i / restart_interval * restart_interval) {
  take();
  while (i_ < i) ++*this;
}

inline void SegmentTable::Iterator::take() noexcept {
  if (i_ >= table_->size_) return;
  if (i_ % restart_interval == 0) {
    rest_ = Bytes(table_->bytes_).subspan(table_->restarts_[i_ / restart_interval]);
    segment_ = nothing_before();
  }
  const auto number = [this] { return take_varint(rest_).value_or(0); };
  const auto flags = static_cast<std::uint8_t>(rest_.front());
  rest_ = rest_.subspan(1);
  SegmentMeta next;
  if ((flags & told_follows) != 0) {
    next.id = segment_.id + 1;
    next.base_offset = segment_.end_offset;
    next.base_sequence = segment_.end_sequence;
    next.base_position = segment_.next_position();
  } else {
    next.id = number();
    next.base_offset = number();
    next.base_sequence = number();
    next.base_position = number();
  }
  next.end_offset = next.base_offset + number();
  next.end_sequence = next.base_sequence + number();
  next.end_position = static_cast<std::uint32_t>(number());
  next.newest_ms = time_after(number(), segment_.newest_ms);
  next.sealed = (flags & told_sealed) != 0;
  if ((flags & told_replaced) != 0) {
    Replaced replaced;
    replaced.span = number();
    replaced.last_id = number();
    replaced.last_end = number();
    next.replaced = replaced;
  }
  segment_ = next;
}

}  // namespace varve::inline v0::detail
