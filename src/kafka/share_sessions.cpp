#include "kafka/share_sessions.hpp"

#include <future>
#include <limits>

#include "stream/base/outcomes.hpp"
#include "stream/share/share_session.hpp"

namespace varve::inline v0::kafka {

std::shared_ptr<stream::ShareSession> ShareSessions::erase(Entries::iterator entry) {
  auto removed = entries_.extract(entry);
  size_ = entries_.size();
  partition_count_ -= removed.mapped().partitions.size();
  by_owner_[removed.mapped().owner].erase(removed.key());
  return std::move(removed.mapped().session);
}

// A member that opens its session again keeps its locks.
ShareSessions::Entries::iterator ShareSessions::open(const Key& key, const Session& connection) {
  const auto previous = entries_.find(key);
  auto session = previous != entries_.end()
                     ? erase(previous)
                     : std::make_shared<stream::ShareSession>(service_, service_.direct(),
                                                              key.first, key.second);
  by_owner_[&connection].insert(key);
  const auto entry = entries_.emplace(key, Entry{std::move(session), &connection}).first;
  size_ = entries_.size();
  return entry;
}

ShareSessions::Current ShareSessions::advance(const Step& step, const Session& connection,
                                              std::size_t sessions_max) {
  constexpr std::size_t partitions_per_session = 100;  // on average
  auto found = step.epoch == opening_epoch ? open(step.key, connection) : entries_.find(step.key);
  if (found == entries_.end()) return {{stream::Errc::share_session_not_found}};
  if (step.epoch == closing_epoch) return {{}, erase(found)};
  Entry& entry = found->second;
  if (step.epoch != entry.next_epoch) return {{stream::Errc::invalid_share_session_epoch}};
  entry.next_epoch = step.epoch % std::numeric_limits<std::int32_t>::max() + 1;
  for (const stream::ShareId& id : step.added)
    if (entry.partitions.insert(id).second) ++partition_count_;
  for (const stream::ShareId& id : step.removed) partition_count_ -= entry.partitions.erase(id);
  if (entries_.size() <= sessions_max && partition_count_ <= sessions_max * partitions_per_session)
    return {{}, entry.session, {entry.partitions.begin(), entry.partitions.end()}};
  erase(found)->close({}, [](const auto&) {});
  const stream::Status refusal{
      stream::Errc::share_session_limit_reached,
      "there are too many share sessions, or partitions in them; raise kafka.share_sessions_max"};
  if (stream::Outcomes* const outcomes = service_.direct().outcomes())
    outcomes->note({.name = "share sessions",
                    .failing = stream::checks::limit_reached,
                    .remedy = "raise the limit, or stop some share consumers"},
                   stream::FindingScope(), refusal);
  return {refusal};
}

void ShareSessions::disconnected(const Session& connection) {
  const auto owned = by_owner_.find(&connection);
  if (owned == by_owner_.end() || is_stopping_) return;
  for (const Key& key : std::exchange(owned->second, {}))
    if (const auto entry = entries_.find(key); entry != entries_.end())
      erase(entry)->close({}, [](const auto&) {});
  by_owner_.erase(owned);
}

void ShareSessions::interrupt_all(std::chrono::milliseconds timeout) {
  std::vector<std::future<void>> replies;
  while (!entries_.empty()) {
    const auto reply = std::make_shared<std::promise<void>>();
    replies.push_back(reply->get_future());
    erase(entries_.begin())->interrupt([reply](const auto&) { reply->set_value(); });
  }
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  for (const std::future<void>& reply : replies) reply.wait_until(deadline);
}

}  // namespace varve::inline v0::kafka
