#include "cluster/routing/router.hpp"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "varve/detail/base/clock.hpp"

namespace varve::inline v0::cluster::routing {
namespace {

constexpr std::uint32_t routed_requests_max = 100'000;
constexpr Millis watch_interval{100};

std::string name_of(const TopicPartition& partition) {
  return "partition " + std::to_string(partition.partition) + " of '" + partition.topic + "'";
}

Status transport_status(std::int32_t node, const Target& target, const Error& error) {
  const std::string what = "node " + std::to_string(node) + ": " + error.message();
  if (error == varve::Errc::indeterminate) return {Errc::request_timed_out, what};
  if (error == varve::Errc::batch_too_large) return {Errc::message_too_large, what};
  return {unreachable_code(target), what};
}

}  // namespace

bool is_moving(Errc code) {
  switch (code) {
    case Errc::not_leader_or_follower:
    case Errc::leader_not_available:
    case Errc::broker_not_available:
    case Errc::request_timed_out:
    case Errc::not_coordinator:
    case Errc::coordinator_not_available:
    case Errc::coordinator_load_in_progress:
    case Errc::concurrent_transactions:
      return true;
    default:
      return false;
  }
}

Millis backoff(unsigned failures) { return Millis(2 << std::min(failures, 5u)); }

struct Router::Request {
  Target target;
  std::shared_ptr<const Call> call;
  Policy policy;
  Done<Reply> done;
  unsigned failures = 0;
  Clock::time_point deadline{};
};

Router::Router(stream::Context& context, stream::Service& direct, RequestServer& server,
               Peers::Ports ports)
    : context_(context),
      direct_(direct),
      server_(server),
      ports_(std::move(ports)),
      fetch_ids_(detail::random_bits(nullptr)),
      sender_(detail::random_bits(nullptr)) {}

Router::Route Router::locate(const Target& target) const {
  if (closed_) return {-1, stream::closed_status(), true};
  const stream::ClusterViewPtr view = direct_.catalog().cluster();
  if (!view || !view->ready)
    return {-1, {unreachable_code(target), "this node has not joined its cluster yet"}};
  if (!target) {
    if (view->coordinator >= 0) return {view->coordinator};
    return {-1, {Errc::coordinator_not_available, "the cluster has no coordinator now"}};
  }
  const stream::TopicPtr topic = direct_.catalog().topic(target->topic);
  if (!topic || target->partition < 0 || target->partition >= std::ssize(topic->partitions))
    return {-1, {Errc::unknown_topic_or_partition, name_of(*target) + " does not exist"}, true};
  const std::int32_t leader = topic->partitions[static_cast<std::size_t>(target->partition)].leader;
  if (leader >= 0) return {leader};
  return {-1, {Errc::leader_not_available, name_of(*target) + " has no leader now"}};
}

void Router::attempt(std::int32_t node, const Target& target, std::shared_ptr<const Call> call,
                     Millis timeout, Done<Reply> done, HeldTicket* held, Review review) {
  const stream::ClusterViewPtr view = direct_.catalog().cluster();
  const bool appends_here = held != nullptr && view && node == view->self;
  if (appends_here) return transmit(node, target, std::move(call), {}, timeout, std::move(done));
  const Clock::time_point now = Clock::now();
  const Clock::time_point good_until = now + TicketBook::lifetime / 2;
  if (held != nullptr && held->node == node && now < held->good_until) {
    ++held->stamp.use;
    held->good_until = good_until;
    return transmit(node, target, std::move(call), held->stamp, timeout, std::move(done));
  }
  auto subject = subject_of(*call, sender_);
  if (!subject) return transmit(node, target, std::move(call), {}, timeout, std::move(done));

  const auto* marker = call->get_if<stream::MarkerRequest>();
  auto ask = std::make_shared<const Call>(
      TicketCall{*std::move(subject), marker != nullptr ? marker->producer.id : -1});
  auto use = [=, this, done = std::move(done), review = std::move(review)](Reply reply) {
    auto& ticket = reply.get<Ticket>();
    if (ticket.status.code == Errc::request_timed_out)  // the call itself was not sent
      ticket.status.code = unreachable_code(target);
    if (!ticket.status.ok()) return done(failed_reply(*call, ticket.status));
    const Stamp stamp{ticket.number, 1};
    if (held != nullptr) *held = {node, stamp, good_until};
    if (!review) return transmit(node, target, call, stamp, timeout, done);
    review(ticket, [=, this](const Result<std::shared_ptr<const Call>>& reviewed) {
      if (!reviewed) return done(failed_reply(*call, stream::to_status(reviewed.error())));
      transmit(node, target, *reviewed, stamp, timeout, done);
    });
  };
  transmit(node, target, std::move(ask), {}, std::min(timeout, usual_timeout), std::move(use));
}

void Router::transmit(std::int32_t node, const Target& target, std::shared_ptr<const Call> call,
                      Stamp stamp, Millis timeout, Done<Reply> done) {
  const stream::ClusterViewPtr view = direct_.catalog().cluster();
  if (view && node == view->self) return server_.run(*call, stamp, std::move(done));
  const stream::NodeInfo* info = view ? view->find(node) : nullptr;
  if (info == nullptr) {
    return done(failed_reply(
        *call, {unreachable_code(target), "node " + std::to_string(node) + " is not known"}));
  }
  Buffer encoded = encode_call(*call, stamp);
  std::unique_lock lock(mutex_);
  if (closed_) {
    lock.unlock();
    return done(failed_reply(*call, stream::closed_status()));
  }
  const std::uint64_t id = ++next_id_;
  outstanding_.emplace(id, Outstanding{node, target, std::move(call), std::move(done)});
  const bool start_watching = !std::exchange(watching_, true);
  lock.unlock();
  if (start_watching) later(watch_interval, [this] { watch_outstanding(); });
  ports_.call(info->address, std::move(encoded), timeout,
              [weak = weak_from_this(), id](Result<Buffer> result) {
                if (const auto self = weak.lock()) self->on_transport(id, std::move(result));
              });
}

// On the transport's thread.
void Router::on_transport(std::uint64_t id, Result<Buffer> result) {
  std::unique_lock lock(mutex_);
  auto found = outstanding_.extract(id);
  lock.unlock();
  if (!found) return;
  context_.executor.post(
      [self = shared_from_this(), sent = std::move(found.mapped()), result = std::move(result)] {
        if (!result) {
          const Status why = transport_status(sent.node, sent.target, result.error());
          return sent.done(failed_reply(*sent.call, why));
        }
        auto reply = decode_reply(*sent.call, *result);
        if (reply) return sent.done(*std::move(reply));
        sent.done(failed_reply(*sent.call, stream::to_status(reply.error())));
      });
}

// A node that is paused or cut off never replies. Two checks leave a leader that hands over in
// good order the time to do so.
void Router::watch_outstanding() {
  std::vector<std::pair<std::uint64_t, Target>> targets;
  std::unique_lock lock(mutex_);
  targets.reserve(outstanding_.size());
  for (const auto& [id, sent] : outstanding_) targets.emplace_back(id, sent.target);
  watching_ = !targets.empty();
  lock.unlock();
  if (targets.empty()) return;
  for (const auto& [id, target] : targets) {
    const std::int32_t node = locate(target).node;
    lock.lock();
    const auto found = outstanding_.find(id);
    bool gone = false;
    if (found != outstanding_.end()) {
      const bool moved = node != found->second.node;
      gone = std::exchange(found->second.moved, moved) && moved;
    }
    lock.unlock();
    if (gone)
      on_transport(id, Error(varve::Errc::indeterminate, "it lost its role without a reply"));
  }
  later(watch_interval, [this] { watch_outstanding(); });
}

void Router::later(Millis delay, stream::Task task) {
  std::unique_lock lock(mutex_);
  if (closed_) {
    lock.unlock();
    return context_.executor.post(std::move(task));
  }
  const std::uint64_t id = ++next_id_;
  delayed_.emplace(id, std::move(task));
  context_.executor.at(Clock::now() + delay, [this, id] {
    std::unique_lock due(mutex_);
    auto found = delayed_.extract(id);
    due.unlock();
    if (found) context_.executor.post(std::move(found.mapped()));
  });
}

void Router::close() {
  stream::Deferred after;
  const std::lock_guard lock(mutex_);
  closed_ = true;
  const Status unknown{Errc::request_timed_out, "the broker was closed during the request"};
  for (auto& [id, sent] : std::exchange(outstanding_, {}))
    after.reply(sent.done, failed_reply(*sent.call, unknown));
  for (auto& [id, task] : std::exchange(delayed_, {})) after.add(std::move(task));
}

void Router::start(Target target, Call call, Policy policy, Done<Reply> done) {
  const auto request = std::make_shared<Request>(
      Request{std::move(target), std::make_shared<const Call>(std::move(call)), std::move(policy),
              std::move(done)});
  if (++requests_ <= routed_requests_max) return send(request);
  const Status busy{unreachable_code(request->target), "too many requests wait for other nodes"};
  on_reply(request, failed_reply(*request->call, busy), true);
}

void Router::send(const std::shared_ptr<Request>& request) {
  const Route route = locate(request->target);
  if (route.node < 0)
    return on_reply(request, failed_reply(*request->call, route.status), route.is_final);
  attempt(
      route.node, request->target, request->call, request->policy.timeout,
      [this, request](Reply reply) { on_reply(request, std::move(reply), false); }, nullptr,
      request->policy.review);
}

void Router::on_reply(const std::shared_ptr<Request>& request, Reply reply, bool is_final) {
  const Policy& policy = request->policy;
  const Errc error = error_of(reply);
  // locate() has found the partition, so the leader's metadata is behind.
  const bool retry = is_moving(error) ||
                     (request->target && error == Errc::unknown_topic_or_partition) ||
                     (policy.also_retry && policy.also_retry(reply));
  if (request->failures == 0)
    request->deadline = Clock::now() + policy.retry_time.value_or(ports_.retry_time);
  if (retry && !is_final && Clock::now() < request->deadline)
    return later(backoff(request->failures++), [this, request] { send(request); });
  if (!is_final && error == Errc::broker_not_available && !closed_)
    reply =
        failed_reply(*request->call, {unreachable_code(request->target), "its node is closing"});
  --requests_;
  request->done(std::move(reply));
}

}  // namespace varve::inline v0::cluster::routing
