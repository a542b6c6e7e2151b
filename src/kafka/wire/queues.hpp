// varve's own APIs for `varve queue`. Any node serves them, and ApiVersions does not list them.
#pragma once

#include "kafka/wire/common.hpp"

namespace varve::inline v0::kafka::wire {

// Numbers that are unknown are -1.
struct VarveQueuesResponse {
  struct Partition {
    String topic{};
    Int32 index = 0;
    Int64 start_offset = -1;
    Int64 end_offset = -1;
    Int64 ready = -1;
    Int64 running = -1;
    Int64 delayed = -1;
    Int64 uncopied = -1;
    template <class A>
    void io(A& a) {
      a(topic), a(index), a(start_offset), a(end_offset), a(ready), a(running), a(delayed);
      a(uncopied);
    }
  };
  struct Config {
    String name{};
    String value{};
    bool is_default = false;
    template <class A>
    void io(A& a) {
      a(name), a(value), a(is_default);
    }
  };
  struct Queue {
    String name{};
    Int32 workers = 0;
    String dead_letter_topic{};
    Int64 ready = -1;
    Int64 running = -1;
    Int64 delayed = -1;
    Int64 dead = -1;
    Int64 uncopied = -1;
    Int64 lag = -1;
    Array<String> topics{};
    Array<Partition> partitions{};  // these two are empty in a listing
    Array<Config> configs{};
    template <class A>
    void io(A& a) {
      a(name), a(workers), a(dead_letter_topic), a(ready), a(running), a(delayed), a(dead);
      a(uncopied), a(lag), a(topics), a(partitions), a(configs);
    }
  };
  Code error = Code::none;
  NullableString message{};
  bool has_settings = false;  // those of a share group, also if the queue does not exist
  Array<Queue> queues{};
  NullableString next{};  // the `from` of the next page
  template <class A>
  void io(A& a) {
    a(error), a(message), a(has_settings), a(queues), a(next);
  }
};

struct VarveQueuesRequest {
  static constexpr Api api{22030, "VarveQueues", 0, 0, 0};
  using Response = VarveQueuesResponse;
  NullableString name{};  // null: list them
  String from{};
  template <class A>
  void io(A& a) {
    a(name), a(from);
  }
};

struct VarveChangeQueueResponse {
  Code error = Code::none;
  NullableString message{};
  bool existed = false;
  Array<String> created_topics{};
  template <class A>
  void io(A& a) {
    a(error), a(message), a(existed), a(created_topics);
  }
};

// See stream::QueueChange.
struct VarveChangeQueueRequest {
  static constexpr Api api{22031, "VarveChangeQueue", 0, 0, 0};
  using Response = VarveChangeQueueResponse;
  enum class Kind : Int8 { create, alter, remove };
  static constexpr Int64 latest = -1;
  static constexpr Int64 earliest = -2;
  struct Config {
    String name{};
    NullableString value{};  // null: the default
    template <class A>
    void io(A& a) {
      a(name), a(value);
    }
  };
  Kind kind = Kind::create;
  String name{};
  Array<Config> configs{};
  Array<String> topics{};
  Int64 start = earliest;  // or a time
  template <class A>
  void io(A& a) {
    a(kind), a(name), a(configs), a(topics), a(start);
  }
};

struct VarveResendResponse {
  Code error = Code::none;
  NullableString message{};
  Int64 resent = 0;
  Int64 skipped = 0;
  Int64 remaining = 0;
  Array<Int64> ends{};
  template <class A>
  void io(A& a) {
    a(error), a(message), a(resent), a(skipped), a(remaining), a(ends);
  }
};

// See stream::ResendStep.
struct VarveResendRequest {
  static constexpr Api api{22032, "VarveResend", 0, 0, 0};
  using Response = VarveResendResponse;
  String name{};
  Int32 letters_max = 0;
  Array<Int64> ends{};
  bool skips_refused = false;
  template <class A>
  void io(A& a) {
    a(name), a(letters_max), a(ends), a(skips_refused);
  }
};

struct JobLocation {
  Uuid topic_id{};
  Int32 partition = 0;
  Int64 offset = 0;
  template <class A>
  void io(A& a) {
    a(topic_id), a(partition), a(offset);
  }
};

struct WorkJob {
  JobLocation at{};
  String topic{};
  Int32 deliveries = 0;
  bool has_key = false;
  Blob key{};
  Blob value{};
  // The queue's rules for a failure.
  std::optional<Int32> deliveries_max{};
  std::optional<bool> has_dead_letters{};
  template <class A>
  void io(A& a) {
    a(at), a(topic), a(deliveries), a(has_key), a(key), a(value);
  }
  void tags(auto visit) { visit(0, deliveries_max), visit(1, has_dead_letters); }
};

struct VarveWorkResponse {
  using Job = WorkJob;
  Int32 throttle_ms = 0;
  Code error = Code::none;
  NullableString message{};
  Int32 renew_ms = 0;  // how often to renew a lock
  std::optional<Job> job{};
  template <class A>
  void io(A& a) {
    a(throttle_ms), a(error), a(message), a(renew_ms), a(job);
  }
};

// A member of a share group that has one job at a time. Each request is also its heartbeat.
struct VarveWorkRequest {
  static constexpr Api api{22033, "VarveWork", 0, 0, 0};
  using Response = VarveWorkResponse;
  // From `accept` to `undo`, they have the numbers of stream::ShareVerdict.
  enum class Step : Int8 { take, accept, release, reject, renew, undo, leave };
  Step step = Step::take;
  String name{};
  String member{};
  Array<String> topics{};
  Int32 wait_ms = 0;  // to take
  JobLocation job{};  // to acknowledge
  template <class A>
  void io(A& a) {
    a(step), a(name), a(member), a(topics), a(wait_ms), a(job);
  }
};

}  // namespace varve::inline v0::kafka::wire
