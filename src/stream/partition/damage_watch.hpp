// DamageWatch: the offsets of one partition that its readers could not read.
#pragma once

#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "stream/api/partitions.hpp"
#include "stream/base/context.hpp"

namespace varve::inline v0::stream {

class Partition;

// It logs each range once, and reads it again every BrokerOptions::expiration_interval until it is
// repaired or deleted. Any thread. No member blocks.
class DamageWatch : public std::enable_shared_from_this<DamageWatch> {
 public:
  DamageWatch(Context& context, TopicPartition id) : context_(context), id_(std::move(id)) {}

  // Call it before the partition has a reader.
  void attach(std::weak_ptr<Partition> partition) { partition_ = std::move(partition); }

  // Returns the error for the reader, which names the partition and the offsets.
  Error report(DamagedRange range);
  std::vector<DamagedRange> ranges() const;

 private:
  void schedule_check();
  void check();
  void remove(const std::vector<DamagedRange>& gone);

  Context& context_;
  const TopicPartition id_;
  std::weak_ptr<Partition> partition_;

  mutable std::mutex mutex_;
  std::vector<DamagedRange> ranges_;  // ordered; a check is scheduled unless it is empty
};

// One line for each range: "offsets [10, 20) are damaged on disk". `varve consume` parses it.
std::string describe_damage(const std::vector<DamagedRange>& ranges);

}  // namespace varve::inline v0::stream
