#include "cluster/routing/routed_fetch.hpp"

#include <algorithm>
#include <map>
#include <utility>

#include "stream/base/outcomes.hpp"

namespace varve::inline v0::cluster::routing {
namespace {

// A leader whose caller has vanished waits no longer than this.
constexpr Millis leg_wait_max{10'000};
// How long a cancelled fetch waits for the leaders' replies.
constexpr Millis cancel_grace{250};
constexpr Millis describe_retry_time{3000};

// For a partition that this node's metadata has.
bool needs_other_leader(const Status& status) {
  return is_moving(status.code) || status.code == Errc::unknown_topic_or_partition;
}

// Each leader gets a leg with its partitions. The first leg with records cancels the others.
class RoutedFetch : public std::enable_shared_from_this<RoutedFetch> {
 public:
  RoutedFetch(Router& router, stream::FetchRequest request, Done<stream::FetchResult> done)
      : router_(router),
        request_(std::move(request)),
        deadline_(Clock::now() + std::clamp<Millis>(request_.wait, {}, std::chrono::hours(24))),
        retry_deadline_(Clock::now() + router.retry_time()),
        done_(std::move(done)),
        results_(request_.partitions.size()),
        in_leg_(results_.size()) {
    for (stream::FetchedPartition& result : results_)
      result.status = {Errc::leader_not_available, "the partition's leader has not replied"};
  }

  void dispatch() {
    std::vector<Router::Route> routes;
    routes.reserve(request_.partitions.size());
    for (const stream::FetchPartition& one : request_.partitions)
      routes.push_back(router_.locate(one.from));
    stream::Deferred after;
    const std::lock_guard lock(mutex_);
    pausing_ = false;
    if (!done_ || stopping_) return;
    const bool waits = Clock::now() < deadline_;
    std::map<std::int32_t, std::vector<std::size_t>> by_node;
    for (std::size_t i = 0; i < routes.size(); ++i) {
      if (in_leg_[i] || (!waits && results_[i].status.ok())) continue;
      if (routes[i].node >= 0)
        by_node[routes[i].node].push_back(i);
      else
        results_[i] = {std::move(routes[i].status)};
      stopping_ = stopping_ || routes[i].is_final;
    }
    for (auto& [node, indexes] : by_node) add_leg(node, std::move(indexes), after);
    settle(after);
  }

  void cancel() {
    stream::Deferred after;
    const std::lock_guard lock(mutex_);
    if (!done_ || std::exchange(cancelled_, true)) return;
    stopping_ = true;
    settle(after);
    if (!done_) return;
    after.add([self = shared_from_this()] {
      self->router_.later(cancel_grace, [self] {
        stream::Deferred replies;
        const std::lock_guard finishing(self->mutex_);
        if (self->done_) self->finish(replies);
      });
    });
  }

 private:
  struct Leg {
    std::int32_t node = -1;
    std::vector<std::size_t> indexes{};
    bool cancellable = false;  // it waits, and has been sent
  };

  // The members below require the lock, except for the callbacks on_sent() and on_reply().

  void add_leg(std::int32_t node, std::vector<std::size_t> indexes, stream::Deferred& after) {
    const Millis left = stopping_ ? Millis(0) : std::chrono::ceil<Millis>(deadline_ - Clock::now());
    const Millis wait = std::clamp(left, Millis(0), leg_wait_max);
    const std::int64_t share =
        std::int64_t{request_.bytes_max} * std::ssize(indexes) / std::ssize(results_);
    FetchCall call{
        router_.next_fetch_id(),
        {{}, request_.isolation, wait, request_.bytes_min, static_cast<std::int32_t>(share)}};
    call.request.queue = request_.queue;
    for (const std::size_t i : indexes) {
      call.request.partitions.push_back(request_.partitions[i]);
      in_leg_[i] = true;
    }
    const std::uint64_t id = call.id;
    const Target target = request_.partitions[indexes.front()].from;
    legs_.emplace(id, Leg{node, std::move(indexes)});
    after.add([self = shared_from_this(), node, target, id, wait,
               sent = std::make_shared<const Call>(std::move(call))] {
      self->router_.attempt(node, target, sent, wait + Router::usual_timeout,
                            [self, id](Reply reply) {
                              self->on_reply(id, std::move(reply.get<stream::FetchResult>()));
                            });
      if (wait > Millis(0)) self->on_sent(id);
    });
  }

  void on_sent(std::uint64_t id) {
    stream::Deferred after;
    const std::lock_guard lock(mutex_);
    if (const auto leg = legs_.find(id); leg != legs_.end()) leg->second.cancellable = true;
    if (stopping_) cancel_legs(after);
  }

  void on_reply(std::uint64_t id, stream::FetchResult fetched) {
    stream::Deferred after;
    const std::lock_guard lock(mutex_);
    const auto leg = legs_.extract(id);
    if (!done_) return;
    for (std::size_t n = 0; n < fetched.size(); ++n) {
      const std::size_t i = leg.mapped().indexes[n];
      stream::FetchedPartition& result = results_[i] = std::move(fetched[n]);
      in_leg_[i] = false;
      if (needs_other_leader(result.status))
        result.status.code = Errc::leader_not_available;
      else if (!result.status.ok() || !result.batches.empty())
        stopping_ = true;
    }
    settle(after);
  }

  void settle(stream::Deferred& after) {
    const Clock::time_point now = Clock::now();
    const bool any_reached = std::any_of(results_.begin(), results_.end(),
                                         [](const auto& result) { return result.status.ok(); });
    if (results_.empty() || (now >= deadline_ && (any_reached || now >= retry_deadline_)))
      stopping_ = true;
    if (stopping_) return legs_.empty() ? finish(after) : cancel_legs(after);
    const bool all_sent = std::find(in_leg_.begin(), in_leg_.end(), false) == in_leg_.end();
    if (all_sent || std::exchange(pausing_, true)) return;
    after.add([self = shared_from_this(), pause = backoff(pauses_++)] {
      self->router_.later(pause, [self] { self->dispatch(); });
    });
  }

  void cancel_legs(stream::Deferred& after) {
    if (Clock::now() >= deadline_) return;  // they end by themselves
    for (auto& [id, leg] : legs_) {
      if (!std::exchange(leg.cancellable, false)) continue;
      after.add([&router = router_, node = leg.node, call = CancelFetchCall{id},
                 target = Target(request_.partitions[leg.indexes.front()].from)] {
        router.attempt(node, target, std::make_shared<const Call>(call), Router::usual_timeout,
                       [](const Reply&) {});
      });
    }
  }

  // Each leader returns a first batch of any size, but only one partition may exceed the limit.
  void finish(stream::Deferred& after) {
    const auto limit = static_cast<std::size_t>(std::max(request_.bytes_max, 0));
    std::size_t total = 0;
    for (stream::FetchedPartition& result : results_) {
      if (total != 0 && total + result.batches.size() > limit) {
        result.batches = {};
        result.aborted.clear();
      }
      total += result.batches.size();
    }
    for (std::size_t i = 0; i < results_.size(); ++i)
      router_.context().outcomes->note(stream::work::reads, request_.partitions[i].from,
                                       results_[i].status, stream::Outcomes::Role::sender);
    after.reply(done_, std::move(results_));
  }

  Router& router_;
  const stream::FetchRequest request_;
  const Clock::time_point deadline_;
  const Clock::time_point retry_deadline_;

  std::mutex mutex_;
  Done<stream::FetchResult> done_;  // empty once it has been called
  stream::FetchResult results_;
  std::vector<bool> in_leg_;
  std::map<std::uint64_t, Leg> legs_;
  unsigned pauses_ = 0;
  bool pausing_ = false;
  bool stopping_ = false;
  bool cancelled_ = false;
};

// Asks the leaders in rounds, until each partition is described or the time is over.
class RoutedDescription : public std::enable_shared_from_this<RoutedDescription> {
 public:
  using Descriptions = std::vector<stream::PartitionDescription>;

  RoutedDescription(Router& router, std::vector<TopicPartition> partitions, bool with_producers,
                    Done<Descriptions> done)
      : router_(router), with_producers_(with_producers), done_(std::move(done)) {
    for (TopicPartition& partition : partitions) {
      missing_.push_back(results_.size());
      results_.push_back({std::move(partition)});
    }
  }

  void ask() {
    std::map<std::int32_t, std::vector<std::size_t>> by_node;
    for (const std::size_t i : std::exchange(missing_, {})) {
      Router::Route route = router_.locate(results_[i].id);
      results_[i].status = std::move(route.status);
      if (route.node >= 0)
        by_node[route.node].push_back(i);
      else if (!route.is_final)
        missing_.push_back(i);
    }
    std::vector<std::shared_ptr<const Call>> calls;
    std::vector<Target> targets;
    for (const auto& [node, indexes] : by_node) {
      stream::DescribePartitions call{{}, with_producers_};
      for (const std::size_t i : indexes) call.partitions.push_back(results_[i].id);
      targets.emplace_back(call.partitions.front());
      calls.push_back(std::make_shared<const Call>(stream::DescribePartitionsV2{std::move(call)}));
    }
    const stream::Gather<Reply> all(by_node.size(),
                                    [self = shared_from_this(), by_node](auto replies) {
                                      self->merge(by_node, std::move(replies));
                                    });
    std::size_t slot = 0;
    for (const auto& [node, indexes] : by_node) {
      router_.attempt(node, targets[slot], calls[slot], describe_retry_time, all.slot(slot));
      ++slot;
    }
  }

 private:
  void merge(const std::map<std::int32_t, std::vector<std::size_t>>& by_node,
             std::vector<Reply> replies) {
    auto reply = replies.begin();
    for (const auto& [node, indexes] : by_node) {
      auto described = (*reply++).get<stream::DescribePartitionsV2::Reply>().begin();
      for (const std::size_t i : indexes) {
        described->description.id = std::move(results_[i].id);
        results_[i] = std::move((described++)->description);
        if (!needs_other_leader(results_[i].status)) continue;
        results_[i].status.code = Errc::leader_not_available;
        missing_.push_back(i);
      }
    }
    if (missing_.empty() || Clock::now() >= deadline_) return done_(std::move(results_));
    router_.later(backoff(rounds_++), [self = shared_from_this()] { self->ask(); });
  }

  Router& router_;
  const bool with_producers_;
  const Done<Descriptions> done_;
  const Clock::time_point deadline_ = Clock::now() + describe_retry_time;
  Descriptions results_;
  std::vector<std::size_t> missing_;
  unsigned rounds_ = 0;
};

}  // namespace

stream::Cancel start_routed_fetch(Router& router, stream::FetchRequest request,
                                  Done<stream::FetchResult> done) {
  const auto fetch = std::make_shared<RoutedFetch>(router, std::move(request), std::move(done));
  fetch->dispatch();
  return [weak = std::weak_ptr(fetch)] {
    if (const auto waiting = weak.lock()) waiting->cancel();
  };
}

void describe_routed(Router& router, std::vector<TopicPartition> partitions, bool with_producers,
                     Done<std::vector<stream::PartitionDescription>> done) {
  std::make_shared<RoutedDescription>(router, std::move(partitions), with_producers,
                                      std::move(done))
      ->ask();
}

}  // namespace varve::inline v0::cluster::routing
