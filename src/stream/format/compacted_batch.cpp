#include "stream/format/compacted_batch.hpp"

#include <algorithm>

#include "stream/format/records.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

// nullopt: the batch is malformed, or lacks one of the records.
std::optional<BatchBuilder> select_records(Bytes records, const BatchHeader& header,
                                           const KeptRecords& kept) {
  BatchBuilder builder(kept.delete_horizon);
  std::vector<Header> headers;
  RawRecord raw;
  for (const std::uint32_t delta : kept.deltas) {
    do {
      if (!take_record(records, raw)) return std::nullopt;
    } while (raw.offset_delta != delta);
    headers.resize(raw.header_count);
    for (Header& one : headers)
      if (!take_header(raw.headers, one)) return std::nullopt;
    builder.add_at(static_cast<std::int32_t>(delta), {raw.key, raw.value, headers},
                   Timestamp(Millis(header.timestamp(raw.timestamp_delta))));
  }
  return builder;
}

}  // namespace

Result<Buffer> compact_stored_batch(Bytes stored, const KeptRecords& kept,
                                    const CompressionLevels& levels) {
  const Bytes batch = stored.subspan(std::min(stored.size(), stored_prefix_bytes));
  const auto old = parse_batch_header(batch);
  if (!old) return Error(varve::Errc::corrupt, "not a stored RecordBatch");
  Buffer scratch;
  VARVE_TRY_ASSIGN(const Bytes all, batch_records(batch, *old, records_bytes_limit, scratch));
  auto selected = select_records(all, *old, kept);
  if (!selected) return Error(varve::Errc::corrupt, "a stored RecordBatch lacks a record");
  VARVE_TRY_ASSIGN(const Buffer plain, selected->finish());

  BatchHeader header = *parse_batch_header(plain);
  header.base_offset = old->base_offset;
  header.leader_epoch = old->leader_epoch;
  header.last_offset_delta = old->last_offset_delta;
  header.attributes |=
      old->attributes & (BatchHeader::log_append_time_bit | BatchHeader::resent_bit);
  const Bytes records = Bytes(plain).subspan(BatchHeader::bytes);
  Compression compression = levels.compression(old->codec());
  VARVE_TRY_ASSIGN(Buffer rewritten, assemble_batch(header, records, compression));
  // The producer has compressed harder. A segment of 1 GiB must not double.
  if (compression.codec && rewritten.size() > batch.size() + batch.size() / 2) {
    compression.level = compression.codec->levels().max;
    VARVE_TRY_ASSIGN(rewritten, assemble_batch(header, records, compression));
  }
  const Bytes prefix = stored.first(stored_prefix_bytes);
  rewritten.insert(rewritten.begin(), prefix.begin(), prefix.end());
  return rewritten;
}

}  // namespace varve::inline v0::stream
