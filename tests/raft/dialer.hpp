// A node's connections without the node.
#pragma once

#include <asio/io_context.hpp>
#include <string>

#include "raft/node/mesh.hpp"
#include "support/catch.hpp"

namespace varve::test {

// One end of connections, all within this thread.
struct Dialer {
  explicit Dialer(const raft::NodeOptions& options = {})
      : mesh(io, options, [](const auto&, const auto&, Bytes, const auto&) {}) {
    REQUIRE(mesh.listen());
  }
  ~Dialer() { mesh.close(); }

  // Does what there is to do just now.
  void turn() {
    io.restart();
    io.poll();
  }
  bool reaches(const std::string& address) {
    mesh.tick();
    turn();
    return mesh.send(address, {raft::Kind::replica, "none", 0, 0}, {});
  }

  asio::io_context io{1};
  raft::Mesh mesh;
};

}  // namespace varve::test
