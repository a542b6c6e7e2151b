// Logging a browser in and out.
#include <nlohmann/json.hpp>

#include "auth/session_token.hpp"
#include "http/fields.hpp"
#include "http/handlers/handlers.hpp"
#include "http/session_cookie.hpp"

namespace varve::inline v0::http {
namespace {

constexpr std::chrono::hours session_lifetime{12};

void start_session(Exchange& exchange, const std::string& user, const std::string& password) {
  const auto made = std::make_shared<std::optional<auth::NewSession>>();
  const auto make = [made, service = exchange.shared_service(), user, password] {
    *made =
        auth::make_session(service->catalog(), user, password, session_time() + session_lifetime);
  };
  exchange.offload(*exchange.context().worker, make, [&exchange, made] {
    if (!*made) throw Failure(401, "unauthenticated", "the password has just been changed");
    const auto issued = [&exchange](const std::string& token) {
      set_session_cookie(exchange, token);
      exchange.audit().logged_in();
      get_session(exchange);
    };
    auth::issue_session_token(exchange.catalog(), **made, exchange.then<std::string>(issued));
  });
}

}  // namespace

void get_session(Exchange& exchange) {
  const gateway::Caller& caller = exchange.caller;
  if (caller.needs_login()) require_known_users(exchange);
  exchange.respond(
      200, {{"principal", caller.needs_login() ? Json(nullptr) : Json(caller.principal.to_text())},
            {"can_log_out", caller.principal.kind == auth::Principal::Kind::user}});
}

void create_session(Exchange& exchange) {
  if (!exchange.caller.needs_login())
    throw Failure(
        409, "login_not_needed",
        "this connection needs no password; it acts as " + exchange.caller.principal.to_text());
  const InputJson body = parse_input(exchange.request.body);
  const Fields fields(body);
  fields.allow_only({"user", "password"});
  const std::string user = fields.required_text("user");
  const std::string password = fields.required_text("password");
  require_known_users(exchange);
  exchange.log_in(user, password,
                  [&exchange, user, password] { start_session(exchange, user, password); });
}

// The browser loses its token even if the revocation cannot be stored.
void delete_session(Exchange& exchange) {
  set_session_cookie(exchange, no_session_token);
  if (exchange.session_token.empty()) return exchange.respond(200, {{"revoked", false}});
  exchange.audit().log_out(exchange.then<stream::Status>([&exchange](const stream::Status& status) {
    exchange.respond(200, {{"revoked", status.ok()}});
  }));
}

}  // namespace varve::inline v0::http
