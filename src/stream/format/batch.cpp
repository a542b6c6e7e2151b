#include "stream/format/batch.hpp"

#include <algorithm>
#include <cstring>

#include <fmt/format.h>

#include "stream/format/crc.hpp"
#include "stream/format/records.hpp"
#include "stream/format/wire.hpp"
#include "varve/compress/codecs.hpp"
#include "varve/compress/decompress.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::size_t crc_position = 17;
constexpr std::size_t crc_covers_from = 21;

std::uint32_t batch_crc(Bytes batch) noexcept { return crc32c_of(batch.subspan(crc_covers_from)); }

}  // namespace

std::optional<BatchHeader> parse_batch_header(Bytes in) noexcept {
  if (in.size() < BatchHeader::bytes || in[BatchHeader::magic_position] != std::byte{2})
    return std::nullopt;
  const std::byte* at = in.data();
  const auto length = load_be<std::int32_t>(at + 8);
  BatchHeader header;
  header.size = static_cast<std::size_t>(length) + BatchHeader::uncounted_bytes;
  if (length < 0 || header.size < BatchHeader::bytes || header.size > in.size())
    return std::nullopt;
  header.base_offset = load_be<std::int64_t>(at);
  header.leader_epoch = load_be<std::int32_t>(at + 12);
  header.attributes = load_be<std::uint16_t>(at + 21);
  header.last_offset_delta = load_be<std::int32_t>(at + 23);
  header.base_timestamp = load_be<std::int64_t>(at + 27);
  header.max_timestamp = load_be<std::int64_t>(at + 35);
  header.producer = {load_be<std::int64_t>(at + 43), load_be<std::int16_t>(at + 51)};
  header.base_sequence = load_be<std::int32_t>(at + 53);
  header.count = load_be<std::int32_t>(at + 57);
  return header;
}

void seal_batch(std::span<std::byte> batch, const BatchHeader& header) noexcept {
  std::byte* at = batch.data();
  place_batch(at, header.base_offset, header.leader_epoch);
  store_be(at + 8, static_cast<std::int32_t>(batch.size() - BatchHeader::uncounted_bytes));
  at[BatchHeader::magic_position] = std::byte{2};
  store_be(at + 21, static_cast<std::uint16_t>(header.attributes));
  store_be(at + 23, header.last_offset_delta);
  store_be(at + 27, header.base_timestamp);
  store_be(at + 35, header.max_timestamp);
  store_be(at + 43, header.producer.id);
  store_be(at + 51, header.producer.epoch);
  store_be(at + 53, header.base_sequence);
  store_be(at + 57, header.count);
  store_be(at + crc_position, batch_crc(batch));
}

bool has_valid_crc(Bytes batch) noexcept {
  return load_be<std::uint32_t>(batch.data() + crc_position) == batch_crc(batch);
}

void place_batch(std::byte* batch, std::int64_t base_offset, std::int32_t leader_epoch) noexcept {
  store_be(batch, base_offset);
  store_be(batch + 12, leader_epoch);
}

std::shared_ptr<const Codec> kafka_codec(int id) {
  for (auto& codec : compress::all_codecs())
    if (static_cast<int>(codec->id()) == id) return std::move(codec);
  return nullptr;
}

// Kafka's defaults stand for the codec's own. So level 9 of LZ4 is its fast mode.
Compression CompressionLevels::compression(int codec) const {
  constexpr CompressionLevels defaults;
  Compression chosen{kafka_codec(codec)};
  const auto choose = [&](CodecId id, int level, int usual) {
    if (codec == static_cast<int>(id) && level != usual)
      chosen.level = std::clamp(level, chosen.codec->levels().min, chosen.codec->levels().max);
  };
  choose(CodecId::gzip, gzip, defaults.gzip);
  choose(CodecId::lz4, lz4, defaults.lz4);
  choose(CodecId::zstd, zstd, defaults.zstd);
  return chosen;
}

Result<Bytes> batch_records(Bytes batch, const BatchHeader& header, std::size_t bytes_max,
                            Buffer& scratch) {
  const Bytes stored = batch.subspan(BatchHeader::bytes, header.size - BatchHeader::bytes);
  if (header.codec() == 0) return stored;
  const auto codec = kafka_codec(header.codec());
  if (!codec)
    return Error(Errc::unsupported_compression_type, fmt::format("codec {}", header.codec()));
  auto records = compress::decompress(*codec, stored, bytes_max);
  if (!records) {
    const bool too_large = records.error() == varve::Errc::batch_too_large;
    return Error(too_large ? Errc::message_too_large : Errc::corrupt_message,
                 records.error().context());
  }
  scratch = *std::move(records);
  return Bytes(scratch);
}

Result<Buffer> assemble_batch(BatchHeader header, Bytes records, const Compression& compression) {
  if (records.size() > records_bytes_limit)
    return Error(Errc::message_too_large, fmt::format("a batch of {} bytes", records.size()));
  header.attributes &= ~BatchHeader::codec_mask;
  Buffer batch;
  if (const Codec* codec = compression.codec.get()) {
    const int id = static_cast<int>(codec->id());
    const Codec::Levels levels = codec->levels();
    const int level = compression.level.value_or(levels.default_level);
    if (!kafka_codec(id) || level < levels.min || level > levels.max) {
      return Error(Errc::unsupported_compression_type,
                   fmt::format("codec {} at level {}; use one of varve::compress", id, level));
    }
    header.attributes |= id;
    batch.resize(BatchHeader::bytes + codec->compressed_bytes_max(records.size()));
    VARVE_TRY_ASSIGN(const std::size_t size,
                     codec->compress(records, std::span(batch).subspan(BatchHeader::bytes), level));
    batch.resize(BatchHeader::bytes + size);
  } else {
    batch.reserve(BatchHeader::bytes + records.size());
    batch.resize(BatchHeader::bytes);
    batch.insert(batch.end(), records.begin(), records.end());
  }
  seal_batch(batch, header);
  return batch;
}

Buffer make_marker(ProducerId producer, bool commit, std::int64_t now_ms,
                   std::int32_t coordinator_epoch) {
  const std::string key = WireWriter().i16(0).i16(commit ? 1 : 0).take();
  const std::string value = WireWriter().i16(0).i32(coordinator_epoch).take();  // after a version
  BatchBuilder builder;
  builder.add({bytes(key), bytes(value)}, Timestamp(Millis(now_ms)));
  Buffer batch = *builder.finish({.producer = producer, .transactional = true});
  BatchHeader header = *parse_batch_header(batch);
  header.attributes |= BatchHeader::control_bit;
  seal_batch(batch, header);
  return batch;
}

std::optional<Marker> parse_marker(Bytes batch, const BatchHeader& header) noexcept {
  Bytes records = batch.subspan(BatchHeader::bytes);
  RawRecord record;
  if (!header.control() || !take_record(records, record) || !record.key || record.key->size() < 4)
    return std::nullopt;
  const bool has_epoch = record.value && record.value->size() >= 6;
  return Marker{load_be<std::int16_t>(record.key->data() + 2) == 1,
                has_epoch ? load_be<std::int32_t>(record.value->data() + 2) : 0};
}

std::optional<bool> marker_commits(Bytes batch, const BatchHeader& header) noexcept {
  const auto marker = parse_marker(batch, header);
  return marker ? std::optional(marker->commit) : std::nullopt;
}

}  // namespace varve::inline v0::stream
