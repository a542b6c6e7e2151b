// FrameReader: reads the frame at a position and tells whether it is whole, open, blank or bad.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>

#include "varve/detail/base/try.hpp"
#include "varve/detail/store/byte_source.hpp"
#include "varve/detail/store/codec.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

enum class FrameState : std::uint8_t {
  blank,   // zeros: nothing was ever written here
  sealed,  // complete and verified
  open,    // being filled, or left so by a crash; what it holds is verified
  bad,     // anything else
};

// A frame as found at a position.
struct Frame {
  FrameState state = FrameState::bad;
  Position position{};
  FrameHeader header{};          // of a bad frame: whatever stands there
  Bytes body{};                  // sealed: as it is stored (see native_body.hpp); open: the records
  std::uint32_t count = 0;       // of records
  std::uint32_t hole_bytes = 0;  // of a gap: trimmed bytes after it, which must not be read
  std::uint64_t running = 0;     // open: the running check
  bool header_valid = false;     // of a bad frame: the header can be trusted, the body is damaged
  const char* what = "";         // of a bad frame: what is wrong with it

  Position end() const noexcept { return position + header.frame_bytes() + hole_bytes; }

  // After the last offset that it covers. Needs the header only.
  std::uint64_t end_offset() const noexcept {
    return header.base_offset + (header.is_compacted() ? header.sync_lag : count);
  }
  bool good() const noexcept { return state == FrameState::sealed || state == FrameState::open; }
};

inline bool all_zero(Bytes bytes) noexcept {
  return bytes.empty() || (bytes[0] == std::byte{0} &&
                           std::memcmp(bytes.data(), bytes.data() + 1, bytes.size() - 1) == 0);
}

// Of a control frame.
inline bool is_hole_body(Bytes body) noexcept {
  return body.size() == hole_body_bytes &&
         load_le<std::uint32_t>(body.data()) == static_cast<std::uint32_t>(ControlKind::gap);
}

// Up to where some sealed or open frame proves that its segment was durable when it was written:
// bytes from the segment's start, negative if that lies in a segment before it.
inline std::optional<std::int64_t> durable_proof(std::uint32_t sync_lag, Position frame) noexcept {
  if (sync_lag == sync_lag_unknown) return std::nullopt;
  return static_cast<std::int64_t>(frame.value) - std::int64_t{sync_lag} * sync_lag_unit;
}

// The proof in the durability word that stands at a frame's place, if it is one.
inline std::optional<std::int64_t> durable_proof_of_open(std::uint64_t word, std::uint64_t salt,
                                                         Position frame) noexcept {
  if (word != durability_word(low32(word), salt, frame)) return std::nullopt;
  return durable_proof(low32(word), frame);
}

// Counts the records in the body of an open frame, taking each into the running check; nullopt:
// they are no whole records.
inline std::optional<std::uint32_t> walk_open_records(Bytes body, std::uint64_t& running) noexcept {
  std::uint32_t count = 0;
  while (!body.empty()) {
    const Bytes before = body;
    if (!skip_record(body, 0)) return std::nullopt;
    running = running_check(running, checksum(before.first(before.size() - body.size())));
    ++count;
  }
  return count;
}

// Reads and verifies the frame at `position` (a multiple of 8), whatever it is. Errors are I/O
// errors.
class FrameReader {
 public:
  FrameReader(ByteSource& source, std::uint64_t salt) : source_(&source), salt_(salt) {}

  std::uint64_t salt() const noexcept { return salt_; }

  Result<Frame> read(Position position) const {
    // Filled where it is returned: a processor stalls when what it just stored in words is copied
    // in larger pieces.
    Result<Frame> frame{Frame()};
    frame->position = position;
    if (auto looked = look_at(*frame); !looked) frame = looked.error();
    return frame;
  }

  // Reads a sealed frame but verifies only its header. `header_valid` says whether there is one,
  // of a known kind and within the file. The state stays bad, for the body must not be trusted.
  Result<Frame> read_unverified(Position position) const {
    Result<Frame> frame{Frame()};
    frame->position = position;
    if (auto looked = look_at_header(*frame); !looked) frame = looked.error();
    return frame;
  }

  // Whether a sealed frame's header is valid, without looking at its body.
  bool valid_header(const FrameHeader& header, Position position) const noexcept {
    return header.magic == frame_magic_sealed &&
           low32(header_hash(header, salt_, position)) == header.check;
  }

  bool valid_open_header(const FrameHeader& header, Position position) const noexcept {
    return header.magic == frame_magic_open &&
           low32(open_header_hash(header, salt_, position)) == header.check;
  }

  // The first frame at or after `from` (and before `limit`) whose header is valid, whatever its
  // body is: what a scan goes on with after damage. Salt and position in the check make a false
  // find as good as impossible.
  Result<std::optional<Frame>> probe(Position from, Position limit) const {
    Position position{align_frame(from.value)};
    while (position + frame_header_bytes <= limit) {
      VARVE_TRY_ASSIGN(Bytes bytes, source_->at(position, std::min(probe_bytes, limit - position)));
      bytes = bytes.first(static_cast<std::size_t>(
          std::min<std::uint64_t>({bytes.size(), probe_bytes, limit - position})));
      if (bytes.size() < frame_header_bytes) break;
      std::uint64_t at = 0;
      for (; at + frame_header_bytes <= bytes.size(); at += frame_alignment) {
        const auto magic = load_le<std::uint16_t>(bytes.data() + at + 4);
        if (magic != frame_magic_sealed && magic != frame_magic_open) continue;
        const FrameHeader header = load_frame_header(bytes.data() + at);
        if (!valid_header(header, position + at) && !valid_open_header(header, position + at))
          continue;
        VARVE_TRY_ASSIGN(Frame found, read(position + at));
        return std::optional<Frame>(found);
      }
      position = position + at;
    }
    return std::optional<Frame>();
  }

 private:
  static constexpr std::uint64_t probe_bytes = 256u << 10;
  static constexpr std::uint64_t usual_bytes = frame_header_bytes + frame_body_target;

  // What is intact but of another version is not damage.
  Result<void> check_known(const Frame& frame) const {
    const FrameHeader& header = frame.header;
    const bool open = header.magic == frame_magic_open;
    if (header.version == format_version && is_known_kind(header.flags) &&
        !(open && header.is_compacted()))
      return {};
    return Error(Errc::unsupported_format,
                 source_->name() + " at " + std::to_string(frame.position.value) +
                     ": a frame of version " + std::to_string(header.version) + " with flags " +
                     std::to_string(header.flags) + "; upgrade varve to read it");
  }

  Result<void> look_at_header(Frame& frame) const {
    VARVE_TRY_ASSIGN(Bytes bytes, source_->at(frame.position, usual_bytes));
    if (bytes.size() < frame_header_bytes) return {};
    frame.header = load_frame_header(bytes.data());
    if (!valid_header(frame.header, frame.position)) return {};
    VARVE_TRY(check_known(frame));
    const std::uint64_t size = frame_header_bytes + std::uint64_t{frame.header.body_bytes};
    if (size > usual_bytes) {
      VARVE_TRY_ASSIGN(bytes, source_->at(frame.position, size));
    }
    if (bytes.size() < size) return {};
    frame.body = bytes.subspan(frame_header_bytes, frame.header.body_bytes);
    frame.count = frame.header.count;
    frame.header_valid = true;
    return {};
  }

  Result<void> look_at(Frame& frame) const {
    VARVE_TRY_ASSIGN(const Bytes bytes, source_->at(frame.position, usual_bytes));
    if (bytes.size() < frame_header_bytes) {
      frame.state = all_zero(bytes) ? FrameState::blank : FrameState::bad;
      frame.what = "the file ends within a frame header";
      return {};
    }
    for (std::size_t at = 0; at < usual_bytes; at += 256)
      for (std::size_t line = 0; line < 256; line += 64)
        __builtin_prefetch(bytes.data() + at + line);
    frame.header = load_frame_header(bytes.data());
    if (frame.header.magic == frame_magic_sealed) return look_at_sealed(frame, bytes);
    if (frame.header.magic == frame_magic_open) return look_at_open(frame);
    std::uint64_t bits = 0;  // word by word, because the writer may be storing this header
    for (std::size_t at = 0; at < frame_header_bytes; at += 8) bits |= load_acquire(&bytes[at]);
    if (bits == 0)
      frame.state = FrameState::blank;
    else
      frame.what = "no frame starts here";
    return {};
  }

  Result<void> look_at_sealed(Frame& frame, Bytes bytes) const {
    const FrameHeader& header = frame.header;
    if (!valid_header(header, frame.position)) {
      frame.what = "the frame header does not match its checksum";
      return {};
    }
    VARVE_TRY(check_known(frame));
    frame.header_valid = true;
    frame.count = header.count;
    const std::uint64_t size = frame_header_bytes + std::uint64_t{header.body_bytes};
    if (size > usual_bytes) {
      VARVE_TRY_ASSIGN(bytes, source_->at(frame.position, size));
    }
    if (bytes.size() < size) {
      frame.what = "the file ends within the frame";
      return {};
    }
    frame.body = bytes.subspan(frame_header_bytes, header.body_bytes);
    if (checksum(frame.body) != header.body_check) {
      frame.what = "the frame body does not match its checksum";
      return {};
    }
    if (header.flags == flag_control && frame.position == hole_gap_at) [[unlikely]]
      return look_at_hole(frame);
    frame.state = FrameState::sealed;
    return {};
  }

  // The gap before a hole looks like any other, but ends where the hole does. So every walk passes
  // the hole, and a copy of the frame's body is a plain gap.
  Result<void> look_at_hole(Frame& frame) const {
    if (is_hole_body(frame.body)) {
      const Position next{load_le<std::uint64_t>(frame.body.data() + gap_body_bytes)};
      frame.what = "the hole after the frame does not end in the segment";
      if (next < hole_begin || next.value % frame_alignment != 0 || high32(next.value) != 0)
        return {};
      VARVE_TRY_ASSIGN(const Bytes last, source_->at({next.value - frame_alignment}, 1));
      if (last.empty()) return {};
      VARVE_TRY_ASSIGN(const Bytes bytes, source_->at(hole_gap_at, hole_begin - hole_gap_at));
      if (bytes.size() < hole_begin - hole_gap_at) return {};
      frame.body = bytes.subspan(frame_header_bytes, gap_body_bytes);
      frame.hole_bytes = low32(next - hole_begin);
      frame.what = "";
    }
    frame.state = FrameState::sealed;
    return {};
  }

  Result<void> look_at_open(Frame& frame) const {
    const FrameHeader& header = frame.header;
    const std::uint64_t hash = open_header_hash(header, salt_, frame.position);
    frame.what = "the open frame does not match its checksum";
    if (low32(hash) != header.check) return {};
    VARVE_TRY(check_known(frame));
    VARVE_TRY_ASSIGN(
        Bytes bytes,
        source_->at(frame.position, frame_header_bytes + std::uint64_t{header.body_bytes}));
    if (bytes.size() < frame_header_bytes + std::uint64_t{header.body_bytes}) return {};
    const Bytes body = bytes.subspan(frame_header_bytes, header.body_bytes);

    frame.running = hash;
    // A frame with flags is written whole; until then nothing is in it.
    if (header.flags != 0 && !body.empty()) return {};
    if (const auto count = walk_open_records(body, frame.running);
        count && high32(frame.running) == header.count) {
      frame.count = *count;
      frame.body = body;
      frame.state = FrameState::open;
      return {};
    }
    // A process that died between the last two stores of sealing left a whole sealed frame behind,
    // but for its first word.
    if (checksum(body) != header.body_check) return {};
    const auto sealed = Body::parse(body, header.count);
    if (!sealed) return {};
    frame.running = hash;
    const auto count = walk_open_records(sealed->records(), frame.running);
    if (!count || *count != header.count) return {};
    frame.count = *count;
    frame.body = sealed->records();
    frame.header.body_check = 0;  // not a durability word
    frame.state = FrameState::open;
    return {};
  }

  ByteSource* source_;
  std::uint64_t salt_;
};

}  // namespace varve::inline v0::detail
