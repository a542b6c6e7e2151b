// Calls to a broker from a client that outlives it.
#pragma once

#include "cluster_sim/node.hpp"
#include "stream/api/service.hpp"

namespace varve::cluster_sim {

struct Route {
  Node* node = nullptr;
  bool is_direct = false;  // as from Kafka's clients: the node does not forward the request
  Time delay{};            // until the request arrives
};

// A request that is under way. It goes on when this object is destroyed.
template <class Reply>
class Call {
 public:
  using Start = std::function<void(stream::Service&, const stream::Done<Reply>&)>;

  // `start` and `on_reply` run in the broker's process, the latter at the moment of the reply.
  Call(const Route& route, Start start, std::function<void(const Reply&)> on_reply = {})
      : node_(route.node), session_(node_->session()) {
    const stream::Done<Reply> done = [reply = reply_, on_reply = std::move(on_reply)](Reply value) {
      if (*reply) violate("a request has one reply", "its callback is called again");
      if (on_reply) on_reply(value);
      *reply = std::move(value);
      scheduler().wake(reply.get());
    };
    Node::Task task = [route, start = std::move(start), done](stream::Broker& broker) {
      start(route.is_direct ? broker.service()->direct() : *broker.service(), done);
    };
    scheduler().at(
        scheduler().now() + route.delay,
        [node = node_, session = session_, task = std::move(task)] { node->post(session, task); });
  }

  // nullopt: the time is over, or the broker has gone.
  const std::optional<Reply>& await(Time limit) const {
    const Time end = scheduler().now() + limit;
    while (!*reply_ && session_ != 0 && node_->session() == session_ && scheduler().now() < end)
      scheduler().wait(reply_.get(), std::min<Time>(end, scheduler().now() + 200ms));
    return *reply_;
  }

 private:
  Node* node_;
  std::uint32_t session_;
  std::shared_ptr<std::optional<Reply>> reply_ = std::make_shared<std::optional<Reply>>();
};

}  // namespace varve::cluster_sim
