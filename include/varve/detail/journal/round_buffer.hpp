// RoundBuffer: the next round of a ring, in memory that can be written past the page cache.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>

#include "varve/detail/base/direct_buffer.hpp"
#include "varve/detail/replay/ring_format.hpp"

namespace varve::inline v0::detail {

// One thread at a time. Its memory is reused.
class RoundBuffer {
 public:
  // Only copies, so that it can run under a log's lock.
  void add(const JournalRecord& record) {
    const std::size_t span = RingRecord::span_of(record.data.size());
    reserve(end_ + span);
    RingRecord::store(memory_.data() + end_, record);
    last_ = std::exchange(end_, end_ + span);
  }

  // Undoes the last add().
  void remove_last() noexcept { end_ = last_; }

  std::size_t body_bytes() const noexcept { return end_ - round_header_bytes; }
  Bytes body() const noexcept { return {memory_.data() + round_header_bytes, body_bytes()}; }
  std::uint64_t span() const noexcept { return round_up(end_, ring_block_bytes); }

  // A full buffer takes no further record.
  bool is_full() const noexcept { return end_ >= round_body_bytes_max / 4; }

  // Completes the round's header and checksums. Returns its blocks, and `zero_bytes` after them.
  Bytes seal(PlacedRound& round, std::uint64_t ring_id, std::size_t zero_bytes) {
    const std::size_t size = static_cast<std::size_t>(span()) + zero_bytes;
    reserve(size);
    RoundHeader& header = round.header;
    header.body_bytes = static_cast<std::uint32_t>(body_bytes());
    std::size_t at = round_header_bytes;
    while (const auto record = RingRecord::first_of({memory_.data() + at, end_ - at})) {
      store_le(memory_.data() + at, record->computed_check());
      header.body_check = record->chained(header.body_check);
      ++header.count;
      at += record->span();
    }
    store_round_header(memory_.data(), header, ring_id, round.position);
    std::fill(memory_.data() + end_, memory_.data() + size, std::byte{0});
    return {memory_.data(), size};
  }

  // Whether the result of seal() may be written with direct I/O.
  bool suits_direct_io() const noexcept { return memory_.is_fork_safe(); }

  void clear() noexcept { end_ = last_ = round_header_bytes; }

  void free_if_empty() noexcept {
    if (body_bytes() == 0) memory_ = {};
  }

 private:
  void reserve(std::size_t size) {
    if (size <= memory_.size()) return;
    DirectBuffer larger(std::bit_ceil(std::max(size, ring_block_bytes)));
    if (memory_.size() != 0) std::copy_n(memory_.data(), end_, larger.data());
    memory_ = std::move(larger);
  }

  DirectBuffer memory_;
  std::size_t end_ = round_header_bytes;
  std::size_t last_ = round_header_bytes;  // where the last record begins
};

}  // namespace varve::inline v0::detail
