// RecordCursor: the records of a verified frame one after the other, where a scan spends its time.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>

#include "varve/detail/base/process.hpp"
#include "varve/detail/store/codec.hpp"
#include "varve/record.hpp"

namespace varve::inline v0::detail {

struct RecordCursor {
  RecordView record{};     // the last one taken
  std::uint64_t next = 0;  // the offset that comes next
  std::uint64_t stop = 0;  // below it take() may go on: those of the frame are verified and visible
  Bytes rest{};            // they, from `next` on

  // The log's count of suffix truncations, and its value when `stop` was set.
  const std::atomic<std::uint64_t>* truncations = nullptr;
  std::uint64_t truncations_seen = 0;
  std::uint32_t process = process_generation();  // take() works in no other

  bool truncated() const noexcept {
    return truncations->load(std::memory_order_relaxed) != truncations_seen;
  }

  // Moves to the next record, if it is in the frame and differs from the last one in nothing but
  // offset, key and value, as nearly all do. False, and nothing done, for all others. Inline, for a
  // call would take as long as the rest.
  bool take() noexcept {
    if (next >= stop || truncated() || process != process_generation()) return false;
    // A frame ahead, as much as a small record is: fetched while records are looked at, not all at
    // once to be hashed.
    __builtin_prefetch(rest.data() + ahead_bytes);
    __builtin_prefetch(rest.data() + ahead_bytes + 64);
    if (!decode_plain_record(rest, record)) return false;
    record.offset = {next++};
    return true;
  }

  static constexpr std::size_t ahead_bytes = 4096;
};

}  // namespace varve::inline v0::detail
