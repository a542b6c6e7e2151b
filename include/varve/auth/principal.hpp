// Principal: the identity behind a request.
#pragma once

#include <cstdint>
#include <string>

#include "varve/export.hpp"

namespace varve::inline v0::auth {

struct Principal {
  enum class Kind : std::uint8_t { anonymous, user, certificate };

  Kind kind = Kind::anonymous;
  std::string name = "ANONYMOUS";  // the user name, or the name taken from the certificate
  std::string host{};              // the client's IP address, without a port
  // Ties a login to its stored user, or a token to having none; see AccessControl::is_revoked(). 0
  // for other principals. It means nothing to another AccessControl, and comparisons ignore it.
  std::uint64_t account = 0;

  // The form used in ACLs, as in Kafka: "User:alice", "User:CN=alice,O=Example", "User:ANONYMOUS".
  std::string to_text() const { return "User:" + name; }

  friend bool operator==(const Principal& a, const Principal& b) noexcept {
    return a.kind == b.kind && a.name == b.name && a.host == b.host;
  }
};

}  // namespace varve::inline v0::auth
