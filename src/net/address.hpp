// Parsing and validation of HOST:PORT addresses.
#pragma once

#include <string>
#include <string_view>

#include "varve/result.hpp"

namespace varve::inline v0::net {

struct HostPort {
  std::string host{};  // without the brackets that IPv6 needs in an address
  std::string port{};
};

HostPort split_address(const std::string& address);
std::string join_address(const std::string& host, unsigned port);

// Errc::invalid_argument unless it is one. `what`: who says it, for the error. Port 0 is for who
// listens only.
Result<void> check_address(std::string_view what, const std::string& address,
                           unsigned port_min = 1);

}  // namespace varve::inline v0::net
