// Access control lists (ACLs) in Kafka's model. The enumerators have Kafka's wire values.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "varve/export.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::auth {

// `any` and `match` are valid in filters only.
enum class ResourceType : std::int8_t {
  any = 1,
  topic = 2,
  group = 3,
  cluster = 4,
  transactional_id = 5,
};
enum class PatternType : std::int8_t {
  any = 1,
  match = 2,    // every pattern that applies to the filter's name
  literal = 3,  // the name "*" applies to every resource of the type
  prefixed = 4,
};
enum class Permission : std::int8_t { any = 1, deny = 2, allow = 3 };
enum class Operation : std::int8_t {
  any = 1,
  all = 2,
  read = 3,
  write = 4,
  create = 5,
  remove = 6,  // Kafka's Delete
  alter = 7,
  describe = 8,
  cluster_action = 9,
  describe_configs = 10,
  alter_configs = 11,
  idempotent_write = 12,
};

// The name of the only resource of type `cluster`.
inline constexpr std::string_view cluster_name = "kafka-cluster";

struct Acl {
  ResourceType resource_type = ResourceType::topic;
  std::string resource_name{};
  PatternType pattern_type = PatternType::literal;
  std::string principal{};  // "User:NAME", or "User:*" for everybody, including anonymous clients
  std::string host = "*";   // an IP address, or "*"
  Operation operation = Operation::read;
  Permission permission = Permission::allow;

  friend auto operator<=>(const Acl&, const Acl&) = default;
};

// Selects ACLs. The default selects all of them.
struct AclFilter {
  ResourceType resource_type = ResourceType::any;
  std::optional<std::string> resource_name{};
  PatternType pattern_type = PatternType::any;
  std::optional<std::string> principal{};
  std::optional<std::string> host{};
  Operation operation = Operation::any;
  Permission permission = Permission::any;
};

// Returns Errc::invalid_argument, naming the field, unless the value is valid. An enumerator may
// have been cast from any byte. An ACL that no request can match is not valid, such as one for the
// topic "a,b".
VARVE_EXPORT Result<void> validate(const Acl& acl);
VARVE_EXPORT Result<void> validate(const AclFilter& filter);

VARVE_EXPORT bool matches(const AclFilter& filter, const Acl& acl) noexcept;

}  // namespace varve::inline v0::auth
