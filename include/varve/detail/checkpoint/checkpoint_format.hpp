// The bytes of a checkpoint file: a header, then blocks that can each be verified alone.
// docs/internals/format.md describes them.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "varve/checkpoint.hpp"
#include "varve/cipher.hpp"
#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/endian.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/segment/segment_file.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/detail/store/format.hpp"

namespace varve::inline v0::detail {

inline constexpr std::uint64_t checkpoint_magic = 0x504B434556524156;  // "VARVECKP"
inline constexpr std::size_t checkpoint_header_bytes = 128;
inline constexpr std::size_t checkpoint_block_header_bytes = 24;
inline constexpr std::uint32_t checkpoint_block_bytes = 64u << 10;
inline constexpr std::uint32_t checkpoint_block_bytes_max = 16u << 20;
inline constexpr std::uint32_t checkpoint_flag_last_block = 1;

// An encrypted state is a series of chunks: a message, padded to Cipher::overhead_bytes_max more
// than its plain text. All but the last have this size.
inline constexpr std::size_t encrypted_chunk_bytes = 64u << 10;
inline constexpr std::uint64_t checkpoint_id_encrypted = std::uint64_t{1} << 63;

constexpr std::uint64_t checkpoint_id(std::uint64_t random, bool encrypted) noexcept {
  return encrypted ? random | checkpoint_id_encrypted : random & ~checkpoint_id_encrypted;
}

// A checkpoint as the manifest lists it.
struct CheckpointMeta {
  std::uint64_t id = 0;  // see checkpoint_id()
  std::uint64_t offset = 0;
  std::uint64_t bytes = 0;  // of the state as it is stored
  std::int64_t time_ms = 0;
  // The log is to start here, as soon as pins and the replicator allow it. At most `offset`.
  std::uint64_t trim_offset = 0;

  std::string name() const { return checkpoint_name({{offset}, id}); }
  bool is_encrypted() const noexcept { return (id & checkpoint_id_encrypted) != 0; }
  CheckpointInfo stored_info() const noexcept {
    return {{offset}, bytes, Timestamp(std::chrono::milliseconds(time_ms))};
  }
  CheckpointInfo info() const noexcept {
    CheckpointInfo plain = stored_info();
    const std::uint64_t chunks = (bytes + encrypted_chunk_bytes - 1) / encrypted_chunk_bytes;
    if (is_encrypted()) plain.bytes -= std::min(bytes, chunks * Cipher::overhead_bytes_max);
    return plain;
  }
  friend bool operator==(const CheckpointMeta&, const CheckpointMeta&) = default;
};

struct CheckpointHeader {
  LogId log{};
  std::uint64_t id = 0;
  std::uint64_t offset = 0;
  std::int64_t time_ms = 0;
  std::uint32_t block_bytes = checkpoint_block_bytes;  // of state, in each block but the last

  // An empty state has one empty block.
  std::uint64_t block_count(std::uint64_t state_bytes) const noexcept {
    return state_bytes == 0 ? 1 : (state_bytes - 1) / block_bytes + 1;
  }
  Position block_position(std::uint64_t block) const noexcept {
    return {checkpoint_header_bytes + block * (checkpoint_block_header_bytes + block_bytes)};
  }
  std::uint64_t file_bytes(std::uint64_t state_bytes) const noexcept {
    return checkpoint_header_bytes + state_bytes +
           block_count(state_bytes) * checkpoint_block_header_bytes;
  }
  // The inverse of file_bytes(). Nullopt: no complete file has that size.
  std::optional<std::uint64_t> state_bytes(std::uint64_t size) const noexcept {
    if (size <= checkpoint_header_bytes || size > position_max) return std::nullopt;
    const std::uint64_t blocks =
        (size - checkpoint_header_bytes - 1) / (checkpoint_block_header_bytes + block_bytes) + 1;
    const std::uint64_t overhead = checkpoint_header_bytes + blocks * checkpoint_block_header_bytes;
    if (size < overhead || file_bytes(size - overhead) != size) return std::nullopt;
    return size - overhead;
  }
};

inline std::array<std::byte, checkpoint_header_bytes> encode_checkpoint_header(
    const CheckpointHeader& header) noexcept {
  std::array<std::byte, checkpoint_header_bytes> bytes{};
  std::byte* const at = bytes.data();
  store_le(at, checkpoint_magic);
  store_le(at + 8, format_version);
  store_le(at + 16, header.log.low);
  store_le(at + 24, header.log.high);
  store_le(at + 32, header.id);
  store_le(at + 40, header.offset);
  store_le(at + 48, header.time_ms);
  store_le(at + 56, header.block_bytes);
  store_le(at + checkpoint_header_bytes - 8, checksum({at, checkpoint_header_bytes - 8}));
  return bytes;
}

// Errors: Errc::corrupt, Errc::unsupported_format.
inline Result<CheckpointHeader> parse_checkpoint_header(Bytes bytes, const std::string& name) {
  const std::byte* const at = bytes.data();
  if (bytes.size() < checkpoint_header_bytes || load_le<std::uint64_t>(at) != checkpoint_magic)
    return damage_error(name, "not a checkpoint (no header at its start)");
  if (checksum({at, checkpoint_header_bytes - 8}) !=
      load_le<std::uint64_t>(at + checkpoint_header_bytes - 8))
    return damage_error(name, "the checkpoint's header does not match its checksum");
  VARVE_TRY(check_version(bytes, name, "checkpoint"));
  if (const auto flags = load_le<std::uint32_t>(at + 12); flags != 0)
    return Error(Errc::unsupported_format, name + ": the checkpoint has the unknown flags " +
                                               std::to_string(flags) + "; upgrade varve");
  const CheckpointHeader header{{load_le<std::uint64_t>(at + 16), load_le<std::uint64_t>(at + 24)},
                                load_le<std::uint64_t>(at + 32),
                                load_le<std::uint64_t>(at + 40),
                                load_le<std::int64_t>(at + 48),
                                load_le<std::uint32_t>(at + 56)};
  if (header.offset > offset_max.value || header.block_bytes == 0 ||
      header.block_bytes > checkpoint_block_bytes_max)
    return damage_error(name, "the checkpoint's header is invalid");
  return header;
}

// Returns the header of block number `block`. Its checksum binds the block to that place in that
// file.
inline std::array<std::byte, checkpoint_block_header_bytes> checkpoint_block_header(
    const CheckpointHeader& file, std::uint64_t block, Bytes data, bool last) noexcept {
  std::array<std::byte, checkpoint_block_header_bytes> bytes{};
  store_le(bytes.data(), last ? checkpoint_flag_last_block : 0u);
  store_le(bytes.data() + 4, static_cast<std::uint32_t>(data.size()));
  store_le(bytes.data() + 8, checksum(data));
  store_le(bytes.data() + 16, checksum({bytes.data(), 16}, file.id + block));
  return bytes;
}

}  // namespace varve::inline v0::detail
