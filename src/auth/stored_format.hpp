// The keys and values that hold users and ACLs in the broker's metadata. The format is described in
// docs/internals/stream-format.md.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "auth/acl_set.hpp"
#include "auth/user_set.hpp"

namespace varve::inline v0::auth::stored {

inline constexpr std::string_view space = "auth";
inline constexpr std::string_view decoy_key_name = "decoy-key";  // stored with the first user

// An unknown key of `space` is refused, so these have spaces of their own.
inline constexpr std::string_view enforced_space = "enforced";
inline constexpr std::string_view enforced_acls_key = "acls";
inline constexpr std::string_view enforced_identity_key = "identity";
inline constexpr std::string_view configured_space = "configured-users";

std::string user_key(std::string_view user);
std::string user_value(std::span<const Credential> credentials);
std::string acl_key(const Acl& acl);
std::string acl_value();
std::string decoy_key_value(std::string_view key);

bool is_acl_key(std::string_view key);
// Of a user_value(). Nothing if it has none, or is not understood.
std::optional<Credential> first_credential(std::string_view value);

// Adds one stored entry to the sets. An entry that is not understood might be a deny, so it is an
// error: Errc::unsupported_format or Errc::corrupt.
Result<void> load(std::string_view key, std::string_view value, UserSet& users, AclSet& acls);

}  // namespace varve::inline v0::auth::stored
