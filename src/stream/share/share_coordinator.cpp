#include "stream/share/share_coordinator.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "stream/share/resend_group.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr Check queue_full{"queue-full", Severity::error};
// The budget of waiting records that remains when the groups' memory is nearly used up.
constexpr std::int64_t share_waiting_min = 2000;
// A group's timer visits all its partitions, so deadlines that are close share one visit.
constexpr Millis share_timer_step{20};

Done<Errc> reply_share_items(ItemErrors result, Done<ItemErrors> done) {
  return [result = std::move(result), done = std::move(done)](Errc error) {
    done(error == Errc::none ? result : ItemErrors::all(error, result.items.size()));
  };
}

// An estimate for a group without members, with the table's copies.
std::uint64_t share_memory(const std::string& group, std::size_t partitions) {
  return (2 + partitions) * (450 + group.size());
}

}  // namespace

ShareCoordinator::Iterator ShareCoordinator::add(const std::string& group) {
  return entries_.try_emplace(group, Entry{ShareGroup(context_), {budget_, group}}).first;
}

Result<void> ShareCoordinator::load() {
  Deferred after;
  const std::lock_guard lock(mutex_);
  VARVE_TRY(store_.load([this](const ShareKey& key, StoredShares stored) {
    ShareGroup& group = add(key.group)->second.group;
    if (!key.id) return;
    const ShareId id = *key.id;
    const std::string topic = stored.head.topic;
    const std::size_t expected = group.partition_count(id.topic);
    group.load(id, std::move(stored));
    if (ports_.topic_id({topic, 0}) != id.topic)
      group.drop_topic(id.topic);
    else if (const auto index = static_cast<std::size_t>(id.partition); index != expected)
      group.extend(topic, id.topic, index);  // a failed write has left a hole
  }));
  for (auto entry = entries_.begin(); entry != entries_.end(); ++entry) {
    store_.store(publish(entry, after), nullptr, after);
    schedule(entry, Clock::now() + share_timer_step);  // it finds when the stored locks end
  }
  store_.retry(after);
  return {};
}

void ShareCoordinator::close() {
  Deferred after;
  const std::lock_guard lock(mutex_);
  for (auto& [name, entry] : entries_) entry.group.end_watches(after);
}

ShareGroup* ShareCoordinator::find_group(const std::string& name) {
  const auto entry = entries_.find(name);
  return entry == entries_.end() ? nullptr : &entry->second.group;
}

void ShareCoordinator::retry_writes() {
  Deferred after;
  const std::lock_guard lock(mutex_);
  store_.retry(after);
}

// Returns `keys` with those that the group has changed.
ShareCoordinator::Keys ShareCoordinator::publish(Iterator entry, Deferred& after, Keys keys) {
  auto& [name, state] = *entry;
  partition_count_ -= std::exchange(state.counted, state.group.size());
  partition_count_ += state.counted;
  schedule(entry, std::max(state.group.next_delay(), Clock::now() + share_timer_step));
  for (const ShareId& id : state.group.publish(name, after)) keys.push_back({name, id});
  state.charge.set(share_memory(name, state.counted) + state.group.members().memory_bytes() +
                   state.group.runs_memory_bytes());
  return keys;
}

ShareRetryRules ShareCoordinator::rules_of(const std::string& group) const {
  return ports_.retry_rules ? ports_.retry_rules(group) : ShareRetryRules();
}

// Waiting records stop growing before the groups' memory refuses anything else.
std::int64_t ShareCoordinator::waiting_max(const Entries::value_type& entry,
                                           const ShareRetryRules& rules) const {
  const bool lacks_memory = entry.second.group.runs_memory_bytes() != 0 &&
                            budget_->used().bytes > budget_->limit().bytes / 4 * 3;
  return lacks_memory ? std::min(rules.waiting_max, share_waiting_min) : rules.waiting_max;
}

void ShareCoordinator::set_rules(Iterator entry, ShareRetryRules rules) {
  entry->second.group.set_waiting_max(waiting_max(*entry, rules));
  entry->second.group.set_rules(std::move(rules));
}

void ShareCoordinator::report(Findings& all) const {
  if (table_.refusal() != Errc::none) return;
  std::vector<std::string> names;
  {
    const std::lock_guard lock(mutex_);
    for (const auto& [name, entry] : entries_)
      if (entry.group.most_waiting() != 0) names.push_back(name);
  }
  for (const std::string& name : names) {
    const ShareRetryRules rules = rules_of(name);
    const std::lock_guard lock(mutex_);
    const auto entry = entries_.find(name);
    if (entry == entries_.end()) continue;
    const std::int64_t most = waiting_max(*entry, rules);
    std::vector<ShareProgress> full = entry->second.group.progress();
    std::erase_if(full, [most](const ShareProgress& one) {
      return !one.jobs || one.jobs->delayed + one.jobs->dead < most;
    });
    if (full.empty()) continue;
    const TopicPartition& first = full.front().partition;
    const ShareJobs jobs = full.front().jobs.value_or(ShareJobs());
    const char* limit = "the group's share.partition.max.waiting.records";
    if (jobs.delayed + jobs.dead < rules.waiting_max) limit = "groups.memory_bytes";
    all.emplace_back(
        queue_full,
        fmt::format("the share group '{}' delivers no new jobs in {} of its partitions: partition "
                    "{} of '{}' has {} delayed jobs and {} uncopied dead letters",
                    name, full.size(), first.partition, first.topic, jobs.delayed, jobs.dead),
        fmt::format("repair what makes the jobs or their copies fail, or raise {}", limit),
        FindingScope{first.topic, first.partition, name});
  }
}

void ShareCoordinator::schedule(Iterator entry, Clock::time_point when) {
  std::optional<Executor::Timer>& timer = entry->second.timer;
  if (when == Clock::time_point::max() || (timer && timer->first <= when)) return;
  if (timer) context_.executor.cancel(*timer);
  timer = context_.executor.at(when, table_.guard([this, name = entry->first] {
    ShareRetryRules rules = rules_of(name);
    Deferred after;
    const std::lock_guard lock(mutex_);
    const auto found = entries_.find(name);
    if (found == entries_.end()) return;
    if (const auto set = std::exchange(found->second.timer, {})) context_.executor.cancel(*set);
    set_rules(found, std::move(rules));
    const auto now = Clock::now();
    schedule(found, std::max(found->second.group.expire(now, after), now + share_timer_step));
    store_.store(publish(found, after), nullptr, after);
  }));
}

Status ShareCoordinator::check(const std::string& group, bool must_be_empty) const {
  if (const Errc error = table_.refusal(); error != Errc::none) return {error};
  const auto entry = entries_.find(group);
  if (entry == entries_.end())
    return {Errc::group_id_not_found, "there is no share group '" + group + "'"};
  return {must_be_empty && !entry->second.group.members().empty() ? Errc::non_empty_group
                                                                  : Errc::none};
}

// Succeeds if the share group exists. The other coordinator calls contains() under its own lock, so
// the name is claimed before that one is asked for the last time.
Status ShareCoordinator::create(const std::string& group) {
  constexpr std::size_t group_bytes_max = 4096;
  if (const Errc error = table_.refusal(); error != Errc::none) return {error};
  if (group.empty() || group.size() > group_bytes_max)
    return {Errc::invalid_group_id, "a group's name has 1 to 4096 bytes"};
  bool is_taken = ports_.is_taken(group);
  Deferred after;
  std::unique_lock lock(mutex_);
  if (!is_taken) {
    const auto claim = claimed_.insert(group);
    lock.unlock();
    is_taken = ports_.is_taken(group);
    lock.lock();
    claimed_.erase(claim);
  }
  if (entries_.contains(group)) return {};
  if (is_taken)
    return {Errc::group_id_not_found, "'" + group + "' is not a share group; use another name"};
  if (Status status = budget_->admit({group, share_memory(group, 0), true}, after); !status.ok())
    return status;
  add(group)->second.charge.set(share_memory(group, 0));
  store_.mark_unsaved({group});
  return {};
}

// Gives the group all partitions that the topic has now.
Result<ShareMembers::Topic> ShareCoordinator::add_topic(Iterator group, const std::string& name,
                                                        Deferred& after) {
  Entry& entry = group->second;
  const auto id = ports_.topic_id({name, 0});
  if (!id) return ShareMembers::Topic();
  const std::size_t known = entry.group.partition_count(*id);
  std::size_t count = known;
  while (ports_.topic_id({name, static_cast<std::int32_t>(count)}) == id) ++count;
  if (count == known) return ShareMembers::Topic{*id, count};
  const std::size_t total = partition_count_ - entry.counted + entry.group.size() + count - known;
  if (total > context_.options.groups.share_partitions_max) {
    return Error(Errc::policy_violation,
                 "share groups read too many partitions; raise groups.share_partitions_max");
  }
  const auto growth = share_memory(group->first, count) - share_memory(group->first, known);
  if (const Status status = budget_->admit({group->first, growth}, after); !status.ok())
    return status.error();
  entry.charge.set(entry.charge.bytes() + growth);
  entry.group.extend(name, *id, count);
  return ShareMembers::Topic{*id, count};
}

void ShareCoordinator::handle(const ShareHeartbeat& request, Done<ShareHeartbeatResult> done) {
  Status status = ShareMembers::check(request);
  if (status.ok() && request.epoch == ShareHeartbeat::join) status = create(request.group);
  if (!status.ok()) return done({std::move(status)});
  Deferred after;
  const std::lock_guard lock(mutex_);
  status = check(request.group);
  // The group may have been lost in a restore. Clients join again only after this error.
  if (status.code == Errc::group_id_not_found) status.code = Errc::unknown_member_id;
  if (!status.ok()) return after.reply(done, {std::move(status)});
  const auto entry = entries_.find(request.group);
  if (request.epoch == ShareHeartbeat::join &&
      !entry->second.group.members().contains(request.member))
    status =
        budget_->admit({request.group, ShareMembers::memory_of(1, request.topics->size())}, after);
  if (!status.ok()) return after.reply(done, {std::move(status)});
  auto result = entry->second.group.members().heartbeat(
      request, context_.options.groups.members_max,
      [&](const std::string& topic) { return add_topic(entry, topic, after); });
  schedule(entry, Clock::now() + request.session_timeout);
  Keys keys = publish(entry, after);
  if (store_.is_unsaved({request.group})) keys.push_back({request.group});
  auto reply = [result = std::move(result), done = std::move(done)](Errc error) {
    done(error == Errc::none ? result : ShareHeartbeat::failed({error}));
  };
  store_.store(keys, std::move(reply), after);
}

ShareGroupDescription ShareCoordinator::handle(const DescribeShareGroup& request) const {
  const std::lock_guard lock(mutex_);
  if (Status status = check(request.group); !status.ok()) return {std::move(status)};
  const ShareGroup& group = entries_.at(request.group).group;
  ShareGroupDescription description = group.members().describe();
  description.progress = group.progress();
  return description;
}

void ShareCoordinator::handle(LocateShares request, Done<LocateShares::Reply> done) {
  const ShareRetryRules rules = rules_of(request.session.group);
  Deferred after;
  const std::lock_guard lock(mutex_);
  if (const Status status = check(request.session.group); !status.ok())
    return after.reply(done, {status.code});
  const auto entry = entries_.find(request.session.group);
  entry->second.group.set_waiting_max(waiting_max(*entry, rules));
  const Millis wait = request.wait = std::min(request.wait, LocateShares::wait_max);
  entry->second.group.locate(std::move(request), std::move(done), after);
  if (wait > Millis(0)) schedule(entry, Clock::now() + wait);
}

void ShareCoordinator::handle(const AcquireShares& request, Done<AcquireShares::Reply> done) {
  ShareRetryRules rules = rules_of(request.session.group);
  Deferred after;
  const std::lock_guard lock(mutex_);
  if (const Status status = check(request.session.group); !status.ok())
    return after.reply(done, {status.code});
  const auto entry = entries_.find(request.session.group);
  set_rules(entry, std::move(rules));
  // The other members of a single node lose their records when it stops.
  auto result =
      entry->second.group.acquire(request, ports_.is_replicated || request.session.outlasts_node);
  schedule(entry, Clock::now() + request.lock_duration);
  // A full disk must not use up the deliveries of records that nobody has seen.
  AcknowledgeShares undo{request.session};
  for (std::size_t i = 0; i < result.items.size(); ++i)
    for (const ShareRange& one : result.items[i])
      undo.items.push_back({request.offers[i].from.id, {{one.begin, one.end, ShareVerdict::undo}}});
  auto reply = [this, result = std::move(result), undo = std::move(undo),
                done = std::move(done)](Errc error) {
    if (error == Errc::none) return done(result);
    handle(undo, [done, error](const ItemErrors&) { done({error}); });
  };
  store_.store(publish(entry, after), std::move(reply), after);
}

void ShareCoordinator::handle(const AcknowledgeShares& request, Done<ItemErrors> done) {
  acknowledge(request, rules_of(request.session.group), std::move(done));
}

// If either node knows of a dead-letter topic, the records are kept for it.
void ShareCoordinator::handle(const AcknowledgeSharesV2& request, Done<ItemErrors> done) {
  const ShareRetryRules own = rules_of(request.request.session.group);
  ShareRetryRules rules = request.rules;
  if (rules.dead_letter_topic.empty()) rules.dead_letter_topic = own.dead_letter_topic;
  rules.waiting_max = own.waiting_max;
  acknowledge(request.request, std::move(rules), std::move(done));
}

void ShareCoordinator::acknowledge(const AcknowledgeShares& request, ShareRetryRules rules,
                                   Done<ItemErrors> done) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  if (const Status status = check(request.session.group); !status.ok())
    return after.reply(done, request.failed(status));
  const auto entry = entries_.find(request.session.group);
  set_rules(entry, std::move(rules));
  ItemErrors result = entry->second.group.acknowledge(request, after);
  if (request.lock_duration > Millis(0)) schedule(entry, Clock::now() + request.lock_duration);
  store_.store(publish(entry, after), reply_share_items(std::move(result), std::move(done)), after);
}

void ShareCoordinator::handle(const ClaimDeadLetters& request, Done<DeadLetterClaim> done) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  if (const Status status = check(request.session.group); !status.ok())
    return after.reply(done, ClaimDeadLetters::failed(status));
  const auto entry = entries_.find(request.session.group);
  auto reply = [claim = entry->second.group.claim(request, after),
                done = std::move(done)](Errc error) {
    done(error == Errc::none ? claim : ClaimDeadLetters::failed({error}));
  };
  store_.store(publish(entry, after), std::move(reply), after);
}

void ShareCoordinator::handle(const AlterShareOffsets& request, Done<ItemErrors> done) {
  Status status = create(request.group);
  Deferred after;
  const std::lock_guard lock(mutex_);
  if (status.ok()) status = check(request.group, true);
  if (!status.ok()) return after.reply(done, request.failed(status));
  const auto entry = entries_.find(request.group);
  const auto restart = [&](const TopicPartition& of, std::int64_t start) {
    if (start < SharePosition::unstarted) return Errc::invalid_request;
    const auto topic = add_topic(entry, of.topic, after);
    if (!topic) return to_status(topic.error()).code;
    if (static_cast<std::size_t>(of.partition) >= topic->partitions)
      return Errc::unknown_topic_or_partition;
    entry->second.group.restart({topic->id, of.partition}, start);
    return Errc::none;
  };
  ItemErrors result;
  for (const CommittedOffset& one : request.starts)
    result.items.push_back(restart(one.partition, one.offset));
  store_.store(publish(entry, after, {ShareKey{request.group}}),
               reply_share_items(std::move(result), std::move(done)), after);
}

void ShareCoordinator::handle(const DeleteShareOffsets& request, Done<ItemErrors> done) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  if (const Status status = check(request.group, true); !status.ok())
    return after.reply(done, request.failed(status));
  const auto entry = entries_.find(request.group);
  ItemErrors result;
  for (const std::string& name : request.topics) {
    const auto id = ports_.topic_id({name, 0});
    const bool dropped = id && entry->second.group.drop_topic(*id);
    result.items.push_back(dropped ? Errc::none : Errc::unknown_topic_or_partition);
  }
  store_.store(publish(entry, after), reply_share_items(std::move(result), std::move(done)), after);
}

// A name stays in use until its deletion is stored.
bool ShareCoordinator::contains(const std::string& group) const {
  const std::lock_guard lock(mutex_);
  return entries_.contains(group) || claimed_.contains(group) || store_.is_unsaved({group});
}

std::vector<GroupDescription> ShareCoordinator::list(const ListGroupPage& request) const {
  const std::lock_guard lock(mutex_);
  std::vector<GroupDescription> all;
  for (auto next = entries_.lower_bound(request.from);
       next != entries_.end() && all.size() < ListGroupPage::size; ++next) {
    const auto& [name, entry] = *next;
    // It is a part of its queue, and cannot be deleted before that.
    if (name.starts_with(resend_group_prefix) &&
        entries_.contains(name.substr(resend_group_prefix.size())))
      continue;
    all.push_back({.group = name,
                   .state = entry.group.members().empty() ? GroupState::empty : GroupState::stable,
                   .protocol_type = "share",
                   .type = GroupType::share});
  }
  return all;
}

void ShareCoordinator::remove(const std::string& group, Done<Errc> done) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  erase(group, std::move(done), after);
}

// A group that is not stored yet is about to get its first member.
std::size_t ShareCoordinator::evict() {
  Deferred after;
  const std::lock_guard lock(mutex_);
  std::vector<std::string> unused;
  for (const auto& [name, entry] : entries_)
    if (entry.group.is_unused() && !store_.is_unsaved({name})) unused.push_back(name);
  const auto ignore = [](Errc) {};  // retry_writes() repeats a deletion that has failed
  for (const std::string& name : unused) erase(name, ignore, after);
  return unused.size();
}

void ShareCoordinator::erase(const std::string& group, Done<Errc> done, Deferred& after) {
  Keys keys = store_.unsaved_of(group);
  if (const Status status = check(group, true); status.ok()) {
    const auto entry = entries_.find(group);
    entry->second.group.clear();
    entry->second.group.end_watches(after);
    keys = publish(entry, after, std::move(keys));
    keys.push_back({group});
    if (entry->second.timer) context_.executor.cancel(*entry->second.timer);
    entries_.erase(entry);
  } else if (status.code != Errc::group_id_not_found || keys.empty()) {
    return after.reply(done, status.code);
  }
  auto finish = [this, claim = claimed_.insert(group), done = std::move(done)](Errc error) {
    {
      const std::lock_guard finishing(mutex_);
      claimed_.erase(claim);
    }
    done(error);
  };
  store_.store(keys, std::move(finish), after);
}

void ShareCoordinator::rewind(const RewindOffsets& request, const Done<Status>& done) {
  const ShareId id{request.topic_id, request.partition.partition};
  Deferred after;
  const std::lock_guard lock(mutex_);
  Keys keys;
  for (auto entry = entries_.begin(); entry != entries_.end(); ++entry) {
    ShareGroup& group = entry->second.group;
    if (group.partition_count(id.topic) == 0) continue;
    group.rewind(id, request.end);
    const bool moved = !publish(entry, after).empty();
    // The write of an earlier attempt may have failed, or be in progress.
    if (ShareKey key{entry->first, id}; moved || !store_.is_saved(key))
      keys.push_back(std::move(key));
    if (!moved) continue;
    after.add([this, request, name = entry->first] {
      context_.log(LogLevel::warn, "group_rewound",
                   {{"group", name},
                    {"topic", request.partition.topic},
                    {"partition", std::int64_t{request.partition.partition}},
                    {"offset", request.end}});
    });
  }
  const auto reply = [done](Errc error) {
    done(error == Errc::none ? Status() : Status{error, "a share group could not be stored"});
  };
  store_.store(keys, reply, after);
}

void ShareCoordinator::drop_topic(const Uuid& topic_id) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  for (auto entry = entries_.begin(); entry != entries_.end(); ++entry)
    if (entry->second.group.drop_topic(topic_id))
      store_.store(publish(entry, after), nullptr, after);
}

void ShareCoordinator::count(BrokerCounters& counters) const {
  const std::lock_guard lock(mutex_);
  counters.groups += entries_.size();
  counters.share_partitions = partition_count_;
}

}  // namespace varve::inline v0::stream
