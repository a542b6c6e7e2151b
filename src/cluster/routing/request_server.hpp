// RequestServer: runs calls on this node, for other nodes and for its own Router.
#pragma once

#include <atomic>
#include <map>
#include <mutex>

#include "cluster/routing/calls.hpp"
#include "cluster/routing/peers.hpp"
#include "cluster/routing/ticket_book.hpp"

namespace varve::inline v0::cluster::routing {

// Any thread; no member blocks.
class RequestServer {
 public:
  RequestServer(stream::Context& context, stream::Service& direct,
                stream::ReplicatedCoordinator& coordinator, Peers::Ports ports);

  // Requests are started in the order of the calls.
  void receive(Buffer request, std::function<void(Buffer)> reply);
  // For a call of this node.
  void run(Call call, Stamp stamp, Done<Reply> done);
  void supersede(const Subject& subject) { tickets_.supersede(subject); }
  void close() { closed_ = true; }

 private:
  // On the strand, so that calls start in the order in which their tickets are used.
  void run_stamped(Call call, Stamp stamp, Done<Reply> done);
  void dispatch(Call call, std::int32_t leader_epoch, Done<Reply> done);
  // Fills in the ticket's status and coordinator epoch.
  Office find_office(const Target& target, std::int64_t producer_id, Ticket& ticket) const;
  Ticket issue(TicketCall call);
  void produce(ProduceCall call, std::int32_t leader_epoch, Done<Reply> done);
  void fetch(FetchCall call, Done<Reply> done);
  void cancel_fetch(std::uint64_t id);

  const stream::Context& context_;
  stream::Service& direct_;
  stream::ReplicatedCoordinator& coordinator_;
  const Peers::Ports ports_;
  const stream::Strand strand_;
  std::atomic<bool> closed_{false};
  TicketBook tickets_;

  std::mutex mutex_;
  std::map<std::uint64_t, stream::Cancel> fetches_;
};

}  // namespace varve::inline v0::cluster::routing
