// Consumer: reads topics, alone or as a member of a group.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "varve/export.hpp"
#include "varve/result.hpp"
#include "varve/stream/error.hpp"
#include "varve/stream/types.hpp"

namespace varve::inline v0::stream {

// Where to begin in a partition without a committed offset, and where to continue when retention
// has deleted the next record.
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
  // Errors: Errc::storage_error names a damaged partition. The other partitions continue with the
  // next call; seek() past the damage to continue that one.
  //
  // In a cluster, a partition without a leader returns no records. A fail-over can delay this call
  // beyond `timeout`, by up to 30 seconds while it looks up where a partition begins.
  Result<std::optional<Message>> next(std::chrono::milliseconds timeout) &;

  // Continues one partition at `to`. Errors: Errc::unknown_topic_or_partition if the partition is
  // not assigned to this consumer. A group assigns partitions during next().
  //
  // While `to` is beyond the partition's end, next() reports Errc::offset_out_of_range about once a
  // second, and the position stays. Below its start, ConsumerOptions::start applies.
  Result<void> seek(const Location& to);

  // Durably stores positions() as the group's offsets. Errors: Errc::invalid_group_id without a
  // group. Errc::illegal_generation, Errc::unknown_member_id or Errc::rebalance_in_progress if the
  // partitions were reassigned; the records since the last commit are then delivered again.
  Result<void> commit();

  // For each assigned partition, the offset after the records that next() has returned.
  std::vector<Location> positions() const;

  struct Impl;

 private:
  friend class Broker;
  friend class Transaction;
  explicit Consumer(std::unique_ptr<Impl> impl) noexcept;

  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::inline v0::stream
