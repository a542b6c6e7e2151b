// Caller: who sends a request, and whether it may. It returns verdicts, and each gateway words its
// own errors.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "auth/access_outcomes.hpp"
#include "net/rate_limit.hpp"
#include "varve/auth/listener_security.hpp"

namespace varve::inline v0::gateway {

using auth::Operation;
using auth::ResourceType;

// The request rate of each IP address on one listener. Thread-safe.
class HostRates {
 public:
  explicit HostRates(std::uint64_t per_second) noexcept : per_second_(per_second) {}  // 0: none

  bool try_spend(const std::string& host);
  void forget_idle_hosts();

 private:
  const std::uint64_t per_second_;
  std::mutex mutex_;
  std::map<std::string, net::RateLimit> rates_;
};

// The ACL that a caller lacks.
struct Denial {
  std::string permission{};     // "Read on the topic"
  std::string_view resource{};  // borrowed from the request
};

// Borrows the broker, and the listener's settings and rates. Not thread-safe.
class Caller {
 public:
  Caller(stream::Service& service, const auth::ListenerSecurity& security, HostRates& rates,
         auth::Principal who = {})
      : principal(std::move(who)), service_(service), security_(security), rates_(rates) {}

  // Counts one request. Returns false if that exceeds the rate of the caller's address.
  bool try_spend_rate() const { return rates_.try_spend(principal.host); }

  // Only the HTTP server lets such a client connect, for its probes.
  bool lacks_certificate() const noexcept {
    return security_.client_certificates == ClientCertificates::required &&
           principal.kind != auth::Principal::Kind::certificate;
  }
  bool needs_login() const { return lacks_certificate() || security_.needs_login(principal); }
  bool is_revoked() const { return security_.is_revoked(principal); }

  // Tells the diagnosis how a request has ended.
  void note_answer(stream::CompletedRequest::Kind kind, std::string_view topic,
                   stream::Errc code) const {
    if (code == stream::Errc::none || !needs_login())
      auth::note_answer(service_, principal, kind, topic, code);
  }

  // Checks the password, and becomes that user if it is accepted. `call` owns this object, and its
  // then() runs `next` as one of its steps.
  template <class Call>
  void log_in(Call& call, const std::string& user, std::string_view password,
              std::function<void(auth::PasswordCheck)> next) {
    auto checked = [this, who = security_.access->principal_of(user, principal.host),
                    next = std::move(next)](auth::PasswordCheck check) {
      if (check == auth::PasswordCheck::accepted) principal = who;
      if (check != auth::PasswordCheck::busy)
        auth::note_login(service_, who.host, who.name,
                         check == auth::PasswordCheck::accepted ? "" : "a wrong password");
      next(check);
    };
    security_.access->check_password(user, password, principal.host,
                                     call.template then<auth::PasswordCheck>(std::move(checked)));
  }

  bool allows(Operation operation, ResourceType type, std::string_view resource) const {
    return security_.allows(principal, operation, type, resource);
  }

  // These return nothing if the caller may do it.
  std::optional<Denial> check(Operation operation, ResourceType type,
                              std::string_view resource) const;
  std::optional<Denial> check_topic_creation(std::string_view topic) const;

  auth::Principal principal;

 private:
  stream::Service& service_;
  const auth::ListenerSecurity& security_;
  HostRates& rates_;
};

}  // namespace varve::inline v0::gateway
