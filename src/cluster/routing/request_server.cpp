#include "cluster/routing/request_server.hpp"

#include <utility>

#include "stream/base/watched_request.hpp"
#include "varve/detail/base/clock.hpp"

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
                             stream::ReplicatedCoordinator& coordinator, Peers::Ports ports)
    : context_(context),
      direct_(direct),
      coordinator_(coordinator),
      ports_(std::move(ports)),
      strand_(context.executor),
      tickets_(detail::random_bits(nullptr)) {}

void RequestServer::receive(Buffer request, std::function<void(Buffer)> reply) {
  if (closed_) return reply(encode_refusal(stream::closed_status()));
  strand_.post([this, owner = std::make_shared<const Buffer>(std::move(request)),
                reply = std::move(reply)] {
    Stamp stamp;
    auto call = decode_call(*owner, &stamp);
    if (!call) return reply(encode_refusal(stream::to_status(call.error())));
    if (auto* batches = call->get_if<ProduceCall>())
      for (stream::ProduceRequest& one : batches->batches) one.owner = owner;
    run_stamped(*std::move(call), stamp, [reply](const Reply& result) {
      Buffer encoded = encode_reply(result);
      if (encoded.size() > reply_bytes_max)
        encoded = encode_refusal({Errc::message_too_large, "a reply between nodes exceeds 64 MiB"});
      reply(std::move(encoded));
    });
  });
}

void RequestServer::run(Call call, Stamp stamp, Done<Reply> done) {
  if (stamp.ticket == 0) return dispatch(std::move(call), -1, std::move(done));
  strand_.post([this, call = std::move(call), stamp, done = std::move(done)]() mutable {
    run_stamped(std::move(call), stamp, std::move(done));
  });
}

void RequestServer::run_stamped(Call call, Stamp stamp, Done<Reply> done) {
  if (stamp.ticket == 0) {
    const auto subject = subject_of(call);
    if (!subject) return dispatch(std::move(call), -1, std::move(done));
    return done(failed_reply(call, {unreachable_code(subject->target), "the call needs a ticket"}));
  }
  const auto grant = tickets_.redeem(stamp, call.holds<ProduceCall>(), Clock::now());
  // The outcome is unknown to the sender, because a copy of the call may have used the ticket.
  if (!grant)
    return done(failed_reply(call, {Errc::request_timed_out, "the call's ticket is void"}));
  Ticket now;
  if (find_office(grant->target, -1, now) != grant->office && now.status.ok())
    now.status = {unreachable_code(grant->target),
                  "the leader has changed since the call was sent"};
  if (!now.status.ok()) return done(failed_reply(call, now.status));
  dispatch(std::move(call), static_cast<std::int32_t>(grant->office.epoch), std::move(done));
}

Office RequestServer::find_office(const Target& target, std::int64_t producer_id,
                                  Ticket& ticket) const {
  if (!target) {
    ticket.status.code = coordinator_.refusal();
    return {{}, coordinator_.period()};
  }
  const stream::TopicPtr topic = direct_.catalog().topic(target->topic);
  Peers::Lead lead = ports_.lead(*target, producer_id);
  ticket.status = std::move(lead.status);
  ticket.coordinator_epoch = lead.coordinator_epoch;
  return {topic ? topic->id : stream::Uuid(), static_cast<std::uint64_t>(lead.leader_epoch)};
}

Ticket RequestServer::issue(TicketCall call) {
  Ticket ticket;
  const Errc refusal = unreachable_code(call.subject.target);
  const Office office = find_office(call.subject.target, call.producer_id, ticket);
  if (!ticket.status.ok()) return ticket;
  const auto number = tickets_.issue(std::move(call.subject), office, Clock::now());
  if (!number) return {{refusal, "too many calls from other nodes are in progress"}};
  ticket.number = *number;
  return ticket;
}

// A partition checks `leader_epoch` itself, because it may be about to learn of an election.
void RequestServer::dispatch(Call call, std::int32_t leader_epoch, Done<Reply> done) {
  const CallHandlers handlers{[&](ProduceCall& c) { produce(std::move(c), leader_epoch, done); },
                              [&](FetchCall& c) { fetch(std::move(c), done); },
                              [&](CancelFetchCall& c) {
                                cancel_fetch(c.id);
                                done(Errc::none);
                              },
                              [&](stream::MarkerRequest& c) {
                                c.leader_epoch = leader_epoch;
                                ports_.write_marker(c, done);
                              },
                              [&](TicketCall& c) { done(issue(std::move(c))); },
                              [&]<class R>(R& request) {
                                if constexpr (R::traits.owner == Owner::leader) {
                                  direct_.send(std::move(request), std::move(done));
                                } else {
                                  stream::Sent<R> sent{std::move(request), std::move(done)};
                                  stream::watch_request(*context_.outcomes,
                                                        stream::Outcomes::Role::owner, sent);
                                  coordinator_.send(std::move(sent.request), std::move(sent.done));
                                }
                              }};
  call.visit(handlers);
}

void RequestServer::produce(ProduceCall call, std::int32_t leader_epoch, Done<Reply> done) {
  const stream::Gather<stream::ProduceResult> all(call.batches.size(), std::move(done));
  // This node may still have a deleted topic of the same name.
  const stream::TopicPtr topic = direct_.catalog().topic(call.topic_id);
  for (std::size_t i = 0; i < call.batches.size(); ++i) {
    stream::ProduceRequest& batch = call.batches[i];
    batch.leader_epoch = leader_epoch;
    batch.purpose = call.purpose;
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
