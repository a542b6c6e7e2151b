// The records of a verified frame in varve's own encoding, however the frame stores them. The one
// place that knows how a compressed body is laid out:
//
//   0 u8 codec, 0: none   1 u8[3] zero   4 u32 size of the native body   8 i64 time that the records' times count from (ms)
//  16 i64 greatest timestamp of the records (ms)   24 what the codec made of the native body
//
// Offsets, counts and times are known without the codec, so recovery and indexes need none. Without
// a codec the native body stands there as it is: that of a replicated batch, whose records' times
// must not depend on when which replica stores it.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "varve/batch_view.hpp"
#include "varve/compression.hpp"
#include "varve/detail/base/decompress.hpp"
#include "varve/detail/base/endian.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/store/codec.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/detail/store/frame_reader.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

using Codecs = std::span<const std::shared_ptr<const Codec>>;

inline constexpr std::uint32_t compressed_prefix_bytes = 24;

struct CompressedPrefix {
  std::optional<CodecId> codec{};  // nullopt: stored as it is
  std::uint32_t native_bytes = 0;  // of the body before it was compressed
  std::int64_t base_time_ms = 0;
  std::int64_t newest_ms = 0;
};

inline void store_compressed_prefix(std::byte* at, const CompressedPrefix& prefix) noexcept {
  store_le(at, prefix.codec ? std::uint32_t{static_cast<std::uint8_t>(*prefix.codec)} : 0u);
  store_le(at + 4, prefix.native_bytes);
  store_le(at + 8, prefix.base_time_ms);
  store_le(at + 16, prefix.newest_ms);
}

// Nullopt if that cannot be the body of a compressed frame of `count` records.
inline std::optional<CompressedPrefix> parse_compressed_prefix(Bytes body,
                                                               std::uint32_t count) noexcept {
  if (body.size() < compressed_prefix_bytes) return std::nullopt;
  const std::byte* at = body.data();
  const auto codec = load_le<std::uint32_t>(at);
  if (codec > 0xFF) return std::nullopt;
  CompressedPrefix prefix;
  if (codec != 0) prefix.codec = static_cast<CodecId>(codec);
  prefix.native_bytes = load_le<std::uint32_t>(at + 4);
  if (codec == 0 && prefix.native_bytes != body.size() - compressed_prefix_bytes)
    return std::nullopt;
  prefix.base_time_ms = load_le<std::int64_t>(at + 8);
  prefix.newest_ms = load_le<std::int64_t>(at + 16);
  // A record has at least a byte, and its entry in the table.
  if (prefix.native_bytes > segment_bytes_limit || count == 0 ||
      count > prefix.native_bytes / (table_width(prefix.native_bytes) + 1u))
    return std::nullopt;
  return prefix;
}

// Returns a verified frame as an encoded batch, or nullopt if it has no codec or has lost records.
inline std::optional<BatchView> encoded_batch(const Frame& frame) noexcept {
  const FrameHeader& header = frame.header;
  if (header.flags != flag_compressed || frame.state != FrameState::sealed) return std::nullopt;
  const auto prefix = parse_compressed_prefix(frame.body, frame.count);
  if (!prefix || !prefix->codec) return std::nullopt;
  const auto time = [](std::int64_t ms) { return Timestamp(std::chrono::milliseconds(ms)); };
  return BatchView{
      {{header.base_offset}, {frame.end_offset()}},
      {header.epoch},
      time(header.append_time_ms),
      EncodedBatch{*prefix->codec, frame.count, prefix->native_bytes, time(prefix->base_time_ms),
                   time(prefix->newest_ms), frame.body.subspan(compressed_prefix_bytes)}};
}

inline const Codec* find_codec(Codecs codecs, CodecId id) noexcept {
  const auto found =
      std::find_if(codecs.begin(), codecs.end(), [&](const auto& one) { return one->id() == id; });
  return found == codecs.end() ? nullptr : found->get();
}

// The same as encoded_batch(), but also for a frame that a BatchCompactor has rewritten.
inline std::optional<BatchView> verbatim_batch(const Frame& frame, Codecs codecs) noexcept {
  if (!frame.header.is_compacted()) return encoded_batch(frame);
  Frame whole = frame;
  whole.header.flags &= flag_compressed;
  auto batch = encoded_batch(whole);
  const Codec* codec = batch ? find_codec(codecs, batch->encoded->codec) : nullptr;
  if (codec == nullptr || !codec->encodes_gaps()) return std::nullopt;
  batch->offsets.end = {frame.end_offset()};
  return batch;
}

// Refuses a codec that cannot compress, and a level that the codec does not have.
inline Result<void> check_level(const Compression& compression) {
  if (compression.codec && !compression.codec->can_compress())
    return Error(Errc::invalid_argument,
                 "Compression::codec only decodes; list it in Options::codecs instead");
  if (!compression.codec || !compression.level) return {};
  const Codec::Levels levels = compression.codec->levels();
  if (*compression.level >= levels.min && *compression.level <= levels.max) return {};
  return Error(Errc::invalid_argument,
               "Compression::level is " + std::to_string(*compression.level) + ", but " +
                   std::string(to_text(compression.codec->id())) + " has levels " +
                   std::to_string(levels.min) + " to " + std::to_string(levels.max));
}

struct NativeBody {
  Bytes bytes{};                  // records and table; of an open frame, the records
  std::int64_t base_time_ms = 0;  // what the records' times count from
};

// Decompresses the body of a compressed frame into `scratch`, which only ever grows.
inline Result<NativeBody> decompress_body(const Frame& frame, const std::string& file,
                                          Codecs codecs, std::vector<std::byte>& scratch) {
  const auto told = [&](std::string what) {
    return file + " at " + std::to_string(frame.position.value) + ": " + std::move(what);
  };
  const auto prefix = parse_compressed_prefix(frame.body, frame.count);
  if (!prefix) return Error(Errc::corrupt, told("the frame's compressed body is malformed"));
  const Bytes stored = frame.body.subspan(compressed_prefix_bytes);
  if (!prefix->codec) return NativeBody{stored, prefix->base_time_ms};
  const Codec* codec = find_codec(codecs, *prefix->codec);
  if (codec == nullptr) {
    return Error(Errc::unsupported_format,
                 told("offsets [" + std::to_string(frame.header.base_offset) + ", " +
                      std::to_string(frame.end_offset()) + ") are compressed with " +
                      std::string(to_text(*prefix->codec)) + " (codec " +
                      std::to_string(static_cast<unsigned>(*prefix->codec)) +
                      "), which is not among Options::codecs; add the codec and reopen the log"));
  }
  // The frame may be forged, so a size that is out of proportion is not allocated at once.
  const std::size_t plausible =
      std::max({std::size_t{4} << 20, 1024 * stored.size(), scratch.size()});
  const auto size = decompress_up_to(*codec, stored, plausible, prefix->native_bytes, scratch);
  if (!size.has_value() && size.error() != Errc::corrupt) return size.error();
  if (!size.has_value() || *size != std::optional<std::size_t>(prefix->native_bytes))
    return Error(Errc::corrupt, told("the frame's records cannot be decompressed"));
  return NativeBody{Bytes(scratch).first(prefix->native_bytes), prefix->base_time_ms};
}

// The records of a verified frame, which is not a control frame. They are in `scratch` if the frame
// is compressed, else where the frame is. `file` names it in errors: Errc::corrupt,
// Errc::unsupported_format for want of the codec, or what the codec met.
inline Result<NativeBody> native_body(const Frame& frame, const std::string& file, Codecs codecs,
                                      std::vector<std::byte>& scratch) {
  if (frame.header.is_compressed()) [[unlikely]]
    return decompress_body(frame, file, codecs, scratch);
  return NativeBody{frame.body, frame.header.append_time_ms};
}

}  // namespace varve::inline v0::detail
