// Requests that read the state of the groups as Kafka's topic __consumer_offsets. The catalog does
// not have that topic.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <utility>

#include "stream/api/partitions.hpp"

namespace varve::inline v0::stream {

// Ends a wait that may not have begun yet. Any thread.
class Interruption {
 public:
  void request() {
    std::unique_lock lock(mutex_);
    requested_ = true;
    const Cancel cancel = std::exchange(cancel_, nullptr);
    lock.unlock();
    if (cancel) cancel();
  }
  // Returns false, and never calls `cancel`, if it has already been requested.
  bool arm(Cancel cancel) {
    const std::lock_guard lock(mutex_);
    if (!requested_) cancel_ = std::move(cancel);
    return !requested_;
  }

 private:
  std::mutex mutex_;
  bool requested_ = false;
  Cancel cancel_;
};

// Returns one batch with at least one record, whatever `bytes_max` is, or none after `wait`.
struct FetchOffsetsTopic {
  using Reply = FetchedPartition;
  static constexpr RequestTraits traits{.kind = 117, .may_repeat = true};
  std::int64_t offset = 0;
  std::int32_t bytes_max = 1 << 20;
  // These two are not sent between nodes.
  Millis wait{0};
  std::shared_ptr<Interruption> interruption{};  // may be null

  static Reply failed(const Status& why) { return {why}; }
  void fields(auto& io) { io(offset, bytes_max); }
};

struct SeekOffsetsTopic {
  using Reply = OffsetResult;
  static constexpr RequestTraits traits{.kind = 118, .may_repeat = true};
  std::int64_t timestamp = ListOffset::latest;  // as in ListOffset

  static Reply failed(const Status& why) { return {why}; }
  void fields(auto& io) { io(timestamp); }
};

}  // namespace varve::inline v0::stream
