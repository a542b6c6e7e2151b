// PartitionSpace: one partition's part of the DiskBudget.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>

#include "stream/base/disk_budget.hpp"
#include "stream/base/metered_storage.hpp"
#include "stream/partition/partition_holds.hpp"
#include "stream/topic/topic_settings.hpp"
#include "varve/log.hpp"

namespace varve::inline v0::stream {

// Keeps the log's segments small enough for retention.bytes and for the volume, and the log out of
// the space of the tables. Any thread.
class PartitionSpace final : public SpaceMeter {
 public:
  PartitionSpace(std::shared_ptr<DiskBudget> budget, const TopicSettings& settings);
  PartitionSpace(const PartitionSpace&) = delete;
  PartitionSpace& operator=(const PartitionSpace&) = delete;
  ~PartitionSpace() override { budget_->count_partitions(-1); }

  void configure(const TopicSettings& settings);
  // Whether WhenFull::delete_oldest applies to the partition.
  bool is_evictable() const { return evictable_; }

  // A queue's topic may grow into the reserve. `drains`: it deletes records as the queue finishes
  // them, so a small part of the reserve must fit a segment.
  void set_queue(bool is_read, bool drains);
  void set_pressure(HoldPressure pressure);

  // Why a producer's batch is refused for a hold, behind `ahead` bytes; empty if it is not.
  std::string hold_refusal(std::int64_t ahead) const;
  // Counts an admitted batch. Returns whether a hold may have grown by much.
  bool count_admitted(std::int64_t size);

  // Recovery is never refused space: a log that does not open cannot be trimmed.
  void set_recovering(bool recovering) { recovering_ = recovering; }

  // Call it after appends. It rolls a segment that was created for a higher retention.bytes, or
  // when the partition had much more space.
  void fit_segments(Log& log);

  Result<void> grow(std::int64_t growth, std::int64_t size) override;
  std::int64_t available() noexcept override;
  std::int64_t unused() noexcept override;

 private:
  std::int64_t segment_bytes_max() const;

  const std::shared_ptr<DiskBudget> budget_;
  std::atomic<std::int64_t> segment_bytes_max_{0};
  std::atomic<std::int64_t> log_bytes_{0};
  std::atomic<std::int64_t> overdraft_bytes_{0};
  std::atomic<std::int64_t> unreviewed_bytes_{0};
  std::atomic<std::int64_t> space_min_{HoldPressure::never};
  std::atomic<bool> is_judged_{false};
  std::atomic<bool> has_queue_{false};
  std::atomic<bool> drains_{false};
  std::atomic<bool> evictable_{false};
  std::atomic<bool> recovering_{false};
  std::atomic<bool> changed_{true};  // since fit_segments()

  mutable std::mutex mutex_;
  std::string refusal_;  // below `space_min_`
};

}  // namespace varve::inline v0::stream
