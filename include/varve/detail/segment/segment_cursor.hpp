// SegmentCursor: reads the records of one Segment, from an offset on and past damage.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "varve/detail/base/thread_buffer.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/segment/control_frame.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/store/frame_cursor.hpp"

namespace varve::inline v0::detail {

// A place in a segment from which reading can start. Like an entry of the index, it is only a hint.
struct FrameStart {
  std::uint64_t offset = 0;
  Position position{};  // zero: unknown
};

// Call open(), set_limit() and seek(), then advance() until it returns false. After lost_records()
// the cursor is past the damage, and may need another seek(). After any other error it has not
// moved. One thread at a time.
class SegmentCursor {
 public:
  explicit SegmentCursor(Codecs codecs = {}, const Cipher* cipher = nullptr) noexcept
      : frame_(codecs, cipher) {}

  FrameCursor& frame() noexcept { return frame_; }  // has the current record and the next offset
  const FrameCursor& frame() const noexcept { return frame_; }
  const Segment& segment() const noexcept { return segment_; }

  // `version` identifies the list that the segment is from. A list has one growing segment, whose
  // file does not shrink, so its size is remembered for that version.
  Result<void> open(Segment&& segment, std::uint64_t version) {
    version_.reset();
    sought_ = {};
    segment_ = std::move(segment);
    segment_.attach(source_);
    end_ = segment_.end();
    if (segment_.is_growing()) {
      if (sized_version_ != version) VARVE_TRY(update_size());
      sized_version_ = version;
      source_.set_limit(growing_size_);
    }
    version_ = version;
    return {};
  }

  // Releases the segment, which invalidates the current record.
  void close() noexcept {
    leave();
    version_.reset();
    segment_.reset();
  }

  // Gives up the segment, but keeps the place in it. Only resume() with that same segment, or
  // move_to() and close(), may follow.
  void suspend() noexcept { segment_.reset(); }
  void resume(Segment&& segment) noexcept { segment_ = std::move(segment); }

  // Whether the open segment is from that version, is readable, and holds the next offset.
  bool can_seek(std::uint64_t version) const noexcept {
    return version_ == version && frame_.next >= segment_.meta().base_offset &&
           frame_.next < segment_.meta().end_offset && !segment_.faulted();
  }

  // Offsets below `end` may be read, and a growing segment must hold them. Frames from `stable_end`
  // on may be overwritten while they are read, so they are copied.
  void set_limit(std::uint64_t end, std::uint64_t stable_end = ~std::uint64_t{0}) noexcept {
    limit_ = end;
    stable_end_ = stable_end;
  }
  void lower_limit(std::uint64_t end) noexcept { limit_ = std::min(limit_, end); }
  std::uint64_t limit() const noexcept { return limit_; }
  bool at_limit() const noexcept { return frame_.next >= limit_; }

  // Sets the next offset. Reading needs a seek().
  void move_to(std::uint64_t offset) noexcept {
    frame_.next = offset;
    frame_.stop = 0;
    slice_records_ = 1;
    leave();
  }

  // The same for an offset at or after `start`, which list_frames() has found in the open segment.
  void move_to(std::uint64_t offset, const FrameStart& start) noexcept {
    move_to(offset);
    if (start.position != Position() && start.position < end_)
      sought_ = {start.position, start.offset, offset + 1};
  }

  // Positions the cursor at a frame at or before the next offset.
  void seek() {
    if (frame_.next >= sought_.base_offset && frame_.next < sought_.end_offset) {
      go_to(sought_.position, sought_.base_offset);
      from_index_ = true;
    } else {
      go_by_index();
    }
    positioned_ = true;
    frame_.leave();
  }
  bool positioned() const noexcept { return positioned_; }

  // Drops the position, but keeps the segment and the next offset.
  void leave() noexcept {
    positioned_ = false;
    frame_.leave();
  }

  // Also drops the limit.
  void invalidate() noexcept {
    leave();
    frame_.stop = limit_ = 0;
  }

  // Moves to the next record. Returns false if at_limit() or not positioned().
  Result<bool> advance() {
    frame_.end_run();
    while (positioned_ && !at_limit()) {
      if (!frame_.entered()) {
        VARVE_TRY(slice_records_ != 0 ? enter_frame_after_seek() : enter_frame());
        continue;
      }
      VARVE_TRY_ASSIGN(const bool taken, take_record());
      if (!taken) continue;
      frame_.begin_run(limit_);
      return true;
    }
    return false;
  }

  // The same if the record is in the current frame. False: call advance().
  bool advance_in_frame() noexcept {
    return frame_.entered() && frame_.take_any(limit_, *segment_.file()->mapping);
  }

  // Like advance(), for the remaining records of a frame; see Reader::next_batch().
  Result<std::optional<BatchView>> advance_batch(std::optional<CodecId> verbatim) {
    frame_.end_run();
    if (frame_.entered() && frame_.encoded(verbatim) != nullptr) leave();  // advance() decoded it
    if (frame_.entered() && frame_.is_sliced()) rewind_frame();
    while (positioned_ && !at_limit()) {
      if (frame_.entered()) {
        VARVE_TRY(take_records());
        if (batch_.empty()) continue;
        const RecordView& last = batch_.back();
        const OffsetRange offsets{batch_.front().offset, last.offset + 1};
        return std::optional(
            BatchView{offsets, last.epoch, last.append_time, std::nullopt, batch_});
      }
      frame_.clear_encoded();
      VARVE_TRY(enter_frame(verbatim));
      if (const BatchView* const encoded = frame_.encoded(verbatim)) {
        frame_.next = encoded->offsets.end.value;
        return std::optional(*encoded);
      }
    }
    return std::optional<BatchView>();
  }

  // For reading newest first: lists the starts of the frames, gaps and damaged ranges up to the one
  // with the next offset, from that with the offset `from` or from the segment's first. Call it after
  // seek(). It reports no damage, and reading needs another seek().
  void list_frames(std::uint64_t from, std::vector<FrameStart>& starts) {
    const std::uint64_t wanted = std::exchange(frame_.next, from);
    go_by_index();
    frame_.next = wanted;
    while (expected_ <= wanted) {
      while (!starts.empty() && starts.back().offset >= expected_) starts.pop_back();
      starts.push_back({expected_, position_});
      if (position_ >= end_) break;
      const auto frame = frames().read_unverified(position_);
      if (is_usual(frame)) {
        go_past(*frame);
      } else if (!enter_frame() || frame_.entered() || frame_.next != wanted) {
        break;
      }
    }
    move_to(wanted);
  }

  // Like advance(), but passes the remaining records of a frame and lists where they begin, for
  // FrameCursor::step_back().
  Result<bool> pass_frame(std::vector<const std::byte*>& starts) {
    starts.clear();
    while (positioned_ && !at_limit()) {
      if (!frame_.entered()) {
        VARVE_TRY(enter_frame());
        continue;
      }
      frame_.pass_records(limit_, starts);
      VARVE_TRY(check_file());
      if (starts.empty()) {
        if (const auto taken = take_record(); !taken.has_value()) return taken;
        continue;
      }
      // The frame may cover more offsets than it has records.
      if (frame_.exhausted() || frame_.offset() >= limit_) skip_to(expected_);
      return true;
    }
    return false;
  }

  bool step_back(const std::byte* start) noexcept {
    return frame_.step_back(start, *segment_.file()->mapping);
  }

  // Fails if the records of the current frame may have read as zeros since it was verified.
  Result<void> check_frame() const { return frame_.entered() ? check_file() : Result<void>(); }

 private:
  const std::string& name() const noexcept { return segment_.file()->name; }
  FrameReader frames() noexcept { return {source_, segment_.file()->header.salt}; }

  Result<void> check_file() const {
    if (!segment_.faulted()) [[likely]]
      return {};
    return unreadable_file();
  }
  Error unreadable_file() const {
    return {std::make_error_code(std::errc::io_error),
            name() + ": the file could not be read; check the disk, then run `varve verify`"};
  }

  // The mapping of a growing segment is longer than its file.
  Result<void> update_size() {
    VARVE_TRY_ASSIGN(const std::uint64_t size, segment_.file()->file->size());
    growing_size_ = std::min(end_, Position{size});
    source_.set_limit(growing_size_);
    return {};
  }

  // The segment is known to cover the offsets below this.
  std::uint64_t known_end() const noexcept {
    return segment_.is_growing() ? limit_ : segment_.meta().end_offset;
  }

  void go_to(Position position, std::uint64_t offset) noexcept {
    position_ = position;
    expected_ = offset;
    from_index_ = false;
  }
  void go_to_start() noexcept { go_to({segment_header_bytes}, segment_.meta().base_offset); }
  void go_by_index() {
    const auto [entry, after] = segment_.index().around(Offset{frame_.next});
    if (!entry || entry->position < segment_header_bytes || entry->position >= end_.value ||
        entry->position % frame_alignment != 0 || segment_.is_in_hole(*entry))
      return go_to_start();
    go_to({entry->position}, entry->offset);
    from_index_ = true;
    if (after && segment_.is_growing())
      source_.expect(position_, {after->position}, *segment_.file()->sought);
    if (after) prefetch_between(*entry, *after);
  }
  void go_past(const Frame& frame) noexcept { go_to(frame.end(), frame.end_offset()); }
  void rewind_frame() noexcept {
    frame_.leave();
    go_to(frame_.position(), frame_.base_offset());
  }

  // Skips offsets without records. A compacted segment can reach beyond the limit.
  void skip_to(std::uint64_t offset) noexcept {
    frame_.next = std::max(frame_.next, std::min(offset, limit_));
  }

  // Prefetches the headers, the table and the record, so that their cache misses overlap.
  void prefetch_between(const IndexEntry& from, const IndexEntry& until) const noexcept {
    const std::uint64_t next = frame_.next;
    if (until.position <= from.position || until.position > end_.value || next < from.offset ||
        next >= until.offset)
      return;
    constexpr std::uint64_t line = 64;
    constexpr std::uint64_t small_frame = frame_header_bytes + frame_body_target;
    const std::byte* const begin = segment_.file()->mapping->data() + from.position;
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

  // Verifies the frame at position_, and enters it or moves past it.
  Result<void> enter_frame(std::optional<CodecId> verbatim = std::nullopt) {
    if (position_ >= end_) return pass_end();
    auto frame = frames().read(position_);
    if (frame && !frame->good() && segment_.is_growing()) {
      VARVE_TRY(update_size());
      frame = frames().read(position_);
    }
    if (!frame) return frame.error();
    if (!frame->good()) return reject(*frame, frame->what);
    if (frame->header.base_offset != expected_ || (is_unstable() && !frame_.copy_body(*frame)))
      return reject(*frame, "its offsets do not continue those of the frame before it");
    if (frame_.next < expected_) {
      skip_to(expected_);
      if (at_limit()) return {};
    }
    if (!segment_.is_growing() || frame->state == FrameState::sealed)
      return enter_complete(*frame, verbatim);
    if (frame_.next >= expected_ + frame->count)
      return reject(*frame, "records are missing from an open frame");
    from_index_ = false;
    frame_.enter_growing(*frame);
    return {};
  }

  // Whether a header from read_unverified() is that of the expected records.
  bool is_usual(const Result<Frame>& frame) const noexcept {
    return frame && frame->header_valid && frame->header.base_offset == expected_ &&
           !frame->header.is_control();
  }

  bool is_unstable() const noexcept { return expected_ >= stable_end_; }

  Result<void> enter_complete(const Frame& frame, std::optional<CodecId> verbatim) {
    if (frame.hole_bytes != 0 && frame_.next < parse_gap(frame).value_or(GapBody()).next_offset)
      return Error(Errc::offset_out_of_range,
                   "offset " + std::to_string(frame_.next) +
                       " was trimmed; seek to an offset that the log holds");
    go_past(frame);
    if (frame.header.is_control()) {
      if (const auto gap = parse_gap(frame)) {
        expected_ = gap->next_offset;
        skip_to(expected_);
      } else if (control_kind(frame) == ControlKind::segment_end) {
        position_ = end_;
      }
      return {};
    }
    if (frame_.next >= expected_) return {};
    const auto entered = frame_.enter(frame, name(), verbatim);
    // The file may have turned to zeros since the frame was verified.
    if (frame.header.is_compressed() && segment_.faulted()) frame_.forget_unpacked();
    return entered.has_value() ? Result<void>() : fail_frame(entered.error());
  }

  // Like enter_frame(), but verifies as little as it can. Leaves every unusual case to that.
  Result<void> enter_frame_after_seek() {
    if (position_ >= end_ || is_unstable()) return enter_frame();
    auto frame = frames().read_unverified(position_);
    if (!is_usual(frame) || frame_.next < expected_) return enter_frame();
    if (frame_.next >= frame->end_offset()) {
      go_past(*frame);
      return {};
    }
    // A reader that continues is scanning, for which whole frames are faster.
    const std::uint32_t wanted = std::exchange(slice_records_, 0);
    // Seeks that stay in one small frame share a verified copy.
    const bool stays = sought_.position == position_ && frame->count > 1 &&
                       frame->body.size() < BlockSums::body_bytes_min;
    sought_ = {position_, expected_, frame->end_offset()};
    if (frame_.has_unpacked(*frame) || (stays && frame_.copy_body_once(*frame))) {
      frame->state = FrameState::sealed;
      return enter_complete(*frame, std::nullopt);
    }
    if (!FrameSlice::is_possible(*frame) || wanted > frame->count / 2) return enter_frame();
    BlockSums& known = *segment_.file()->block_sums;
    if (frame_.enter_slice(*frame, known, wanted)) {
      slice_records_ = wanted * slice_growth;
      go_past(*frame);
      return {};
    }
    ThreadBuffer<std::vector<std::uint64_t>> sums;
    BlockSums::compute(*frame, *sums);
    VARVE_TRY(enter_frame());
    if (frame_.entered() && frame_.body_check() == frame->header.body_check)
      known.store(*frame, *sums);
    return {};
  }

  // Moves to the frame's next record. Returns false if there is none below the limit.
  Result<bool> take_record() {
    do {
      if (frame_.exhausted()) {
        VARVE_TRY(finish_frame());
        return false;
      }
      if (frame_.offset() >= limit_) {
        skip_to(limit_);
        return false;
      }
      if (!frame_.decode()) return fail_frame(frame_.malformed(name()));
      VARVE_TRY(check_file());
    } while (frame_.record.offset.value < frame_.next);
    frame_.next = frame_.record.offset.value + 1;
    return true;
  }

  Result<void> take_records() {
    batch_.clear();
    const std::uint64_t from = frame_.next;
    do {
      const auto taken = take_record();
      if (!taken.has_value()) {
        if (batch_.empty()) return taken.error();
        // Return the records before the malformed one. The next call reaches it again.
        leave();
        auto readable = check_file();
        frame_.next = readable ? batch_.back().offset.value + 1 : from;
        return readable;
      }
      if (!*taken) break;
      batch_.push_back(frame_.record);
    } while (!frame_.exhausted());
    return {};
  }

  Result<void> finish_frame() {
    VARVE_TRY(check_file());
    if (frame_.is_growing()) {
      VARVE_TRY_ASSIGN(const bool grown, frame_.grow(source_));
      if (!grown) rewind_frame();
    } else if (frame_.is_sliced()) {
      rewind_frame();
    } else {
      frame_.leave();
    }
    return {};
  }

  // Moves past lost records. After other errors, such as a missing key, the frame is still next.
  Error fail_frame(const Error& error) {
    const auto& lost = facts_of(error).damaged;
    if (!lost) {
      rewind_frame();
      return error;
    }
    if (segment_.faulted()) return unreadable_file();
    frame_.next = std::max(frame_.next, lost->end.value);
    return error;
  }

  Result<void> pass_end() {
    leave();
    if (expected_ < known_end())
      return lose("records are missing at its end", position_, known_end());
    if (!segment_.is_growing()) skip_to(known_end());
    return {};
  }

  // Handles a frame that is not the expected one.
  Result<void> reject(const Frame& frame, const char* what) {
    VARVE_TRY(check_file());  // a failed disk reads as zeros, which is not damage
    const bool is_expected = frame.header_valid && frame.header.base_offset == expected_;
    if (from_index_ && !is_expected) {  // the index is only a hint
      go_to_start();
      return {};
    }
    if (!is_unstable()) return pass_damage(frame, what);
    invalidate();
    return Error(Errc::offset_out_of_range,
                 "offset " + std::to_string(frame_.next) +
                     " was overwritten by a new leader; continue from high_watermark()");
  }

  // Moves to the next frame with a valid header, or else to the segment's end.
  Result<void> pass_damage(const Frame& frame, const char* what) {
    Position resume = end_;
    std::uint64_t resume_offset = known_end();
    if (frame.header_valid && frame.header.base_offset == expected_) {  // only the body is damaged
      resume = frame.end();
      resume_offset = frame.end_offset();
    } else {
      const bool follows_gap = frame.good() && frame.header.base_offset > expected_;
      const Position from = follows_gap ? position_ : position_ + frame_alignment;
      VARVE_TRY_ASSIGN(const auto found, frames().probe(from, end_));
      if (found && found->header.base_offset >= expected_ &&
          found->header.base_offset <= known_end()) {
        resume = found->position;
        resume_offset = found->header.base_offset;
      }
    }
    if (frame.state == FrameState::blank) what = "zeros where a frame should be";
    Result<void> passed;
    if (resume_offset > frame_.next) passed = lose(what, resume, resume_offset);
    go_to(resume, resume_offset);
    if (resume == end_) leave();
    return passed;
  }

  // Reports the damage from position_ to `resume`, and skips its offsets.
  Error lose(const char* what, Position resume, std::uint64_t resume_offset) {
    std::string text = name() + " at " + std::to_string(position_.value) + ": " + what;
    if (resume > position_) text += ", " + std::to_string(resume - position_) + " bytes unreadable";
    const std::uint64_t first = std::max(frame_.next, expected_);
    frame_.next = std::max(frame_.next, resume_offset);
    return lost_records(std::move(text), first, resume_offset);
  }

  static constexpr std::uint32_t slice_growth = 8;

  FrameCursor frame_;
  std::uint64_t limit_ = 0;
  std::uint64_t stable_end_ = 0;

  bool positioned_ = false;
  bool from_index_ = false;          // no frame has confirmed the position yet
  std::uint32_t slice_records_ = 1;  // how many records of a large frame to verify next; 0: all
  Position position_{};              // of the next frame
  std::uint64_t expected_ = 0;       // its base offset

  // The frame at which the last seek ended. Like an entry of the index, it is only a hint.
  struct {
    Position position{};
    std::uint64_t base_offset = 0;
    std::uint64_t end_offset = 0;
  } sought_;

  Segment segment_;
  Position end_{};
  MappedSource source_;
  std::optional<std::uint64_t> version_;  // set if segment_ is open
  std::optional<std::uint64_t> sized_version_;
  Position growing_size_{};

  std::vector<RecordView> batch_;
};

}  // namespace varve::inline v0::detail
