// varve's own APIs for finding faults. Any node answers them. ApiVersions does not list them.
#pragma once

#include "kafka/wire/common.hpp"

namespace varve::inline v0::kafka::wire {

struct VarveStatusResponse {
  bool has_joined = true;
  String outage{};              // see stream::outage_of()
  std::optional<Int32> node{};  // that answers
  template <class A>
  void io(A& a) {
    a(has_joined), a(outage);
  }
  void tags(auto visit) { visit(0, node); }
};

// Like /readyz, it is answered without a login, and before the node has joined its cluster.
struct VarveStatusRequest {
  static constexpr Api api{22010, "VarveStatus", 0, 0, 0};
  using Response = VarveStatusResponse;
  template <class A>
  void io(A& /*a*/) {}
};

struct VarveHealthResponse {
  struct Finding {
    bool is_error = true;
    String check{};
    String problem{};
    String remedy{};
    std::optional<Int32> node{};
    std::optional<String> topic{};
    std::optional<Int32> partition{};
    std::optional<String> group{};
    // The cause is the finding with these members; see stream::FindingKey.
    std::optional<Int64> age_ms{};
    std::optional<String> cause_check{};
    std::optional<Int32> cause_node{};
    std::optional<String> cause_topic{};
    template <class A>
    void io(A& a) {
      a(is_error), a(check), a(problem), a(remedy);
    }
    void tags(auto visit) {
      visit(0, node), visit(1, topic), visit(2, partition), visit(3, group), visit(4, age_ms);
      visit(5, cause_check), visit(6, cause_node), visit(7, cause_topic);
    }
  };
  Code error = Code::none;
  NullableString message{};
  Array<Finding> findings{};
  std::optional<bool> is_of_topics{};        // the request's topics were applied
  std::optional<bool> has_diagnosis{};       // all checks were run
  std::optional<String> file_system_risk{};  // of the node that answers
  template <class A>
  void io(A& a) {
    a(error), a(message), a(findings);
  }
  void tags(auto visit) {
    visit(0, is_of_topics), visit(1, has_diagnosis), visit(2, file_system_risk);
  }
};

struct VarveHealthRequest {
  static constexpr Api api{22011, "VarveHealth", 0, 0, 0};
  using Response = VarveHealthResponse;
  bool of_data = false;  // instead of the nodes; it waits for partitions and the coordinator
  // Instead of both, what is known about these. It needs no permission on the cluster.
  std::optional<Array<String>> topics{};
  std::optional<bool> of_both{};  // with `unavailable`; with `of_data`, the whole diagnosis
  template <class A>
  void io(A& a) {
    a(of_data);
  }
  void tags(auto visit) { visit(0, topics), visit(1, of_both); }
};

struct VarveTransactionsResponse {
  struct Partition {
    String topic{};
    Int32 index = 0;
    Int64 first_offset = -1;
    Int64 held_back = 0;
    template <class A>
    void io(A& a) {
      a(topic), a(index), a(first_offset), a(held_back);
    }
  };
  struct Transaction {
    String id{};
    String state{};
    Int64 start_time_ms = 0;
    Int64 age_ms = 0;
    Int64 timeout_ms = 0;
    Array<Partition> partitions{};
    template <class A>
    void io(A& a) {
      a(id), a(state), a(start_time_ms), a(age_ms), a(timeout_ms), a(partitions);
    }
  };
  Code error = Code::none;
  NullableString message{};
  Array<Transaction> transactions{};
  template <class A>
  void io(A& a) {
    a(error), a(message), a(transactions);
  }
};

struct VarveTransactionsRequest {
  static constexpr Api api{22012, "VarveTransactions", 0, 0, 0};
  using Response = VarveTransactionsResponse;
  template <class A>
  void io(A& /*a*/) {}
};

struct VarveAbortResponse {
  Code error = Code::none;
  NullableString message{};
  template <class A>
  void io(A& a) {
    a(error), a(message);
  }
};

struct VarveAbortRequest {
  static constexpr Api api{22013, "VarveAbort", 0, 0, 0};
  using Response = VarveAbortResponse;
  String transactional_id{};
  Int64 start_time_ms = 0;
  template <class A>
  void io(A& a) {
    a(transactional_id), a(start_time_ms);
  }
};

}  // namespace varve::inline v0::kafka::wire
