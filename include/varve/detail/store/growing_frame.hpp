// GrowingFrame: an open frame read again and again while its writer adds to it. Each record is
// verified once.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "varve/detail/base/try.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/detail/store/frame_reader.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

class GrowingFrame {
 public:
  // `frame` was found open, with all that it held then.
  explicit GrowingFrame(const Frame& frame) noexcept
      : position_(frame.position), bytes_(frame.header.body_bytes), running_(frame.running) {}

  struct Growth {
    Bytes records{};
    std::uint32_t count = 0;
    std::uint64_t durability = 0;            // the frame's durability word, as it is now
    std::uint32_t held_mark = no_held_mark;  // only if `durability` is such a word
  };

  // What it has got since it was last looked at. Nullopt: it is to be read anew, for it is sealed
  // or about to be.
  Result<std::optional<Growth>> grow(ByteSource& source) {
    VARVE_TRY_ASSIGN(const Bytes frame, source.at(position_, frame_header_bytes));
    const std::uint64_t word0 = load_acquire(frame.data());
    const std::uint64_t word1 = load_acquire(frame.data() + word1_at);
    Growth growth;
    growth.held_mark = low32(load_acquire(frame.data() + word5_at));  // sealing stores word 6 first
    growth.durability = load_acquire(frame.data() + word6_at);
    if (word1 == pack(bytes_, high32(running_))) return std::optional(growth);

    const std::uint64_t begin = frame_header_bytes + std::uint64_t{bytes_};
    const std::uint64_t end = frame_header_bytes + std::uint64_t{low32(word1)};
    const bool open = static_cast<std::uint16_t>(word0 >> 32) == frame_magic_open;
    if (!open || end <= begin || end > frame.size()) return std::optional<Growth>();
    growth.records =
        frame.subspan(static_cast<std::size_t>(begin), static_cast<std::size_t>(end - begin));
    std::uint64_t running = running_;
    const auto count = walk_open_records(growth.records, running);
    if (!count || high32(running) != high32(word1)) return std::optional<Growth>();
    growth.count = *count;
    bytes_ = low32(word1);
    running_ = running;
    return std::optional(growth);
  }

  // The size of the records verified so far. The low half of the frame's word 1 has this value
  // until the writer adds more, so it is what to wait on: see Doorbell::wait().
  std::uint32_t bytes() const noexcept { return bytes_; }

 private:
  Position position_;
  std::uint32_t bytes_;    // of the records verified so far,
  std::uint64_t running_;  // and the running check after them
};

}  // namespace varve::inline v0::detail
