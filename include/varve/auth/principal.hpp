// Principal: the identity behind a request.
#pragma once

#include <cstdint>
#include <string>

namespace varve::inline v0::auth {

struct Principal {
  enum class Kind : std::uint8_t { anonymous, user, certificate };

  Kind kind = Kind::anonymous;
  std::string name = "ANONYMOUS";  // the user name, or the name taken from the certificate
  std::string host{};              // the client's IP address, without a port

  // The form used in ACLs, as in Kafka: "User:alice", "User:CN=alice,O=Example", "User:ANONYMOUS".
  std::string to_text() const { return "User:" + name; }

  friend bool operator==(const Principal&, const Principal&) = default;
};

}  // namespace varve::inline v0::auth
