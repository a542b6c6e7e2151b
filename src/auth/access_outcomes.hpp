// Tells the diagnosis how logins, authorizations and the requests of each client end, for every gateway.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>

#include "stream/api/service.hpp"
#include "stream/base/outcomes.hpp"
#include "varve/auth/acl.hpp"
#include "varve/auth/principal.hpp"
#include "varve/stream/observer.hpp"

namespace varve::inline v0::auth {

inline std::size_t key_of_caller(std::string_view host, std::string_view user,
                                 std::string_view client_id = {}) {
  const std::hash<std::string_view> hash;
  return hash(host) + 3 * hash(user) + 5 * hash(client_id);
}

// `user` is the one whose password the client offers, if any. An empty `refusal` is a success.
inline void note_login(stream::Service& service, std::string_view host, std::string_view user,
                       std::string_view refusal) {
  stream::Outcomes* const outcomes = service.direct().outcomes();
  if (outcomes == nullptr || (refusal.empty() && !outcomes->has_refusals())) return;
  outcomes->note_client("logins", {}, key_of_caller(host, user), refusal);
}

// A partition cannot tell its clients apart, and does not see what a gateway refuses itself.
inline void note_answer(stream::Service& service, const Principal& principal,
                        stream::CompletedRequest::Kind kind, std::string_view topic,
                        stream::Errc code, std::string_view client_id = {}) {
  using Kind = stream::CompletedRequest::Kind;
  stream::Outcomes* const outcomes = service.direct().outcomes();
  if (outcomes == nullptr || kind == Kind::other) return;
  if (code == stream::Errc::none && !outcomes->has_refusals()) return;
  // A malformed read is that of a person, such as a search.
  if (kind == Kind::consume && code == stream::Errc::invalid_request) return;
  outcomes->note_answer(kind == Kind::produce ? stream::work::appends : stream::work::reads, topic,
                        key_of_caller(principal.host, principal.name, client_id), code);
}

// A Kafka client sends nothing else until it finds its topic.
inline void note_topic_lookup(stream::Service& service, const Principal& principal,
                              std::string_view topic, stream::Errc code) {
  static constexpr stream::Work lookups{"lookups"};
  stream::Outcomes* const outcomes = service.direct().outcomes();
  if (outcomes == nullptr || (code == stream::Errc::none && !outcomes->has_refusals())) return;
  outcomes->note_answer(lookups, topic, key_of_caller(principal.host, principal.name), code);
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
