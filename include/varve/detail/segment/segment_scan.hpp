// SegmentScan: everything that can be learnt of a segment from its bytes alone. Recovery,
// verification and salvage decide by it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/index/index.hpp"
#include "varve/detail/segment/control_frame.hpp"
#include "varve/detail/segment/segment_file.hpp"
#include "varve/detail/segment/segment_walk.hpp"
#include "varve/detail/store/encrypted_body.hpp"
#include "varve/detail/store/native_body.hpp"
#include "varve/observer.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

// Frames that hold compressed records.
struct CompressedFrames {
  std::uint64_t frames = 0;
  std::uint64_t bytes = 0;         // of their bodies
  std::uint64_t native_bytes = 0;  // what those were before they were compressed
  bool any_encrypted = false;

  // Counts a good frame.
  void add(const Frame& frame) noexcept {
    if (!frame.header.is_compressed()) return;
    const auto prefix = parse_compressed_prefix(frame.body, frame.count);
    any_encrypted = any_encrypted || is_encrypted(frame, {});
    if (!prefix || !prefix->codec) return;  // the place of one, or none
    ++frames;
    bytes += frame.body.size();
    native_bytes += prefix->native_bytes;
  }
};

struct SegmentScan {
  // The unbroken run of frames from the start.
  SegmentState end{};                // after its last frame
  bool ended = false;                // that was a segment_end
  std::optional<BeginBody> begin{};  // from its first frame, if that is intact
  std::uint64_t first_sequence = 0;  // what the first frame was expected to have, or had
  std::uint32_t epoch = 0;           // the greatest of any valid frame
  std::uint64_t frames = 0;
  std::uint64_t records = 0;        // that were verified
  bool skimmed = false;             // some were not, so the greatest timestamps are unknown
  std::uint64_t skipped_bytes = 0;  // see ScanOptions::skip_to
  CompressedFrames compressed{};    // of all that are good, after damage too
  bool open_frame = false;          // its last frame was left open
  SegmentState before_open{};       // where that starts
  std::string what{};               // what stands after it, if that is not blank

  std::uint64_t trimmed_below = 0;  // the offset after its hole, if it has one

  // What comes after it.
  SegmentState far_end{};  // after the last frame of all whose header is valid
  bool far_ended = false;
  std::uint64_t frames_after = 0;
  std::uint64_t records_after = 0;
  // Up to the last one that is not zero. In a reused file: as far as its own frames are known to reach.
  std::uint64_t bytes_after = 0;
  std::vector<Damage> broken{};  // between valid frames, with the offsets missing there
  std::optional<std::uint64_t> first_base_after{};  // base offset of the first valid frame there

  // Up to where the frames prove the log to have been durable: see durable_proof().
  std::optional<std::int64_t> proof{};

  bool torn() const noexcept { return bytes_after > 0; }
};

// What a scan is asked to do besides.
struct ScanOptions {
  bool trust_start = true;  // whether `start` says what the first frame must say
  // Sealed: where the segment ends; nothing after it counts.
  std::uint64_t stop = ~std::uint64_t{0};
  bool adopt_sequence = false;  // the first frame says what its sequence number is
  bool live = false;        // a writer may be at work: look twice before calling anything broken
  bool has_writer = false;  // one is known to run, so an open frame is the end of the file
  // From here on only the headers of the unbroken run are verified; see SegmentWalk::skim().
  Position skim_from{~std::uint64_t{0}};
  std::optional<SegmentState> skip_to{};  // where the unbroken run continues after its first frame
  GrowingIndex* index = nullptr;          // gets the frames of the unbroken run
  bool index_after = false;               // and those after it
  std::function<bool(const Frame&)>
      visit{};  // called with every frame, good or bad; false: stop here
  std::function<void(std::uint64_t)> done{};  // called now and then with the position reached
};

// Scans a segment's bytes from `start` to `size`. Errors are I/O errors and unknown formats only.
Result<SegmentScan> scan_segment(ByteSource& source, const SegmentFile& file, std::uint64_t size,
                                 const SegmentState& start, const ScanOptions& options = {});

class Scanner {
 public:
  Scanner(ByteSource& source, const SegmentFile& file, std::uint64_t size,
          const SegmentState& start, const ScanOptions& options)
      : source_(source),
        file_(file),
        limit_{std::min(size, options.stop)},
        options_(options),
        walk_(FrameReader(source, file.header.salt), start) {}

  Result<SegmentScan> run() {
    if (options_.adopt_sequence) VARVE_TRY(adopt_sequence());
    scan_.first_sequence = walk_.state().next_sequence;
    for (int looks = options_.live ? 3 : 1;; --looks) {
      if (options_.trust_start) VARVE_TRY(unbroken_run());
      scan_.end = scan_.far_end = walk_.state();
      scan_.ended = scan_.far_ended = walk_.ended();
      if (stopped_ || walk_.ended()) break;
      VARVE_TRY_ASSIGN(const bool outgrown, outgrew_limit());
      if (outgrown) {
        scan_.what.clear();
        break;
      }
      const Checkpoint after = open_ ? *open_ : Checkpoint{walk_, scan_};
      VARVE_TRY(look_beyond());
      if (looks == 1 || stopped_ || !scan_.torn()) break;
      // What was being written when the walk came by may be complete by now.
      walk_ = after.walk;
      VARVE_TRY_ASSIGN(const Frame again, walk_.read());
      if (!again.good() || is_empty_tail(again)) break;
      if (open_ && again.state == FrameState::open && again.count == open_count_) break;
      scan_ = after.scan;
      bad_.reset();
      open_.reset();
      empty_tail_ = false;
    }
    return std::move(scan_);
  }

 private:
  Result<void> adopt_sequence() {
    VARVE_TRY_ASSIGN(const Frame first, walk_.frames().read(walk_.state().position));
    if (first.state != FrameState::sealed) return {};
    SegmentState state = walk_.state();
    state.next_sequence = first.header.sequence;
    walk_ = SegmentWalk(walk_.frames(), state);
    return {};
  }

  // Returns whether it has passed a frame.
  Result<bool> skim_frame() {
    if (walk_.state().position < options_.skim_from) return false;
    VARVE_TRY_ASSIGN(const auto frame, walk_.skim());
    if (!frame) return false;
    note_proof(*frame);
    add_to_index(*frame);
    walk_.accept(*frame);
    ++scan_.frames;
    scan_.skimmed = true;
    scan_.open_frame = false;
    open_.reset();
    return true;
  }

  Result<void> unbroken_run() {
    while (walk_.state().position < limit_ && !walk_.ended()) {
      VARVE_TRY_ASSIGN(const bool skimmed, skim_frame());
      if (skimmed) continue;
      VARVE_TRY_ASSIGN(const Frame frame, walk_.read());
      note_proof(frame);
      if (!frame.good()) {
        if (frame.state == FrameState::bad) scan_.what = frame.what;
        bad_ = frame;
        return {};
      }
      if (is_empty_tail(frame)) {
        empty_tail_ = true;
        visit(frame);
        return {};
      }
      if (scan_.frames == 0) scan_.begin = parse_begin(frame);
      add_to_index(frame);
      scan_.before_open = walk_.state();
      open_.reset();
      if (options_.live && !options_.visit && frame.state == FrameState::open) {
        open_.emplace(Checkpoint{walk_, scan_});
        open_count_ = frame.count;
      }
      walk_.accept(frame);
      ++scan_.frames;
      scan_.records += frame.count;
      scan_.compressed.add(frame);
      scan_.open_frame = frame.state == FrameState::open;
      if (!visit(frame)) return {};
      if (options_.skip_to && scan_.frames == 1 && !scan_.open_frame) {
        scan_.skipped_bytes = options_.skip_to->position - walk_.state().position;
        scan_.skimmed = true;
        walk_ = SegmentWalk(walk_.frames(), *options_.skip_to);
      }
    }
    return {};
  }

  // Whether the walk stopped at a frame that goes beyond what was the file's end, and the file has
  // become longer since: the writer's next frame is no damage, but the end of what can be seen.
  Result<bool> outgrew_limit() const {
    if (!options_.live || !bad_ || limit_.value == options_.stop) return false;
    const Position at = bad_->position;
    const bool valid = walk_.frames().valid_header(bad_->header, at) ||
                       walk_.frames().valid_open_header(bad_->header, at);
    if (at + frame_header_bytes <= limit_ && (!valid || bad_->end() <= limit_)) return false;
    VARVE_TRY_ASSIGN(const std::uint64_t size, file_.file->size());
    return size > limit_.value;
  }

  // Whatever comes after the unbroken run: islands of valid frames, and what lies between.
  Result<void> look_beyond() {
    const Position from = walk_.state().position;
    const bool is_reused = file_.header.is_reused();
    if (options_.has_writer && (empty_tail_ || scan_.open_frame)) return {};
    if (is_reused) {
      scan_.bytes_after = unfinished_bytes();
    } else {
      const Position blank_from = empty_tail_ ? from + frame_header_bytes : from;
      VARVE_TRY_ASSIGN(const Position used, last_used(blank_from));
      if (used <= blank_from) return {};
      scan_.bytes_after = used - from;
    }
    const std::uint64_t least_offset = is_reused ? walk_.state().next_offset : 0;

    Position gap_begin = from;
    std::uint64_t expected = walk_.state().next_offset;
    Position next = options_.trust_start ? from + frame_alignment : from;
    if (bad_ && bad_->header_valid) {  // only its body is damaged: nothing to look for
      next = from;
    }
    for (;;) {
      VARVE_TRY_ASSIGN(const auto found, walk_.frames().probe(next, limit_));
      if (!found) break;
      // Among thousands of old headers, one may match its 32-bit checksum by chance.
      if (found->header.base_offset < least_offset) {
        next = found->position + frame_alignment;
        continue;
      }
      if (!scan_.first_base_after) scan_.first_base_after = found->header.base_offset;
      if (found->position > gap_begin || found->header.base_offset > expected)
        add_damage(gap_begin, found->position, expected, found->header.base_offset, scan_.what);
      VARVE_TRY(island(*found));
      if (is_reused)
        scan_.bytes_after =
            std::max(walk_.state().position, found->position + frame_header_bytes) - from;
      if (stopped_) return {};
      gap_begin = next = walk_.state().position;
      expected = walk_.state().next_offset;
      if (!moved_) next = next + frame_alignment;
    }
    return {};
  }

  // In a reused file only the writer's open frame tells a proper end from an incomplete write.
  std::uint64_t unfinished_bytes() const noexcept {
    if (!bad_ || bad_->state == FrameState::blank || scan_.open_frame) return 0;
    const Position end = bad_->header_valid ? bad_->end() : bad_->position + frame_header_bytes;
    return std::min(end, limit_) - bad_->position;
  }

  // Walks on from a frame that was found after damage.
  Result<void> island(const Frame& found) {
    const Position before = found.position;
    walk_.resume_at(found);
    if (found.state == FrameState::bad) {
      note_proof(found);
      const Position end = std::min(found.end(), limit_);
      add_damage(found.position, end, found.header.base_offset, found.end_offset(), found.what);
      if (!visit(found)) return {};
      SegmentState state = walk_.state();
      // The size of an open frame is not covered by what was found valid of it.
      state.position = found.header_valid ? end : found.position + frame_header_bytes;
      state.next_offset = found.end_offset();
      const bool numbered = !found.header.is_control() || found.header.is_entry();
      state.next_sequence = found.header.sequence + (numbered ? 1 : 0);
      if (found.header_valid) state.append_time_ms = found.header.append_time_ms;
      walk_ = SegmentWalk(walk_.frames(), state);
      if (found.header_valid) scan_.far_end = state;
    }
    while (walk_.state().position < limit_ && !walk_.ended()) {
      VARVE_TRY_ASSIGN(const Frame frame, walk_.read());
      note_proof(frame);
      if (!frame.good()) break;
      if (is_empty_tail(frame)) {  // where the log went on
        scan_.far_end = walk_.state();
        // No frame after the damage tells the time, but that of the next must not go back.
        scan_.far_end.append_time_ms = frame.header.append_time_ms;
        break;
      }
      if (frame.position == Position{segment_header_bytes}) scan_.begin = parse_begin(frame);
      if (options_.index_after) add_to_index(frame);
      walk_.accept(frame);
      ++scan_.frames_after;
      scan_.records_after += frame.count;
      scan_.compressed.add(frame);
      scan_.far_end = walk_.state();
      scan_.far_ended = walk_.ended();
      if (!visit(frame)) return {};
    }
    moved_ = walk_.state().position > before;
    return {};
  }

  // How far the scan had come at some place.
  struct Checkpoint {
    SegmentWalk walk;
    SegmentScan scan;
  };

  // The place of the next frame, not a frame yet.
  static bool is_empty_tail(const Frame& frame) noexcept {
    return frame.state == FrameState::open && frame.count == 0;
  }

  void note_proof(const Frame& frame) {
    if (frame.good()) scan_.epoch = std::max(scan_.epoch, frame.header.epoch);
    if (frame.good() && frame.hole_bytes != 0)
      scan_.trimmed_below = parse_gap(frame).value_or(GapBody()).next_offset;
    constexpr std::uint64_t step = 8u << 20;
    if (options_.done && frame.position.value >= reported_ + step) {
      reported_ = frame.position.value;
      options_.done(reported_);
    }
    std::optional<std::int64_t> proof;
    if (frame.state == FrameState::sealed || frame.header_valid)
      proof = durable_proof(frame.header.proven_lag(), frame.position);
    else if (frame.state != FrameState::blank)
      proof = durable_proof_of_open(frame.header.body_check, walk_.frames().salt(), frame.position);
    if (proof && (!scan_.proof || *proof > *scan_.proof)) scan_.proof = proof;
  }

  void add_to_index(const Frame& frame) {
    if (options_.index == nullptr || frame.header.is_control()) return;
    options_.index->add({frame.header.base_offset, frame.position.value, walk_.state().newest_ms});
  }

  void add_damage(Position begin, Position end, std::uint64_t first, std::uint64_t last,
                  const std::string& what) {
    scan_.broken.push_back({file_.name, begin, end, {{first}, {std::max(first, last)}}, what});
  }

  bool visit(const Frame& frame) {
    if (options_.visit && !options_.visit(frame)) stopped_ = true;
    return !stopped_;
  }

  // After the last byte that is not zero, or `from` if all are.
  Result<Position> last_used(Position from) {
    constexpr std::uint64_t chunk = 256u << 10;
    Position used = from;
    for (Position at = from; at < limit_;) {
      VARVE_TRY_ASSIGN(Bytes bytes, source_.at(at, std::min(chunk, limit_ - at)));
      bytes = bytes.first(
          static_cast<std::size_t>(std::min<std::uint64_t>({bytes.size(), chunk, limit_ - at})));
      if (bytes.empty()) break;
      if (!all_zero(bytes)) {
        std::size_t end = bytes.size();
        // A writer that truncates the log may have zeroed the mapped bytes by now.
        while (end > 0 && bytes[end - 1] == std::byte{0}) --end;
        if (end > 0) used = at + end;
      }
      at = at + bytes.size();
    }
    return used;
  }

  ByteSource& source_;
  const SegmentFile& file_;
  Position limit_;
  const ScanOptions& options_;
  SegmentWalk walk_;
  SegmentScan scan_{};
  std::optional<Frame> bad_{};
  std::optional<Checkpoint> open_{};  // live: before an open frame that records were taken from
  std::uint32_t open_count_ = 0;      // how many
  bool empty_tail_ = false;
  bool moved_ = true;
  bool stopped_ = false;
  std::uint64_t reported_ = 0;
};

inline Result<SegmentScan> scan_segment(ByteSource& source, const SegmentFile& file,
                                        std::uint64_t size, const SegmentState& start,
                                        const ScanOptions& options) {
  // In memory storage, a writer stores at the same addresses. Checksums validate what is read.
  std::optional<UnseenAccesses> unseen;
  if (options.live) unseen.emplace();
  return Scanner(source, file, size, start, options).run();
}

}  // namespace varve::inline v0::detail
