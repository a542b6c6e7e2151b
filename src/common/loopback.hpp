// Whether a host is this machine, for clients that must not send a secret unencrypted.
#pragma once

#include <arpa/inet.h>

#include <string>

namespace varve::inline v0::common {

// An IPv6 address may have brackets. The name is not resolved.
inline bool is_loopback_host(const std::string& host) {
  in_addr address{};
  return host == "localhost" || host == "[::1]" || host == "::1" ||
         (host.starts_with("127.") && ::inet_pton(AF_INET, host.c_str(), &address) == 1);
}

}  // namespace varve::inline v0::common
