#include "stream/format/resent_job.hpp"

#include <optional>
#include <string>
#include <vector>

#include "stream/format/records.hpp"
#include "stream/format/wire.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

// With it, compaction never takes a resent job for a newer value of another reader's key.
std::string resent_key_prefix(std::string_view queue) {
  return std::string("\0resent", 7) + WireWriter::versioned().string(queue).take();
}

}  // namespace

Result<Buffer> encode_job(const Record& job, Timestamp now) {
  BatchOptions options;
  if (BatchBuilder::bytes_max(job) > BatchRules().bytes_max)  // every client can read gzip
    options.compression = CompressionLevels().compression(static_cast<int>(CodecId::gzip));
  return encode_batch({&job, 1}, now, options);
}

Result<Buffer> encode_resent_job(std::string_view queue, const Record& job, Timestamp now) {
  std::string key = resent_key_prefix(queue);
  if (job.key) key.append(1, '\1').append(text(*job.key));
  return encode_job({bytes(key), job.value, job.headers}, now);
}

Result<void> append_resent_job(const StoredView& stored, std::string_view queue,
                               std::int32_t leader_epoch, Buffer& out) {
  const BatchHeader& header = stored.header;
  FetchedRecords records(
      {.batches = queue.empty() ? Buffer() : Buffer(stored.batch.begin(), stored.batch.end())}, 0);
  VARVE_TRY_ASSIGN(const auto record, records.next());
  const std::string prefix = resent_key_prefix(queue);
  if (!record || !record->key || !text(*record->key).starts_with(prefix)) {
    // librdkafka commits the offset of a marker, but not that of an empty batch.
    Buffer marker = make_marker({}, /*commit=*/true, header.max_timestamp, 0);
    place_batch(marker.data(), header.base_offset, leader_epoch);
    out.insert(out.end(), marker.begin(), marker.end());
    return {};
  }
  std::optional<Bytes> key;
  if (record->key->size() > prefix.size()) key = record->key->subspan(prefix.size() + 1);
  const std::vector<Header> headers(record->headers.begin(), record->headers.end());
  VARVE_TRY_ASSIGN(Buffer job, encode_job({key, record->value, headers}, record->timestamp));
  place_batch(job.data(), header.base_offset, leader_epoch);
  out.insert(out.end(), job.begin(), job.end());
  return {};
}

}  // namespace varve::inline v0::stream
