// Peers: requests for partition leaders and for the coordinator, wherever they are.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "stream/api/service.hpp"
#include "stream/base/context.hpp"
#include "stream/coordinator/replicated_coordinator.hpp"

namespace varve::inline v0::cluster {

namespace routing {
class Router;
class RequestServer;
}  // namespace routing

// It finds nodes through `direct.catalog()`, and serves other nodes from `direct`
// and `coordinator`. The constructor only stores these references, so Peers can be a
// member of the node. Any thread; no member blocks.
//
// `direct` must report Errc::not_leader_or_follower, Errc::leader_not_available and
// Errc::not_enough_replicas only for batches that were not appended.
class VARVE_EXPORT Peers {
 public:
  // The first byte of every request of Peers. Other users of the transport must use another one.
  static constexpr std::byte tag{'R'};

  // This node's part in a partition.
  struct Lead {
    stream::Status status{};  // success: it leads and serves
    std::int32_t leader_epoch = 0;
    std::int32_t coordinator_epoch = 0;  // the greatest in the markers of one producer
  };

  struct Ports {
    // raft::NodeControl::call.
    std::function<void(std::string address, stream::Buffer request, stream::Millis timeout,
                       std::function<void(Result<stream::Buffer>)> done)>
        call{};
    // Writes a marker to this node's replica; Errc::not_leader_or_follower if it has none.
    std::function<void(const stream::MarkerRequest&, stream::Done<stream::Status>)> write_marker{};
    std::function<Lead(const stream::TopicPartition&, std::int64_t producer_id)> lead{};
    // How long a request is retried while its leader or the coordinator changes.
    stream::Millis retry_time{30'000};
  };

  Peers(stream::Context& context, stream::Service& direct,
        stream::ReplicatedCoordinator& coordinator, Ports ports);
  Peers(const Peers&) = delete;
  Peers& operator=(const Peers&) = delete;
  ~Peers();

  // Fails all requests that wait for another node or for a retry, and all later ones. Call it
  // before the executor stops.
  void close();

  // Serves a request that begins with `tag`. Only pass requests of nodes, not those of call_node().
  // It only posts, so it may be called on the transport's thread.
  void receive(stream::Buffer request, std::function<void(stream::Buffer)> reply);

  // For ReplicatedCoordinator::Ports. Succeeds if the topic has been deleted.
  void write_marker(const stream::MarkerRequest& marker,
                    stream::ReplicatedCoordinator::CheckOffice check_office,
                    stream::Done<stream::Status> done);

  // Call it before a client's request goes straight to this node's coordinator. Calls of other
  // nodes that were sent earlier then cannot undo it.
  void supersede(const std::optional<stream::Subject>& subject);

  // The id of a producer without transactions, which Kafka clients ask any node for. Fails with
  // Errc::coordinator_load_in_progress, the one error after which they do not look for the
  // coordinator of a transactional id that they lack.
  void new_producer_id(stream::Done<stream::InitProducerResult> done);

  // For PartitionPorts (confirm_transaction, confirm_marker_owed, rewind_offsets). They are retried for a few
  // seconds, then fail with Errc::coordinator_not_available.
  void check_transaction(stream::ProducerId producer, const stream::TopicPartition& partition,
                         stream::Done<stream::Errc> done);
  void join_transaction(const stream::JoinTransaction& request, stream::Done<stream::Errc> done);
  void fence_transaction(const stream::FenceTransaction& request, stream::Done<stream::Errc> done);
  void owes_marker(std::int64_t producer_id, const stream::TopicPartition& partition,
                   stream::Done<Result<bool>> done);
  void describe_shares(const std::string& group, stream::Done<stream::ShareGroupDescription> done);
  void find_readers(const stream::FindReaders& request,
                    stream::Done<stream::FindReaders::Reply> done);
  void rewind_offsets(const stream::RewindOffsets& request, stream::Done<stream::Status> done);

  // For Inquiry.
  void find_epoch_end(const stream::EndOfEpoch& request, stream::Done<stream::OffsetResult> done);
  void find_local_start(const stream::TopicPartition& partition,
                        stream::Done<stream::OffsetResult> done);

  // For ReplicatedCoordinator::Ports::find_start.
  void find_start(const stream::TopicPartition& partition, stream::Done<stream::OffsetResult> done);
  // For CommitMarks::Ports::find_end.
  void find_end(const stream::TopicPartition& partition, stream::Done<stream::OffsetResult> done);

  routing::Router& router() { return *router_; }

 private:
  const std::shared_ptr<routing::RequestServer> server_;
  const std::shared_ptr<routing::Router> router_;
};

}  // namespace varve::inline v0::cluster
