// Finds ACLs and filters that cannot do what their author means. Each `why_` function returns the
// cause and the remedy, or an empty string.
#pragma once

#include <array>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "varve/auth/acl.hpp"

namespace varve::inline v0::auth {

inline constexpr std::string_view user_prefix = "User:";

// An address has several spellings: Java writes "::1" as "0:0:0:0:0:0:0:1".
std::optional<std::array<unsigned char, 16>> parse_ip(std::string_view text) noexcept;

// The operations that requests need on a type of resource.
std::vector<Operation> operations_on(ResourceType type);
// Whether the ACL names or implies the operation.
bool covers(const Acl& acl, Operation wanted);
// Whether it covers any operation on its type of resource.
VARVE_EXPORT bool has_usable_operation(const Acl& acl);

// The part of validate() that stored ACLs must pass. It must never become stricter.
Result<void> validate_form(const Acl& acl);

// The rest of validate().
VARVE_EXPORT std::string why_unmatchable(const Acl& acl);
// Why the filter selects no ACL that passes validate(). Ignores its operation, since tools combine
// each operation with each resource.
std::string why_unmatchable(const AclFilter& filter);

// For a legal name that looks like a list, a pattern or another spelling.
std::string why_doubtful_principal(std::string_view name);  // without "User:"
std::string why_doubtful_resource(const Acl& acl);

// A warning for each of the first ten ACLs that cannot match, and one with the number of the others.
VARVE_EXPORT std::vector<std::string> unmatchable_acl_warnings(std::span<const Acl> acls);

// For messages: in quotes, shortened, and with control characters escaped.
std::string quoted_name(std::string_view name);
std::string filter_text(const AclFilter& filter);

}  // namespace varve::inline v0::auth
