#include "cluster/node/base/relay.hpp"

#include <algorithm>
#include <utility>

#include "cluster/protocol/relayed.hpp"

namespace varve::inline v0::cluster {

void Relay::call(std::string address, stream::Buffer request, Millis timeout, Callback done,
                 std::string host) {
  if (std::string via = route(address); !via.empty())
    return call_through(std::move(via), address, request, timeout, std::move(done));
  transport_.call(std::move(address), std::move(request), timeout, std::move(done),
                  std::move(host));
}

void Relay::call_through(std::string via, const std::string& address, const stream::Buffer& request,
                         Millis timeout, Callback done) {
  transport_.call(std::move(via), encode_relayed({false, address, timeout, request}), timeout,
                  [done = std::move(done)](const Result<stream::Buffer>& reply) {
                    done(reply ? decode_relayed_reply(*reply) : reply);
                  });
}

void Relay::set_route(const std::string& address, const std::string& via) {
  const std::lock_guard lock(mutex_);
  if (via.empty()) {
    routes_.erase(address);
  } else {
    routes_[address] = via;
  }
}

std::string Relay::route(const std::string& address) const {
  const std::lock_guard lock(mutex_);
  const auto found = routes_.find(address);
  return found != routes_.end() ? found->second : std::string();
}

void Relay::set_nodes(std::set<std::string> addresses) {
  const std::lock_guard lock(mutex_);
  nodes_ = std::move(addresses);
  std::erase_if(routes_, [this](const auto& route) {
    return !nodes_.contains(route.first) || !nodes_.contains(route.second);
  });
}

// The second leg is always direct, so no call goes round in a circle.
void Relay::receive(const std::string& from, const stream::Buffer& request,
                    const raft::Reply& reply, const raft::CallHandler& deliver) {
  const auto call = decode_relayed(request);
  std::unique_lock lock(mutex_);
  const bool is_known = call && nodes_.contains(from) && nodes_.contains(call->address);
  lock.unlock();
  if (!is_known) {
    return reply(encode_relayed_reply(
        Error(varve::Errc::invalid_argument, "a call was relayed between unknown nodes")));
  }
  if (call->arrives) {
    return deliver(
        call->address, {call->request.begin(), call->request.end()},
        [reply](stream::Buffer result) { reply(encode_relayed_reply(std::move(result))); });
  }
  const Millis timeout = std::clamp<Millis>(call->timeout, Millis(1), std::chrono::hours(24));
  transport_.call(call->address, encode_relayed({true, from, timeout, call->request}), timeout,
                  [reply](Result<stream::Buffer> result) {
                    reply(result ? *std::move(result) : encode_relayed_reply(result));
                  });
}

}  // namespace varve::inline v0::cluster
