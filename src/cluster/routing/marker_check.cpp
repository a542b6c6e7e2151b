#include "cluster/routing/marker_check.hpp"

#include <memory>
#include <utility>

namespace varve::inline v0::cluster::routing {
namespace {

constexpr std::size_t remembered_ids_max = 4096;

}  // namespace

// OwesMarker passes a barrier, so what the same node says next is not from before this call.
void MarkerCheck::confirm(const stream::MarkerRequest& marker, Done<bool> done) {
  const std::int32_t node = router_.locate(std::nullopt).node;
  if (node < 0) return done(false);
  auto compare = [this, node, marker, done = std::move(done)](const Reply& owed) {
    if (error_of(owed) != Errc::none) return done(false);
    describe(node, marker.producer.id, [marker, done](const stream::TransactionDescription& found) {
      const auto decided = marker.commit ? stream::TransactionState::prepare_commit
                                         : stream::TransactionState::prepare_abort;
      done(found.producer == marker.producer && found.state == decided);
    });
  };
  ask(node, stream::OwesMarker{marker.producer.id, marker.to}, std::move(compare));
}

void MarkerCheck::ask(std::int32_t node, Call call, Done<Reply> done) {
  router_.attempt(node, std::nullopt, std::make_shared<const Call>(std::move(call)),
                  Router::usual_timeout, std::move(done));
}

// Only the list of all transactions maps a producer id to its transactional id.
void MarkerCheck::describe(std::int32_t node, std::int64_t producer_id,
                           Done<stream::TransactionDescription> done) {
  std::unique_lock lock(mutex_);
  const auto known = transactional_ids_.find(producer_id);
  const std::string id = known == transactional_ids_.end() ? "" : known->second;
  lock.unlock();
  if (id.empty()) {
    return ask(node, stream::ListTransactions{},
               [this, producer_id, done = std::move(done)](const Reply& reply) {
                 for (const auto& one : reply.get<stream::ListTransactions::Reply>().items) {
                   if (one.producer.id != producer_id) continue;
                   remember(one);
                   return done(one);
                 }
                 done({});
               });
  }
  ask(node, stream::DescribeTransaction{id},
      [this, producer_id, done = std::move(done)](const Reply& reply) {
        const auto& found = reply.get<stream::TransactionDescription>();
        if (found.producer.id == producer_id) return done(found);
        {
          const std::lock_guard forgetting(mutex_);
          transactional_ids_.erase(producer_id);
        }
        done({});
      });
}

void MarkerCheck::remember(const stream::TransactionDescription& found) {
  const std::lock_guard lock(mutex_);
  transactional_ids_.try_emplace(found.producer.id, found.transactional_id);
  if (transactional_ids_.size() > remembered_ids_max)
    transactional_ids_.erase(transactional_ids_.begin());
}

}  // namespace varve::inline v0::cluster::routing
