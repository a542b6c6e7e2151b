// The SASL exchange. A connection has one attempt, and cannot log in again.
#include <algorithm>

#include "kafka/handlers/support.hpp"

namespace varve::inline v0::kafka {
namespace {

void finish_sasl_step(Call& call, wire::SaslAuthenticateResponse& response, auth::SaslStep step) {
  using Status = auth::SaslStep::Status;
  Session& session = call.session();
  Reporter& reporter = call.context().reporter;
  response.token.data = std::move(step.reply);
  if (step.status == Status::more) return;
  session.login = Session::Login::done;
  session.exchange = nullptr;
  if (step.status == Status::success) {
    session.principal = std::move(step.principal);
    return reporter.logged_in();
  }
  if (step.status == Status::busy) {
    call.outcome = {.respond = false, .disconnect = "too many logins are waiting"};
    return;
  }
  reporter.login_failed(session.principal.host, step.error);
  set_status(response, {wire::code::sasl_authentication_failed, std::move(step.error)});
  call.outcome.disconnect.emplace();  // already reported
}

}  // namespace

void handle(Call& call, wire::SaslHandshakeRequest& request,
            wire::SaslHandshakeResponse& response) {
  const auth::ListenerSecurity& security = call.context().options.security;
  Session& session = call.session();
  if (security.mechanisms.empty() || session.login != Session::Login::none) {
    response.error = wire::code::illegal_sasl_state;
    call.outcome.disconnect = security.mechanisms.empty()
                                  ? "the client uses SASL, but this listener does not"
                                  : "the client sent a second SASL handshake";
    return;
  }
  for (const auth::Mechanism offered : security.mechanisms)
    response.mechanisms.emplace_back(to_text(offered));
  const auto mechanism = auth::parse_mechanism(request.mechanism);
  if (!mechanism ||
      std::count(security.mechanisms.begin(), security.mechanisms.end(), *mechanism) == 0) {
    response.error = wire::code::unsupported_sasl_mechanism;
    call.outcome.disconnect = "the client asked for a SASL mechanism that is not enabled";
    return;
  }
  session.exchange =
      std::make_unique<auth::SaslExchange>(security.access, *mechanism, session.principal.host);
  session.login = call.version() == 0 ? Session::Login::tokens : Session::Login::requests;
}

void handle(Call& call, wire::SaslAuthenticateRequest& request,
            wire::SaslAuthenticateResponse& response) {
  const auto& exchange = call.session().exchange;
  if (!exchange) {
    call.outcome.disconnect = "SaslAuthenticate must follow SaslHandshake";
    return set_status(response, {wire::code::illegal_sasl_state, *call.outcome.disconnect});
  }
  exchange->step(request.token.data, call.then<auth::SaslStep>([&call, &response](auto step) {
    finish_sasl_step(call, response, std::move(step));
  }));
}

}  // namespace varve::inline v0::kafka
