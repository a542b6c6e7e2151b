// SaslExchange: the server side of one SASL login. It has no socket.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "varve/auth/access_control.hpp"
#include "varve/auth/token_verifier.hpp"
#include "varve/export.hpp"

namespace varve::inline v0::auth {

struct SaslStep {
  enum class Status : std::uint8_t {
    more,     // send `reply` and wait for the next message
    success,  // send `reply`; the client is `principal`
    failure,  // send `error` and close the connection
    busy,     // close the connection without an error, so that the client retries
  };
  Status status = Status::failure;
  std::string reply{};
  Principal principal{};
  std::string error{};  // safe to send and to log: the same for unknown users and wrong passwords
  std::optional<std::chrono::milliseconds> lifetime{};  // after a success: until the token expires
  std::string claimed_user{};  // after a wrong password: the name that was sent, which is unchecked
};

// Use it from one thread at a time.
class VARVE_EXPORT SaslExchange {
 public:
  // The largest message of OAUTHBEARER. The other mechanisms allow 4 KiB.
  static constexpr std::size_t token_message_bytes_max = 32 << 10;

  // For PLAIN and SCRAM. `host` is the client's IP address.
  SaslExchange(std::shared_ptr<AccessControl> access, Mechanism mechanism, std::string host);
  // For OAUTHBEARER.
  SaslExchange(std::shared_ptr<TokenVerifier> tokens, std::string host);

  SaslExchange(const SaslExchange&) = delete;
  SaslExchange& operator=(const SaslExchange&) = delete;
  ~SaslExchange();

  // Processes the client's next message and calls `done` once: before returning, or later on
  // another thread if a password must be hashed or keys loaded. `done` should only post the result
  // to the connection's thread, and must not own the AccessControl or TokenVerifier. The exchange
  // may be destroyed meanwhile. After a step that is not `more`, every further step fails.
  void step(std::string_view message, std::function<void(SaslStep)> done);

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::inline v0::auth
