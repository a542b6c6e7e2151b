// Consumer: reads topics, alone or as a member of a group.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "varve/export.hpp"
#include "varve/result.hpp"
#include "varve/stream/error.hpp"
#include "varve/stream/types.hpp"
#include "varve/watch.hpp"

namespace varve::inline v0::stream {

// Where to begin in a partition without a committed offset. A partition that is created after the
// Consumer is read from its start.
enum class Start : std::uint8_t { earliest, latest };

struct ConsumerOptions {
  // Members of a group, including Kafka clients, share the partitions. Empty: read all partitions.
  std::string group{};
  Isolation isolation = Isolation::read_committed;
  Start start = Start::earliest;

  // The group removes a member that does not call next() for this long.
  std::chrono::milliseconds session_timeout = std::chrono::minutes(5);
  std::string client_id = "varve";  // shown in descriptions of the group
};

// Returns the records of each partition in order. One thread at a time. It may outlive its Broker;
// calls then fail with Errc::broker_not_available.
class VARVE_EXPORT Consumer {
 public:
  Consumer(Consumer&&) noexcept;
  Consumer& operator=(Consumer&&) noexcept;
  ~Consumer();  // leaves the group and commits nothing

  // The next record, or nullopt if none arrives within `timeout`. It is valid until the next call
  // of next() or seek(). Rebalances happen inside this call; after one, reading continues at the
  // group's committed offsets.
  //
  // Errors of one partition, which name it and its offsets:
  // - Errc::offset_out_of_range: retention or a trim has passed the position, or the partition ends
  //   before it.
  // - Errc::storage_error: the next records are damaged.
  //
  // The position then stays, and the error repeats about once a second while the other partitions
  // continue. To accept the loss, seek() to each of resume_points().
  //
  // In a cluster, a partition without a leader returns no records. A fail-over can delay this call
  // beyond `timeout`, by up to 30 seconds while it looks up where a partition begins.
  Result<std::optional<Message>> next(std::chrono::milliseconds timeout) &;

  // Like next(), but never waits for the disk or the network: returns a record that has already been
  // fetched, or nullopt. Joins, lookups and fetches continue between calls. After nullopt, call
  // watch(). The record is valid until the next call of try_next(), next() or seek().
  Result<std::optional<Message>> try_next() &;

  // Calls `ready` once, always with success, when try_next() should be called again: records or
  // another reply have arrived, or about a second has passed, so that the consumer sends its
  // heartbeat and notices new partitions. See varve/watch.hpp. All consumers of a process share the
  // thread. Keep one watch at a time; the Consumer may be used or destroyed meanwhile.
  //
  // Errors, after which `ready` is not called: Errc::broker_not_available, Errc::invalid_request
  // (`ready` is empty), or the system's if the thread cannot start.
  Result<Watch> watch(WatchHandler ready);

  // Continues one partition at `to`. Errors: Errc::unknown_topic_or_partition if the partition is
  // not assigned to this consumer. A group assigns partitions during next().
  //
  // While `to` is beyond the partition's end, next() reports Errc::offset_out_of_range about once a
  // second, and the position stays.
  Result<void> seek(const Location& to);

  // Durably stores positions() as the group's offsets. Errors: Errc::invalid_group_id without a
  // group. Errc::illegal_generation, Errc::unknown_member_id or Errc::rebalance_in_progress if the
  // partitions were reassigned; the records since the last commit are then delivered again.
  Result<void> commit();

  // The same without waiting. If this succeeds, `done` (which may be empty) is called exactly once
  // with the result: on a thread of the broker, where it must not block, or before this call returns.
  // Wait for it before the next commit, which could otherwise be overtaken.
  Result<void> commit_async(std::function<void(const Result<void>&)> done);

  // For each assigned partition, the offset after the records that next() has returned.
  std::vector<Location> positions() const;

  // For each partition that next() has found stopped by a loss, the nearest offset at which it can
  // continue: after the deleted or damaged offsets, or where it ended when it had become shorter.
  std::vector<Location> resume_points() const;

  struct Impl;

 private:
  friend class Broker;
  friend class Transaction;
  explicit Consumer(std::unique_ptr<Impl> impl) noexcept;

  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::inline v0::stream
