// Admission, eviction and expiry of transactional ids.
#include <algorithm>
#include <limits>
#include <tuple>
#include <utility>

#include "stream/transaction/transaction_coordinator.hpp"

namespace varve::inline v0::stream {

// With the copies in the table, and in `unwritten`.
std::uint64_t TransactionCoordinator::memory_of(const std::string& id,
                                                const TransactionRecord& record) {
  constexpr std::uint64_t id_bytes = 850;
  constexpr std::uint64_t item_bytes = 170;
  std::uint64_t size = id_bytes + 2 * id.size();
  for (const TopicPartition& one : record.partitions) size += item_bytes + 3 * one.topic.size();
  for (const std::string& group : record.groups) size += item_bytes + 3 * group.size();
  return size;
}

TransactionCoordinator::Iterator TransactionCoordinator::add(const std::string& id) {
  return entries_.try_emplace(id, Entry{{budget_, id}}).first;
}

// For an id that has no producer.
Status TransactionCoordinator::admit_id(const InitProducer& request, Deferred& after) {
  const std::string& id = *request.transactional_id;
  // The caller may have been fenced by a successor that was evicted.
  const Millis expiration = context_.deletion.id_expiration();
  if (request.current.id >= 0 && last_eviction_ms_ &&
      context_.expiry_ms() - *last_eviction_ms_ < expiration.count())
    return {Errc::producer_fenced, "the idle transactional id was deleted; create a new producer"};
  // A partition cannot refuse a marker, which leaves a producer state even if no batch got through.
  constexpr std::uint64_t suspect_ids = 100;
  if (budget_->used_by_family(id).count >= suspect_ids) {
    Status status = context_.producer_budget->admit({.is_suspect = true}, after);
    if (!status.ok()) return status;
  }
  const IdBudget::Demand demand{id, memory_of(id, {}), true};
  if (!budget_->fits(demand) && budget_->take_sweep()) evict(id, after);
  return budget_->admit(demand, after);
}

// Ids that are in use take part in the ranking, so that a fast leak is refused instead of pushing
// out quiet producers. An id stays for its timeout, in which its producer may repeat a commit.
void TransactionCoordinator::evict(const std::string& new_id, Deferred& after) {
  using Rank = std::tuple<std::int64_t, bool, bool, std::int64_t>;
  const std::int64_t now = context_.now_ms();
  const auto is_idle = [reached = context_.expiry_ms()](const Entry& state) {
    return !state.busy && !state.record.is_open() &&
           reached - state.record.update_ms >= state.record.timeout.count();
  };
  std::vector<std::pair<Rank, Iterator>> ranked;
  ranked.reserve(entries_.size());
  for (auto entry = entries_.begin(); entry != entries_.end(); ++entry) {
    const Entry& state = entry->second;
    if (state.charge.bytes() == 0) continue;  // it is being erased
    ranked.emplace_back(Rank{-static_cast<std::int64_t>(state.charge.large_family_bytes()),
                             state.transactions > 1, !is_idle(state), state.record.update_ms},
                        entry);
  }
  const std::int64_t wanted = (std::ssize(ranked) + 19) / 20;
  const auto end = ranked.begin() + wanted;
  const auto by_rank = [](const auto& a, const auto& b) { return a.first < b.first; };
  std::nth_element(ranked.begin(), end, ranked.end(), by_rank);
  // If those are in use, a large family still makes room from the ids that it used only once.
  const auto own_end = std::partition(end, ranked.end(), [&](const auto& one) {
    const Entry& state = one.second->second;
    return std::get<0>(one.first) < 0 && state.transactions <= 1 && is_idle(state) &&
           name_family(one.second->first) == name_family(new_id);
  });
  const auto last = end + std::min<std::int64_t>(wanted, own_end - end);
  std::partial_sort(end, last, own_end, by_rank);

  const TransactionRecord note{.producer = {std::numeric_limits<std::int64_t>::max(), 0},
                               .update_ms = now};
  std::int64_t count = 0;
  std::string example;
  for (auto one = ranked.begin(); one != last && count < wanted; ++one) {
    if (!is_idle(one->second->second)) continue;
    if (count++ == 0) example = one->second->first;
    erase(one->second, {{last_eviction_key, note.encode()}});
  }
  if (count == 0) return;
  if (count == wanted) budget_->allow_sweep();
  last_eviction_ms_ = now;
  context_.counters.transactional_ids_evicted += static_cast<std::uint64_t>(count);
  after.add([this, count, example] {
    context_.log(LogLevel::warn, "transactional_ids_evicted",
                 {{"count", count}, {"example", example}});
    table_.kick();
  });
}

// In one write with `changes`. Its part of the budget is free at once.
void TransactionCoordinator::erase(Iterator entry, Store::Changes changes) {
  entry->second.busy = true;
  entry->second.charge.set(0);
  changes.push_back({entry->first});
  table_.enqueue(std::move(changes), [this, entry](const Status& status) {
    Deferred replies;
    const std::lock_guard lock(mutex_);
    if (status.ok()) by_producer_.erase(std::exchange(entry->second.record, {}).producer.id);
    release(entry, replies);
  });
}

void TransactionCoordinator::expire() {
  const std::int64_t before = context_.expiry_ms() - context_.deletion.id_expiration().count();
  Deferred after;
  const std::lock_guard lock(mutex_);
  std::int64_t count = 0;
  for (auto entry = entries_.begin(); entry != entries_.end(); ++entry) {
    const Entry& state = entry->second;
    if (state.busy || state.record.is_open() || state.record.update_ms > before) continue;
    erase(entry, {});
    ++count;
  }
  after.add([this, count] {
    if (count != 0) context_.log(LogLevel::info, "transactional_ids_expired", {{"count", count}});
    table_.kick();
  });
}

}  // namespace varve::inline v0::stream
