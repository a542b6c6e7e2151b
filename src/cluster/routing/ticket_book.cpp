#include "cluster/routing/ticket_book.hpp"

#include <algorithm>

namespace varve::inline v0::cluster::routing {
namespace {

constexpr Millis ticket_sweep_interval{1000};

bool shares_partition(const Subject& sorted, const Subject& other) {
  return sorted.partitions.empty() || other.partitions.empty() ||
         std::ranges::any_of(other.partitions, [&](const TopicPartition& one) {
           return std::binary_search(sorted.partitions.begin(), sorted.partitions.end(), one);
         });
}

}  // namespace

std::optional<std::uint64_t> TicketBook::issue(Subject subject, const Office& office,
                                               Clock::time_point now) {
  std::sort(subject.partitions.begin(), subject.partitions.end());
  const std::lock_guard lock(mutex_);
  if (now >= sweep_at_) {
    sweep_at_ = now + ticket_sweep_interval;
    for (auto next = entries_.begin(); next != entries_.end();)
      if (const auto entry = next++; entry->second.expires <= now) erase(entry->first);
  }
  if (entries_.size() >= tickets_max) return std::nullopt;
  by_name_.emplace(subject.name, ++last_number_);
  entries_.emplace(last_number_, Entry{std::move(subject), office, now + lifetime});
  return last_number_;
}

std::optional<TicketBook::Grant> TicketBook::redeem(Stamp stamp, bool renew,
                                                    Clock::time_point now) {
  const std::lock_guard lock(mutex_);
  const auto found = entries_.find(stamp.ticket);
  if (found == entries_.end()) return std::nullopt;
  Entry& entry = found->second;
  if (entry.expires <= now || stamp.use <= entry.last_use) return std::nullopt;
  Grant grant{entry.subject.target, entry.office};
  erase_overlapping(entry.subject, stamp.ticket);
  entry.last_use = stamp.use;
  entry.expires = now + lifetime;
  if (!renew) erase(stamp.ticket);
  return grant;
}

void TicketBook::supersede(const Subject& subject) {
  const std::lock_guard lock(mutex_);
  erase_overlapping(subject, last_number_ + 1);
}

void TicketBook::erase(std::uint64_t number) {
  auto entry = entries_.extract(number);
  by_name_.erase({std::move(entry.mapped().subject.name), number});
}

void TicketBook::erase_overlapping(const Subject& subject, std::uint64_t below) {
  auto next = by_name_.lower_bound({subject.name, 0});
  while (next != by_name_.end() && next->first == subject.name && next->second < below) {
    const std::uint64_t number = (next++)->second;
    if (shares_partition(entries_.at(number).subject, subject)) erase(number);
  }
}

}  // namespace varve::inline v0::cluster::routing
