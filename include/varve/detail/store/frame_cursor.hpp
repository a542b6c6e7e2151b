// FrameCursor: decodes the records of one verified frame.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/store/encrypted_body.hpp"
#include "varve/detail/store/frame_records.hpp"
#include "varve/detail/store/frame_slice.hpp"
#include "varve/detail/store/growing_frame.hpp"
#include "varve/detail/store/record_cursor.hpp"

namespace varve::inline v0::detail {

// The error with which the cursors report unreadable offsets: only it has ErrorFacts::damaged.
inline Error lost_records(std::string text, std::uint64_t first, std::uint64_t end) {
  return make_error(Errc::corrupt, std::move(text), {.damaged = OffsetRange{{first}, {end}}});
}

// A frame is whole, sparse (compaction has removed records), sliced (only some records are
// verified) or growing (its writer still adds records). Records point into the frame or into the
// cursor's buffers. `next` must be within a frame that is entered. One thread at a time.
class FrameCursor : public RecordCursor {
 public:
  // Borrows the codecs and the cipher, which may be null.
  explicit FrameCursor(Codecs codecs = {}, const Cipher* cipher = nullptr) noexcept
      : codecs_(codecs), cipher_(cipher) {}

  // Enters a frame of `file` that does not grow. Returns false if it has no record from `next` on,
  // or if its codec is `verbatim`; see encoded(). Errors: lost_records(), or a missing key or codec.
  Result<bool> enter(const Frame& frame, const std::string& file,
                     std::optional<CodecId> verbatim = std::nullopt) {
    start(frame, frame.end_offset());
    NativeBody native{frame.body, frame.header.append_time_ms};
    if (frame.header.is_compressed()) [[unlikely]] {
      VARVE_TRY_ASSIGN(const auto body, unpack(frame, file, verbatim));
      if (!body) return false;
      native = *body;
      base_time_ms_ = native.base_time_ms;
    }
    rest = native.bytes;
    if (frame.state == FrameState::sealed) {
      const auto body = FrameRecords::parse(frame, native);
      if (!body || (!body->dense() && !load_offsets(frame, native))) return malformed(file);
      rest = body->records();
      if (next > base_) {
        index_ = body->first_from(next);
        if (exhausted()) return false;
        const auto from = body->from(index_);
        if (!from) return malformed(file);
        rest = *from;
      }
    }
    entered_ = true;
    return true;
  }

  // Whether the cursor's buffers have the records of a frame with this valid header. enter() then
  // does not look at its body, which need not be verified.
  bool has_unpacked(const Frame& frame) const noexcept {
    return buffers_ && buffers_->unpacked && buffers_->unpacked_header == frame.header;
  }
  void forget_unpacked() noexcept {
    if (buffers_) buffers_->unpacked.reset();
  }

  // Enters an open frame at its first record, because it has no table of records yet.
  void enter_growing(const Frame& frame) noexcept {
    start(frame, frame.header.base_offset);
    rest = frame.body;
    growing_.emplace(frame);
    entered_ = true;
  }

  // Enters up to `count` records of a frame of which only the header is verified. Returns false if
  // `sums` cannot verify them.
  bool enter_slice(const Frame& frame, const BlockSums& sums, std::uint32_t count) noexcept {
    const auto first = static_cast<std::uint32_t>(next - frame.header.base_offset);
    const auto slice = FrameSlice::cut(frame, sums, first, count);
    if (!slice) return false;
    start(frame, frame.end_offset());
    base_time_ms_ = slice->base_time_ms;
    rest = slice->records;
    index_ = first;
    count_ = slice->end;
    sliced_ = slice->end < frame.count;
    entered_ = true;
    return true;
  }

  // Points `frame`, whose header is valid, at a verified copy of its body. Returns false if the body
  // is damaged, or was overwritten meanwhile.
  bool copy_body(Frame& frame) {
    Buffers& own = buffers();
    own.copied_header.reset();
    own.copied.assign(frame.body.begin(), frame.body.end());
    if (frame.state == FrameState::open || checksum(own.copied) != frame.header.body_check)
      return false;
    own.copied_header = frame.header;
    frame.body = own.copied;
    return true;
  }

  // The same, but uses the last copy again if it is of a frame with this header.
  bool copy_body_once(Frame& frame) {
    if (buffers().copied_header != frame.header) return copy_body(frame);
    frame.body = buffers_->copied;
    return true;
  }

  void leave() noexcept { entered_ = false; }
  bool entered() const noexcept { return entered_; }
  bool exhausted() const noexcept { return index_ == count_; }
  bool is_sliced() const noexcept { return sliced_; }  // unverified records follow
  bool is_growing() const noexcept { return growing_.has_value(); }
  Position position() const noexcept { return position_; }
  std::uint64_t base_offset() const noexcept { return base_; }
  std::uint64_t body_check() const noexcept { return body_check_; }

  // The offset of the record that decode() reads next. It can be below or above `next`.
  std::uint64_t offset() const noexcept { return offset_at(index_); }

  // Reads one record into `record`, and does not change `next`. Returns false if it is malformed.
  bool decode() noexcept {
    record.offset = {offset()};
    if (!decode_record(rest, base_time_ms_, record)) return false;
    ++index_;
    return true;
  }

  // Moves past the records below `end`, and sets `starts` to where those from `next` on begin. Stops
  // before one that is malformed.
  [[gnu::flatten]] void pass_records(std::uint64_t end, std::vector<const std::byte*>& starts) {
    const std::uint32_t first = index_from(next);
    const std::uint32_t last = std::max(first, index_from(end));
    starts.resize(last - first);
    Bytes after = rest;
    std::uint32_t index = index_;
    for (const std::byte* start = after.data(); index < last && skip_record(after, 0);
         start = after.data(), ++index)
      if (index >= first) starts[index - first] = start;
    starts.resize(std::max(index, first) - first);
    if (!starts.empty()) next = offset_at(index - 1) + 1;
    index_ = index;
    rest = after;
  }

  // Reads the last record that was passed and is not yet read, which begins at `start`. Returns false
  // if `file`, the frame's mapping, has failed under it. Reading forwards needs another enter().
  bool step_back(const std::byte* start, const StorageMapping& file) noexcept {
    Bytes from(start, rest.data());
    // Zeros would pass for a record without a key and a value.
    if (!decode_record(from, base_time_ms_, record) || (!record.value && file.faulted()))
      return false;
    next = offset_at(--index_);
    record.offset = {next};
    return true;
  }

  // Leaves the frame, and returns the loss of its remaining records.
  Error malformed(const std::string& file) {
    leave();
    return lost_records(
        file + " at " + std::to_string(position_.value) + ": a record in the frame is malformed",
        index_ < count_ ? offset() : base_ + index_, resume_offset_);
  }

  // Lets take() continue after `record`, below `end`. It counts offsets and sets only the key and
  // the value, so it needs a dense frame, and a record without headers or a timestamp of its own.
  void begin_run(std::uint64_t end) noexcept {
    const bool plain =
        record.headers.empty() && record.timestamp.time_since_epoch().count() == base_time_ms_;
    stop = sparse_ || !plain ? 0 : std::min(base_ + count_, end);
  }

  // Like take(), for any record below `end`, also of a sparse frame. `file` is the frame's mapping.
  // False: the cursor has not moved, and decode() finds out why.
  bool take_any(std::uint64_t end, const StorageMapping& file) noexcept {
    end_run();
    if (exhausted() || truncated()) return false;
    const std::uint64_t found = offset();
    if (found < next || found >= end) return false;
    for (std::size_t line = 0; line <= 128; line += 64)
      __builtin_prefetch(rest.data() + ahead_bytes + line);
    Bytes after = rest;
    if (!decode_any_record(after, base_time_ms_, record) || file.faulted()) return false;
    rest = after;
    record.offset = {found};
    next = found + 1;
    ++index_;
    begin_run(end);
    return true;
  }

  // Accounts for the records that take() has read. Must precede the next decode().
  void end_run() noexcept {
    if (stop == 0) return;
    index_ = static_cast<std::uint32_t>(next - base_);
    stop = 0;
  }

  // Continues an exhausted, growing frame. Returns false if it must be read again instead.
  Result<bool> grow(ByteSource& source) {
    VARVE_TRY_ASSIGN(const auto growth, growing_->grow(source));
    if (!growth || growth->count == 0) return false;
    rest = growth->records;
    count_ += growth->count;
    return true;
  }

  // Whether `next` is known to follow the frame's last record.
  bool at_end() const noexcept {
    if (!entered_) return has_batch() && next == buffers_->batch->offsets.end.value;
    return (stop != 0 ? next - base_ : index_) == count_ && !sliced_;
  }

  // The last compressed frame as it is stored, or null unless it has that codec and holds `next`.
  const BatchView* encoded(std::optional<CodecId> codec) const noexcept {
    if (!has_batch()) return nullptr;
    const BatchView& batch = *buffers_->batch;
    const bool holds_next = batch.offsets.begin.value <= next && next < batch.offsets.end.value;
    return holds_next && batch.encoded->codec == codec ? &batch : nullptr;
  }
  void clear_encoded() noexcept {
    if (!buffers_) return;
    buffers_->batch.reset();
    buffers_->unpacked.reset();
  }

  // Keeps the buffer that encoded() may point into until the cursor is destroyed.
  void keep_encoded() {
    if (!buffers_) return;
    buffers_->copied_header.reset();
    for (std::vector<std::byte>* buffer : {&buffers_->decrypted, &buffers_->copied})
      if (!buffer->empty()) buffers_->kept.emplace_back().swap(*buffer);
  }

 private:
  // Allocated on first use, which makes a Reader for plain frames cheaper to create.
  struct Buffers {
    std::optional<BatchView> batch;      // the last compressed frame, as it is stored
    std::optional<NativeBody> unpacked;  // its records, if they are in the buffers below
    FrameHeader unpacked_header;
    std::optional<FrameHeader> copied_header;  // of the verified body in `copied`
    std::vector<std::byte> decompressed, decrypted, copied;
    std::vector<std::vector<std::byte>> kept;
  };
  Buffers& buffers() {
    if (!buffers_) buffers_ = std::make_unique<Buffers>();
    return *buffers_;
  }
  std::uint64_t offset_at(std::uint32_t index) const noexcept {
    return sparse_ ? sparse_->offset_of(index) : base_ + index;
  }
  // Of the first record at or after `offset`, which is not below the frame.
  std::uint32_t index_from(std::uint64_t offset) const noexcept {
    if (sparse_) return sparse_->first_from(offset);
    return static_cast<std::uint32_t>(std::min<std::uint64_t>(offset - base_, count_));
  }
  bool has_batch() const noexcept { return buffers_ && buffers_->batch; }

  // Decrypts and decompresses a frame. Nullopt: its codec is `verbatim`.
  Result<std::optional<NativeBody>> unpack(const Frame& frame, const std::string& file,
                                           std::optional<CodecId> verbatim) {
    Buffers& own = buffers();
    if (!verbatim && has_unpacked(frame)) return own.unpacked;
    own.unpacked.reset();
    const auto plain = decrypt_frame(frame, file, codecs_, cipher_, own.decrypted);
    if (!plain) return undecodable(plain.error());
    own.batch = verbatim_batch(*plain, codecs_);
    if (own.batch && own.batch->encoded->codec == verbatim) return std::optional<NativeBody>();
    const auto body = native_body(*plain, file, codecs_, own.decompressed);
    if (!body) return undecodable(body.error());
    // Without a codec the records stay in the file, where every read must verify them.
    const bool is_in_file = body->bytes.data() == frame.body.data() + compressed_prefix_bytes;
    if (!is_in_file) own.unpacked = *body;
    own.unpacked_header = frame.header;
    return std::optional(*body);
  }

  void start(const Frame& frame, std::uint64_t resume_offset) noexcept {
    position_ = frame.position;
    base_ = frame.header.base_offset;
    resume_offset_ = resume_offset;
    body_check_ = frame.header.body_check;
    base_time_ms_ = frame.header.append_time_ms;
    index_ = 0;
    count_ = frame.count;
    sliced_ = false;
    sparse_.reset();
    growing_.reset();
    record.epoch = {frame.header.epoch};
    record.append_time = Timestamp(std::chrono::milliseconds(base_time_ms_));
  }

  // Parses a sparse frame a second time, so that enter() keeps a dense one in registers.
  bool load_offsets(const Frame& frame, const NativeBody& native) noexcept {
    const auto records = FrameRecords::parse(frame, native);
    if (!records || (count_ > 0 && records->offset_of(count_ - 1) >= frame.end_offset()))
      return false;
    sparse_ = records;
    return true;
  }

  Error undecodable(const Error& error) const {
    if (error != Errc::corrupt) return error;
    return lost_records(error.context(), next, resume_offset_);
  }

  Codecs codecs_;
  const Cipher* cipher_;

  bool entered_ = false;
  bool sliced_ = false;
  std::uint32_t index_ = 0;  // of the next record; out of date during a run
  std::uint32_t count_ = 0;  // the index after the last verified record
  Position position_{};
  std::uint64_t base_ = 0;
  std::uint64_t resume_offset_ = 0;  // where reading continues after a malformed record
  std::uint64_t body_check_ = 0;
  std::int64_t base_time_ms_ = 0;  // the records' timestamps are relative to it
  std::optional<FrameRecords> sparse_;
  std::optional<GrowingFrame> growing_;
  std::unique_ptr<Buffers> buffers_;
};

}  // namespace varve::inline v0::detail
