// Copies a sealed segment, and encrypts the frames of one key again. Batches keep their bounds,
// their compression and their times, so no codec is needed.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "varve/detail/compaction/compactor.hpp"
#include "varve/detail/keys/key_scan.hpp"
#include "varve/detail/segment/segment_rewriter.hpp"

namespace varve::inline v0::detail {

// The log has a cipher. The file, under compact_name(), stays even if this fails.
inline Result<Rewritten> reencrypt_segment(LogCore& core, const SegmentMeta& meta,
                                           std::uint32_t key_id) {
  const Cipher& cipher = *core.options.cipher;
  const Codecs codecs = core.options.codecs;
  VARVE_TRY_ASSIGN(const Segment from, Segment::open_without_index(*core.storage, meta, core.log));
  VARVE_TRY_ASSIGN(const auto file,
                   core.storage->open(compact_name({meta.base_offset}), OpenMode::create));
  const SegmentHeader header =
      compacted_header(core.log, core.options, from.file()->header.created_ms);
  Rewritten made{meta, {meta}, std::make_unique<GrowingIndex>(core.options.index_interval_bytes)};
  SegmentOutput output(*file, header, made.index.get());
  const SegmentFrames frames = from.frames();
  std::vector<std::byte> decrypted, buffer;
  for (SegmentWalk walk = frames.walk(); walk.state().position.value < meta.end_position;) {
    if (core.closed.load()) return Errc::closed;
    if (core.compaction_suspended.load()) return suspended_for_image();
    VARVE_TRY_ASSIGN(const Frame frame, take_intact_frame(walk, *from.file()));
    Bytes body = frame.state == FrameState::open ? sealed_body(frame, buffer) : frame.body;
    const auto key = is_encrypted(frame, codecs) ? key_name_of_body(cipher, body) : std::nullopt;
    if (key && key->id == key_id) {
      VARVE_TRY_ASSIGN(const Frame plain,
                       decrypt_frame(frame, from.file()->name, codecs, &cipher, decrypted));
      VARVE_TRY_ASSIGN(body, encrypt_body(cipher, plain.body, buffer));
    }
    // That field holds the span of a compacted frame. A segment_begin keeps its position, so what
    // it proves stays true.
    const bool keeps_lag = frame.header.is_compacted() || parse_begin(frame);
    VARVE_TRY(output.append(FrameFields::like(frame.header, frame.header.flags), body, frame.count,
                            keeps_lag ? frame.header.sync_lag : sync_lag_unknown,
                            walk.state().newest_ms));
  }
  if (from.file()->mapping->faulted())
    return Error(std::make_error_code(std::errc::io_error), meta.name() + ": cannot be read");
  VARVE_TRY(output.finish());
  made.meta.id = header.id;
  made.meta.end_position = static_cast<std::uint32_t>(output.position().value);
  made.meta.replaced =
      Replaced{meta.next_position() - meta.base_position, meta.named_id(), meta.named_end()};
  return made;
}

}  // namespace varve::inline v0::detail
