#include "cluster/routing/routing_service.hpp"

#include <algorithm>
#include <utility>

#include "cluster/routing/append_lanes.hpp"
#include "cluster/routing/routed_fetch.hpp"
#include "stream/node/forwarding_service.hpp"

namespace varve::inline v0::cluster::routing {
namespace {

using stream::ForwardingService;
using stream::ItemErrors;
using stream::OffsetResult;

// A join waits for the slowest member of its group.
constexpr Millis rebalance_wait_max = std::chrono::hours(24);
// Callers that only report do not wait for a whole fail-over.
constexpr Millis report_retry_time{5000};

class RoutingService final : public ForwardingService {
 public:
  RoutingService(std::shared_ptr<Service> direct, Router& router)
      : ForwardingService(std::move(direct)),
        router_(router),
        lanes_(std::make_shared<AppendLanes>(router)) {}

  void produce(stream::ProduceRequest request, Done<stream::ProduceResult> done) override {
    lanes_->produce(std::move(request), std::move(done));
  }
  stream::Cancel fetch(stream::FetchRequest request, Done<stream::FetchResult> done) override {
    return start_routed_fetch(router_, std::move(request), std::move(done));
  }
  void list_offset(stream::ListOffsetRequest request, Done<OffsetResult> done) override {
    router_.request(request.of, ListOffsetCall{request}, std::move(done));
  }
  void end_of_epoch(TopicPartition of, std::int32_t epoch, std::int32_t current_epoch,
                    Done<OffsetResult> done) override {
    router_.request(of, EndOfEpochCall{of, epoch, current_epoch}, std::move(done));
  }
  void delete_records(TopicPartition of, std::int64_t offset, Done<OffsetResult> done) override {
    if (offset != -1) return router_.request(of, DeleteRecordsCall{of, offset}, std::move(done));
    // A retry must not delete records that were appended after the first attempt.
    list_offset({of}, [&router = router_, of, done = std::move(done)](OffsetResult end) {
      if (!end.status.ok()) return done(std::move(end));
      router.request(of, DeleteRecordsCall{of, end.offset}, done);
    });
  }
  void describe_partitions(std::vector<TopicPartition> partitions, bool with_producers,
                           Done<std::vector<stream::PartitionDescription>> done) override {
    describe_routed(router_, std::move(partitions), with_producers, std::move(done));
  }

  void join_group(stream::JoinRequest request, Done<stream::JoinResult> done) override {
    ask(JoinCall{std::move(request)}, std::move(done), {.timeout = rebalance_wait_max});
  }
  void sync_group(stream::SyncRequest request, Done<stream::SyncResult> done) override {
    ask(SyncCall{std::move(request)}, std::move(done), {.timeout = rebalance_wait_max});
  }
  void heartbeat_async(const stream::MemberRef& member, const Done<Errc>& done) override {
    ask(HeartbeatCall{member}, done);
  }
  void leave_group(std::string group, std::vector<stream::LeavingMember> members,
                   Done<ItemErrors> done) override {
    ask(LeaveCall{std::move(group), std::move(members)}, std::move(done));
  }
  void list_groups_async(const Done<ListGroupsCall::Reply>& done) override {
    ask(ListGroupsCall{}, done, {report_retry_time});
  }
  void describe_group_async(const std::string& group,
                            const Done<stream::GroupDescription>& done) override {
    ask(DescribeGroupCall{group}, done, {report_retry_time});
  }
  void delete_group(std::string group, Done<Errc> done) override {
    ask(DeleteGroupCall{std::move(group)}, std::move(done));
  }
  void commit_offsets(stream::CommitRequest request, Done<ItemErrors> done) override {
    std::vector<TopicPartition> partitions;
    for (const stream::CommittedOffset& one : request.offsets) partitions.push_back(one.partition);
    ask(CommitCall{std::move(request)}, std::move(done), until_known(std::move(partitions)));
  }
  void fetch_offsets(stream::FetchOffsetsRequest request,
                     Done<stream::FetchOffsetsResult> done) override {
    ask(FetchOffsetsCall{std::move(request)}, std::move(done));
  }
  void delete_offsets(std::string group, std::vector<TopicPartition> partitions,
                      Done<ItemErrors> done) override {
    ask(DeleteOffsetsCall{std::move(group), std::move(partitions)}, std::move(done));
  }
  void group_lag(std::string group, Done<std::vector<stream::PartitionLag>> done) override {
    auto describe = [&router = router_,
                     done = std::move(done)](const stream::FetchOffsetsResult& found) {
      std::vector<TopicPartition> partitions;
      for (const stream::CommittedOffset& one : found.offsets) partitions.push_back(one.partition);
      describe_routed(router, std::move(partitions), false,
                      [found, done](const auto& described) { done(lags_of(found, described)); });
    };
    ask(FetchOffsetsCall{{std::move(group)}}, std::move(describe), {report_retry_time});
  }

  void init_producer(stream::InitProducerRequest request,
                     Done<stream::InitProducerResult> done) override {
    ask(InitProducerCall{std::move(request)}, std::move(done));
  }
  void add_partitions_to_transaction(stream::TransactionRef transaction,
                                     std::vector<TopicPartition> partitions,
                                     Done<ItemErrors> done) override {
    ask(AddPartitionsCall{std::move(transaction), partitions}, std::move(done),
        until_known(partitions));
  }
  void add_offsets_to_transaction(stream::TransactionRef transaction, std::string group,
                                  Done<Errc> done) override {
    ask(AddOffsetsCall{std::move(transaction), std::move(group)}, std::move(done));
  }
  void end_transaction(stream::TransactionRef transaction, bool commit, Done<Errc> done) override {
    ask(EndTransactionCall{std::move(transaction), commit}, std::move(done));
  }
  void list_transactions_async(const Done<ListTransactionsCall::Reply>& done) override {
    ask(ListTransactionsCall{}, done, {report_retry_time});
  }
  void describe_transaction_async(const std::string& id,
                                  const Done<stream::TransactionDescription>& done) override {
    ask(DescribeTransactionCall{id}, done, {report_retry_time});
  }

 private:
  template <class C>
  void ask(C call, Done<typename C::Reply> done, Router::Policy policy = {}) {
    router_.request(std::nullopt, std::move(call), std::move(done), std::move(policy));
  }

  // Retries while the coordinator lacks a new partition that this node knows.
  Router::Policy until_known(std::vector<TopicPartition> partitions) const {
    return {.also_retry = [&router = router_, asked = std::move(partitions)](const Reply& reply) {
      const std::vector<Errc>& items = std::get<ItemErrors>(reply).items;
      bool lags = false;
      for (std::size_t i = 0; i < items.size(); ++i) {
        if (items[i] != Errc::unknown_topic_or_partition) continue;
        if (router.locate(asked[i]).is_final) return false;
        lags = true;
      }
      return lags;
    }};
  }

  static std::vector<stream::PartitionLag> lags_of(
      const stream::FetchOffsetsResult& committed,
      const std::vector<stream::PartitionDescription>& partitions) {
    std::vector<stream::PartitionLag> lags;
    for (std::size_t i = 0; i < partitions.size(); ++i) {
      const stream::PartitionDescription& one = partitions[i];
      stream::PartitionLag& lag = lags.emplace_back();
      lag = {one.id, committed.offsets[i].offset};
      if (!one.status.ok()) continue;
      lag.high_watermark = one.high_watermark;
      lag.lag = std::max<std::int64_t>(
          one.high_watermark - std::max(lag.committed, one.log_start_offset), 0);
    }
    return lags;
  }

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
