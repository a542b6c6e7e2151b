// How hosts name things: nodes by their addresses, HOST:PORT; logs and clusters as they like.
#pragma once

#include <string>
#include <string_view>

#include "varve/result.hpp"

namespace varve::inline v0::raft {

struct HostPort {
  std::string host{};  // without the brackets that IPv6 needs in an address
  std::string port{};
};

HostPort split_address(const std::string& address);

// Errc::invalid_argument unless it is one. `what`: who says it, for the error. Port 0 is for who
// listens only.
Result<void> check_address(std::string_view what, const std::string& address,
                           unsigned port_min = 1);

// Errc::invalid_argument unless a log or cluster may have that name: it is part of messages, and of
// what a node says before it is trusted.
Result<void> check_name(std::string_view what, const std::string& name);

}  // namespace varve::inline v0::raft
