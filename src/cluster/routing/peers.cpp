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

// A successor's marker has a later ticket than one that was issued while this coordinator was in
// office. Across nodes the coordinator epoch shows who is in office, unless the partition has a
// greater one. That may be from before a restore, so a barrier decides.
routing::Router::Review review_marker(stream::MarkerRequest call,
                                      stream::ReplicatedCoordinator::CheckOffice check_office) {
  return [call = std::move(call), check_office = std::move(check_office)](
             const routing::Ticket& ticket, const auto& done) {
    const bool behind = ticket.coordinator_epoch > call.coordinator_epoch;
    stream::MarkerRequest sent = call;
    if (behind) sent.coordinator_epoch = ticket.coordinator_epoch;
    check_office(behind, [sent = std::move(sent), done](const stream::Status& status) {
      if (status.ok()) return done(std::make_shared<const routing::Call>(sent));
      done(Error(stream::Errc::transaction_coordinator_fenced, "the coordinator has changed"));
    });
  };
}

}  // namespace

Peers::Peers(stream::Context& context, stream::Service& direct,
             stream::ReplicatedCoordinator& coordinator, Ports ports)
    : server_(std::make_shared<routing::RequestServer>(context, direct, coordinator, ports)),
      router_(std::make_shared<routing::Router>(context, direct, *server_, std::move(ports))) {}

Peers::~Peers() = default;

void Peers::close() {
  server_->close();
  router_->close();
}

void Peers::receive(stream::Buffer request, std::function<void(stream::Buffer)> reply) {
  server_->receive(std::move(request), std::move(reply));
}

void Peers::write_marker(const stream::MarkerRequest& marker,
                         stream::ReplicatedCoordinator::CheckOffice check_office,
                         stream::Done<stream::Status> done) {
  auto finish = [this, partition = marker.to,
                 done = std::move(done)](const stream::Status& status) {
    const bool deleted =
        router_->locate(partition).status.code == stream::Errc::unknown_topic_or_partition;
    // A later epoch of the producer has written there, so this transaction has ended.
    const bool obsolete = status.code == stream::Errc::invalid_producer_epoch;
    done(deleted || obsolete ? stream::Status() : status);
  };
  router_->request(marker.to, marker, std::move(finish),
                   {.retry_time = internal_retry_time,
                    .review = review_marker(marker, std::move(check_office))});
}

void Peers::supersede(const std::optional<stream::Subject>& subject) {
  if (subject) server_->supersede(*subject);
}

void Peers::describe_shares(const std::string& group,
                            stream::Done<stream::ShareGroupDescription> done) {
  router_->request(std::nullopt, stream::DescribeShareGroup{group}, std::move(done),
                   {internal_retry_time, internal_retry_time});
}

void Peers::find_readers(const stream::FindReaders& request,
                         stream::Done<stream::FindReaders::Reply> done) {
  router_->request(std::nullopt, request, std::move(done),
                   {internal_retry_time, internal_retry_time});
}

void Peers::rewind_offsets(const stream::RewindOffsets& request,
                           stream::Done<stream::Status> done) {
  const bool needless =
      request.loss == stream::RewindOffsets::Loss::none && request.recoveries == 0;
  if (needless) return done({});
  auto finish = [done = std::move(done)](stream::Errc error) { done({confirmation(error)}); };
  router_->request(std::nullopt, request, std::move(finish),
                   {internal_retry_time, internal_retry_time});
}

void Peers::find_epoch_end(const stream::EndOfEpoch& request,
                           stream::Done<stream::OffsetResult> done) {
  router_->request(request.of, request, std::move(done));
}

void Peers::find_local_start(const stream::TopicPartition& partition,
                             stream::Done<stream::OffsetResult> done) {
  router_->request(partition, stream::ListOffset{partition, stream::ListOffset::earliest_local},
                   std::move(done));
}

void Peers::new_producer_id(stream::Done<stream::InitProducerResult> done) {
  auto finish = [done = std::move(done)](stream::InitProducerResult result) {
    if (!result.status.ok()) result.status.code = stream::Errc::coordinator_load_in_progress;
    done(std::move(result));
  };
  router_->request(std::nullopt, stream::InitProducer{}, std::move(finish),
                   {internal_retry_time, internal_retry_time});
}

void Peers::find_start(const stream::TopicPartition& partition,
                       stream::Done<stream::OffsetResult> done) {
  router_->request(partition, stream::ListOffset{partition, stream::ListOffset::earliest},
                   std::move(done), {internal_retry_time, internal_retry_time});
}

void Peers::find_end(const stream::TopicPartition& partition,
                     stream::Done<stream::OffsetResult> done) {
  const stream::ListOffset request{.of = partition,
                                   .leader_epoch = stream::ListOffset::any_epoch_synced};
  router_->request(partition, request, std::move(done),
                   {stream::Millis(500), stream::Millis(2000)});
}

void Peers::check_transaction(stream::ProducerId producer, const stream::TopicPartition& partition,
                              stream::Done<stream::Errc> done) {
  router_->request(std::nullopt, stream::CheckTransaction{producer, partition},
                   [done = std::move(done)](stream::Errc error) { done(confirmation(error)); },
                   {internal_retry_time, internal_retry_time});
}

void Peers::join_transaction(const stream::JoinTransaction& request,
                             stream::Done<stream::Errc> done) {
  router_->request(std::nullopt, request,
                   [done = std::move(done)](stream::Errc error) { done(confirmation(error)); },
                   {internal_retry_time, internal_retry_time});
}

void Peers::fence_transaction(const stream::FenceTransaction& request,
                              stream::Done<stream::Errc> done) {
  router_->request(std::nullopt, request,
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
  router_->request(std::nullopt, stream::OwesMarker{producer_id, partition}, std::move(finish),
                   {internal_retry_time, internal_retry_time});
}

}  // namespace varve::inline v0::cluster
