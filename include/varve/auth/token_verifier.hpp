// TokenVerifier: checks OAuth access tokens (signed JWTs) against their issuer's public keys.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "varve/export.hpp"
#include "varve/logger.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::auth {

struct VARVE_EXPORT TokenOptions {
  // The issuer's JSON Web Key Set (RFC 7517), of at most 1 MiB. Set exactly one of the two. The URL
  // needs https, unless its host is loopback or `insecure` is set. Redirects are not followed.
  std::filesystem::path jwks_file{};
  std::string jwks_url{};

  // Both are required. A token's `iss` must equal `issuer`, and its `aud` must name one of
  // `audiences`. The audience "*" accepts any, and tokens without one.
  std::string issuer{};
  std::vector<std::string> audiences{};

  // The claim that holds the user's name.
  std::string principal_claim = "sub";
  // A token is accepted for this long before its `nbf` and after its `exp`. At most an hour.
  std::chrono::milliseconds clock_skew = std::chrono::seconds(30);

  // The keys are reloaded at the first interval. After a failure, or for a token that none of them
  // has signed, they are reloaded sooner, but not more often than the second. From 1 ms to a day.
  std::chrono::milliseconds refresh_interval = std::chrono::minutes(5);
  std::chrono::milliseconds refresh_interval_min = std::chrono::seconds(5);

  // The certificate authorities of the URL's server, in PEM format. Empty: the system's.
  std::filesystem::path authority{};
  // Allows an http URL off loopback. Whoever can alter that traffic can log in as anyone.
  bool insecure = false;

  // Receives changes of the keys, failures to load them, and warnings. May be null.
  std::shared_ptr<Logger> logger{};

  // A token must have each of these claims, with one of the listed values. An array needs one such
  // element, and `scope` or `scp` one such word. "a.b" also names the member `b` of the claim `a`.
  // Listing a value of `token_use` or `typ` admits that kind of token, such as an ID token.
  std::map<std::string, std::vector<std::string>> required_claims{};
  // Precedes each user's name, to keep the users of several issuers apart. At most 128 bytes. No
  // issuer gets the names that start with the longer prefix of another.
  std::string principal_prefix{};
  // Holds a bearer token for `jwks_url`, as Kubernetes requires. It is read for each download.
  std::filesystem::path jwks_token_file{};
  // Admits tokens that are bound to a certificate or key (`cnf`). The binding is not verified.
  bool accept_bound_tokens = false;
  // Allows the `principal_prefix` of another issuer, so that both log in as the same users.
  bool share_principals = false;

  // Returns Errc::invalid_argument, naming the field. Reads no file and no URL.
  Result<void> check() const;
};

struct TokenCheck {
  enum class Status : std::uint8_t {
    accepted,
    rejected,
    busy,  // the keys cannot be loaded, or too many checks wait for them; the client should retry
  };
  Status status = Status::rejected;
  std::string user{};
  std::chrono::milliseconds lifetime{0};  // how much longer it is accepted; positive if it is
  std::string error{};                    // safe to send and to log: it never quotes the token
};

// Thread-safe. It has one thread per issuer, which loads the keys. Several listeners may share it.
class VARVE_EXPORT TokenVerifier {
 public:
  // Reads a file before it returns. A URL is loaded in the background, so that a broker can start
  // while its issuer is down. When a later load fails, or a download has no usable key, the
  // previous keys stay in use.
  //
  // Errors: Errc::invalid_argument, also for a file that is unreadable or has no usable key.
  static Result<std::shared_ptr<TokenVerifier>> open(TokenOptions options);
  // The same for 1 to 64 different issuers. A token's `iss` selects the keys and the options.
  static Result<std::shared_ptr<TokenVerifier>> open_all(std::vector<TokenOptions> issuers);
  // The check of the options with which open_all() begins. Reads no file and no URL.
  static Result<void> check_issuers(const std::vector<TokenOptions>& issuers);

  TokenVerifier(const TokenVerifier&) = delete;
  TokenVerifier& operator=(const TokenVerifier&) = delete;
  ~TokenVerifier();  // waiting checks end as `busy`

  // Never blocks. Calls `done` once: before it returns, or on this object's thread after the next
  // load if no current key has signed the token. `done` must not own this object.
  void check(std::string_view token, std::function<void(TokenCheck)> done);

  std::uint64_t key_count() const;     // the usable keys now, of all issuers
  std::uint64_t failed_loads() const;  // since open()

 private:
  class Impl;
  explicit TokenVerifier(std::unique_ptr<Impl> impl);

  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::inline v0::auth
