// varve's own APIs for `varve topic` and `varve group`, which carry the reports of stream/admin. Any
// node serves them, and ApiVersions does not list them. Numbers that are unknown are -1.
#pragma once

#include "kafka/wire/common.hpp"

namespace varve::inline v0::kafka::wire {

// See stream::TopicReport.
struct VarveTopicsResponse {
  struct Partition {
    Int32 index = 0;
    Code error = Code::none;  // why it is offline
    NullableString message{};
    Int32 leader = -1;
    Array<Int32> replicas{};
    Array<Int32> in_sync{};
    Array<Int64> lags{};  // in the order of `replicas`
    bool moving = false;
    Array<Int32> adding{};
    Array<Int32> removing{};
    Int64 start_offset = -1;
    Int64 end_offset = -1;
    Int64 held_back = -1;
    Int64 archived_bytes = -1;
    template <class A>
    void io(A& a) {
      a(index), a(error), a(message), a(leader), a(replicas), a(in_sync), a(lags), a(moving);
      a(adding), a(removing), a(start_offset), a(end_offset), a(held_back), a(archived_bytes);
    }
  };
  struct Config {
    String name{};
    String value{};
    bool is_own = false;
    String default_value{};
    template <class A>
    void io(A& a) {
      a(name), a(value), a(is_own), a(default_value);
    }
  };
  struct Entry {
    String name{};
    Code error = Code::none;
    NullableString message{};
    Int32 partition_count = 0;
    Int32 replicas = -1;
    Int32 write_quorum = -1;
    Int32 read_quorum = -1;
    Int64 archived_bytes = -1;
    Array<Partition> partitions{};
    NullableArray<Config> configs{};  // null unless they are asked for, and visible
    template <class A>
    void io(A& a) {
      a(name), a(error), a(message), a(partition_count), a(replicas), a(write_quorum);
      a(read_quorum), a(archived_bytes), a(partitions), a(configs);
    }
  };
  Code error = Code::none;
  NullableString message{};
  Array<Entry> topics{};  // in the order of the request, once each
  template <class A>
  void io(A& a) {
    a(error), a(message), a(topics);
  }
};

struct VarveTopicsRequest {
  static constexpr Api api{22040, "VarveTopics", 0, 0, 0};
  using Response = VarveTopicsResponse;
  NullableArray<String> names{};  // null: all that are visible
  bool with_configs = false;
  bool with_partitions = false;
  bool awaits_leaders = true;  // or else a partition without one is offline at once
  template <class A>
  void io(A& a) {
    a(names), a(with_configs), a(with_partitions), a(awaits_leaders);
  }
};

// See stream::GroupReport.
struct VarveGroupsResponse {
  struct Member {
    String id{};
    NullableString instance_id{};
    String client_id{};
    String host{};
    Int64 partitions = -1;
    template <class A>
    void io(A& a) {
      a(id), a(instance_id), a(client_id), a(host), a(partitions);
    }
  };
  struct Partition {
    String topic{};
    Int32 index = 0;
    Int64 committed_offset = -1;
    Int64 end_offset = -1;
    Int64 lag = -1;
    Int64 held_back = 0;
    NullableString member{};  // that owns it
    template <class A>
    void io(A& a) {
      a(topic), a(index), a(committed_offset), a(end_offset), a(lag), a(held_back), a(member);
    }
  };
  struct Group {
    String name{};
    String state{};
    bool is_share = false;
    Int64 idle_ms = -1;
    // A listing without lag ends here.
    Int32 member_count = -1;
    Int64 lag = -1;
    Int64 held_back = 0;
    Int64 partitions_offline = 0;
    bool has_hidden_topics = false;
    Array<Member> members{};  // these two are empty in a listing
    Array<Partition> partitions{};
    template <class A>
    void io(A& a) {
      a(name), a(state), a(is_share), a(idle_ms), a(member_count), a(lag), a(held_back);
      a(partitions_offline), a(has_hidden_topics), a(members), a(partitions);
    }
  };
  Code error = Code::none;
  NullableString message{};
  Array<Group> groups{};
  NullableString next{};  // the `from` of the next page
  template <class A>
  void io(A& a) {
    a(error), a(message), a(groups), a(next);
  }
};

struct VarveGroupsRequest {
  static constexpr Api api{22041, "VarveGroups", 0, 0, 0};
  using Response = VarveGroupsResponse;
  NullableString name{};  // null: list them
  String from{};
  bool with_lag = true;        // of a listing, which is far cheaper without
  bool awaits_leaders = true;  // as in VarveTopicsRequest
  template <class A>
  void io(A& a) {
    a(name), a(from), a(with_lag), a(awaits_leaders);
  }
};

// See stream::PartitionReset.
struct ResetPartition {
  String topic{};
  Int32 index = 0;
  Int64 offset = 0;
  Int64 old_offset = -1;
  Int64 start_offset = -1;
  Int64 end_offset = -1;
  template <class A>
  void io(A& a) {
    a(topic), a(index), a(offset), a(old_offset), a(start_offset), a(end_offset);
  }
};

struct VarveResetPlanResponse {
  Code error = Code::none;
  NullableString message{};
  bool has_members = false;
  Array<ResetPartition> partitions{};  // sorted
  template <class A>
  void io(A& a) {
    a(error), a(message), a(has_members), a(partitions);
  }
};

// It changes nothing.
struct VarveResetPlanRequest {
  static constexpr Api api{22042, "VarveResetPlan", 0, 0, 0};
  using Response = VarveResetPlanResponse;
  // With the numbers of stream::ResetTarget::Kind.
  enum class Target : Int8 { earliest, latest, time, offset, shift, before_end };
  String group{};
  Array<String> topics{};  // none: those of the group
  Int32 partition = -1;    // of each topic; -1: all
  Target target = Target::earliest;
  Int64 value = 0;
  template <class A>
  void io(A& a) {
    a(group), a(topics), a(partition), a(target), a(value);
  }
};

struct VarveResetResponse {
  Code error = Code::none;
  NullableString message{};
  template <class A>
  void io(A& a) {
    a(error), a(message);
  }
};

// Commits the offsets of a plan.
struct VarveResetRequest {
  static constexpr Api api{22043, "VarveReset", 0, 0, 0};
  using Response = VarveResetResponse;
  String group{};
  Array<ResetPartition> partitions{};
  template <class A>
  void io(A& a) {
    a(group), a(partitions);
  }
};

}  // namespace varve::inline v0::kafka::wire
