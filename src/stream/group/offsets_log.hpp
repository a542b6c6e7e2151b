// OffsetsLog: a log in memory that is compacted at each append. No I/O or lock.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string_view>

#include "stream/api/partitions.hpp"
#include "stream/group/offsets_records.hpp"

namespace varve::inline v0::stream {

// Its start offset is always 0: to a reader, the offsets before `first` were compacted away.
class VARVE_EXPORT OffsetsLog {
 public:
  static constexpr std::size_t tombstone_bytes_max = 4u << 20;  // the oldest ones are dropped

  // Beyond `bytes_max` of memory, the oldest records are dropped.
  explicit OffsetsLog(std::int64_t first, std::uint64_t bytes_max = UINT64_MAX)
      : bytes_max_(bytes_max), next_(first) {}
  OffsetsLog(const OffsetsLog&) = delete;
  OffsetsLog& operator=(const OffsetsLog&) = delete;

  static std::size_t memory_bytes(const OffsetsRecord& record);

  // Returns false for the tombstone of a key without a value, which it ignores.
  bool append(OffsetsRecord record);

  FetchedPartition read(std::int64_t offset, std::int32_t bytes_max) const;
  OffsetResult seek(std::int64_t timestamp) const;  // as in ListOffset

 private:
  // Monitors wait at their start until they have read the record before the end.
  std::int64_t end() const { return records_.empty() ? 0 : next_; }
  void remove(std::int64_t offset);

  const std::uint64_t bytes_max_;
  std::uint64_t bytes_ = 0;
  std::int64_t next_;
  std::map<std::int64_t, OffsetsRecord> records_;
  std::map<std::string_view, std::int64_t> by_key_;  // the keys are in `records_`
  std::set<std::int64_t> tombstones_;
  std::size_t tombstone_bytes_ = 0;
};

}  // namespace varve::inline v0::stream
