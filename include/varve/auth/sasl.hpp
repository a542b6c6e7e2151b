// SaslExchange: the server side of one SASL login. It has no socket.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "varve/auth/access_control.hpp"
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
};

// Use it from one thread at a time.
class VARVE_EXPORT SaslExchange {
 public:
  // `host` is the client's IP address.
  SaslExchange(std::shared_ptr<AccessControl> access, Mechanism mechanism, std::string host);
  SaslExchange(const SaslExchange&) = delete;
  SaslExchange& operator=(const SaslExchange&) = delete;
  ~SaslExchange();

  // Processes the client's next message, of at most 4 KiB, and calls `done` once: before returning,
  // or later on another thread if a password must be hashed. `done` should only post the result to
  // the connection's thread, and must not own the AccessControl. The exchange may be destroyed
  // meanwhile. After a step that is not `more`, every further step fails.
  void step(std::string_view message, std::function<void(SaslStep)> done);

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::inline v0::auth
