// Messages of consumer groups and their offsets.
#pragma once

#include "kafka/wire/common.hpp"

namespace varve::inline v0::kafka::wire {

using OffsetCommitResponse = TopicsResponse<Topic<PartitionError>, 3>;

struct OffsetCommitRequest {
  static constexpr Api api{8, "OffsetCommit", 1, 9, 8};
  using Response = OffsetCommitResponse;
  struct Partition {
    Int32 index = 0;
    Int64 offset = 0;
    Int32 leader_epoch = -1;
    Int64 timestamp = -1;
    NullableString metadata{};
    template <class A>
    void io(A& a) {
      a(index), a(offset), a(leader_epoch, 6), a(timestamp, 1, 1), a(metadata);
    }
  };
  String group{};
  Int32 generation = -1;
  String member{};
  NullableString instance{};
  Int64 retention_ms = -1;
  Array<Topic<Partition>> topics{};
  template <class A>
  void io(A& a) {
    a(group), a(generation), a(member), a(instance, 7), a(retention_ms, 2, 4), a(topics);
  }
};

struct OffsetFetchResponse {
  struct Partition {
    Int32 index = 0;
    Int64 offset = -1;
    Int32 leader_epoch = -1;
    String metadata{};
    Code error = Code::none;
    template <class A>
    void io(A& a) {
      a(index), a(offset), a(leader_epoch, 5), a(metadata), a(error);
    }
  };
  struct Group {
    String id{};
    Array<Topic<Partition>> topics{};
    Code error = Code::none;
    template <class A>
    void io(A& a) {
      a(id), a(topics), a(error);
    }
  };
  Int32 throttle_ms = 0;
  Array<Topic<Partition>> topics{};
  Code error = Code::none;
  Array<Group> groups{};
  template <class A>
  void io(A& a) {
    a(throttle_ms, 3), a(topics, 0, 7), a(error, 2, 7), a(groups, 8);
  }
};

struct OffsetFetchRequest {
  static constexpr Api api{9, "OffsetFetch", 1, 9, 6};
  using Response = OffsetFetchResponse;
  struct Group {
    String id{};
    NullableString member{};
    Int32 member_epoch = -1;
    NullableArray<Topic<Int32>> topics{};
    template <class A>
    void io(A& a) {
      a(id), a(member, 9), a(member_epoch, 9), a(topics);
    }
  };
  String group{};
  NullableArray<Topic<Int32>> topics{};
  Array<Group> groups{};
  bool require_stable = false;
  template <class A>
  void io(A& a) {
    a(group, 0, 7), a(topics, 0, 7), a(groups, 8), a(require_stable, 7);
  }
};

struct JoinGroupResponse {
  struct Member {
    String id{};
    NullableString instance{};
    Blob metadata{};
    template <class A>
    void io(A& a) {
      a(id), a(instance, 5), a(metadata);
    }
  };
  Int32 throttle_ms = 0;
  Code error = Code::none;
  Int32 generation = -1;
  NullableString protocol_type{};
  String protocol{};
  String leader{};
  bool skip_assignment = false;
  String member{};
  Array<Member> members{};
  template <class A>
  void io(A& a) {
    a(throttle_ms, 2), a(error), a(generation), a(protocol_type, 7), a(protocol), a(leader),
        a(skip_assignment, 9), a(member), a(members);
  }
};

struct JoinGroupRequest {
  static constexpr Api api{11, "JoinGroup", 0, 9, 6};
  using Response = JoinGroupResponse;
  struct Protocol {
    String name{};
    Blob metadata{};
    template <class A>
    void io(A& a) {
      a(name), a(metadata);
    }
  };
  String group{};
  Int32 session_timeout_ms = 0;
  Int32 rebalance_timeout_ms = -1;
  String member{};
  NullableString instance{};
  String protocol_type{};
  Array<Protocol> protocols{};
  NullableString reason{};
  template <class A>
  void io(A& a) {
    a(group), a(session_timeout_ms), a(rebalance_timeout_ms, 1), a(member), a(instance, 5),
        a(protocol_type), a(protocols), a(reason, 8);
  }
};

using HeartbeatResponse = CodeResponse<1>;

struct HeartbeatRequest {
  static constexpr Api api{12, "Heartbeat", 0, 4, 4};
  using Response = HeartbeatResponse;
  String group{};
  Int32 generation = 0;
  String member{};
  NullableString instance{};
  template <class A>
  void io(A& a) {
    a(group), a(generation), a(member), a(instance, 3);
  }
};

struct LeaveGroupResponse {
  struct Member {
    String id{};
    NullableString instance{};
    Code error = Code::none;
    template <class A>
    void io(A& a) {
      a(id), a(instance), a(error);
    }
  };
  Int32 throttle_ms = 0;
  Code error = Code::none;
  Array<Member> members{};
  template <class A>
  void io(A& a) {
    a(throttle_ms, 1), a(error), a(members, 3);
  }
};

struct LeaveGroupRequest {
  static constexpr Api api{13, "LeaveGroup", 0, 5, 4};
  using Response = LeaveGroupResponse;
  struct Member {
    String id{};
    NullableString instance{};
    NullableString reason{};
    template <class A>
    void io(A& a) {
      a(id), a(instance), a(reason, 5);
    }
  };
  String group{};
  String member{};
  Array<Member> members{};
  template <class A>
  void io(A& a) {
    a(group), a(member, 0, 2), a(members, 3);
  }
};

struct SyncGroupResponse {
  Int32 throttle_ms = 0;
  Code error = Code::none;
  NullableString protocol_type{};
  NullableString protocol{};
  Blob assignment{};
  template <class A>
  void io(A& a) {
    a(throttle_ms, 1), a(error), a(protocol_type, 5), a(protocol, 5), a(assignment);
  }
};

struct SyncGroupRequest {
  static constexpr Api api{14, "SyncGroup", 0, 5, 4};
  using Response = SyncGroupResponse;
  struct Assignment {
    String member{};
    Blob assignment{};
    template <class A>
    void io(A& a) {
      a(member), a(assignment);
    }
  };
  String group{};
  Int32 generation = 0;
  String member{};
  NullableString instance{};
  NullableString protocol_type{};
  NullableString protocol{};
  Array<Assignment> assignments{};
  template <class A>
  void io(A& a) {
    a(group), a(generation), a(member), a(instance, 3), a(protocol_type, 5), a(protocol, 5),
        a(assignments);
  }
};

struct DescribeGroupsResponse {
  struct Member {
    String id{};
    NullableString instance{};
    String client_id{};
    String client_host{};
    Blob metadata{};
    Blob assignment{};
    template <class A>
    void io(A& a) {
      a(id), a(instance, 4), a(client_id), a(client_host), a(metadata), a(assignment);
    }
  };
  struct Group {
    Code error = Code::none;
    NullableString message{};
    String id{};
    String state{};
    String protocol_type{};
    String protocol{};
    Array<Member> members{};
    Int32 operations = operations_omitted;
    template <class A>
    void io(A& a) {
      a(error), a(message, 6), a(id), a(state), a(protocol_type), a(protocol), a(members),
          a(operations, 3);
    }
  };
  Int32 throttle_ms = 0;
  Array<Group> groups{};
  template <class A>
  void io(A& a) {
    a(throttle_ms, 1), a(groups);
  }
};

struct DescribeGroupsRequest {
  static constexpr Api api{15, "DescribeGroups", 0, 6, 5};
  using Response = DescribeGroupsResponse;
  Array<String> groups{};
  bool operations = false;
  template <class A>
  void io(A& a) {
    a(groups), a(operations, 3);
  }
};

struct ListGroupsResponse {
  struct Group {
    String id{};
    String protocol_type{};
    String state{};
    String type{};
    template <class A>
    void io(A& a) {
      a(id), a(protocol_type), a(state, 4), a(type, 5);
    }
  };
  Int32 throttle_ms = 0;
  Code error = Code::none;
  Array<Group> groups{};
  template <class A>
  void io(A& a) {
    a(throttle_ms, 1), a(error), a(groups);
  }
};

struct ListGroupsRequest {
  static constexpr Api api{16, "ListGroups", 0, 5, 3};
  using Response = ListGroupsResponse;
  Array<String> states{};
  Array<String> types{};
  template <class A>
  void io(A& a) {
    a(states, 4), a(types, 5);
  }
};

struct DeleteGroupsResponse {
  struct Group {
    String id{};
    Code error = Code::none;
    template <class A>
    void io(A& a) {
      a(id), a(error);
    }
  };
  Int32 throttle_ms = 0;
  Array<Group> groups{};
  template <class A>
  void io(A& a) {
    a(throttle_ms), a(groups);
  }
};

struct DeleteGroupsRequest {
  static constexpr Api api{42, "DeleteGroups", 0, 2, 2};
  using Response = DeleteGroupsResponse;
  Array<String> groups{};
  template <class A>
  void io(A& a) {
    a(groups);
  }
};

struct OffsetDeleteResponse {
  Code error = Code::none;
  Int32 throttle_ms = 0;
  Array<Topic<PartitionError>> topics{};
  template <class A>
  void io(A& a) {
    a(error), a(throttle_ms), a(topics);
  }
};

struct OffsetDeleteRequest {
  static constexpr Api api{47, "OffsetDelete", 0, 0};
  using Response = OffsetDeleteResponse;
  String group{};
  Array<Topic<Int32>> topics{};
  template <class A>
  void io(A& a) {
    a(group), a(topics);
  }
};

}  // namespace varve::inline v0::kafka::wire
