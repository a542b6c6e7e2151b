// Messages that authenticate clients and administer ACLs and credentials.
#pragma once

#include "kafka/wire/common.hpp"

namespace varve::inline v0::kafka::wire {

struct SaslHandshakeResponse {
  Code error = Code::none;
  Array<String> mechanisms{};
  template <class A>
  void io(A& a) {
    a(error), a(mechanisms);
  }
};

struct SaslHandshakeRequest {
  static constexpr Api api{17, "SaslHandshake", 0, 1};
  using Response = SaslHandshakeResponse;
  String mechanism{};
  template <class A>
  void io(A& a) {
    a(mechanism);
  }
};

struct SaslAuthenticateResponse {
  Code error = Code::none;
  NullableString message{};
  Blob token{};
  Int64 lifetime_ms = 0;
  template <class A>
  void io(A& a) {
    a(error), a(message), a(token), a(lifetime_ms, 1);
  }
};

struct SaslAuthenticateRequest {
  static constexpr Api api{36, "SaslAuthenticate", 0, 2, 2};
  using Response = SaslAuthenticateResponse;
  Blob token{};
  template <class A>
  void io(A& a) {
    a(token);
  }
};

template <class Text>
struct AclFields {
  Int8 resource_type = 0;
  Text name{};
  Int8 pattern = 0;
  Text principal{};
  Text host{};
  Int8 operation = 0;
  Int8 permission = 0;
  template <class A>
  void io(A& a) {
    a(resource_type), a(name), a(pattern), a(principal), a(host), a(operation), a(permission);
  }
};

using AclBinding = AclFields<String>;
using AclFilter = AclFields<NullableString>;

struct DescribeAclsResponse {
  struct Entry {
    String principal{};
    String host{};
    Int8 operation = 0;
    Int8 permission = 0;
    template <class A>
    void io(A& a) {
      a(principal), a(host), a(operation), a(permission);
    }
  };
  struct Resource {
    Int8 type = 0;
    String name{};
    Int8 pattern = 0;
    Array<Entry> entries{};
    template <class A>
    void io(A& a) {
      a(type), a(name), a(pattern), a(entries);
    }
  };
  Int32 throttle_ms = 0;
  Code error = Code::none;
  NullableString message{};
  Array<Resource> resources{};
  template <class A>
  void io(A& a) {
    a(throttle_ms), a(error), a(message), a(resources);
  }
};

struct DescribeAclsRequest : AclFilter {
  static constexpr Api api{29, "DescribeAcls", 1, 3, 2};
  using Response = DescribeAclsResponse;
};

struct CreateAclsResponse {
  struct Outcome {
    Code error = Code::none;
    NullableString message{};
    template <class A>
    void io(A& a) {
      a(error), a(message);
    }
  };
  Int32 throttle_ms = 0;
  Array<Outcome> outcomes{};
  template <class A>
  void io(A& a) {
    a(throttle_ms), a(outcomes);
  }
};

struct CreateAclsRequest {
  static constexpr Api api{30, "CreateAcls", 1, 3, 2};
  using Response = CreateAclsResponse;
  Array<AclBinding> bindings{};
  template <class A>
  void io(A& a) {
    a(bindings);
  }
};

struct DeletedAcl {
  Code error = Code::none;
  NullableString message{};
  AclBinding binding{};
  template <class A>
  void io(A& a) {
    a(error), a(message), binding.io(a);
  }
};

struct DeleteAclsResponse {
  struct Outcome {
    Code error = Code::none;
    NullableString message{};
    Array<DeletedAcl> deleted{};
    template <class A>
    void io(A& a) {
      a(error), a(message), a(deleted);
    }
  };
  Int32 throttle_ms = 0;
  Array<Outcome> outcomes{};
  template <class A>
  void io(A& a) {
    a(throttle_ms), a(outcomes);
  }
};

struct DeleteAclsRequest {
  static constexpr Api api{31, "DeleteAcls", 1, 3, 2};
  using Response = DeleteAclsResponse;
  Array<AclFilter> filters{};
  template <class A>
  void io(A& a) {
    a(filters);
  }
};

struct DescribeUserScramCredentialsResponse {
  struct Credential {
    Int8 mechanism = 0;
    Int32 iterations = 0;
    template <class A>
    void io(A& a) {
      a(mechanism), a(iterations);
    }
  };
  struct User {
    String name{};
    Code error = Code::none;
    NullableString message{};
    Array<Credential> credentials{};
    template <class A>
    void io(A& a) {
      a(name), a(error), a(message), a(credentials);
    }
  };
  Int32 throttle_ms = 0;
  Code error = Code::none;
  NullableString message{};
  Array<User> users{};
  template <class A>
  void io(A& a) {
    a(throttle_ms), a(error), a(message), a(users);
  }
};

struct DescribeUserScramCredentialsRequest {
  static constexpr Api api{50, "DescribeUserScramCredentials", 0, 0, 0};
  using Response = DescribeUserScramCredentialsResponse;
  NullableArray<Named> users{};
  template <class A>
  void io(A& a) {
    a(users);
  }
};

struct AlterUserScramCredentialsResponse {
  Int32 throttle_ms = 0;
  Array<NamedOutcome> users{};
  template <class A>
  void io(A& a) {
    a(throttle_ms), a(users);
  }
};

struct AlterUserScramCredentialsRequest {
  static constexpr Api api{51, "AlterUserScramCredentials", 0, 0, 0};
  using Response = AlterUserScramCredentialsResponse;
  struct Deletion {
    String name{};
    Int8 mechanism = 0;
    template <class A>
    void io(A& a) {
      a(name), a(mechanism);
    }
  };
  struct Upsertion {
    String name{};
    Int8 mechanism = 0;
    Int32 iterations = 0;
    Blob salt{};
    Blob salted_password{};
    template <class A>
    void io(A& a) {
      a(name), a(mechanism), a(iterations), a(salt), a(salted_password);
    }
  };
  Array<Deletion> deletions{};
  Array<Upsertion> upsertions{};
  template <class A>
  void io(A& a) {
    a(deletions), a(upsertions);
  }
};

}  // namespace varve::inline v0::kafka::wire
