// Messages that write, read and delete records.
#pragma once

#include "kafka/wire/common.hpp"

namespace varve::inline v0::kafka::wire {

struct ProduceResponse {
  struct RecordError {
    Int32 index = 0;
    NullableString message{};
    template <class A>
    void io(A& a) {
      a(index), a(message);
    }
  };
  struct Partition {
    Int32 index = 0;
    Code error = Code::none;
    Int64 base_offset = -1;
    Int64 append_time_ms = -1;
    Int64 start_offset = -1;
    Array<RecordError> record_errors{};
    NullableString message{};
    template <class A>
    void io(A& a) {
      a(index), a(error), a(base_offset), a(append_time_ms, 2), a(start_offset, 5),
          a(record_errors, 8), a(message, 8);
    }
  };
  Array<Topic<Partition>> topics{};
  Int32 throttle_ms = 0;
  template <class A>
  void io(A& a) {
    a(topics), a(throttle_ms, 1);
  }
};

// Versions 0 to 2 are listed because librdkafka does not compress otherwise. They carry the old
// message formats, which get an error code.
struct ProduceRequest {
  static constexpr Api api{0, "Produce", 0, 12, 9};
  using Response = ProduceResponse;
  struct Partition {
    Int32 index = 0;
    Records records{};
    template <class A>
    void io(A& a) {
      a(index), a(records);
    }
  };
  NullableString transactional_id{};
  Int16 acks = 0;
  Int32 timeout_ms = 0;
  Array<Topic<Partition>> topics{};
  template <class A>
  void io(A& a) {
    a(transactional_id, 3), a(acks), a(timeout_ms), a(topics);
  }
};

// A topic of a fetch, which has an ID instead of a name from version 13.
template <class Partition>
struct FetchTopic {
  String name{};
  Uuid id{};
  Array<Partition> partitions{};
  template <class A>
  void io(A& a) {
    a(name, 0, 12), a(id, 13), a(partitions);
  }
};

struct FetchResponse {
  struct Aborted {
    Int64 producer_id = 0;
    Int64 first_offset = 0;
    template <class A>
    void io(A& a) {
      a(producer_id), a(first_offset);
    }
  };
  struct Partition {
    Int32 index = 0;
    Code error = Code::none;
    Int64 high_watermark = -1;
    Int64 last_stable_offset = -1;
    Int64 start_offset = -1;
    NullableArray<Aborted> aborted{};
    Int32 preferred_replica = -1;
    Records records{};
    template <class A>
    void io(A& a) {
      a(index), a(error), a(high_watermark), a(last_stable_offset), a(start_offset, 5), a(aborted),
          a(preferred_replica, 11), a(records);
    }
  };
  Int32 throttle_ms = 0;
  Code error = Code::none;
  Int32 session_id = 0;
  Array<FetchTopic<Partition>> topics{};
  template <class A>
  void io(A& a) {
    a(throttle_ms), a(error, 7), a(session_id, 7), a(topics);
  }
};

struct FetchRequest {
  static constexpr Api api{1, "Fetch", 4, 17, 12};
  using Response = FetchResponse;
  struct Partition {
    Int32 index = 0;
    Int32 leader_epoch = -1;
    Int64 offset = 0;
    Int32 last_fetched_epoch = -1;
    Int64 start_offset = -1;
    Int32 bytes_max = 0;
    template <class A>
    void io(A& a) {
      a(index), a(leader_epoch, 9), a(offset), a(last_fetched_epoch, 12), a(start_offset, 5),
          a(bytes_max);
    }
  };
  Int32 replica_id = -1;
  Int32 wait_ms = 0;
  Int32 bytes_min = 0;
  Int32 bytes_max = 0;
  Int8 isolation = 0;
  Int32 session_id = 0;
  Int32 session_epoch = -1;
  Array<FetchTopic<Partition>> topics{};
  Array<FetchTopic<Int32>> forgotten{};
  String rack{};
  template <class A>
  void io(A& a) {
    a(replica_id, 0, 14), a(wait_ms), a(bytes_min), a(bytes_max), a(isolation), a(session_id, 7),
        a(session_epoch, 7), a(topics), a(forgotten, 7), a(rack, 11);
  }
};

// varve's own tagged fields of ListOffsets. See docs/reference/kafka-compatibility.md.
inline constexpr std::uint32_t time_range_tag = 22'000;
inline constexpr std::uint32_t archived_bytes_tag = 22'001;

struct TimeRangeQuery {
  Int64 until = 0;
  Int64 offset = 0;
  void io(auto& a) { a(until), a(offset); }
};

struct TimeRangeAnswer {
  Int64 end = -1;
  bool is_last = false;
  void io(auto& a) { a(end), a(is_last); }
};

struct ListedOffset {
  Int32 index = 0;
  Code error = Code::none;
  Int64 timestamp = -1;
  Int64 offset = -1;
  Int32 leader_epoch = -1;
  std::optional<TimeRangeAnswer> part{};
  std::optional<Int64> archived_bytes{};
  Array<Int64> offsets{};
  template <class A>
  void io(A& a) {
    a(index), a(error), a(offsets, 0, 0), a(timestamp, 1), a(offset, 1), a(leader_epoch, 4);
  }
  void tags(auto visit) { visit(time_range_tag, part), visit(archived_bytes_tag, archived_bytes); }
};

using ListOffsetsResponse = TopicsResponse<Topic<ListedOffset>, 2>;

struct ListOffsetsRequest {
  static constexpr Api api{2, "ListOffsets", 0, 10, 6};
  using Response = ListOffsetsResponse;
  struct Partition {
    Int32 index = 0;
    Int32 leader_epoch = -1;
    Int64 timestamp = 0;
    std::optional<TimeRangeQuery> range{};
    std::optional<bool> with_archived_bytes{};
    Int32 offsets_max = 1;
    template <class A>
    void io(A& a) {
      a(index), a(leader_epoch, 4), a(timestamp), a(offsets_max, 0, 0);
    }
    void tags(auto visit) {
      visit(time_range_tag, range), visit(archived_bytes_tag, with_archived_bytes);
    }
  };
  Int32 replica_id = -1;
  Int8 isolation = 0;
  Array<Topic<Partition>> topics{};
  Int32 timeout_ms = 0;
  template <class A>
  void io(A& a) {
    a(replica_id), a(isolation, 2), a(topics), a(timeout_ms, 10);
  }
};

struct TrimmedPartition {
  Int32 index = 0;
  Int64 start_offset = -1;
  Code error = Code::none;
  template <class A>
  void io(A& a) {
    a(index), a(start_offset), a(error);
  }
};

using DeleteRecordsResponse = TopicsResponse<Topic<TrimmedPartition>>;

struct DeleteRecordsRequest {
  static constexpr Api api{21, "DeleteRecords", 0, 2, 2};
  using Response = DeleteRecordsResponse;
  struct Partition {
    Int32 index = 0;
    Int64 offset = 0;
    template <class A>
    void io(A& a) {
      a(index), a(offset);
    }
  };
  Array<Topic<Partition>> topics{};
  Int32 timeout_ms = 0;
  template <class A>
  void io(A& a) {
    a(topics), a(timeout_ms);
  }
};

struct EpochEnd {
  Code error = Code::none;
  Int32 index = 0;
  Int32 leader_epoch = -1;
  Int64 end_offset = -1;
  template <class A>
  void io(A& a) {
    a(error), a(index), a(leader_epoch), a(end_offset);
  }
};

using OffsetForLeaderEpochResponse = TopicsResponse<Topic<EpochEnd>>;

struct OffsetForLeaderEpochRequest {
  static constexpr Api api{23, "OffsetForLeaderEpoch", 2, 4, 4};
  using Response = OffsetForLeaderEpochResponse;
  struct Partition {
    Int32 index = 0;
    Int32 current_epoch = -1;
    Int32 leader_epoch = 0;
    template <class A>
    void io(A& a) {
      a(index), a(current_epoch), a(leader_epoch);
    }
  };
  Int32 replica_id = -2;
  Array<Topic<Partition>> topics{};
  template <class A>
  void io(A& a) {
    a(replica_id, 3), a(topics);
  }
};

struct DescribeLogDirsResponse {
  struct Partition {
    Int32 index = 0;
    Int64 bytes = 0;
    Int64 lag = 0;
    bool future = false;
    template <class A>
    void io(A& a) {
      a(index), a(bytes), a(lag), a(future);
    }
  };
  struct Directory {
    Code error = Code::none;
    String path{};
    Array<Topic<Partition>> topics{};
    Int64 total_bytes = -1;
    Int64 usable_bytes = -1;
    template <class A>
    void io(A& a) {
      a(error), a(path), a(topics), a(total_bytes, 4), a(usable_bytes, 4);
    }
  };
  Int32 throttle_ms = 0;
  Code error = Code::none;
  Array<Directory> directories{};
  template <class A>
  void io(A& a) {
    a(throttle_ms), a(error, 3), a(directories);
  }
};

struct DescribeLogDirsRequest {
  static constexpr Api api{35, "DescribeLogDirs", 1, 4, 2};
  using Response = DescribeLogDirsResponse;
  NullableArray<Topic<Int32>> topics{};
  template <class A>
  void io(A& a) {
    a(topics);
  }
};

}  // namespace varve::inline v0::kafka::wire
