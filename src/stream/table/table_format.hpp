// The map and the records that Table and ReplicatedTable share. No I/O or lock.
//
// A record with a key sets or deletes that key. A record without a key is a checkpoint: its value
// is a version byte and a big-endian offset, and the records from that offset on set every key.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "stream/api/topics.hpp"
#include "stream/base/context.hpp"
#include "varve/batch_view.hpp"

namespace varve::inline v0::stream {

inline constexpr std::uint64_t table_chunk_bytes = 256u << 10;

// An estimate of the size of a change in the log.
std::uint64_t change_bytes(const KeyValue& change);

Options table_log_options(const Context& context);
VARVE_EXPORT Error undecodable_table(const Context& context, const std::string& folder);

class VARVE_EXPORT TableMap {
 public:
  using Values = std::map<std::string, std::string, std::less<>>;

  // Returns whether the map has changed.
  bool apply(const KeyValue& change);

  std::optional<std::string> get(std::string_view key) const;
  std::vector<KeyValue> scan(std::string_view prefix) const;
  const Values& values() const { return values_; }
  std::uint64_t live_bytes() const { return live_bytes_; }

  // Whether a log of that size should be replaced by a copy of the map.
  bool needs_rewrite(std::uint64_t log_bytes) const;

  // About table_chunk_bytes of entries from `key` on; none at the end. Advances `key`.
  std::vector<KeyValue> next_chunk(std::string& key) const;

 private:
  Values values_;
  std::uint64_t live_bytes_ = 0;
};

// Borrows from `changes`.
std::vector<Record> to_records(std::span<const KeyValue> changes);
VARVE_EXPORT KeyValue to_change(const RecordView& record);  // of a record with a key
VARVE_EXPORT std::optional<Offset> to_checkpoint(const RecordView& record);

// Builds the batches of one Log::submit.
class TableBatches {
 public:
  explicit TableBatches(Timestamp now) : now_(now) {}

  // Errors: Errc::message_too_large, or the codec's.
  Result<void> add(std::span<const KeyValue> changes);
  Result<void> add_checkpoint(Offset begin);

  std::span<const EncodedBatch> batches() const { return batches_; }
  std::uint64_t records() const { return records_; }

 private:
  Result<void> add_records(std::span<const Record> records);

  const Timestamp now_;
  std::vector<Buffer> buffers_;
  std::vector<EncodedBatch> batches_;
  std::uint64_t records_ = 0;
};

}  // namespace varve::inline v0::stream
