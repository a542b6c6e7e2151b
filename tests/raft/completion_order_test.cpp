// A log is destroyed after a last call(), so the completions of its jobs must come before that.
#include <chrono>
#include <future>
#include <string>
#include <thread>

#include "raft/node/shared.hpp"
#include "support/catch.hpp"

namespace varve::test {
namespace {

TEST_CASE("node: a call does not overtake a completion while the node's thread replies", "[raft]") {
  raft::Shared shared{raft::NodeOptions()};
  shared.mesh.listen().value();
  shared.start();
  std::promise<void> replied;
  std::promise<void> resumed;
  shared.handler = [&](const std::string&, const raft::Payload&, const raft::Reply& reply) {
    reply({});
    replied.set_value();
    resumed.get_future().wait();
  };
  asio::post(shared.io, [&] {
    shared.caller.call({.address = shared.mesh.address(),
                        .target = raft::CallTarget::handler,
                        .timeout = std::chrono::minutes(1),
                        .done = [](const auto&) {}});
  });
  std::thread node([&] { shared.run(); });
  replied.get_future().wait();

  std::string order;
  shared.inbox->add([&] { order += "completion "; });  // its wake-up is deferred
  resumed.set_value();
  shared.call([&] {
    order += "call";
    shared.close();
    shared.io.stop();
  });
  node.join();
  CHECK(order == "completion call");
}

}  // namespace
}  // namespace varve::test
