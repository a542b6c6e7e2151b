// Kafka's RecordBatch, magic 2: its header and its records.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>

#include "stream/api/common.hpp"
#include "varve/compression.hpp"
#include "varve/detail/base/varint.hpp"
#include "varve/record.hpp"

namespace varve::inline v0::stream {

// No batch that the broker accepts decompresses to more, or has more records and headers together.
inline constexpr std::size_t records_bytes_limit = 256u << 20;
inline constexpr std::size_t batch_items_limit = 1u << 20;

struct BatchHeader {
  static constexpr std::size_t bytes = 61;
  static constexpr std::size_t uncounted_bytes = 12;  // the base offset and the length itself
  static constexpr std::size_t magic_position = 16;
  static constexpr int codec_mask = 0x07;
  static constexpr int log_append_time_bit = 0x08;
  static constexpr int transactional_bit = 0x10;
  static constexpr int control_bit = 0x20;
  static constexpr int delete_horizon_bit = 0x40;  // the base timestamp is when tombstones expire
  static constexpr int resent_bit = 0x4000;        // varve's own; see resent_job.hpp

  std::int64_t base_offset = 0;
  std::size_t size = bytes;  // of the whole batch
  std::int32_t leader_epoch = -1;
  int attributes = 0;
  std::int32_t last_offset_delta = 0;
  std::int64_t base_timestamp = -1;
  std::int64_t max_timestamp = -1;
  ProducerId producer{};
  std::int32_t base_sequence = -1;
  std::int32_t count = 0;

  int codec() const noexcept { return attributes & codec_mask; }
  bool log_append_time() const noexcept { return (attributes & log_append_time_bit) != 0; }
  bool transactional() const noexcept { return (attributes & transactional_bit) != 0; }
  bool control() const noexcept { return (attributes & control_bit) != 0; }
  bool resent() const noexcept { return (attributes & resent_bit) != 0; }
  bool has_delete_horizon() const noexcept { return (attributes & delete_horizon_bit) != 0; }
  bool compacted() const noexcept { return count <= last_offset_delta || has_delete_horizon(); }
  std::int64_t end_offset() const noexcept {
    return wrapping_add(base_offset, last_offset_delta + std::int64_t{1});
  }
  std::int64_t timestamp(std::int64_t delta) const noexcept {
    return log_append_time() ? max_timestamp : wrapping_add(base_timestamp, delta);
  }

  static std::int64_t wrapping_add(std::int64_t a, std::int64_t b) noexcept {
    return static_cast<std::int64_t>(static_cast<std::uint64_t>(a) + static_cast<std::uint64_t>(b));
  }
};

// The header of the batch at the front of `in`; nullopt unless all of a batch of magic 2 is there.
VARVE_EXPORT std::optional<BatchHeader> parse_batch_header(Bytes in) noexcept;

// Writes `header`, with the size and the CRC of `batch`, to the front of `batch`.
VARVE_EXPORT void seal_batch(std::span<std::byte> batch, const BatchHeader& header) noexcept;
VARVE_EXPORT bool has_valid_crc(Bytes batch) noexcept;

// Sets the two fields that the CRC does not cover.
void place_batch(std::byte* batch, std::int64_t base_offset, std::int32_t leader_epoch) noexcept;

// Null for 0 (none) and for unknown ids.
std::shared_ptr<const Codec> kafka_codec(int id);

// The topic settings compression.*.level, with Kafka's ranges and defaults.
struct CompressionLevels {
  int gzip = -1;
  int lz4 = 9;
  int zstd = 3;

  // The codec with that id, at the nearest level that it has.
  Compression compression(int codec) const;
};

// The encoded records of `batch`: in place, or decompressed into `scratch`. Errors:
// Errc::corrupt_message, Errc::unsupported_compression_type, Errc::message_too_large.
Result<Bytes> batch_records(Bytes batch, const BatchHeader& header, std::size_t bytes_max,
                            Buffer& scratch);

// A sealed batch of `header` and the encoded `records`, compressed as `compression` says.
Result<Buffer> assemble_batch(BatchHeader header, Bytes records, const Compression& compression);

struct Marker {
  bool commit = false;
  std::int32_t coordinator_epoch = 0;
};

// A control batch that ends a transaction, what one says, and whether one commits.
Buffer make_marker(ProducerId producer, bool commit, std::int64_t now_ms,
                   std::int32_t coordinator_epoch = 0);
std::optional<Marker> parse_marker(Bytes batch, const BatchHeader& header) noexcept;
VARVE_EXPORT std::optional<bool> marker_commits(Bytes batch, const BatchHeader& header) noexcept;

struct RawRecord {
  std::int64_t timestamp_delta = 0;
  std::int64_t offset_delta = 0;
  std::optional<Bytes> key{};
  std::optional<Bytes> value{};
  std::uint32_t header_count = 0;
  Bytes headers{};  // not checked yet: see take_header()
};

// The functions below take something off the front of `in`, and return false if it is malformed.

[[gnu::always_inline]] inline bool take_signed(Bytes& in, std::int64_t& value) noexcept {
  // Most have one or two bytes, and the compiler does not inline the general case.
  if (!in.empty() && in[0] < std::byte{0x80}) {
    value = detail::unzigzag(static_cast<std::uint64_t>(in[0]));
    in = in.subspan(1);
    return true;
  }
  if (in.size() >= 2 && in[1] < std::byte{0x80}) {
    value = detail::unzigzag((static_cast<std::uint64_t>(in[0]) & 0x7F) |
                             (static_cast<std::uint64_t>(in[1]) << 7));
    in = in.subspan(2);
    return true;
  }
  const auto taken = detail::take_varint(in);
  if (taken) value = detail::unzigzag(*taken);
  return taken.has_value();
}

// Inlined, because the processor stalls on an optional that was just stored in parts.
[[gnu::always_inline]] inline bool take_nullable(Bytes& in, std::optional<Bytes>& value) noexcept {
  std::int64_t size = 0;
  if (!take_signed(in, size)) return false;
  if (static_cast<std::uint64_t>(size) > in.size()) {
    value.reset();
    return size == -1;
  }
  value.emplace(in.data(), static_cast<std::size_t>(size));
  in = in.subspan(static_cast<std::size_t>(size));
  return true;
}

inline bool take_header(Bytes& in, Header& header) noexcept {
  std::optional<Bytes> name;
  if (!take_nullable(in, name) || !name) return false;
  header.name = text(*name);
  return take_nullable(in, header.value);
}

[[gnu::always_inline]] inline bool take_record(Bytes& in, RawRecord& record) noexcept {
  std::optional<Bytes> whole;
  if (!take_nullable(in, whole) || !whole || whole->empty()) return false;
  Bytes rest = whole->subspan(1);  // the attributes are unused
  std::int64_t headers = 0;
  if (!take_signed(rest, record.timestamp_delta) || !take_signed(rest, record.offset_delta) ||
      !take_nullable(rest, record.key) || !take_nullable(rest, record.value) ||
      !take_signed(rest, headers) || static_cast<std::uint64_t>(headers) > rest.size())
    return false;
  record.header_count = static_cast<std::uint32_t>(headers);
  record.headers = rest;
  return true;
}

}  // namespace varve::inline v0::stream
