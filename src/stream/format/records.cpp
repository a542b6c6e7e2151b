#include "stream/format/records.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "stream/format/batch.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

std::size_t signed_size(std::int64_t value) noexcept {
  return detail::varint_size(detail::zigzag(value));
}

std::size_t nullable_size(const std::optional<Bytes>& value) noexcept {
  return value ? signed_size(std::ssize(*value)) + value->size() : 1;
}

// Of a record's key, value and headers.
std::size_t fields_size(const Record& record) noexcept {
  std::size_t size = nullable_size(record.key) + nullable_size(record.value) +
                     signed_size(std::ssize(record.headers));
  for (const Header& header : record.headers)
    size += nullable_size(bytes(header.name)) + nullable_size(header.value);
  return size;
}

std::byte* put_signed(std::byte* out, std::int64_t value) noexcept {
  return detail::put_varint(out, detail::zigzag(value));
}

std::byte* put_nullable(std::byte* out, const std::optional<Bytes>& value) noexcept {
  if (!value) return put_signed(out, -1);
  return std::copy(value->begin(), value->end(), put_signed(out, std::ssize(*value)));
}

Error malformed_fetch() { return {Errc::corrupt_message, "a fetched batch is malformed"}; }

}  // namespace

void BatchBuilder::add(const Record& record, Timestamp now) {
  add_at(last_offset_delta_ + 1, record, now);
}

void BatchBuilder::add_at(std::int32_t offset_delta, const Record& record, Timestamp now) {
  const std::int64_t time = record.timestamp.value_or(now).time_since_epoch().count();
  if (count_ == 0) {
    base_timestamp_ = delete_horizon_ ? delete_horizon_->time_since_epoch().count() : time;
    max_timestamp_ = time;
  }
  const auto time_delta = static_cast<std::int64_t>(static_cast<std::uint64_t>(time) -
                                                    static_cast<std::uint64_t>(base_timestamp_));
  const std::size_t size =
      1 + signed_size(time_delta) + signed_size(offset_delta) + fields_size(record);
  const std::size_t position = bytes_.size();
  bytes_.resize(position + signed_size(static_cast<std::int64_t>(size)) + size);

  std::byte* out = put_signed(bytes_.data() + position, static_cast<std::int64_t>(size));
  *out++ = std::byte{0};
  out = put_signed(put_signed(out, time_delta), offset_delta);
  out = put_nullable(put_nullable(out, record.key), record.value);
  out = put_signed(out, std::ssize(record.headers));
  for (const Header& header : record.headers)
    out = put_nullable(put_nullable(out, bytes(header.name)), header.value);

  max_timestamp_ = std::max(max_timestamp_, time);
  last_offset_delta_ = offset_delta;
  ++count_;
}

std::size_t BatchBuilder::bytes_max(const Record& record) noexcept {
  constexpr std::size_t overhead = 5 + 1 + 10 + 5;  // length, attributes and the two deltas
  return overhead + fields_size(record);
}

Result<Buffer> BatchBuilder::finish(const BatchOptions& options) {
  if (count_ == 0) return Error(Errc::invalid_record, "a batch needs at least one record");
  BatchHeader header;
  header.attributes = options.transactional ? BatchHeader::transactional_bit : 0;
  if (delete_horizon_) header.attributes |= BatchHeader::delete_horizon_bit;
  header.last_offset_delta = std::exchange(last_offset_delta_, -1);
  header.base_timestamp = base_timestamp_;
  header.max_timestamp = max_timestamp_;
  header.producer = options.producer;
  header.base_sequence = options.base_sequence;
  header.count = std::exchange(count_, 0);
  return assemble_batch(header, std::exchange(bytes_, {}), options.compression);
}

Result<Buffer> encode_batch(std::span<const Record> records, Timestamp now,
                            const BatchOptions& options) {
  BatchBuilder builder;
  for (const Record& record : records) builder.add(record, now);
  return builder.finish(options);
}

ProduceRequest make_produce_request(TopicPartition to, Buffer batch, Ack ack) {
  auto owner = std::make_shared<const Buffer>(std::move(batch));
  const Bytes view(*owner);
  return {std::move(to), view, std::move(owner), ack};
}

struct FetchedRecords::Impl {
  FetchedPartition fetched;  // `aborted` is ordered by descending first offset
  std::int64_t next_offset = 0;
  Bytes batches;  // after the current one
  BatchHeader header;
  Bytes records;  // what is left of the current batch
  std::int32_t records_left = 0;
  bool in_batch = false;
  std::set<std::int64_t> aborting;  // producers whose current transaction was aborted
  Buffer decompressed;
  Buffer headers;

  Result<void> open_batch() {
    const auto parsed = parse_batch_header(batches);
    if (!parsed) return malformed_fetch();
    header = *parsed;
    const Bytes batch = batches.first(header.size);
    auto& aborted = fetched.aborted;
    for (; !aborted.empty() && aborted.back().first_offset < header.end_offset();
         aborted.pop_back())
      aborting.insert(aborted.back().producer_id);
    if (header.control()) {
      aborting.erase(header.producer.id);
    } else if (!header.transactional() || !aborting.contains(header.producer.id)) {
      VARVE_TRY_ASSIGN(records, batch_records(batch, header, records_bytes_limit, decompressed));
      records_left = header.count;
    }
    batches = batches.subspan(header.size);
    in_batch = true;
    return {};
  }

  // HeadersView reads the log's own encoding.
  bool convert_headers(Bytes in, std::uint32_t count) {
    headers.resize(in.size() + 2 * detail::varint_bytes_max);
    std::byte* out = headers.data();
    Header one;
    for (std::uint32_t i = 0; i < count; ++i) {
      if (!take_header(in, one)) return false;
      const Bytes name = bytes(one.name);
      out = std::copy(name.begin(), name.end(), detail::put_varint(out, name.size()));
      out = detail::put_varint(out, one.value ? one.value->size() + 1 : 0);
      if (one.value) out = std::copy(one.value->begin(), one.value->end(), out);
    }
    headers.resize(static_cast<std::size_t>(out - headers.data()));
    return true;
  }

  // Sets each field by itself, because the processor stalls on a copy of what was stored in parts.
  // `view` is a new one. Returns false if the batch has no more.
  Result<bool> next_in_batch(RecordView& view) {
    while (records_left > 0) {
      RawRecord raw;
      if (!take_record(records, raw)) return malformed_fetch();
      --records_left;
      const std::int64_t offset = BatchHeader::wrapping_add(header.base_offset, raw.offset_delta);
      if (offset < next_offset) continue;
      if (raw.header_count != 0 && !convert_headers(raw.headers, raw.header_count))
        return malformed_fetch();
      next_offset = BatchHeader::wrapping_add(offset, 1);
      view.offset = {static_cast<std::uint64_t>(offset)};
      view.epoch = {static_cast<std::uint32_t>(std::max(header.leader_epoch, 0))};
      view.timestamp = view.append_time = Timestamp(Millis(header.timestamp(raw.timestamp_delta)));
      if (raw.key) view.key.emplace(raw.key->data(), raw.key->size());
      if (raw.value) view.value.emplace(raw.value->data(), raw.value->size());
      if (raw.header_count != 0) view.headers = {raw.header_count, headers};
      return true;
    }
    if (std::exchange(in_batch, false)) next_offset = std::max(next_offset, header.end_offset());
    return false;
  }

  Result<bool> next(RecordView& view) {
    for (;;) {
      VARVE_TRY_ASSIGN(const bool found, next_in_batch(view));
      if (found || batches.empty()) return found;
      VARVE_TRY(open_batch());
    }
  }
};

FetchedRecords::FetchedRecords(FetchedPartition fetched, std::int64_t from)
    : impl_(std::make_unique<Impl>()) {
  std::sort(fetched.aborted.begin(), fetched.aborted.end(),
            [](const auto& a, const auto& b) { return a.first_offset > b.first_offset; });
  impl_->fetched = std::move(fetched);
  impl_->batches = impl_->fetched.batches;
  impl_->next_offset = from;
}

FetchedRecords::FetchedRecords(FetchedRecords&&) noexcept = default;
FetchedRecords& FetchedRecords::operator=(FetchedRecords&&) noexcept = default;
FetchedRecords::~FetchedRecords() = default;

Result<std::optional<RecordView>> FetchedRecords::next() {
  Result<std::optional<RecordView>> record(std::in_place);
  if (const auto found = impl_->next(**record); !found.has_value())
    record = found.error();
  else if (!*found)
    record->reset();
  return record;
}

std::int64_t FetchedRecords::next_offset() const noexcept { return impl_->next_offset; }

}  // namespace varve::inline v0::stream
