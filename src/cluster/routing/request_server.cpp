#include "cluster/routing/request_server.hpp"

#include <utility>

namespace varve::inline v0::cluster::routing {
namespace {

constexpr std::size_t reply_bytes_max = std::size_t{64} << 20;  // the transport's limit

template <class... Handlers>
struct CallHandlers : Handlers... {
  using Handlers::operator()...;
};
template <class... Handlers>
CallHandlers(Handlers...) -> CallHandlers<Handlers...>;

}  // namespace

RequestServer::RequestServer(stream::Context& context, stream::Service& direct,
                             stream::Coordinator& coordinator, WriteMarker write_marker)
    : direct_(direct),
      coordinator_(coordinator),
      write_marker_(std::move(write_marker)),
      strand_(context.executor) {}

void RequestServer::receive(Buffer request, std::function<void(Buffer)> reply) {
  if (closed_) return reply(encode_refusal(stream::closed_status()));
  strand_.post([this, owner = std::make_shared<const Buffer>(std::move(request)),
                reply = std::move(reply)] {
    auto call = decode_call(*owner);
    if (!call) return reply(encode_refusal(stream::to_status(call.error())));
    if (auto* batches = std::get_if<ProduceCall>(&*call))
      for (stream::ProduceRequest& one : batches->batches) one.owner = owner;
    run(*std::move(call), [reply](const Reply& result) {
      Buffer encoded = encode_reply(result);
      if (encoded.size() > reply_bytes_max)
        encoded = encode_refusal({Errc::message_too_large, "a reply between nodes exceeds 64 MiB"});
      reply(std::move(encoded));
    });
  });
}

void RequestServer::run(Call call, Done<Reply> done) {
  stream::Coordinator& to = coordinator_;
  const CallHandlers handlers{
      [&](ProduceCall& c) { produce(std::move(c), done); },
      [&](FetchCall& c) { fetch(std::move(c), done); },
      [&](CancelFetchCall& c) {
        cancel_fetch(c.id);
        done(Errc::none);
      },
      [&](ListOffsetCall& c) { direct_.list_offset(std::move(c.request), done); },
      [&](EndOfEpochCall& c) { direct_.end_of_epoch(c.of, c.epoch, c.current_epoch, done); },
      [&](DeleteRecordsCall& c) { direct_.delete_records(c.of, c.offset, done); },
      [&](DescribePartitionsCall& c) {
        direct_.describe_partitions(std::move(c.partitions), c.with_producers, done);
      },
      [&](MarkerCall& c) { write_marker_(c.to, c.producer, c.commit, c.coordinator_epoch, done); },
      [&](JoinCall& c) { to.join_group(std::move(c.request), done); },
      [&](SyncCall& c) { to.sync_group(std::move(c.request), done); },
      [&](HeartbeatCall& c) { done(to.heartbeat(c.member)); },
      [&](LeaveCall& c) { to.leave_group(c.group, c.members, done); },
      [&](ListGroupsCall&) { done(to.list_groups()); },
      [&](DescribeGroupCall& c) { done(to.describe_group(c.group)); },
      [&](DeleteGroupCall& c) { to.delete_group(c.group, done); },
      [&](CommitCall& c) { to.commit_offsets(std::move(c.request), done); },
      [&](FetchOffsetsCall& c) { to.fetch_offsets(std::move(c.request), done); },
      [&](DeleteOffsetsCall& c) { to.delete_offsets(c.group, c.partitions, done); },
      [&](InitProducerCall& c) { to.init_producer(std::move(c.request), done); },
      [&](AddPartitionsCall& c) {
        to.add_partitions_to_transaction(c.transaction, std::move(c.partitions), done);
      },
      [&](AddOffsetsCall& c) { to.add_offsets_to_transaction(c.transaction, c.group, done); },
      [&](EndTransactionCall& c) { to.end_transaction(c.transaction, c.commit, done); },
      [&](ListTransactionsCall&) { done(to.list_transactions()); },
      [&](DescribeTransactionCall& c) { done(to.describe_transaction(c.id)); },
      [&](CheckTransactionCall& c) { to.check_transaction(c.producer, c.partition, done); },
      [&](OwesMarkerCall& c) { to.owes_marker(c.producer_id, c.partition, done); }};
  std::visit(handlers, call);
}

void RequestServer::produce(ProduceCall call, Done<Reply> done) {
  const stream::Gather<stream::ProduceResult> all(call.batches.size(), std::move(done));
  // This node may still have a deleted topic of the same name.
  const stream::TopicPtr topic = direct_.topic(call.topic_id);
  for (std::size_t i = 0; i < call.batches.size(); ++i) {
    stream::ProduceRequest& batch = call.batches[i];
    if (topic && topic->name == batch.to.topic)
      direct_.produce(std::move(batch), all.slot(i));
    else
      all.slot(i)({{Errc::unknown_topic_or_partition, "the leader does not know the topic yet"}});
  }
}

void RequestServer::fetch(FetchCall call, Done<Reply> done) {
  std::unique_lock lock(mutex_);
  fetches_[call.id] = nullptr;
  lock.unlock();
  auto finish = [this, id = call.id, done = std::move(done)](stream::FetchResult result) {
    {
      const std::lock_guard finishing(mutex_);
      fetches_.erase(id);
    }
    done(std::move(result));
  };
  stream::Cancel cancel = direct_.fetch(std::move(call.request), std::move(finish));
  lock.lock();
  if (const auto found = fetches_.find(call.id); found != fetches_.end())
    found->second = std::move(cancel);
}

void RequestServer::cancel_fetch(std::uint64_t id) {
  std::unique_lock lock(mutex_);
  const auto found = fetches_.find(id);
  const stream::Cancel cancel = found == fetches_.end() ? nullptr : found->second;
  lock.unlock();
  if (cancel) cancel();
}

}  // namespace varve::inline v0::cluster::routing
