// Has Outcomes watch any request of Service, by what its type says about it.
#pragma once

#include <concepts>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "stream/api/requests.hpp"
#include "stream/base/outcomes.hpp"

namespace varve::inline v0::stream {

namespace work {
inline constexpr Work lookups{"requests for offsets"};
inline constexpr Work coordination{"requests to the coordinator"};
// Only the application can end such a wait, as with an open transaction.
inline constexpr Work rebalances{
    "rebalances",
    Millis(30'000),
    {checks::stalled.name, Severity::warning},
    "a member has not rejoined, so the others wait; find it with 'varve group describe', and "
    "restart it or lower its max.poll.interval.ms"};
}  // namespace work

template <class R>
FindingScope scope_of_request(const R& request) {
  if constexpr (requires { request.of.topic; })
    return {request.of.topic, request.of.partition};
  else if constexpr (requires { request.member.group; })
    return {.group = request.member.group};
  else if constexpr (requires { request.session.group; })
    return {.group = request.session.group};
  else if constexpr (requires { request.group.size(); })
    return {.group = request.group};
  else if constexpr (requires { request.request; })
    return scope_of_request(request.request);
  else
    return {};
}

// Empty if it has none.
template <class R>
std::string_view transactional_id_of(const R& request) {
  if constexpr (requires { request.transaction.transactional_id; })
    return request.transaction.transactional_id;
  else if constexpr (std::same_as<R, InitProducer>)
    return request.transactional_id ? *request.transactional_id : std::string_view();
  else
    return {};
}

// Tells apart the types of request that share a Work, and the transactions, which share a scope.
template <class R>
std::size_t source_of_request(const R& request) {
  return std::hash<std::string_view>()(transactional_id_of(request)) + R::traits.kind;
}

// The view is valid as long as `reply`.
template <class Reply>
std::pair<Errc, std::string_view> outcome_of_reply(const Reply& reply) {
  if constexpr (std::same_as<Reply, Errc>) {
    return {reply, {}};
  } else if constexpr (std::same_as<Reply, Status>) {
    return {reply.code, reply.message};
  } else if constexpr (std::same_as<Reply, ItemErrors>) {
    for (const Errc code : reply.items)
      if (code != Errc::none) return {code, {}};
    return {reply.error, {}};
  } else if constexpr (requires { reply.status; }) {
    return outcome_of_reply(reply.status);
  } else {
    return {reply.error, {}};
  }
}

// Replaces `done` by a callback that first ends the attempt. `outcomes` must outlive that call.
template <class Reply>
void watch_reply(Outcomes& outcomes, Outcomes::Role role,
                 std::shared_ptr<Outcomes::Attempt> attempt, Done<Reply>& done) {
  done = [&outcomes, role, attempt = std::move(attempt), next = std::move(done)](Reply reply) {
    const auto [code, message] = outcome_of_reply(reply);
    outcomes.end(*attempt, code, message, role);
    next(std::move(reply));
  };
}

inline void watch_request(Outcomes& outcomes, Outcomes::Role role, const ProduceRequest& request,
                          Done<ProduceResult>& done) {
  watch_reply(outcomes, role,
              outcomes.begin(work::appends, {request.to.topic, request.to.partition}), done);
}

// The diagnosis sends the descriptions itself, and the other three are an operator's, whose command
// shows their outcome.
template <class R>
inline constexpr bool is_unwatched_request =
    std::same_as<R, DescribePartitions> || std::same_as<R, DescribePartitionsV2> ||
    std::same_as<R, DeleteRecords> || std::same_as<R, PartitionBackup> ||
    std::same_as<R, CoordinatorBackup>;

template <class R>
void watch_request(Outcomes& outcomes, Outcomes::Role role, Sent<R>& sent) {
  if constexpr (!is_unwatched_request<R>) {
    const Work* kind = R::traits.owner == Owner::leader ? &work::lookups : &work::coordination;
    if constexpr (std::same_as<R, CommitOffsets>) kind = &work::commits;
    if constexpr (R::traits.patience == Patience::rebalance) kind = &work::rebalances;
    Millis extra{0};
    if constexpr (requires { sent.request.wait; }) extra = sent.request.wait;
    const auto attempt = outcomes.begin(*kind, scope_of_request(sent.request), extra,
                                        source_of_request(sent.request));
    attempt->set_transactional_id(transactional_id_of(sent.request));
    // So one member's commits do not hide that those for the partitions of another all fail.
    if constexpr (std::same_as<R, CommitOffsets>) {
      for (const CommittedOffset& one : sent.request.offsets)
        attempt->add_part(std::hash<std::string>()(one.partition.topic) +
                          static_cast<std::size_t>(one.partition.partition));
    }
    if (kind == &work::rebalances && role == Outcomes::Role::sender) attempt->stop_waiting();
    watch_reply(outcomes, role, attempt, sent.done);
  }
}

}  // namespace varve::inline v0::stream
