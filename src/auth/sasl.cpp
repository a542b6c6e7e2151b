#include "varve/auth/sasl.hpp"

#include <utility>

#include "auth/access_state.hpp"
#include "auth/bearer_message.hpp"
#include "auth/crypto.hpp"
#include "auth/scram.hpp"
#include "common/base64.hpp"

namespace varve::inline v0::auth {
namespace {

constexpr std::size_t sasl_message_bytes_max = 4096;
constexpr std::string_view malformed = "malformed or unexpected SASL message";

SaslStep failed(std::string_view why) {
  return {SaslStep::Status::failure, {}, {}, "Authentication failed: " + std::string(why)};
}

SaslStep wrong_password_of(std::string user) {
  SaslStep step = failed("invalid user name or password");
  step.claimed_user = std::move(user);
  return step;
}

SaslStep succeeded(std::string reply, Principal who) {
  return {SaslStep::Status::success, std::move(reply), std::move(who), {}};
}

}  // namespace

struct SaslExchange::Impl {
  // RFC 4616: [authorization identity] NUL user NUL password.
  void plain_step(std::string_view message, std::function<void(SaslStep)> done) const {
    const std::size_t first = message.find('\0');
    const std::size_t second = message.find('\0', first + 1);
    if (second == std::string_view::npos || second != message.rfind('\0'))
      return done(failed(malformed));
    const std::string_view user = message.substr(first + 1, second - first - 1);
    if (first > 0 && message.substr(0, first) != user)
      return done(failed("the authorization identity must be empty or the user name"));
    auto report = [done = std::move(done),
                   who = access->principal_of(std::string(user), host)](PasswordCheck result) {
      if (result == PasswordCheck::accepted) return done(succeeded({}, who));
      if (result == PasswordCheck::rejected) return done(wrong_password_of(who.name));
      done({SaslStep::Status::busy, {}, {}, "too many logins are in progress"});
    };
    access->check_password(user, message.substr(second + 1), host, std::move(report));
  }

  // A bad token fails at once: several Kafka clients mistake RFC 7628's error challenge for success.
  void bearer_step(std::string_view message, std::function<void(SaslStep)> done) const {
    const auto parsed = parse_bearer_message(message);
    if (!parsed) return done(failed(malformed));
    auto report = [done = std::move(done), identity = parsed->identity,
                   from = host](TokenCheck check) {
      if (check.status == TokenCheck::Status::busy)
        return done({SaslStep::Status::busy, {}, {}, std::move(check.error)});
      if (check.status != TokenCheck::Status::accepted) return done(failed(check.error));
      if (!identity.empty() && identity != check.user)
        return done(failed("the authorization identity must be empty or the token's user"));
      SaslStep success =
          succeeded({}, {Principal::Kind::user, std::move(check.user), from, Accounts::of_token});
      success.lifetime = check.lifetime;
      done(std::move(success));
    };
    tokens->check(parsed->token, std::move(report));
  }

  SaslStep scram_step(std::string_view message) {
    if (scram.has_started()) {
      Principal who = access->principal_of(scram.user(), host);
      auto reply = scram.last(message);
      if (!reply) return wrong_password_of(std::move(who.name));
      return succeeded(*std::move(reply), std::move(who));
    }
    auto reply = scram.first(message);
    if (!reply) return failed(malformed);
    finished = false;
    return {SaslStep::Status::more, *std::move(reply), {}, {}};
  }

  std::shared_ptr<AccessControl> access;
  Mechanism mechanism;
  std::string host;
  ScramServer scram;
  bool finished = false;
  std::shared_ptr<TokenVerifier> tokens{};
};

SaslExchange::SaslExchange(std::shared_ptr<AccessControl> access, Mechanism mechanism,
                           std::string host) {
  const auto lookup = [control = access.get(), mechanism](std::string_view user) {
    return control->impl_->credential_for(user, mechanism);
  };
  const bool unusable = access == nullptr || mechanism == Mechanism::oauth_bearer;
  impl_ = std::make_unique<Impl>(Impl{std::move(access), mechanism, std::move(host),
                                      ScramServer(lookup, common::to_base64(random_bytes(24))),
                                      unusable});
}

SaslExchange::SaslExchange(std::shared_ptr<TokenVerifier> tokens, std::string host)
    : SaslExchange(nullptr, Mechanism::oauth_bearer, std::move(host)) {
  impl_->finished = tokens == nullptr;
  impl_->tokens = std::move(tokens);
}

SaslExchange::~SaslExchange() = default;

void SaslExchange::step(std::string_view message, std::function<void(SaslStep)> done) {
  const std::size_t limit = impl_->tokens ? token_message_bytes_max : sasl_message_bytes_max;
  if (std::exchange(impl_->finished, true) || message.size() > limit)
    return done(failed(malformed));
  if (impl_->tokens) return impl_->bearer_step(message, std::move(done));
  if (impl_->mechanism == Mechanism::plain) return impl_->plain_step(message, std::move(done));
  done(impl_->scram_step(message));
}

}  // namespace varve::inline v0::auth
