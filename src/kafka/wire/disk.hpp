// varve's own API for what keeps data on the disk of the node that is asked. ApiVersions does not
// list it.
#pragma once

#include "kafka/wire/common.hpp"

namespace varve::inline v0::kafka::wire {

struct VarveDiskResponse {
  struct Hold {
    String kind{};
    String owner{};
    String topic{};
    Int64 size_bytes = 0;
    Int64 age_ms = -1;
    String bound{};
    String remedy{};
    template <class A>
    void io(A& a) {
      a(kind), a(owner), a(topic), a(size_bytes), a(age_ms), a(bound), a(remedy);
    }
  };
  Code error = Code::none;
  NullableString message{};
  bool is_full = false;
  Int64 available_bytes = -1;
  Array<Hold> holds{};
  Int64 omitted_holds = 0;
  template <class A>
  void io(A& a) {
    a(error), a(message), a(is_full), a(available_bytes), a(holds), a(omitted_holds);
  }
};

struct VarveDiskRequest {
  static constexpr Api api{22002, "VarveDisk", 0, 0, 0};
  using Response = VarveDiskResponse;
  template <class A>
  void io(A& /*a*/) {}
};

}  // namespace varve::inline v0::kafka::wire
