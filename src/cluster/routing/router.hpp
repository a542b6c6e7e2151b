// Router: finds the node for a call, sends it there, and retries it across a fail-over.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <optional>

#include "cluster/routing/calls.hpp"
#include "cluster/routing/request_server.hpp"

namespace varve::inline v0::cluster::routing {

// Whether a request that has failed with `code` may succeed at the next leader or coordinator.
bool is_moving(Errc code);

// The pause before a retry.
Millis backoff(unsigned failures);

// Any thread; no member blocks. Callbacks run inside the call or on a worker, without a lock.
// Create it with std::make_shared.
class Router : public std::enable_shared_from_this<Router> {
 public:
  // Longer than a partition waits for its write quorum.
  static constexpr Millis usual_timeout{15'000};

  struct Route {
    std::int32_t node = -1;
    Status status{};        // why there is no node
    bool is_final = false;  // the partition does not exist, or this node is closed
  };

  // Runs between getting a ticket and sending the call, and returns the call to send.
  using Review = std::function<void(const Ticket&, Done<Result<std::shared_ptr<const Call>>>)>;

  // The ticket of a sender that has one ProduceCall for its partition in flight at a time.
  struct HeldTicket {
    std::int32_t node = -1;
    Stamp stamp{};
    Clock::time_point good_until{};
  };

  struct Policy {
    std::optional<Millis> retry_time{};  // from the first failure; unset: Peers::Ports::retry_time
    Millis timeout = usual_timeout;      // of one attempt
    std::function<bool(const Reply&)> also_retry{};
    Review review{};
  };
  // For default arguments, which cannot use the member initializers above before the class ends.
  static Policy usual_policy() { return {}; }

  Router(stream::Context& context, stream::Service& direct, RequestServer& server,
         Peers::Ports ports);

  stream::Context& context() const { return context_; }
  stream::Service& direct() const { return direct_; }
  Millis retry_time() const { return ports_.retry_time; }
  std::uint64_t next_fetch_id() { return ++fetch_ids_; }

  Route locate(const Target& target) const;

  // Sends `call` once. A failure of the transport becomes a failed_reply(): with
  // Errc::request_timed_out if the node may have received the call, which includes that `target`
  // has moved away from it meanwhile, and usually with Errc::leader_not_available otherwise.
  //
  // A call that has a subject gets a ticket first, unless `held` has one.
  // `held` must stay valid until `done` is called.
  void attempt(std::int32_t node, const Target& target, std::shared_ptr<const Call> call,
               Millis timeout, Done<Reply> done, HeldTicket* held = nullptr, Review review = {});

  // Repeats `call`, which must be idempotent, while its error is_moving(). Returns the last reply.
  // NOLINTBEGIN(performance-unnecessary-value-param): they are moved
  template <class C>
  void request(Target target, C call, Done<typename C::Reply> done,
               Policy policy = usual_policy()) {
    start(
        std::move(target), std::move(call), std::move(policy),
        [done = std::move(done)](Reply reply) { done(std::move(reply.get<typename C::Reply>())); });
  }
  // NOLINTEND(performance-unnecessary-value-param)

  // Runs `task` on a worker after `delay`, or when the router closes.
  void later(Millis delay, stream::Task task);

  void close();

 private:
  struct Request;
  // A call to another node.
  struct Outstanding {
    std::int32_t node = -1;
    Target target{};
    std::shared_ptr<const Call> call{};
    Done<Reply> done{};
    bool moved = false;  // at the last check
  };

  void transmit(std::int32_t node, const Target& target, std::shared_ptr<const Call> call,
                Stamp stamp, Millis timeout, Done<Reply> done);
  void start(Target target, Call call, Policy policy, Done<Reply> done);
  void send(const std::shared_ptr<Request>& request);
  void on_reply(const std::shared_ptr<Request>& request, Reply reply, bool is_final);
  void on_transport(std::uint64_t id, Result<Buffer> result);
  void watch_outstanding();

  stream::Context& context_;
  stream::Service& direct_;
  RequestServer& server_;
  const Peers::Ports ports_;
  std::atomic<bool> closed_{false};
  std::atomic<std::uint32_t> requests_{0};
  std::atomic<std::uint64_t> fetch_ids_;  // random at first, so that those of nodes differ
  const std::uint64_t sender_;            // random

  std::mutex mutex_;
  std::uint64_t next_id_ = 0;
  std::map<std::uint64_t, Outstanding> outstanding_;
  std::map<std::uint64_t, stream::Task> delayed_;
  bool watching_ = false;
};

}  // namespace varve::inline v0::cluster::routing
