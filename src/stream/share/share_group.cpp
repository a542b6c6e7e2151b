#include "stream/share/share_group.hpp"

#include <algorithm>
#include <iterator>
#include <limits>

#include "stream/base/outcomes.hpp"

namespace varve::inline v0::stream {
namespace {

// Waiting dead letters outlast their setting, because this node may only be late to learn of it.
constexpr std::chrono::minutes dead_letter_grace{1};

}  // namespace

std::size_t ShareGroup::partition_count(const Uuid& topic) const {
  if (!topics_.contains(topic)) return 0;
  const auto after = partitions_.upper_bound({topic, std::numeric_limits<std::int32_t>::max()});
  return static_cast<std::size_t>(std::prev(after)->first.partition) + 1;
}

bool ShareGroup::is_unused() const {
  const auto has_started = [](const auto& one) { return one.second.progress().start >= 0; };
  return members_.empty() && waiters_.empty() && std::ranges::none_of(partitions_, has_started);
}

std::vector<ShareProgress> ShareGroup::progress() const {
  std::vector<ShareProgress> all;
  all.reserve(partitions_.size());
  for (const auto& [id, partition] : partitions_)
    all.emplace_back(partition.progress()).partition = {topics_.at(id.topic), id.partition};
  std::ranges::sort(all, {}, &ShareProgress::partition);
  return all;
}

std::int64_t ShareGroup::most_waiting() const {
  std::int64_t most = 0;
  for (const auto& [id, partition] : partitions_) most = std::max(most, partition.waiting());
  return most;
}

void ShareGroup::count_memory(const ShareId& id, std::uint64_t size) {
  if (const auto old = large_.extract(id)) runs_bytes_ -= old.mapped();
  if (size != 0) runs_bytes_ += large_[id] = size;
}

void ShareGroup::extend(const std::string& name, const Uuid& topic, std::size_t count) {
  // All records of a partition that appears later are new.
  const std::int64_t start = topics_.contains(topic) ? 0 : SharePosition::unstarted;
  for (ShareId id{topic}; static_cast<std::size_t>(id.partition) < count; ++id.partition) {
    if (partitions_.contains(id)) continue;
    restart(id, start);
    topics_.try_emplace(topic, name);
  }
}

void ShareGroup::restart(const ShareId& id, std::int64_t start) {
  partitions_.insert_or_assign(
      id, SharePartition(context_.counters, start, context_.options.environment->random()));
  touched_[id] = true;
}

// Null if the group does not have the partition.
SharePartition* ShareGroup::touch(const ShareId& id) {
  const auto found = partitions_.find(id);
  if (found == partitions_.end()) return nullptr;
  touched_.try_emplace(id, false);
  return &found->second;
}

void ShareGroup::rewind(const ShareId& id, std::int64_t end) {
  if (SharePartition* partition = touch(id)) partition->rewind(end);
}

bool ShareGroup::drop_topic(const Uuid& topic) {
  auto next = partitions_.lower_bound({topic});
  for (; next != partitions_.end() && next->first.topic == topic; next = partitions_.erase(next))
    touched_[next->first] = true;
  return topics_.erase(topic) != 0;
}

void ShareGroup::clear() {
  for (const auto& [id, partition] : std::exchange(partitions_, {})) touched_[id] = true;
  topics_.clear();
}

void ShareGroup::set_rules(ShareRetryRules rules) {
  rules_ = std::move(rules);
  now_ = Clock::now();
  now_ms_ = context_.now_ms();
  if (!rules_.dead_letter_topic.empty()) had_dead_letter_topic_at_ = now_;
}

// A group that reads its own dead-letter topic would otherwise copy a record forever.
ShareRetry ShareGroup::retry_in(const ShareId& id) const {
  const std::string& target = rules_.dead_letter_topic;
  return {rules_.backoff, rules_.backoff_max, !target.empty() && target != topics_.at(id.topic),
          now_, now_ms_};
}

SharePosition ShareGroup::position(const ShareId& id, std::int64_t locks_max) const {
  const auto found = partitions_.find(id);
  return found == partitions_.end() ? SharePosition{id}
                                    : found->second.position(id, locks_max, waiting_max_);
}

LocateShares::Reply ShareGroup::positions(const LocateShares& request) const {
  LocateShares::Reply reply;
  for (const SharePosition& one : request.known)
    reply.items.push_back(position(one.id, request.locks_max));
  return reply;
}

ShareGroup::Waiters::iterator ShareGroup::wake(Waiters::iterator waiter, Deferred& after) {
  after.reply(waiter->second.done, positions(waiter->second.request));
  return waiters_.erase(waiter);
}

void ShareGroup::wake_session(std::uint64_t session, Deferred& after) {
  if (const auto found = waiters_.find(session); found != waiters_.end()) wake(found, after);
}

void ShareGroup::end_watches(Deferred& after) {
  while (!waiters_.empty()) wake(waiters_.begin(), after);
}

void ShareGroup::locate(LocateShares request, Done<LocateShares::Reply> done, Deferred& after) {
  const std::uint64_t session = request.session.id;
  wake_session(session, after);
  auto reply = positions(request);
  if (request.wait <= Millis(0) || reply.items != request.known)
    return after.reply(done, std::move(reply));
  std::ranges::sort(request.known, {}, &SharePosition::id);
  const auto until = Clock::now() + request.wait;
  waiters_.emplace(session, Waiter{std::move(request), std::move(done), until});
}

AcquireShares::Reply ShareGroup::acquire(const AcquireShares& request, bool stores_lock) {
  ShareLock lock{request.session.member, request.session.id, Clock::now() + request.lock_duration,
                 request.deliveries_max, stores_lock ? request.lock_duration : Millis(0)};
  ShareDemand demand{request, std::make_shared<ShareLock>(std::move(lock)), request.records_max};
  demand.waiting_max = waiting_max_;
  AcquireShares::Reply reply;
  for (const ShareOffer& offer : request.offers) {
    std::vector<ShareRange>& acquired = reply.items.emplace_back();
    if (SharePartition* partition = touch(offer.from.id)) {
      demand.retry = retry_in(offer.from.id);
      acquired = partition->acquire(offer, demand);
    }
  }
  return reply;
}

ItemErrors ShareGroup::acknowledge(const AcknowledgeShares& request, Deferred& after) {
  const auto until = Clock::now() + request.lock_duration;
  const auto is_refused = [&](const ShareVerdicts::Range& range) {
    return range.verdict == ShareVerdict::renew && request.lock_duration <= Millis(0);
  };
  ItemErrors result;
  for (const ShareVerdicts& item : request.items) {
    SharePartition* partition = touch(item.id);
    if (partition == nullptr)
      result.items.push_back(Errc::unknown_topic_or_partition);
    else if (std::ranges::any_of(item.ranges, is_refused))
      result.items.push_back(Errc::invalid_record_state);
    else
      result.items.push_back(
          partition->acknowledge(request.session.member, item, until, retry_in(item.id)));
  }
  if (request.ends_session) {
    const bool is_interrupted = request.lock_duration == AcknowledgeShares::node_stops;
    release_if([&](const ShareLock& lock) { return lock.session == request.session.id; },
               is_interrupted ? ShareVerdict::undo : ShareVerdict::release);
    wake_session(request.session.id, after);
  }
  return result;
}

DeadLetterClaim ShareGroup::claim(const ClaimDeadLetters& request, Deferred& after) {
  const auto now = Clock::now();
  const DeadLetterClaim& last = request.last;
  SharePartition* const settled = touch(last.next.id);
  if (settled != nullptr) settled->settle(last);
  if (!last.status.ok()) ++context_.counters.share_dead_letter_errors;
  const auto remains = [](const DeadLetter& one) { return !one.is_copied && !one.is_gone; };
  // A claim that has ended without an error may still have left letters for the next one.
  if (settled != nullptr && !last.letters.empty() &&
      (last.resent > 0 || last.status.ok() != std::ranges::any_of(last.letters, remains))) {
    context_.outcomes->note(
        {.name = "copies to the dead-letter topic",
         .failing = checks::dead_letters_blocked,
         .remedy = "fix that cause, run 'varve queue resend' to try the jobs again, or run "
                   "'varve queue alter --no-dead-letters' to discard them"},
        FindingScope{topics_.at(last.next.id.topic), last.next.id.partition, request.session.group},
        last.status);
  }
  if (!last.status.ok() && settled != nullptr && now >= next_warning_) {
    next_warning_ = now + std::chrono::minutes(1);
    const TopicPartition of{topics_.at(last.next.id.topic), last.next.id.partition};
    after.add([&context = context_, name = request.session.group, of, why = last.status] {
      context.log(LogLevel::warn, "share_dead_letter_failed",
                  {{"group", name},
                   {"topic", of.topic},
                   {"partition", std::int64_t{of.partition}},
                   {"error", why.error().message()}});
    });
  }
  for (const ShareId& id : request.partitions) {
    const auto found = partitions_.find(id);
    if (id < last.next.id || found == partitions_.end()) continue;
    auto next =
        found->second.claim_dead_letters(id, id == last.next.id ? last.next.offset : 0, now);
    if (!next.letters.empty()) return next;
  }
  return {};
}

std::uint64_t ShareGroup::release_if(const std::function<bool(const ShareLock&)>& has_ended,
                                     ShareVerdict verdict) {
  std::uint64_t total = 0;
  for (auto& [id, partition] : partitions_) {
    const std::uint64_t count = partition.release_if(has_ended, retry_in(id), verdict);
    if (count != 0) touched_.try_emplace(id, false);
    total += count;
  }
  return total;
}

Clock::time_point ShareGroup::expire(Clock::time_point now, Deferred& after) {
  context_.counters.share_locks_expired +=
      release_if([now](const ShareLock& lock) { return lock.until <= now; });
  auto next = members_.expire(now);
  const bool discards = now_ - had_dead_letter_topic_at_ > dead_letter_grace;
  for (auto& [id, partition] : partitions_) {
    if (partition.end_delays(now)) touch(id);
    if (discards && partition.discard_dead_letters()) touch(id);
    next = std::min(next, partition.next_expiry());
  }
  for (auto waiter = waiters_.begin(); waiter != waiters_.end();) {
    if (waiter->second.until <= now)
      waiter = wake(waiter, after);
    else
      next = std::min(next, (waiter++)->second.until);
  }
  return next;
}

Clock::time_point ShareGroup::next_delay() const {
  auto next = Clock::time_point::max();
  for (const auto& [id, replaced] : touched_) {
    const auto found = partitions_.find(id);
    if (found != partitions_.end()) next = std::min(next, found->second.next_delay());
  }
  return next;
}

std::vector<ShareId> ShareGroup::publish(const std::string& name, Deferred& after) {
  std::vector<ShareId> changed;
  for (const auto& [id, replaced] : std::exchange(touched_, {})) {
    for (auto waiter = waiters_.begin(); waiter != waiters_.end();) {
      const LocateShares& request = waiter->second.request;
      const auto known = std::ranges::lower_bound(request.known, id, {}, &SharePosition::id);
      const bool moved = known != request.known.end() && known->id == id &&
                         *known != position(id, request.locks_max);
      waiter = moved ? wake(waiter, after) : std::next(waiter);
    }
    const auto found = partitions_.find(id);
    if (found == partitions_.end() || found->second.take_change() || replaced)
      changed.push_back(id);
    count_memory(id, found == partitions_.end() ? 0 : found->second.memory_bytes());
    if (found == partitions_.end()) continue;
    for (const ShareRange& range : found->second.take_discarded()) {
      const TopicPartition of{topics_.at(id.topic), id.partition};
      after.add([&context = context_, name, of, range] {
        context.log(LogLevel::warn, "share_records_discarded",
                    {{"group", name},
                     {"topic", of.topic},
                     {"partition", std::int64_t{of.partition}},
                     {"offset", range.begin},
                     {"end_offset", range.end}});
      });
    }
  }
  return changed;
}

std::optional<StoredShares> ShareGroup::begin_save(const ShareId& id, std::int64_t& last_pages_id) {
  const auto found = partitions_.find(id);
  if (found == partitions_.end()) return std::nullopt;
  StoredShares stored = found->second.begin_save(last_pages_id);
  stored.head.topic = topics_.at(id.topic);
  return stored;
}

void ShareGroup::end_save(const ShareId& id) {
  if (const auto found = partitions_.find(id); found != partitions_.end()) found->second.end_save();
}

void ShareGroup::load(const ShareId& id, StoredShares stored) {
  topics_[id.topic] = stored.head.topic;
  SharePartition partition(context_.counters, 0, context_.options.environment->random());
  partition.load(std::move(stored), {.now = now_, .now_ms = now_ms_});
  partitions_.insert_or_assign(id, std::move(partition));
  touch(id);
}

}  // namespace varve::inline v0::stream
