// PartitionLog: all that a partition needs of its storage. Tiering and replication replace it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "stream/api/common.hpp"
#include "varve/batch_view.hpp"
#include "varve/log.hpp"
#include "varve/stream/volume.hpp"

namespace varve::inline v0::stream {

// append() and the members that change settings are called by one thread at a time. The others may
// be called from any thread, also during and after close(). All may block.
class VARVE_EXPORT PartitionLog {
 public:
  // Returns false to stop.
  using Visitor = std::function<Result<bool>(const BatchView&)>;

  PartitionLog() = default;
  PartitionLog(const PartitionLog&) = delete;
  PartitionLog& operator=(const PartitionLog&) = delete;
  virtual ~PartitionLog() = default;

  // These three never block.
  virtual std::int64_t start_offset() const = 0;
  virtual std::int64_t end_offset() const = 0;
  virtual std::int64_t committed_offset() const = 0;  // the records below it cannot be lost

  virtual std::uint64_t size_bytes() const = 0;

  // Appends one batch at `offset`, which is end_offset(), without waiting for commit().
  virtual Result<void> append(const EncodedBatch& batch, std::int64_t offset) = 0;
  // Returns when all that was appended before is committed.
  virtual Result<void> commit() = 0;

  // Visits the batches from the one that contains `begin`, up to `end`, as Reader::next_batch()
  // returns them. After varve::Errc::corrupt, `resume` is the first offset after the damage.
  virtual Result<void> read(std::int64_t begin, std::int64_t end, const Visitor& visit,
                            std::int64_t* resume = nullptr) const = 0;

  // As Log::find().
  virtual Result<std::int64_t> find(Timestamp time) const = 0;
  // The greatest timestamp of the records, if there are any.
  virtual std::optional<Timestamp> max_timestamp() const = 0;

  virtual Result<void> truncate_prefix(std::int64_t offset) = 0;
  virtual Result<void> set_policies(const Retention& retention,
                                    const std::optional<Compaction>& compaction) = 0;
  virtual Result<void> close() = 0;

  // The Log underneath, for tiering.
  virtual Log* local() = 0;
};

struct PartitionLogSpec {
  TopicPartition id{};
  Uuid topic_id{};
  std::string folder{};
  Options options{};  // `create` is false until the partition gets its first batch
};

std::shared_ptr<PartitionLog> wrap_log(std::shared_ptr<Log> log);

// A Log in the volume's folder. Returns null if there is none and `spec.options.create` is false.
VARVE_EXPORT Result<std::shared_ptr<PartitionLog>> open_local_log(Volume& volume,
                                                                  PartitionLogSpec spec);

}  // namespace varve::inline v0::stream
