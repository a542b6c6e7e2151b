// Relay: sends calls through a third node while the link to their receiver is broken.
#pragma once

#include <map>
#include <mutex>
#include <set>
#include <string>

#include "cluster/node/base/transport.hpp"

namespace varve::inline v0::cluster {

// Raft's own messages are not relayed: a majority does without a broken link. Any thread.
class Relay {
 public:
  using Callback = Transport::Callback<stream::Buffer>;

  explicit Relay(Transport& transport) : transport_(transport) {}

  // As Transport::call, through the node that set_route() has named, if any.
  void call(std::string address, stream::Buffer request, Millis timeout, Callback done,
            std::string host = {});
  void call_through(std::string via, const std::string& address, const stream::Buffer& request,
                    Millis timeout, Callback done);

  // An empty `via` stands for the direct link.
  void set_route(const std::string& address, const std::string& via);
  std::string route(const std::string& address) const;

  // Calls are forwarded to these addresses only.
  void set_nodes(std::set<std::string> addresses);

  // Serves a request that begins with relayed_tag. One that is for this node goes to `deliver`.
  void receive(const std::string& from, const stream::Buffer& request, const raft::Reply& reply,
               const raft::CallHandler& deliver);

 private:
  Transport& transport_;
  mutable std::mutex mutex_;
  std::map<std::string, std::string> routes_;
  std::set<std::string> nodes_;
};

}  // namespace varve::inline v0::cluster
