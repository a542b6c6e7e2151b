// RequestServer: runs calls on this node, for other nodes and for its own Router.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>

#include "cluster/routing/calls.hpp"
#include "cluster/routing/peers.hpp"

namespace varve::inline v0::cluster::routing {

// Any thread; no member blocks.
class RequestServer {
 public:
  using WriteMarker = decltype(Peers::Ports::write_marker);

  RequestServer(stream::Context& context, stream::Service& direct, stream::Coordinator& coordinator,
                WriteMarker write_marker);

  // Requests are started in the order of the calls.
  void receive(Buffer request, std::function<void(Buffer)> reply);
  void run(Call call, Done<Reply> done);
  void close() { closed_ = true; }

 private:
  void produce(ProduceCall call, Done<Reply> done);
  void fetch(FetchCall call, Done<Reply> done);
  void cancel_fetch(std::uint64_t id);

  stream::Service& direct_;
  stream::Coordinator& coordinator_;
  const WriteMarker write_marker_;
  const stream::Strand strand_;
  std::atomic<bool> closed_{false};

  std::mutex mutex_;
  std::map<std::uint64_t, stream::Cancel> fetches_;
};

}  // namespace varve::inline v0::cluster::routing
