// PartitionLog: a Log with Kafka's signed offsets, read batch by batch.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "stream/partition/time_index.hpp"
#include "varve/batch_view.hpp"
#include "varve/log.hpp"

namespace varve::inline v0::stream {

struct Context;
class PartitionSpace;

inline Offset as_offset(std::int64_t offset) { return {static_cast<std::uint64_t>(offset)}; }
inline std::int64_t as_number(Offset offset) { return static_cast<std::int64_t>(offset.value); }

// Any thread may use it, also during and after Log::close().
class VARVE_EXPORT PartitionLog {
 public:
  // Returns false to stop.
  using Visitor = std::function<Result<bool>(const BatchView&)>;

  explicit PartitionLog(std::shared_ptr<Log> log) : log_(std::move(log)) {}
  // Returns null if the folder is missing and `options.create` is false.
  static Result<std::shared_ptr<PartitionLog>> open(Context& context, const std::string& folder,
                                                    Options options,
                                                    const std::shared_ptr<PartitionSpace>& space,
                                                    bool bypasses_journal = false);

  Log& core() const { return *log_; }
  TimeIndex& times() const { return times_; }

  // These two never block.
  std::int64_t start_offset() const { return as_number(log_->start_offset()); }
  std::int64_t end_offset() const { return as_number(log_->end_offset()); }

  // Visits the batches from the one that contains `begin`, up to `end`, as Reader::next_batch()
  // returns them. After varve::Errc::corrupt, `resume` is the first offset after the damage.
  Result<void> read(std::int64_t begin, std::int64_t end, const Visitor& visit,
                    std::int64_t* resume = nullptr) const;
  // Of the first batch from `offset` on; nullopt if it cannot be read. It remembers the last few, so
  // that metrics do not read the oldest segment again and again.
  std::optional<Timestamp> append_time_at(std::int64_t offset) const;

 private:
  const std::shared_ptr<Log> log_;
  mutable TimeIndex times_;
  mutable std::mutex mutex_;
  mutable std::vector<std::pair<std::int64_t, Timestamp>> append_times_;  // the last used is last
};

}  // namespace varve::inline v0::stream
