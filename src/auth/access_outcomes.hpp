// Tells the diagnosis how logins and authorizations end, for every gateway.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "stream/api/service.hpp"
#include "stream/base/outcomes.hpp"
#include "varve/auth/acl.hpp"
#include "varve/auth/principal.hpp"

namespace varve::inline v0::auth {

inline void note_login(stream::Service& service, const std::string& host, bool is_accepted) {
  stream::Outcomes* const outcomes = service.direct().outcomes();
  if (outcomes == nullptr || (is_accepted && !outcomes->has_refusals())) return;
  outcomes->note_client("logins", {}, std::hash<std::string>()(host),
                        is_accepted ? "" : "a wrong password or token");
}

// Only what a producer or a consumer needs counts: tools try the other operations, and do without.
inline void note_access(stream::Service& service, const Principal& principal, Operation operation,
                        ResourceType type, std::string_view name, bool is_allowed) {
  stream::Outcomes* const outcomes = service.direct().outcomes();
  if (outcomes == nullptr || (is_allowed && !outcomes->has_refusals())) return;
  if (operation != Operation::read && operation != Operation::write &&
      (operation != Operation::describe || type == ResourceType::cluster))
    return;
  stream::FindingScope scope;
  if (type == ResourceType::topic) scope.topic = name.substr(0, 255);
  if (type == ResourceType::group) scope.group = name.substr(0, 255);
  const std::size_t client = std::hash<std::string>()(principal.name) +
                             std::hash<std::string_view>()(name) +
                             static_cast<std::size_t>(operation);
  outcomes->note_client("requests", scope, client, is_allowed ? "" : "a missing ACL");
}

}  // namespace varve::inline v0::auth
