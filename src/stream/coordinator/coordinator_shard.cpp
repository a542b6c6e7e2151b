#include "stream/coordinator/coordinator_shard.hpp"

#include <utility>

#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

template <class Coordinator, class R>
concept RepliesAtOnce = requires(Coordinator& coordinator, R request) {
  coordinator.handle(request);
};

template <class Coordinator, class R>
concept RepliesLater = requires(Coordinator& coordinator, Sent<R> sent) {
  coordinator.handle(sent.request, sent.done);
};

// Gives a request to the first of the coordinators that has a handle() for it.
template <class R, class Coordinator>
void serve_by(Sent<R>& sent, Coordinator& coordinator, auto&... others) {
  if constexpr (RepliesAtOnce<Coordinator, R>)
    sent.done(coordinator.handle(sent.request));
  else if constexpr (RepliesLater<Coordinator, R>)
    coordinator.handle(std::move(sent.request), std::move(sent.done));
  else
    serve_by(sent, others...);
}

}  // namespace

CoordinatorShard::CoordinatorShard(Context& context, Stores stores, const Ports& ports)
    : context_(context),
      producer_ids_(stores.producer_ids),
      groups_(context, stores.groups,
              {ports.topic_id,
               [this](const auto& transaction, const auto& group) {
                 return transactions_.check_offsets(transaction, group);
               },
               [this](auto producer, const auto& group) {
                 return transactions_.owes_offsets(producer, group);
               },
               ports.is_replicated, ports.log_end}),
      transactions_(
          context, stores.transactions, producer_ids_,
          {[topic_id = ports.topic_id](const auto& id) { return topic_id(id).has_value(); },
           ports.write_marker,
           [this](const auto& group, auto producer, bool commit, auto done) {
             groups_.complete_transaction(group, producer.id, commit, std::move(done));
           }}) {}

Result<void> CoordinatorShard::load() {
  VARVE_TRY(producer_ids_.load(context_.options.environment->random()));
  VARVE_TRY(transactions_.load());
  return groups_.load();
}

void CoordinatorShard::dispatch(CoordinatorRequest sent) {
  std::visit([this](auto& one) { serve_by(one, groups_, transactions_); }, sent);
}

void CoordinatorShard::expire() {
  groups_.expire();
  transactions_.expire();
}

void CoordinatorShard::count(BrokerCounters& counters) const {
  counters.groups = groups_.size();
  counters.transactions_open = transactions_.open_count();
}

}  // namespace varve::inline v0::stream
