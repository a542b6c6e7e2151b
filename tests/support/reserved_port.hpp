// ReservedPort: a loopback address at which no server runs.
#pragma once

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdint>
#include <stdexcept>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "support/catch.hpp"

namespace varve::test {

// The socket is bound and never listens, so connections are refused and no other test gets the port.
// A server that is given the address can still listen on it.
class ReservedPort {
 public:
  ReservedPort() {
    if (socket_ < 0) throw std::runtime_error("cannot create a socket");
    const int yes = 1;
    ::setsockopt(socket_, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    sockaddr_in local{};
    local.sin_family = AF_INET;
    local.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof local;
    REQUIRE(::bind(socket_, reinterpret_cast<sockaddr*>(&local), size) == 0);
    REQUIRE(::getsockname(socket_, reinterpret_cast<sockaddr*>(&local), &size) == 0);
    port_ = ntohs(local.sin_port);
  }
  ReservedPort(const ReservedPort&) = delete;
  ReservedPort& operator=(const ReservedPort&) = delete;
  ~ReservedPort() { ::close(socket_); }

  std::string address(std::string_view host = "127.0.0.1") const {
    return fmt::format("{}:{}", host, port_);
  }

 private:
  int socket_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  std::uint16_t port_ = 0;
};

}  // namespace varve::test
