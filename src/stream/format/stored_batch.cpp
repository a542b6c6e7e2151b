#include "stream/format/stored_batch.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "stream/format/records.hpp"
#include "varve/batch_compactor.hpp"
#include "varve/detail/base/endian.hpp"
#include "varve/detail/base/never_destroyed.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/stream/codec.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::size_t record_errors_max = 100;

// Checks the records of one batch, and measures what write_native_body() makes of them.
// native_body_size() would need all records in memory, which takes ten times their encoded size.
class RecordScan {
 public:
  RecordScan(const BatchHeader& header, const BatchRules& rules, std::int64_t now_ms,
             std::vector<RecordError>& errors)
      : header_(header), rules_(rules), now_ms_(now_ms), errors_(errors) {}

  Result<void> run(Bytes records) {
    RawRecord record;
    std::size_t items = 0;
    const bool limits_records = header_.codec() != 0 && records.size() > rules_.record_bytes_max;
    for (std::int32_t i = 0; i < header_.count; ++i) {
      if (limits_records && exceeds_limit(records))
        refuse(i, Errc::invalid_record, "is larger than max.decompressed.message.bytes");
      if (!take_record(records, record) || !measure_headers(record))
        return Error(Errc::invalid_record, fmt::format("record {} of the batch is malformed", i));
      items += 1 + std::size_t{record.header_count};
      if (record.offset_delta != i) refuse(i, Errc::invalid_record, "has the wrong offset delta");
      if (rules_.needs_keys && !record.key)
        refuse(i, Errc::invalid_record, "has no key, which a compacted topic requires");
      measure(i, record);
    }
    if (!records.empty())
      return Error(Errc::invalid_record, "the batch has bytes after its last record");
    if (items > batch_items_limit) {
      return Error(Errc::message_too_large,
                   fmt::format("a batch may have {} records and headers", batch_items_limit));
    }
    if (code_ != Errc::none) return Error(code_, errors_.front().message);
    return {};
  }

  std::int64_t min_timestamp() const noexcept { return min_timestamp_; }
  std::int64_t max_timestamp() const noexcept { return max_timestamp_; }
  std::uint32_t native_bytes() const noexcept {
    const auto count = static_cast<std::uint64_t>(header_.count);
    const std::uint64_t narrow = bytes_ + 2 * count;
    return static_cast<std::uint32_t>(narrow <= 0xFFFF ? narrow : bytes_ + 4 * count);
  }

 private:
  static std::uint64_t counted(std::size_t size) noexcept {
    return detail::varint_size(size) + size;
  }

  // Of the first record.
  bool exceeds_limit(Bytes records) const noexcept {
    std::optional<Bytes> body;
    return take_nullable(records, body) && body && body->size() > rules_.record_bytes_max;
  }

  bool measure_headers(const RawRecord& record) noexcept {
    Bytes rest = record.headers;
    std::uint64_t size = 0;
    Header header;
    for (std::uint32_t i = 0; i < record.header_count; ++i) {
      if (!take_header(rest, header)) return false;
      size += counted(header.name.size());
      size += header.value ? counted(header.value->size() + 1) - 1 : 1;
    }
    if (record.header_count != 0)
      bytes_ += detail::varint_size(record.header_count) + counted(size);
    return rest.empty();
  }

  void measure(std::int32_t index, const RawRecord& record) {
    const std::int64_t time = header_.timestamp(record.timestamp_delta);
    min_timestamp_ = std::min(min_timestamp_, time);
    max_timestamp_ = std::max(max_timestamp_, time);
    const std::uint64_t ahead =
        static_cast<std::uint64_t>(time) - static_cast<std::uint64_t>(now_ms_);
    const bool too_far = time < now_ms_
                             ? 0 - ahead > static_cast<std::uint64_t>(rules_.before_ms_max)
                             : ahead > static_cast<std::uint64_t>(rules_.after_ms_max);
    if (too_far && time != -1)
      refuse(index, Errc::invalid_timestamp, "has a timestamp outside the topic's range");
    bytes_ += 1;
    if (ahead != 0) bytes_ += detail::varint_size(detail::zigzag(static_cast<std::int64_t>(ahead)));
    if (record.key) bytes_ += counted(record.key->size());
    if (record.value) bytes_ += counted(record.value->size());
  }

  void refuse(std::int32_t index, Errc code, std::string_view why) {
    if (code_ == Errc::none) code_ = code;
    if (errors_.size() < record_errors_max && (errors_.empty() || errors_.back().index != index))
      errors_.push_back({index, fmt::format("record {} {}", index, why)});
  }

  const BatchHeader& header_;
  const BatchRules& rules_;
  std::int64_t now_ms_;
  std::vector<RecordError>& errors_;
  Errc code_ = Errc::none;
  std::uint64_t bytes_ = 0;
  std::int64_t min_timestamp_ = std::numeric_limits<std::int64_t>::max();
  std::int64_t max_timestamp_ = std::numeric_limits<std::int64_t>::min();
};

// Kafka's Java client refuses an LZ4 frame whose blocks refer to earlier ones. Stored batches may
// have such frames, and other clients may send them.
bool has_linked_blocks(Bytes batch, const BatchHeader& header) noexcept {
  constexpr std::size_t flags_position = BatchHeader::bytes + 4;  // after the frame's magic
  constexpr std::byte independent_blocks{0x20};
  return header.codec() == static_cast<int>(CodecId::lz4) && batch.size() > flags_position &&
         (batch[flags_position] & independent_blocks) == std::byte{0};
}

Result<Buffer> unlink_blocks(const StoredView& stored) {
  Buffer scratch;
  const auto records = batch_records(stored.batch, stored.header, records_bytes_limit, scratch);
  if (!records) return Error(varve::Errc::corrupt, records.error().context());
  return assemble_batch(stored.header, *records, {kafka_codec(stored.header.codec())});
}

Error batch_too_large(std::size_t size, const BatchRules& rules) {
  return {Errc::message_too_large,
          fmt::format("the batch has {} bytes, but the topic accepts {}; raise max.message.bytes "
                      "and segment.bytes, or send smaller batches",
                      size, rules.bytes_max)};
}

Result<BatchHeader> check_batch_header(Bytes batch, const BatchRules& rules) {
  if (batch.size() > BatchHeader::magic_position &&
      batch[BatchHeader::magic_position] < std::byte{2})
    return Error(Errc::unsupported_for_message_format, "only message format 2 is supported");
  const auto header = parse_batch_header(batch);
  if (!header) return Error(Errc::corrupt_message, "the batch is incomplete or malformed");
  if (header->size != batch.size())
    return Error(Errc::invalid_record, "send exactly one batch for each partition");
  if (batch.size() > rules.bytes_max) return batch_too_large(batch.size(), rules);
  if (!has_valid_crc(batch)) return Error(Errc::corrupt_message, "the batch's CRC is wrong");
  if (header->count <= 0 || header->last_offset_delta != header->count - 1)
    return Error(Errc::invalid_record, "the batch's record count does not match its offsets");
  if (header->control()) return Error(Errc::invalid_record, "clients cannot send control batches");
  const bool sequenced = header->producer.epoch >= 0 && header->base_sequence >= 0;
  if (header->producer.id >= 0 ? !sequenced : header->transactional())
    return Error(Errc::invalid_record, "the batch lacks a producer id, epoch or sequence");
  if (header->codec() == static_cast<int>(CodecId::zstd) && !rules.allow_zstd)
    return Error(Errc::unsupported_compression_type, "zstd needs a newer request version");
  return *header;
}

StoredBatch store_batch(const SentBatch& batch, std::uint32_t native_bytes, std::int64_t now_ms) {
  const std::size_t size = stored_prefix_bytes + batch.size();
  StoredBatch stored{{}, *parse_batch_header(batch), native_bytes, now_ms, batch.writable};
  if (!stored.owner) {
    stored.owner = std::make_shared_for_overwrite<std::byte[]>(size);
    std::copy(batch.begin(), batch.end(), stored.owner.get() + stored_prefix_bytes);
  }
  stored.bytes = {stored.owner.get(), size};
  detail::store_le(stored.bytes.data(), now_ms);
  return stored;
}

Header marker_as_header(bool commit) noexcept {
  return {marker_header, bytes(commit ? "commit" : "abort")};
}

bool is_marker(const RecordView& record) {
  return !record.key && !record.value && record.headers.size() == 1 &&
         record.headers.begin()->name == marker_header;
}

class StoredBatchCodec final : public Codec {
 public:
  CodecId id() const noexcept override { return batch_codec_id; }
  Levels levels() const noexcept override { return {}; }
  bool can_compress() const noexcept override { return false; }
  bool encodes_gaps() const noexcept override { return true; }
  std::size_t compressed_bytes_max(std::size_t size) const noexcept override { return size; }
  Result<std::size_t> compress(Bytes, std::span<std::byte>, int) const override {
    return Error(varve::Errc::invalid_argument, "codec 128 only reads a broker's batches");
  }

  Result<std::optional<std::size_t>> decompress(Bytes in, std::span<std::byte> out) const override {
    const Bytes batch = in.subspan(std::min(in.size(), stored_prefix_bytes));
    const auto header = parse_batch_header(batch);
    if (!header) return malformed();
    Buffer scratch;
    std::vector<Record> records;
    std::vector<Header> headers;
    std::vector<std::uint32_t> deltas;
    if (const auto commit = marker_commits(batch, *header)) {
      headers.push_back(marker_as_header(*commit));
      records.push_back(
          {.headers = headers, .timestamp = Timestamp(Millis(header->max_timestamp))});
    } else {
      const auto encoded = batch_records(batch, *header, records_bytes_limit, scratch);
      if (!encoded || !decode(*encoded, *header, records, headers, deltas)) return malformed();
    }
    const Timestamp base_time{Millis(detail::load_le<std::int64_t>(in.data()))};
    if (!header->compacted()) return write_native_body(records, base_time, out);
    KeptRecords kept{deltas};
    if (header->has_delete_horizon())
      kept.delete_horizon = Timestamp(Millis(header->base_timestamp));
    const auto head = write_kept_records(kept, out);
    const auto body = head ? write_native_body(records, base_time, out.subspan(*head)) : head;
    return body ? std::optional(*head + *body) : body;
  }

 private:
  static Error malformed() { return {varve::Errc::corrupt, "not a stored RecordBatch"}; }

  static bool decode(Bytes in, const BatchHeader& header, std::vector<Record>& records,
                     std::vector<Header>& headers, std::vector<std::uint32_t>& deltas) {
    std::vector<std::uint32_t> counts;
    RawRecord raw;
    for (std::int32_t i = 0; i < header.count; ++i) {
      if (!take_record(in, raw)) return false;
      if (records.size() + headers.size() + raw.header_count >= batch_items_limit) return false;
      for (std::uint32_t h = 0; h < raw.header_count; ++h)
        if (!take_header(raw.headers, headers.emplace_back())) return false;
      if (header.compacted()) deltas.push_back(static_cast<std::uint32_t>(raw.offset_delta));
      counts.push_back(raw.header_count);
      records.push_back(
          {raw.key, raw.value, {}, Timestamp(Millis(header.timestamp(raw.timestamp_delta)))});
    }
    std::span<const Header> rest(headers);  // they no longer move
    for (std::size_t i = 0; i < records.size(); ++i) {
      records[i].headers = rest.first(counts[i]);
      rest = rest.subspan(counts[i]);
    }
    return !records.empty();
  }
};

}  // namespace

std::shared_ptr<const Codec> batch_codec() {
  static detail::NeverDestroyed codec(std::make_shared<const StoredBatchCodec>());
  return *codec;
}

EncodedBatch StoredBatch::encoded() const {
  return {batch_codec_id,
          static_cast<std::uint32_t>(header.count),
          native_bytes,
          Timestamp(Millis(base_time_ms)),
          Timestamp(Millis(header.max_timestamp)),
          bytes};
}

Result<StoredBatch> accept_batch(const SentBatch& batch, const BatchRules& rules,
                                 std::int64_t now_ms, std::vector<RecordError>& record_errors) {
  VARVE_TRY_ASSIGN(const BatchHeader sent, check_batch_header(batch, rules));
  Buffer scratch;
  VARVE_TRY_ASSIGN(const Bytes records,
                   batch_records(batch, sent, rules.uncompressed_bytes_max, scratch));
  BatchHeader header = sent;
  header.attributes &= BatchHeader::codec_mask | BatchHeader::transactional_bit;
  if (rules.is_resent) header.attributes |= BatchHeader::resent_bit;
  if (rules.log_append_time) {
    header.attributes |= BatchHeader::log_append_time_bit;
    header.max_timestamp = now_ms;
  }
  RecordScan scan(header, rules, now_ms, record_errors);
  VARVE_TRY(scan.run(records));
  header.max_timestamp = scan.max_timestamp();
  const auto store = [&](const SentBatch& accepted) {
    StoredBatch result = store_batch(accepted, scan.native_bytes(), now_ms);
    result.min_timestamp = scan.min_timestamp();
    return result;
  };

  const int codec = rules.codec.value_or(header.codec());
  if (codec != header.codec() || has_linked_blocks(batch, header)) {
    VARVE_TRY_ASSIGN(const Buffer recoded,
                     assemble_batch(header, records, rules.levels.compression(codec)));
    if (recoded.size() <= rules.bytes_max) return store(recoded);
    // A batch that fits only with linked blocks is converted by each fetch.
    if (codec != header.codec()) return batch_too_large(recoded.size(), rules);
  }
  StoredBatch stored = store(batch);
  if (header.attributes != sent.attributes || header.max_timestamp != sent.max_timestamp) {
    seal_batch(stored.batch(), header);
    stored.header = header;
  }
  return stored;
}

StoredBatch make_stored_marker(ProducerId producer, bool commit, std::int64_t now_ms,
                               std::int32_t coordinator_epoch) {
  const Header header = marker_as_header(commit);
  const Record record{.headers = {&header, 1}};
  const std::uint64_t size = native_body_size({&record, 1}, Timestamp(Millis(now_ms)));
  return store_batch(make_marker(producer, commit, now_ms, coordinator_epoch),
                     static_cast<std::uint32_t>(size), now_ms);
}

std::optional<StoredView> view_stored(const BatchView& view) noexcept {
  if (!view.encoded || view.encoded->bytes.size() < stored_prefix_bytes) return std::nullopt;
  const Bytes batch = view.encoded->bytes.subspan(stored_prefix_bytes);
  auto header = parse_batch_header(batch);
  if (!header) return std::nullopt;
  header->base_offset = static_cast<std::int64_t>(view.offsets.begin.value);
  return StoredView{batch, *header};
}

Result<void> append_as_kafka(const BatchView& view, std::int32_t leader_epoch, Buffer& out) {
  const auto append = [&](Bytes batch, Offset base) {
    const std::size_t position = out.size();
    out.insert(out.end(), batch.begin(), batch.end());
    place_batch(out.data() + position, static_cast<std::int64_t>(base.value), leader_epoch);
  };
  if (view.encoded) {
    const auto stored = view_stored(view);
    if (!stored) {
      return Error(varve::Errc::corrupt,
                   fmt::format("offset {} does not hold a RecordBatch", view.offsets.begin.value));
    }
    Buffer converted;
    if (has_linked_blocks(stored->batch, stored->header)) {
      VARVE_TRY_ASSIGN(converted, unlink_blocks(*stored));
    }
    append(converted.empty() ? stored->batch : Bytes(converted), view.offsets.begin);
    return {};
  }
  constexpr std::uint64_t delta_max = std::numeric_limits<std::int32_t>::max();
  BatchBuilder builder;
  std::vector<Header> headers;
  for (std::span<const RecordView> rest = view.records; !rest.empty();) {
    const Offset base = rest.front().offset;
    for (; !rest.empty() && rest.front().offset - base < delta_max; rest = rest.subspan(1)) {
      const RecordView& record = rest.front();
      if (is_marker(record)) continue;
      headers.assign(record.headers.begin(), record.headers.end());
      builder.add_at(static_cast<std::int32_t>(record.offset - base),
                     {record.key, record.value, headers}, record.timestamp);
    }
    if (builder.count() == 0) continue;
    VARVE_TRY_ASSIGN(const Buffer batch, builder.finish());
    append(batch, base);
  }
  return {};
}

bool borrow_as_kafka(const BatchView& view, std::int32_t leader_epoch,
                     std::shared_ptr<const Lender> owner, FetchedPartition& out) {
  const auto stored = view_stored(view);
  if (!stored || has_linked_blocks(stored->batch, stored->header)) return false;
  const Bytes header = stored->batch.first(BatchHeader::bytes);
  const auto copy = out.batches.insert(out.batches.end(), header.begin(), header.end());
  place_batch(&*copy, stored->header.base_offset, leader_epoch);
  out.borrowed.push_back(
      {out.batches.size(), stored->batch.subspan(header.size()), stored->batch, std::move(owner)});
  return true;
}

void append_gap(std::int64_t begin, std::int64_t end, std::int32_t leader_epoch, Buffer& out) {
  BatchHeader header;
  header.base_offset = begin;
  header.leader_epoch = leader_epoch;
  header.last_offset_delta = static_cast<std::int32_t>(
      std::min<std::int64_t>(end - begin, std::numeric_limits<std::int32_t>::max()) - 1);
  out.resize(out.size() + BatchHeader::bytes);
  seal_batch(std::span(out).last(BatchHeader::bytes), header);
}

}  // namespace varve::inline v0::stream
