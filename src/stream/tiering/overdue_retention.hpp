// OverdueRetention: a partition's total retention while its store is unavailable or slow.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>

#include "stream/partition/partition.hpp"
#include "stream/tiering/local_lookup.hpp"

namespace varve::inline v0::stream {

inline bool is_too_old(Timestamp time, const Retention& total, Timestamp now) {
  return total.age > Millis(0) && now.time_since_epoch() >= total.age && time <= now - total.age;
}

// Normally the leader expires records between its uploads. What that has left since the previous
// check is deleted as by DeleteRecords, which is durable and reaches all replicas without the store.
// One thread at a time.
class OverdueRetention {
 public:
  OverdueRetention(Context& broker, std::string folder)
      : broker_(broker), folder_(std::move(folder)) {}

  // `view` is a leader's. Waits for the disk only. The next check repeats a deletion that fails.
  void check(Partition& partition, const PartitionView& view, const Retention& total,
             const std::optional<KnownArchive>& known);

  // Starts that deletion unless one is under way. Any thread.
  void delete_below(Partition& partition, Offset offset) const;

 private:
  Context& broker_;
  const std::string folder_;
  Offset expired_{};  // at the previous check
  Clock::time_point warn_at_{};
  const std::shared_ptr<std::atomic<bool>> deleting_ = std::make_shared<std::atomic<bool>>(false);
};

}  // namespace varve::inline v0::stream
