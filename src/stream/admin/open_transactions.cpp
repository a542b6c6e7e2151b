#include "stream/admin/open_transactions.hpp"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "varve/environment.hpp"

namespace varve::inline v0::stream {
namespace {

bool has_transaction_ended(const TransactionDescription& one) {
  return one.state != TransactionState::ongoing && one.state != TransactionState::prepare_commit &&
         one.state != TransactionState::prepare_abort;
}

// Sorted. A partition without a leader would delay the whole list.
std::vector<TopicPartition> led_partitions_of(const Catalog& catalog,
                                              const std::vector<TransactionDescription>& all) {
  std::set<TopicPartition> led;
  for (const TransactionDescription& one : all) {
    for (const TopicPartition& id : one.partitions) {
      const TopicPtr topic = catalog.topic(id.topic);
      const auto index = static_cast<std::size_t>(id.partition);
      if (topic && index < topic->partitions.size() && topic->partitions[index].leader >= 0)
        led.insert(id);
    }
  }
  return {led.begin(), led.end()};
}

TransactionPartition locate_transaction(ProducerId producer, const TopicPartition& id,
                                        const std::vector<PartitionDescription>& sorted) {
  TransactionPartition place{id.topic, static_cast<std::uint32_t>(id.partition)};
  const auto found = std::ranges::lower_bound(sorted, id, {}, &PartitionDescription::id);
  if (found == sorted.end() || found->id != id || !found->status.ok()) return place;
  for (const ProducerDescription& one : found->producers) {
    const std::int64_t first = one.transaction_first_offset;
    if (one.producer.id != producer.id || first < 0) continue;
    place.first_offset = Offset{static_cast<std::uint64_t>(first)};
    place.held_back = static_cast<std::uint64_t>(
        std::clamp<std::int64_t>(found->high_watermark - first, 0, found->held_back()));
  }
  return place;
}

Status explain_abort(Errc code) {
  switch (code) {
    case Errc::transactional_id_not_found:
      return {code, "no producer has this transactional id; list the transactions"};
    case Errc::operation_not_attempted:
      return {Errc::invalid_txn_state,
              "the transaction is committed, and ends once all its partitions are available"};
    case Errc::invalid_txn_state:
    case Errc::invalid_producer_epoch:
      return {Errc::invalid_txn_state, "the transaction is not open; list the transactions again"};
    default:
      return {code};
  }
}

}  // namespace

void list_open_transactions(Service& service, Done<OpenTransactions> done) {
  auto listed = [&service, done = std::move(done)](Listing<TransactionDescription> all) {
    std::erase_if(all.items, has_transaction_ended);
    if (all.items.empty()) return done({all.error});
    const auto now = std::chrono::time_point_cast<Millis>(service.options().environment->now());
    DescribePartitions request{led_partitions_of(service.catalog(), all.items), true};
    auto finish = [now, done,
                   open = std::move(all.items)](const DescribePartitions::Reply& described) {
      OpenTransactions result;
      for (const TransactionDescription& one : open) {
        const Timestamp start{Millis(one.start_time)};
        TransactionInfo info{one.transactional_id, std::string(to_text(one.state)), start,
                             std::max(now - start, Millis(0)), one.timeout};
        for (const TopicPartition& id : one.partitions)
          info.partitions.push_back(locate_transaction(one.producer, id, described));
        result.items.push_back(std::move(info));
      }
      done(std::move(result));
    };
    service.send(std::move(request), std::move(finish));
  };
  service.send(ListTransactions{}, std::move(listed));
}

void abort_open_transaction(Service& service, const std::string& id,
                            std::optional<std::int64_t> start_ms, Done<Status> done) {
  auto fence = [&service, start_ms, done = std::move(done)](const TransactionDescription& found) {
    if (found.error != Errc::none) return done(explain_abort(found.error));
    if (has_transaction_ended(found) || (start_ms && *start_ms != found.start_time))
      return done(explain_abort(Errc::invalid_txn_state));
    FenceTransaction request{found.producer};
    if (!found.partitions.empty()) request.partition = found.partitions.front();
    service.send(std::move(request), [done](Errc code) { done(explain_abort(code)); });
  };
  service.send(DescribeTransaction{id}, std::move(fence));
}

}  // namespace varve::inline v0::stream
