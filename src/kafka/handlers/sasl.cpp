// The SASL exchange. A failure closes the connection. A login that expires can be repeated (KIP-368).
#include <algorithm>

#include "auth/access_outcomes.hpp"
#include "kafka/handlers/support.hpp"

namespace varve::inline v0::kafka {
namespace {

void begin_sasl_session(Call& call, wire::SaslAuthenticateResponse& response, auth::SaslStep step) {
  Session& session = call.session();
  call.context().reporter.logged_in(session.expiry.has_value());
  const bool has_token = session.mechanism == auth::Mechanism::oauth_bearer;
  auth::note_login(call.service(), session.principal.host,
                   has_token ? std::string_view() : step.principal.name, "");
  session.principal = std::move(step.principal);
  if (const auto limit = call.context().options.limits.session_lifetime_max; limit.count() > 0)
    step.lifetime = std::min(step.lifetime.value_or(limit), limit);
  if (!step.lifetime) return;
  session.expiry = SteadyClock::now() + *step.lifetime;
  response.lifetime_ms = step.lifetime->count();
}

void finish_sasl_step(Call& call, wire::SaslAuthenticateResponse& response, auth::SaslStep step) {
  using Status = auth::SaslStep::Status;
  Session& session = call.session();
  Reporter& reporter = call.context().reporter;
  response.token.data = std::move(step.reply);
  if (step.status == Status::more) return;
  session.login = Session::Login::done;
  session.exchange = nullptr;
  if (step.status == Status::success && session.mechanism == auth::Mechanism::oauth_bearer &&
      call.context().options.security.is_revoked(step.principal)) {
    step.error =
        "Authentication failed: the token's user has the name of a user with a password; "
        "set principal_prefix, or delete that user";
  } else if (step.status == Status::success) {
    if (!session.expiry || step.principal == session.principal)
      return begin_sasl_session(call, response, std::move(step));
    step.error = "Authentication failed: re-authentication cannot change the user";
  }
  if (step.status == Status::busy) {
    call.outcome = {.respond = false, .disconnect = std::move(step.error)};
    return;
  }
  auth::note_login(call.service(), session.principal.host, step.claimed_user,
                   "a wrong password or token");
  reporter.login_failed(session.principal.host, step.error);
  set_status(response, {wire::code::sasl_authentication_failed, std::move(step.error)});
  call.outcome.disconnect.emplace();  // already reported
}

}  // namespace

void handle(Call& call, wire::SaslHandshakeRequest& request,
            wire::SaslHandshakeResponse& response) {
  const auth::ListenerSecurity& security = call.context().options.security;
  Session& session = call.session();
  const bool renews = session.login == Session::Login::done && session.expiry && call.version() > 0;
  const auto mechanisms = security.offered_mechanisms();
  if (mechanisms.empty() || (session.login != Session::Login::none && !renews)) {
    response.error = wire::code::illegal_sasl_state;
    call.outcome.disconnect = mechanisms.empty()
                                  ? "the client uses SASL, but this listener does not"
                                  : "the client sent a second SASL handshake";
    return;
  }
  for (const auth::Mechanism offered : mechanisms)
    response.mechanisms.emplace_back(to_text(offered));
  const auto mechanism = auth::parse_mechanism(request.mechanism);
  if (!mechanism || std::ranges::count(mechanisms, *mechanism) == 0) {
    auth::note_login(call.service(), session.principal.host, "", "a mechanism that is not enabled");
    response.error = wire::code::unsupported_sasl_mechanism;
    call.outcome.disconnect = "the client asked for a SASL mechanism that is not enabled";
    return;
  }
  if (renews && mechanism != session.mechanism) {
    response.error = wire::code::illegal_sasl_state;
    call.outcome.disconnect = "re-authentication cannot change the SASL mechanism";
    return;
  }
  const std::string& host = session.principal.host;
  session.mechanism = mechanism;
  session.exchange = mechanism == auth::Mechanism::oauth_bearer
                         ? std::make_unique<auth::SaslExchange>(security.tokens, host)
                         : std::make_unique<auth::SaslExchange>(security.access, *mechanism, host);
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
