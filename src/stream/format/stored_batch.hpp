// A batch as a partition stores it: the broker's time (8 bytes, little-endian), then the
// RecordBatch. Codec 128 converts that to the log's own record encoding.
#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "stream/api/partitions.hpp"
#include "stream/format/batch.hpp"
#include "varve/batch_view.hpp"

namespace varve::inline v0::stream {

inline constexpr std::size_t stored_prefix_bytes = 8;
static_assert(stored_prefix_bytes == SentBatch::headroom_bytes);

// A plain Reader sees a transaction marker as a record with only this header: "commit" or "abort".
inline constexpr std::string_view marker_header = "varve.marker";

struct BatchRules {
  std::size_t bytes_max = 1u << 20;
  std::size_t uncompressed_bytes_max = 64u << 20;
  bool needs_keys = false;
  bool allow_zstd = true;
  bool log_append_time = false;
  std::optional<int> codec{};  // store with this codec, whichever the producer used
  std::int64_t before_ms_max = std::numeric_limits<std::int64_t>::max();  // of a timestamp
  std::int64_t after_ms_max = std::numeric_limits<std::int64_t>::max();
  CompressionLevels levels{};
  std::size_t record_bytes_max = records_bytes_limit;  // in a compressed batch
  bool is_resent = false;                              // sets BatchHeader::resent_bit
};

// Copies share the bytes.
struct StoredBatch {
  std::span<std::byte> bytes{};
  BatchHeader header{};
  std::uint32_t native_bytes = 0;
  std::int64_t base_time_ms = 0;
  std::shared_ptr<std::byte[]> owner{};
  std::int64_t min_timestamp = std::numeric_limits<std::int64_t>::min();  // no record is older

  std::span<std::byte> batch() const { return bytes.subspan(stored_prefix_bytes); }
  EncodedBatch encoded() const;
};

// Validates every record of a batch that a client sent, and converts the batch for storage. Errors
// have a stream::Errc; the records at fault, at most 100, are added to `record_errors`.
Result<StoredBatch> accept_batch(const SentBatch& batch, const BatchRules& rules,
                                 std::int64_t now_ms, std::vector<RecordError>& record_errors);

StoredBatch make_stored_marker(ProducerId producer, bool commit, std::int64_t now_ms,
                               std::int32_t coordinator_epoch = 0);

// The RecordBatch in a stored batch, and its header with the offset that the log gave it.
struct StoredView {
  Bytes batch{};
  BatchHeader header{};
};
VARVE_EXPORT std::optional<StoredView> view_stored(const BatchView& view) noexcept;

// Appends `view` to `out` as RecordBatches. Records in the log's own encoding are encoded anew,
// and so are LZ4 frames with linked blocks.
Result<void> append_as_kafka(const BatchView& view, std::int32_t leader_epoch, Buffer& out);

// Appends only the header of `view` to `out.batches`, and its records to `out.borrowed`. Returns
// false, and appends nothing, if the batch cannot be sent as it is stored.
bool borrow_as_kafka(const BatchView& view, std::int32_t leader_epoch,
                     std::shared_ptr<const Lender> owner, FetchedPartition& out);

// Appends a batch without records, which moves a consumer from `begin` towards `end`.
void append_gap(std::int64_t begin, std::int64_t end, std::int32_t leader_epoch, Buffer& out);

}  // namespace varve::inline v0::stream
