// Store: an append-only run of checksummed, length-prefixed frames. It knows bytes and positions;
// the layers above give offsets their meaning. FrameReader reads the frames.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "varve/detail/base/assert.hpp"
#include "varve/detail/store/codec.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/detail/store/frame_reader.hpp"

namespace varve::inline v0::detail {

// What a frame says of itself besides its bytes.
struct FrameFields {
  std::uint64_t base_offset = 0;
  std::uint64_t sequence = 0;
  std::int64_t append_time_ms = 0;
  std::uint32_t epoch = 0;
  std::uint8_t flags = 0;
  std::uint32_t held_mark = no_held_mark;  // only while it is open

  // Those of another frame, but for its flags.
  static FrameFields like(const FrameHeader& other, std::uint8_t flags) noexcept {
    return {other.base_offset, other.sequence, other.append_time_ms, other.epoch, flags};
  }

  FrameHeader header() const noexcept {
    FrameHeader header;
    header.version = format_version;
    header.flags = flags;
    header.base_offset = base_offset;
    header.sequence = sequence;
    header.append_time_ms = append_time_ms;
    header.epoch = epoch;
    return header;
  }
};

// What a header says of its frame's body.
struct BodySum {
  BodySum(std::uint32_t size, std::uint64_t sum) noexcept : bytes(size), check(sum) {}
  explicit BodySum(Bytes body) noexcept
      : bytes(static_cast<std::uint32_t>(body.size())), check(checksum(body)) {}

  std::uint32_t bytes;
  std::uint64_t check;
};

// Completes a header for a frame that stands at `position`. `sync_lag`: of a compacted one, its
// span.
inline void seal_header(FrameHeader& header, BodySum body, std::uint32_t count,
                        std::uint32_t sync_lag, std::uint64_t salt, Position position) noexcept {
  header.magic = frame_magic_sealed;
  header.body_bytes = body.bytes;
  header.count = count;
  header.sync_lag = sync_lag;
  header.body_check = body.check;
  header.check = low32(header_hash(header, salt, position));
}

// The header of an open frame without records, which is to stand at `position`.
inline FrameHeader open_header(const FrameFields& fields, std::uint32_t sync_lag,
                               std::uint64_t salt, Position position) noexcept {
  FrameHeader header = fields.header();
  header.magic = frame_magic_open;
  header.sync_lag = fields.held_mark;
  const std::uint64_t hash = open_header_hash(header, salt, position);
  header.check = low32(hash);
  header.count = high32(hash);
  header.body_check = durability_word(sync_lag, salt, position);
  return header;
}

// Adds a whole sealed frame, which is to stand at `position` in its file, to a buffer.
inline void put_frame(std::vector<std::byte>& buffer, const FrameFields& fields, Bytes body,
                      BodySum sum, std::uint32_t count, std::uint32_t sync_lag, std::uint64_t salt,
                      Position position) {
  FrameHeader header = fields.header();
  seal_header(header, sum, count, sync_lag, salt, position);
  const std::size_t at = buffer.size();
  buffer.resize(at + static_cast<std::size_t>(header.frame_bytes()));
  store_header_words(buffer.data() + at, header);
  put_bytes(buffer.data() + at + frame_header_bytes, body);
}

// Appends frames into a mapped file. One thread at a time; readers may follow along.
//
// There is always an open frame at the end, as long as a header fits: records are added to it one
// append at a time, and sealing it starts the next one. It assumes nothing about the bytes after
// the end.
class Store {
 public:
  // Continues at `end` in the mapping at `base`. The caller sees to it that there is room.
  Store(std::byte* base, std::uint64_t salt, Position end)
      : base_(base), salt_(salt), position_(end) {}

  Position position() const noexcept { return position_; }           // of the open frame
  std::uint64_t open_bytes() const noexcept { return open_bytes_; }  // records in it
  std::uint32_t open_count() const noexcept { return static_cast<std::uint32_t>(ends_.size()); }

  // Returns a reader of the frames written so far, for the thread that writes. It must not outlive
  // the Store. Other threads and processes read the file: see Segment::frames().
  FrameReader frames() & noexcept {
    const Position end = ends_.empty() ? position_ : position_ + frame_header_bytes + open_bytes_;
    written_.assign({base_, static_cast<std::size_t>(end.value)});
    return {written_, salt_};
  }

  // How many records the open frame may get without an allocation.
  std::size_t open_count_max() const noexcept { return ends_.capacity(); }

  // Where the file's used part ends once the open frame is sealed.
  Position end_if_sealed() const noexcept { return end_with(0, 0); }

  // The same with `count` more records of `bytes` in all.
  Position end_with(std::uint64_t bytes, std::uint64_t count) const noexcept {
    if (ends_.empty() && count == 0) return position_;
    return position_ + frame_header_bytes +
           align_frame(body_size(open_bytes_ + bytes, ends_.size() + count));
  }

  // (Re)starts the open frame, which must be empty.
  void open(const FrameFields& fields, std::uint32_t sync_lag) noexcept {
    VARVE_ASSERT(ends_.empty());
    header_ = open_header(fields, sync_lag, salt_, position_);
    running_ = pack(header_.check, header_.count);
    store_header();
  }

  std::int64_t open_time_ms() const noexcept { return header_.append_time_ms; }

  // What the next append changes, whether it joins the open frame or not.
  const std::byte* word1() const noexcept { return base_ + position_.value + word1_at; }

  // Says in the open frame how far behind it the durable end is.
  void certify(std::uint32_t sync_lag) noexcept {
    store_release(at(position_) + word6_at, durability_word(sync_lag, salt_, position_));
  }

  // Replaces the open frame's held mark. It covers the records that are published afterwards.
  void mark_held(std::uint32_t mark) noexcept {
    store_release(at(position_) + word5_at, pack(mark, header_.epoch));
  }

  // Where the next record of the open frame goes.
  std::byte* tail() noexcept { return at(position_) + frame_header_bytes + open_bytes_; }

  // Makes room to add `count` records without any allocation. May throw std::bad_alloc.
  void reserve(std::size_t count) {
    constexpr std::size_t usual = 64;  // of a frame of small records
    if (ends_.capacity() < ends_.size() + count)
      ends_.reserve(std::max({usual, ends_.size() + count, 2 * ends_.capacity()}));
  }

  // Takes in a record that was encoded at tail(), which ends at `end`. Nobody sees it yet.
  // `publishing`: publish() will be called, not only seal(), so the running check is needed.
  void add(const std::byte* end, bool publishing) noexcept {
    const std::byte* begin = tail();
    const auto size = static_cast<std::size_t>(end - begin);
    // The next records' cache lines: releasing the appender's lock waits for every store.
    __builtin_prefetch(end + prefetch_bytes, 1);
    __builtin_prefetch(end + prefetch_bytes + 64, 1);
    if (publishing) running_ = running_check(running_, checksum({begin, size}));
    open_bytes_ += size;
    ends_.push_back(static_cast<std::uint32_t>(open_bytes_));
  }

  // Shows all records taken in so far to other processes, and to whoever recovers this one's death.
  void publish() noexcept {
    store_release(at(position_) + word1_at,
                  pack(static_cast<std::uint32_t>(open_bytes_), high32(running_)));
  }

  // Seals the open frame, if there is anything in it, and moves after it. The caller opens the
  // next.
  void seal(std::uint32_t sync_lag) noexcept {
    if (ends_.empty()) return;
    const std::uint64_t size = put_ends(tail(), ends_);
    finish(BodySum(Bytes(at(position_) + frame_header_bytes, static_cast<std::size_t>(size))),
           static_cast<std::uint32_t>(ends_.size()), sync_lag);
    ends_.clear();
    open_bytes_ = 0;
  }

  // Writes a whole frame at the end, in place of the open one, which must be empty. See
  // seal_header().
  void write(const FrameFields& fields, Bytes body, std::uint32_t count,
             std::uint32_t sync_lag) noexcept {
    write(fields, body, count, sync_lag, checksum(body));
  }

  // The same with a body whose checksum is known.
  void write(const FrameFields& fields, Bytes body, std::uint32_t count, std::uint32_t sync_lag,
             std::uint64_t body_check) noexcept {
    put_bytes(at(position_) + frame_header_bytes, body);
    finish_placed(fields, {static_cast<std::uint32_t>(body.size()), body_check}, count, sync_lag);
  }

  // The same with a body that stands in its place already.
  void finish_placed(const FrameFields& fields, BodySum body, std::uint32_t count,
                     std::uint32_t sync_lag) noexcept {
    VARVE_ASSERT(ends_.empty());
    header_ = fields.header();
    finish(body, count, sync_lag);
  }

 private:
  static constexpr std::size_t prefetch_bytes = 1024;

  std::byte* at(Position position) noexcept { return base_ + position.value; }

  // Makes a sealed frame of what stands at position_. The order of the stores leaves something
  // valid after wherever the process dies: FrameReader::look_at_open() takes either form.
  void finish(BodySum body, std::uint32_t count, std::uint32_t sync_lag) noexcept {
    std::fill_n(at(position_) + frame_header_bytes + body.bytes,
                align_frame(body.bytes) - body.bytes, std::byte{0});
    seal_header(header_, body, count, sync_lag, salt_, position_);
    store_header();
    position_ = position_ + frame_header_bytes + align_frame(header_.body_bytes);
  }

  void store_header() noexcept {
    std::byte* frame = at(position_);
    store_release(frame + word6_at, header_.body_check);
    store_release(frame + word5_at, pack(header_.sync_lag, header_.epoch));
    store_release(frame + 32, static_cast<std::uint64_t>(header_.append_time_ms));
    store_release(frame + 24, header_.sequence);
    store_release(frame + 16, header_.base_offset);
    store_release(frame + word1_at, pack(header_.body_bytes, header_.count));
    store_release(frame, header_.check | std::uint64_t{header_.magic} << 32 |
                             std::uint64_t{header_.version} << 48 |
                             std::uint64_t{header_.flags} << 56);
  }

  std::byte* base_;
  std::uint64_t salt_;
  Position position_;
  FrameHeader header_{};
  std::uint64_t running_ = 0;
  std::uint64_t open_bytes_ = 0;
  std::vector<std::uint32_t> ends_;  // of the records in the open frame; kept for its capacity
  MemorySource written_;
};

}  // namespace varve::inline v0::detail
