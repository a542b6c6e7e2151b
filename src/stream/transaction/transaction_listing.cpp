// What the transaction coordinator reports to administrators.
#include <algorithm>

#include "stream/transaction/transaction_coordinator.hpp"

namespace varve::inline v0::stream {
namespace {

TransactionDescription describe_record(const std::string& id, const TransactionRecord& record) {
  return {id,
          Errc::none,
          record.state,
          record.producer,
          record.timeout,
          record.start_ms,
          {record.partitions.begin(), record.partitions.end()}};
}

}  // namespace

Listing<TransactionDescription> TransactionCoordinator::handle(
    const ListTransactions& /*request*/) const {
  Listing<TransactionDescription> all;
  const std::lock_guard lock(mutex_);
  for (const auto& [id, entry] : entries_)
    if (entry.record.producer.id >= 0) all.items.push_back(describe_record(id, entry.record));
  return all;
}

TransactionDescription TransactionCoordinator::handle(const DescribeTransaction& request) const {
  const std::lock_guard lock(mutex_);
  const auto entry = entries_.find(request.id);
  if (entry == entries_.end() || entry->second.record.producer.id < 0)
    return request.failed({Errc::transactional_id_not_found});
  return describe_record(entry->first, entry->second.record);
}

std::size_t TransactionCoordinator::size() const {
  const std::lock_guard lock(mutex_);
  return entries_.size();
}

std::size_t TransactionCoordinator::open_count() const {
  const std::lock_guard lock(mutex_);
  return static_cast<std::size_t>(
      std::count_if(entries_.begin(), entries_.end(),
                    [](const auto& item) { return item.second.record.is_open(); }));
}

}  // namespace varve::inline v0::stream
