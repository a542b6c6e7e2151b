#include "cluster/routing/routing_service.hpp"

#include <utility>

#include "cluster/routing/append_lanes.hpp"
#include "cluster/routing/routed_fetch.hpp"
#include "stream/base/watched_request.hpp"

namespace varve::inline v0::cluster::routing {
namespace {

using stream::Patience;
using stream::Sent;

Router::Policy policy_for(Patience patience) {
  if (patience == Patience::report) return {.retry_time = Millis(5000)};
  if (patience == Patience::rebalance) return {.timeout = std::chrono::hours(24)};
  return {};
}

class RoutingService final : public stream::Service {
 public:
  RoutingService(std::shared_ptr<Service> direct, Router& router)
      : direct_(std::move(direct)),
        router_(router),
        lanes_(std::make_shared<AppendLanes>(router)) {}

  Result<void> close() override { return direct_->close(); }
  bool is_closed() const override { return direct_->is_closed(); }
  std::string location() const override { return direct_->location(); }
  stream::BrokerCounters counters() const override { return direct_->counters(); }
  stream::TierMetrics tier_metrics() const override { return direct_->tier_metrics(); }
  stream::Catalog& catalog() const override { return direct_->catalog(); }
  stream::DirectService& direct() override { return direct_->direct(); }

  void produce(stream::ProduceRequest request, Done<stream::ProduceResult> done) override {
    stream::watch_request(*router_.context().outcomes, sender, request, done);
    lanes_->produce(std::move(request), std::move(done));
  }
  stream::Cancel fetch(stream::FetchRequest request, Done<stream::FetchResult> done) override {
    return start_routed_fetch(router_, std::move(request), std::move(done));
  }
  void dispatch(stream::LeaderRequest sent) override {
    sent.visit([this](auto& one) { watch_and_route(one); });
  }
  void dispatch(stream::CoordinatorRequest sent) override {
    sent.visit([this](auto& one) { watch_and_route(one); });
  }

 private:
  static constexpr stream::Outcomes::Role sender = stream::Outcomes::Role::sender;

  template <class R>
  void watch_and_route(Sent<R>& sent) {
    stream::watch_request(*router_.context().outcomes, sender, sent);
    route(sent);
  }

  template <class R>
  void route(Sent<R>& sent, Router::Policy policy = policy_for(R::traits.patience)) {
    Target target;
    if constexpr (R::traits.owner == Owner::leader) target = sent.request.of;
    router_.request(std::move(target), std::move(sent.request), std::move(sent.done),
                    std::move(policy));
  }

  // These have rules of their own.

  void route(Sent<stream::DeleteRecords>& sent) {
    if (sent.request.offset != -1) return route(sent, {});
    // A retry must not delete records that were appended after the first attempt.
    const TopicPartition& of = sent.request.of;
    send(stream::ListOffset{of},
         [&router = router_, of, done = std::move(sent.done)](stream::OffsetResult end) {
           if (!end.status.ok()) return done(std::move(end));
           router.request(of, stream::DeleteRecords{of, end.offset}, done);
         });
  }
  void route(Sent<stream::DescribePartitions>& sent) {
    describe_routed(router_, std::move(sent.request.partitions), sent.request.with_producers,
                    std::move(sent.done));
  }
  void route(Sent<stream::DescribePartitionsV2>& sent) {
    direct_->send(std::move(sent.request), std::move(sent.done));
  }
  void route(Sent<stream::DescribeShareGroup>& sent) {
    send(stream::DescribeShareGroupV2{std::move(sent.request)}, std::move(sent.done));
  }
  void route(Sent<stream::FetchOffsets>& sent) { route(sent, policy_for(sent.request.patience)); }
  void route(Sent<stream::CommitOffsets>& sent) { route(sent, until_known(sent.request.offsets)); }
  void route(Sent<stream::AlterShareOffsets>& sent) {
    route(sent, until_known(sent.request.starts));
  }
  void route(Sent<stream::AddPartitionsToTransaction>& sent) {
    route(sent, until_known(sent.request.partitions));
  }

  // Retries while the coordinator lacks a new partition that this node knows.
  Router::Policy until_known(const std::vector<stream::CommittedOffset>& offsets) const {
    std::vector<TopicPartition> partitions;
    partitions.reserve(offsets.size());
    for (const stream::CommittedOffset& one : offsets) partitions.push_back(one.partition);
    return until_known(std::move(partitions));
  }
  Router::Policy until_known(std::vector<TopicPartition> partitions) const {
    return {.also_retry = [&router = router_, asked = std::move(partitions)](const Reply& reply) {
      const std::vector<Errc>& items = reply.get<stream::ItemErrors>().items;
      bool lags = false;
      for (std::size_t i = 0; i < items.size(); ++i) {
        if (items[i] != Errc::unknown_topic_or_partition) continue;
        if (router.locate(asked[i]).is_final) return false;
        lags = true;
      }
      return lags;
    }};
  }

  const std::shared_ptr<Service> direct_;
  Router& router_;
  const std::shared_ptr<AppendLanes> lanes_;
};

}  // namespace
}  // namespace varve::inline v0::cluster::routing

namespace varve::inline v0::cluster {

std::shared_ptr<stream::Service> make_routing_service(std::shared_ptr<stream::Service> direct,
                                                      Peers& peers) {
  return std::make_shared<routing::RoutingService>(std::move(direct), peers.router());
}

}  // namespace varve::inline v0::cluster
