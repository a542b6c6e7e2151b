#include "cluster/routing/peers.hpp"

#include <utility>

#include "cluster/routing/router.hpp"

namespace varve::inline v0::cluster {
namespace {

// The coordinator and the partitions try again by themselves.
constexpr stream::Millis internal_retry_time{5000};

stream::Errc confirmation(stream::Errc error) {
  return routing::is_moving(error) ? stream::Errc::coordinator_not_available : error;
}

}  // namespace

Peers::Peers(stream::Context& context, stream::Service& direct, stream::Coordinator& coordinator,
             Ports ports)
    : server_(std::make_shared<routing::RequestServer>(context, direct, coordinator,
                                                       ports.write_marker)),
      router_(std::make_shared<routing::Router>(context, direct, *server_, std::move(ports))) {}

Peers::~Peers() = default;

void Peers::close() {
  server_->close();
  router_->close();
}

void Peers::receive(stream::Buffer request, std::function<void(stream::Buffer)> reply) {
  server_->receive(std::move(request), std::move(reply));
}

void Peers::write_marker(const stream::TopicPartition& partition, stream::ProducerId producer,
                         bool commit, std::int32_t coordinator_epoch,
                         stream::Done<stream::Status> done) {
  auto finish = [this, partition, done = std::move(done)](const stream::Status& status) {
    const bool deleted =
        router_->locate(partition).status.code == stream::Errc::unknown_topic_or_partition;
    // A later epoch of the producer has written there, so this transaction has ended.
    const bool obsolete = status.code == stream::Errc::invalid_producer_epoch;
    done(deleted || obsolete ? stream::Status() : status);
  };
  router_->request(partition, routing::MarkerCall{partition, producer, commit, coordinator_epoch},
                   std::move(finish), {internal_retry_time});
}

void Peers::new_producer_id(stream::Done<stream::InitProducerResult> done) {
  auto finish = [done = std::move(done)](stream::InitProducerResult result) {
    if (!result.status.ok()) result.status.code = stream::Errc::coordinator_load_in_progress;
    done(std::move(result));
  };
  router_->request(std::nullopt, routing::InitProducerCall{}, std::move(finish),
                   {internal_retry_time, internal_retry_time});
}

void Peers::check_transaction(stream::ProducerId producer, const stream::TopicPartition& partition,
                              stream::Done<stream::Errc> done) {
  router_->request(std::nullopt, routing::CheckTransactionCall{producer, partition},
                   [done = std::move(done)](stream::Errc error) { done(confirmation(error)); },
                   {internal_retry_time, internal_retry_time});
}

void Peers::owes_marker(std::int64_t producer_id, const stream::TopicPartition& partition,
                        stream::Done<Result<bool>> done) {
  auto finish = [done = std::move(done)](stream::Errc error) {
    if (error == stream::Errc::none || error == stream::Errc::invalid_txn_state)
      return done(error == stream::Errc::none);
    done(Error(confirmation(error), "the coordinator was not reached"));
  };
  router_->request(std::nullopt, routing::OwesMarkerCall{producer_id, partition}, std::move(finish),
                   {internal_retry_time, internal_retry_time});
}

}  // namespace varve::inline v0::cluster
