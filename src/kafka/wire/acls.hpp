// ACLs and filters to their messages and back. The enumerations of auth have Kafka's numbers.
#pragma once

#include "kafka/wire/security.hpp"
#include "varve/auth/acl.hpp"

namespace varve::inline v0::kafka::wire {

// To is auth::Acl for an AclBinding, and auth::AclFilter for an AclFilter.
template <class To, class From>
To from_message(const From& acl) {
  return {static_cast<auth::ResourceType>(acl.resource_type),
          acl.name,
          static_cast<auth::PatternType>(acl.pattern),
          acl.principal,
          acl.host,
          static_cast<auth::Operation>(acl.operation),
          static_cast<auth::Permission>(acl.permission)};
}

// The reverse.
template <class To, class From>
To to_message(const From& acl) {
  return {static_cast<Int8>(acl.resource_type),
          acl.resource_name,
          static_cast<Int8>(acl.pattern_type),
          acl.principal,
          acl.host,
          static_cast<Int8>(acl.operation),
          static_cast<Int8>(acl.permission)};
}

}  // namespace varve::inline v0::kafka::wire
