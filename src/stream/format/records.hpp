// Records to batches and back, for callers of Service that do not speak Kafka's format.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>

#include "stream/api/partitions.hpp"
#include "varve/compression.hpp"
#include "varve/record.hpp"

namespace varve::inline v0::stream {

struct BatchOptions {
  Compression compression{};
  ProducerId producer{};  // for idempotence, with `base_sequence`
  std::int32_t base_sequence = -1;
  bool transactional = false;
};

// Builds one RecordBatch.
class VARVE_EXPORT BatchBuilder {
 public:
  BatchBuilder() = default;
  // For compaction: the batch says when its tombstones expire.
  explicit BatchBuilder(std::optional<Timestamp> delete_horizon)
      : delete_horizon_(delete_horizon) {}

  // Copies `record`. It gets the timestamp `now` if it has none.
  void add(const Record& record, Timestamp now);
  // The same, `offset_delta` after the batch's base offset. Deltas must increase.
  void add_at(std::int32_t offset_delta, const Record& record, Timestamp now);

  std::int32_t count() const noexcept { return count_; }
  std::size_t size_bytes() const noexcept { return bytes_.size(); }  // before compression

  // An upper bound of what add() adds to size_bytes(), not counting the batch's header.
  static std::size_t bytes_max(const Record& record) noexcept;

  // Returns the batch and leaves the builder empty. Errors: Errc::invalid_record if there are no
  // records, Errc::message_too_large, Errc::unsupported_compression_type, or the codec's.
  Result<Buffer> finish(const BatchOptions& options = {});

 private:
  std::optional<Timestamp> delete_horizon_;
  Buffer bytes_;
  std::int32_t count_ = 0;
  std::int32_t last_offset_delta_ = -1;
  std::int64_t base_timestamp_ = 0;
  std::int64_t max_timestamp_ = 0;
};

// All of `records` as one batch, which is appended atomically.
VARVE_EXPORT Result<Buffer> encode_batch(std::span<const Record> records, Timestamp now,
                                         const BatchOptions& options = {});

// A request that owns `batch`.
VARVE_EXPORT ProduceRequest make_produce_request(TopicPartition to, Buffer batch, Ack ack);

// The records of a fetch from offset `from` on, without transaction markers and without the records
// of FetchedPartition::aborted. Decompresses one batch at a time.
class VARVE_EXPORT FetchedRecords {
 public:
  FetchedRecords(FetchedPartition fetched, std::int64_t from);
  FetchedRecords(FetchedRecords&&) noexcept;
  FetchedRecords& operator=(FetchedRecords&&) noexcept;
  ~FetchedRecords();

  // The next record, valid until the next call, or nullopt at the end. Its append_time is its
  // timestamp. Errors: Errc::corrupt_message.
  Result<std::optional<RecordView>> next();

  // The offset to fetch next: after all that next() has returned or skipped.
  std::int64_t next_offset() const noexcept;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::inline v0::stream
