#include "cluster/node/health/clock_watch.hpp"

#include <algorithm>
#include <utility>

namespace varve::inline v0::cluster {
namespace {

constexpr std::uint64_t clock_polls_awaited = 3;
constexpr Millis clock_skew_max{TimeBounds::tolerance_ms};

// Of a clock that was read between the uptime `asked_ms` and now. All three are rounded down.
TimeBounds bounds_of_reading(std::int64_t clock_ms, std::int64_t asked_ms) {
  clock_ms = std::min(clock_ms, INT64_MAX / 4);  // so that no sum overflows
  return {clock_ms - detail::uptime_ms() - 1, clock_ms - asked_ms + 1};
}

TimeBounds bounds_of_own_clock() {
  const std::int64_t asked_ms = detail::uptime_ms();
  return bounds_of_reading(detail::now_ms(nullptr, detail::Precision::exact), asked_ms);
}

}  // namespace

ClockWatch::ClockWatch(NodeCore& core) : core_(core) {
  if (core_.broker.clock) core_.broker.clock->join_cluster();
}

void ClockWatch::tick() {
  if (!core_.broker.clock || poll_ || (!core_.ready && !waiter_)) return;
  const bool is_calm =
      time_.is_narrow() && !is_wrong_ && std::chrono::abs(skew()) <= clock_skew_max;
  if (waiter_ || Clock::now() - polled_ >= std::chrono::seconds(is_calm ? 5 : 1)) begin_poll();
}

void ClockWatch::await_time(stream::Task done) {
  if (!core_.broker.clock || time_.is_narrow()) return done();
  waiter_ = std::move(done);
  tick();
}

void ClockWatch::describe(NodeCondition& condition) const {
  condition.clock_ms = core_.broker.clock ? detail::now_ms(nullptr, detail::Precision::exact)
                                          : core_.broker.now_ms();
  condition.clock_skew_ms = skew().count();
}

// A majority of the voters runs whenever the cluster works. Fewer than three cannot outvote one.
NodeIds ClockWatch::time_sources() const {
  const Assignment* const metadata = core_.metadata->assignment(metadata_group);
  const bool voters_suffice = metadata != nullptr && metadata->replicas.size() >= 3;
  NodeIds sources;
  for (const auto& [id, node] : core_.metadata->nodes())
    if (voters_suffice ? contains(metadata->replicas, id) : node.state != NodeState::decommissioned)
      sources.push_back(id);
  return sources;
}

void ClockWatch::begin_poll() {
  const NodeIds sources = time_sources();
  poll_ = std::make_shared<ClockPoll>(ClockPoll{.clocks = sources.size()});
  pending_ = 0;
  const std::int64_t asked_ms = detail::uptime_ms();
  for (const NodeId id : sources) {
    if (id == core_.self()) {
      poll_->readings.push_back(bounds_of_own_clock());
      continue;
    }
    const auto note = [this, id, asked_ms, poll = poll_](const Response<NodeConditions>& reply) {
      if (poll != poll_) return;
      --pending_;
      if (reply.value.size() == 1 && reply.value[0].node == id &&
          reply.value[0].condition.clock_ms >= 0)
        poll->readings.push_back(bounds_of_reading(reply.value[0].condition.clock_ms, asked_ms));
      evaluate();
    };
    ++pending_;
    core_.send(core_.metadata->node(id)->address, message::ListHealth{.only_own = true},
               core_.node_timeout(), note);
  }
  evaluate();
}

void ClockWatch::evaluate() {
  const auto found = majority_time(poll_->readings, poll_->clocks);
  if (pending_ != 0 && !(found && found->is_narrow())) return;
  time_.note(*std::exchange(poll_, nullptr));
  polled_ = Clock::now();
  if (const auto& known = time_.bounds()) {
    core_.broker.clock->follow(*known);
    core_.transport.set_boot_time(known->earliest_ms);
  }
  log_skew();
  const bool is_overdue = ++polls_ >= clock_polls_awaited;
  const bool was_unknown = std::exchange(is_unknown_, is_overdue && !time_.is_narrow());
  if (is_unknown_ && !was_unknown)
    core_.broker.log(LogLevel::warn, "cluster_time_unknown",
                     {{"node", std::int64_t{core_.self()}}});
  if (waiter_ && (time_.is_narrow() || is_overdue)) std::exchange(waiter_, {})();
}

Millis ClockWatch::skew() const {
  const auto& known = time_.bounds();
  if (!known) return {};
  const std::int64_t own_ms = detail::read_system_clock().boot_ms;
  if (!is_unknown_ || known->is_narrow())
    return Millis(own_ms - std::clamp(own_ms, known->earliest_ms, known->latest_ms));
  // In a lasting tie, each side reports its distance from the other.
  const std::int64_t ahead_ms = own_ms - known->earliest_ms;
  const std::int64_t behind_ms = known->latest_ms - own_ms;
  return Millis(ahead_ms > behind_ms ? ahead_ms : -behind_ms);
}

void ClockWatch::log_skew() {
  const Millis ahead = skew();
  const bool is_wrong = std::chrono::abs(ahead) > (is_wrong_ ? clock_skew_max / 2 : clock_skew_max);
  if (std::exchange(is_wrong_, is_wrong) == is_wrong) return;
  if (is_wrong)
    core_.broker.log(LogLevel::warn, "node_clock_wrong", {{"ahead_ms", ahead.count()}});
  else
    core_.broker.log(LogLevel::info, "node_clock_corrected", {{"ahead_ms", ahead.count()}});
}

}  // namespace varve::inline v0::cluster
