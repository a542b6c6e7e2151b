// What the routes for users and for ACLs share.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "http/exchange.hpp"
#include "http/session_cookie.hpp"

namespace varve::inline v0::http {

// Throws unless the caller may do this to the cluster, and the server has users and ACLs.
inline auth::AccessControl& authorize_access(const Exchange& exchange, Operation operation) {
  exchange.authorize(operation, ResourceType::cluster, auth::cluster_name);
  if (!exchange.context().security.access)
    throw Failure(409, "security_disabled",
                  "this server has no users and ACLs; set ListenerSecurity::access");
  require_known_users(exchange);
  return *exchange.context().security.access;
}

template <class T>
stream::Status access_status(const Result<T>& result) {
  if (result) return {};
  const Error& error = result.error();
  if (error == Errc::invalid_argument || error.code() == std::errc::no_such_file_or_directory)
    return {stream::Errc::invalid_request, error.context()};
  return stream::to_status(error);
}

// Runs `work` on `worker`, where it must not use the exchange, and responds with its result.
inline void respond_from(common::Worker& worker, Exchange& exchange,
                         std::function<Response()> work) {
  const auto response = std::make_shared<Response>();
  exchange.offload(
      worker, [response, work = std::move(work)] { *response = work(); },
      [&exchange, response] { exchange.respond(std::move(*response)); });
}

// A change blocks until it is stored, so changes have their own thread.
inline void change_access(Exchange& exchange,
                          std::function<Response(const auth::AuditedAdmin&)> change) {
  auto& worker = exchange.context().access_worker;
  if (!worker) worker = std::make_unique<common::Worker>("varve-http-auth");
  respond_from(*worker, exchange,
               [audit = exchange.audit(), change = std::move(change)] { return change(audit); });
}

}  // namespace varve::inline v0::http
