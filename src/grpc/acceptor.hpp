// Acceptor: accepts TCP connections within limits and hands them over. gRPC's own listener has no
// limit, so its clients could take the file descriptors that the broker needs.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "grpc/context.hpp"

namespace varve::inline v0::grpc {

class Acceptor {
 public:
  using Adopt = std::function<void(int listener, int socket)>;  // takes ownership of `socket`

  explicit Acceptor(Context& context);
  Acceptor(const Acceptor&) = delete;
  Acceptor& operator=(const Acceptor&) = delete;
  ~Acceptor();

  // Checks the address against the security settings, binds it, and returns it with its port.
  Result<std::string> listen();
  // Starts a thread that calls `adopt` for each connection, and `tick` every second.
  Result<void> start(Adopt adopt, std::function<void()> tick);
  void stop() noexcept;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::inline v0::grpc
