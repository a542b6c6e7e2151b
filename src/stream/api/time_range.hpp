// The request that finds which offsets of a partition can hold a range of timestamps.
#pragma once

#include <cstdint>

#include "stream/api/request.hpp"
#include "varve/stream/types.hpp"

namespace varve::inline v0::stream {

// No record between the requested offset and `begin` is in the time range. Read [begin, end) and
// compare each timestamp. Unless `is_last`, ask again from `end`, also if the part is empty.
struct TimeRangePart {
  Status status{};
  std::int64_t begin = -1;  // not below the partition's start
  std::int64_t end = -1;
  bool is_last = false;  // `end` is not below the end that the isolation level shows

  void fields(auto& io) { io(status, begin, end, is_last); }
};

// Timestamps may be in any order. A request reads a bounded number of records, usually none.
struct FindTimeRange {
  using Reply = TimeRangePart;
  static constexpr RequestTraits traits{.kind = 94, .owner = Owner::leader, .may_repeat = true};
  static constexpr std::int64_t unbounded = INT64_MAX;

  TopicPartition of{};
  std::int64_t from = 0;           // milliseconds
  std::int64_t until = unbounded;  // exclusive
  std::int64_t offset = 0;
  Isolation isolation = Isolation::read_committed;

  static Reply failed(const Status& why) { return {why}; }
  void fields(auto& io) { io(of, from, until, offset, isolation); }
};

}  // namespace varve::inline v0::stream
