#include "stream/group/group_coordinator.hpp"

#include <algorithm>
#include <utility>

#include "stream/group/consumer_heartbeat.hpp"
#include "stream/group/member_memory.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::size_t group_name_bytes_max = 4096;
constexpr std::size_t protocols_max = 64;
constexpr Millis offset_retention_max = std::chrono::hours(100 * 366 * 24);

// Clients retry a coordinator that is not available.
Errc coordinator_error(const Status& status) {
  if (status.ok() || status.code == Errc::not_coordinator) return status.code;
  return status.code == Errc::message_too_large ? Errc::invalid_request
                                                : Errc::coordinator_not_available;
}

Done<Status> reply_items(ItemErrors result, Done<ItemErrors> done) {
  return [result = std::move(result), done = std::move(done)](const Status& status) {
    done(status.ok() ? result : ItemErrors::all(coordinator_error(status), result.items.size()));
  };
}

}  // namespace

// The keys of a group come in the order of their kinds, so single offsets follow the packed ones.
bool GroupCoordinator::load_entry(const KeyValue& stored, Deferred& after) {
  const auto key = GroupKey::decode(stored.key);
  if (!key) return false;
  if (packed_.contains(key->group)) return true;
  Entry& entry = add(key->group)->second;
  const Group::Step step{Clock::now(), after};
  if (key->kind == GroupKey::Kind::membership) {
    const std::uint64_t random = context_.options.environment->random();
    return entry.group.load(*stored.value, ports_.is_replicated, random, step);
  }
  if (key->kind == GroupKey::Kind::member)
    return entry.group.load_member(key->member_id, *stored.value, ports_.is_replicated, step);
  if (key->kind == GroupKey::Kind::packed_offsets) {
    return visit_packed_offsets(*stored.value, [&](const auto& partition, const auto& offset) {
      apply_offset(entry, {GroupKey::Kind::offset, key->group, partition}, offset);
      return true;
    });
  }
  auto offset = StoredOffset::decode(*stored.value);
  if (!offset) return false;
  const bool is_pending = key->kind == GroupKey::Kind::pending_offset;
  if (is_pending && !ports_.in_transaction(key->producer_id, key->group)) {
    // It would block the group forever. A failed write can leave it, as can a partial restore.
    table_.enqueue({{stored.key}}, nullptr);
    after.add([this, group = key->group] {
      context_.log(LogLevel::warn, "orphan_offset_deleted", {{"group", group}});
    });
  } else if (!apply_offset(entry, *key, std::move(offset)) &&
             (is_pending || !entry.has_packed_entry)) {
    table_.enqueue({{stored.key}}, nullptr);
  }
  return true;
}

Result<void> GroupCoordinator::load() {
  Deferred after;
  const std::lock_guard lock(mutex_);
  const Store::Changes all = table_.scan("");
  if (!load_packed(all)) return table_.undecodable();
  for (const KeyValue& stored : all) {
    if (stored.key.starts_with('s')) continue;  // share groups have their own coordinator
    if (!load_entry(stored, after)) return table_.undecodable();
  }
  for (auto entry = entries_.begin(); entry != entries_.end(); ++entry) {
    changed(entry, after);
    recount_members(entry);
  }
  after.add([this] { table_.kick(); });
  return {};
}

void GroupCoordinator::close() {
  Deferred after;
  const std::lock_guard lock(mutex_);
  for (auto& [name, entry] : entries_)
    entry.group.classic().fail_waiting(Errc::not_coordinator, after);
}

Errc GroupCoordinator::check_name(std::string_view group) const {
  if (const Errc error = table_.refusal(); error != Errc::none) return error;
  return group.size() > group_name_bytes_max ? Errc::invalid_group_id : Errc::none;
}

bool GroupCoordinator::is_share_group(const std::string& group) const {
  return ports_.is_share_group && !entries_.contains(group) && ports_.is_share_group(group);
}

// Stores the group if it has changed, and sets its timer.
void GroupCoordinator::changed(Iterator entry, Deferred& after) {
  auto& [name, state] = *entry;
  auto update = state.group.take_update(name, *context_.options.environment, {Clock::now(), after});
  store_membership(entry, std::move(update.changes), after);
  // A request to a large group must not visit all its members.
  if (update.has_settled || ++state.uncounted_changes > state.group.size() / 4)
    recount_members(entry);
  if (update.has_settled) {
    publish_group(name, &state.group);
    if (state.group.state() == GroupState::stable) ++context_.counters.rebalances;
    after.add([this, group = name, now = state.group.state(),
               generation = state.group.generation()] {
      context_.log(
          LogLevel::info, "group_changed",
          {{"group", group}, {"state", to_text(now)}, {"generation", std::int64_t{generation}}});
    });
  }
  const auto deadline = state.group.next_deadline();
  if (!deadline || (state.timer && state.timer->first <= *deadline)) return;
  if (state.timer) context_.executor.cancel(*state.timer);
  state.timer = context_.executor.at(*deadline, table_.guard([this, group = name] {
    Deferred replies;
    const std::lock_guard lock(mutex_);
    const auto found = entries_.find(group);
    if (found == entries_.end()) return;
    if (found->second.timer) context_.executor.cancel(*found->second.timer);
    found->second.timer.reset();
    found->second.group.advance({Clock::now(), replies});
    changed(found, replies);
  }));
}

// In parts, because the members of a large group may not fit in one write.
void GroupCoordinator::store_membership(Iterator entry, Store::Changes changes, Deferred& after) {
  constexpr std::size_t part_bytes = 1u << 20;
  for (auto next = changes.begin(); next != changes.end();) {
    Store::Changes part;
    std::vector<std::string> members;
    std::optional<KeyValue> group;
    for (std::size_t size = 0; next != changes.end() && size < part_bytes; ++next) {
      size += next->key.size() + (next->value ? next->value->size() : 0);
      if (auto key = GroupKey::decode(next->key); key && key->kind == GroupKey::Kind::member)
        members.push_back(std::move(key->member_id));
      else
        group = *next;
      part.push_back(std::move(*next));
    }
    ++entry->second.membership_writes;
    auto finish = [this, entry, ids = std::move(members),
                   own = std::move(group)](const Status& status) {
      const std::lock_guard lock(mutex_);
      --entry->second.membership_writes;
      const bool is_over = status.ok() || status.code == Errc::message_too_large;
      if (own) entry->second.failed_group = is_over ? std::nullopt : own;
      // A member that is left out joins again after a restart, or its session ends.
      auto& failed = entry->second.failed_members;
      if (is_over)
        for (const std::string& id : ids) failed.erase(id);
      else if (failed.size() < context_.options.groups.members_max)
        failed.insert(ids.begin(), ids.end());
    };
    write(entry, std::move(part), std::move(finish), after);
  }
}

// After a restart, the members of an earlier generation could overwrite a commit that was stored
// without its own. So this writes a refused membership again, and `done` fails unless that works.
Done<Status> GroupCoordinator::require_stored_membership(Iterator entry, Done<Status> done,
                                                         Deferred& after) {
  Entry& state = entry->second;
  if (state.membership_writes == 0 && state.has_unstored_membership()) {
    if (state.failed_group) store_membership(entry, {*state.failed_group}, after);
    state.group.mark_unstored(state.failed_members);
    changed(entry, after);
  }
  if (state.membership_writes == 0) return done;
  return [this, group = entry->first, done = std::move(done)](Status status) {
    std::unique_lock lock(mutex_);
    const auto found = entries_.find(group);
    if (status.ok() && found != entries_.end() && found->second.has_unstored_membership())
      status = {Errc::storage_error, "the group's membership could not be stored"};
    lock.unlock();
    done(std::move(status));
  };
}

// The next coordinator must know every epoch and partition that a member has been given.
template <class Reply>
void GroupCoordinator::reply_when_stored(Iterator entry, Reply reply, Reply failure,
                                         Done<Reply> done, Deferred& after) {
  changed(entry, after);
  if (entry->second.membership_writes == 0) return after.reply(done, std::move(reply));
  auto finish = [this, reply = std::move(reply), failure = std::move(failure),
                 done = std::move(done)](const Status& status) {
    done(status.ok() && table_.refusal() == Errc::none ? reply : failure);
  };
  write(entry, {}, std::move(finish), after);
}

void GroupCoordinator::write(Iterator entry, Store::Changes changes, Done<Status> done,
                             Deferred& after, std::uint64_t growth) {
  entry->second.offsets.begin_write(changes);
  if (entry->second.has_packed_entry) cover_packed_offsets(entry->first, changes);
  submit(entry, std::move(changes), std::move(done), after, growth);
}

// It follows GroupOffsets::begin_write(). The entry is not erased while it has writes.
void GroupCoordinator::submit(Iterator entry, Store::Changes changes, Done<Status> done,
                              Deferred& after, std::uint64_t growth) {
  entry->second.reserved_bytes += growth;
  update_charge(entry);
  auto apply = [this, entry, growth, done = std::move(done)](Status status) {
    {
      const std::lock_guard lock(mutex_);
      for (auto& [key, value] : entry->second.offsets.end_write(status.ok()))
        apply_offset(entry->second, key, std::move(value));
      entry->second.reserved_bytes -= growth;
      update_charge(entry);
    }
    if (done) done(std::move(status));
  };
  table_.enqueue(std::move(changes), std::move(apply));
  after.add([this] { table_.kick(); });
}

// Returns false if the offset was deleted, or belongs to a deleted topic.
bool GroupCoordinator::apply_offset(Entry& entry, const GroupKey& key,
                                    std::optional<StoredOffset> value) {
  const bool exists = value && ports_.topic_id(key.partition) == value->topic_id;
  publish_offset(key, exists ? &*value : nullptr);
  entry.apply(key, exists ? std::move(value) : std::nullopt);
  return exists;
}

StoredOffset GroupCoordinator::to_stored(const CommitOffsets& request,
                                         const CommittedOffset& offset,
                                         const Uuid& topic_id) const {
  StoredOffset stored{topic_id, offset.offset, offset.leader_epoch, context_.now_ms(),
                      offset.metadata};
  if (request.retention) {
    stored.expire_time_ms = stored.commit_time_ms +
                            std::clamp(*request.retention, Millis(0), offset_retention_max).count();
  }
  const auto end = ports_.log_end ? ports_.log_end(offset.partition) : std::nullopt;
  stored.beyond_end = end && offset.offset > *end;
  return stored;
}

void GroupCoordinator::after_writes(const std::string& group, Task task) {
  std::unique_lock lock(mutex_);
  const auto found = entries_.find(group);
  const bool writing = found != entries_.end() && found->second.offsets.is_writing();
  lock.unlock();
  if (!writing) return task();
  table_.write({}, [task = std::move(task)](const Status&) { task(); });
}

void GroupCoordinator::handle(JoinGroup request, Done<JoinResult> done) {
  const GroupLimits& limits = context_.options.groups;
  const MemberRef& who = request.member;
  std::string new_id = who.instance_id.value_or(request.client_id).substr(0, 255) + "-" +
                       to_text(context_.random_uuid());
  if (request.rebalance_timeout <= Millis(0)) request.rebalance_timeout = request.session_timeout;
  Deferred after;
  const std::lock_guard lock(mutex_);
  const auto refuse = [&](Errc error) { after.reply(done, request.failed({error})); };
  if (const Errc error = prepare_change(who.group); error != Errc::none) return refuse(error);
  if (who.group.empty()) return refuse(Errc::invalid_group_id);
  if (request.session_timeout < limits.session_timeout_min ||
      request.session_timeout > limits.session_timeout_max)
    return refuse(Errc::invalid_session_timeout);
  if (request.protocols.size() > protocols_max || is_share_group(who.group))
    return refuse(Errc::inconsistent_group_protocol);
  const bool is_new = who.member_id.empty();
  auto entry = entries_.find(who.group);
  if (is_new && !admit_member(entry, who, member_memory(request), after).ok())
    return refuse(Errc::policy_violation);
  if (entry == entries_.end()) return refuse(Errc::unknown_member_id);
  AnyGroup& group = entry->second.group;
  const Group::Step step{Clock::now(), after};
  if (is_new) group.prepare_classic_join(step);
  if (ClassicBridge* bridge = group.bridge()) {
    return reply_when_stored(entry, bridge->join(request, new_id, step.now),
                             request.failed({Errc::not_coordinator}), std::move(done), after);
  }
  group.classic().join(std::move(request), std::move(new_id), std::move(done), step);
  changed(entry, after);
}

void GroupCoordinator::handle(SyncGroup request, Done<SyncResult> done) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  const auto entry = entries_.find(request.member.group);
  Errc error = check_name(request.member.group);
  if (error == Errc::none && entry == entries_.end()) error = Errc::unknown_member_id;
  if (error != Errc::none) return after.reply(done, SyncResult{error});
  if (ClassicBridge* bridge = entry->second.group.bridge()) {
    return reply_when_stored(entry, bridge->sync(request, Clock::now()), {Errc::not_coordinator},
                             std::move(done), after);
  }
  // A coordinator that is cut off must hand out no assignment. A full disk stops no rebalance.
  auto reply = [this, group = entry->first, done = std::move(done)](SyncResult result) {
    if (result.error != Errc::none) return done(std::move(result));
    after_writes(group, [this, done, result = std::move(result)] {
      done(table_.refusal() == Errc::none ? result : SyncResult{Errc::not_coordinator});
    });
  };
  entry->second.group.classic().sync(std::move(request), std::move(reply), {Clock::now(), after});
  changed(entry, after);
}

Errc GroupCoordinator::handle(const Heartbeat& request) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  if (const Errc error = check_name(request.member.group); error != Errc::none) return error;
  const auto entry = entries_.find(request.member.group);
  if (entry == entries_.end()) return Errc::unknown_member_id;
  const Errc result = entry->second.group.heartbeat(request.member, Clock::now());
  changed(entry, after);
  return result;
}

void GroupCoordinator::handle(ConsumerHeartbeat request, Done<ConsumerHeartbeatResult> done) {
  MemberRef& who = request.member;
  const bool joins = who.generation == ConsumerHeartbeat::joining;
  if (joins && who.member_id.empty()) who.member_id = to_text(context_.random_uuid());
  if (Status status = check_consumer_heartbeat(request); !status.ok())
    return done({std::move(status)});
  Deferred after;
  const std::lock_guard lock(mutex_);
  const auto refuse = [&](Errc error, const char* why) { after.reply(done, {{error, why}}); };
  if (const Errc error = prepare_change(who.group); error != Errc::none) return refuse(error, "");
  if (is_share_group(who.group))
    return refuse(Errc::group_id_not_found, "this is a share group; use another group id");
  auto entry = entries_.find(who.group);
  const Status admitted =
      joins ? admit_member(entry, who, member_memory(request), after) : Status();
  if (!admitted.ok()) return after.reply(done, {admitted});
  if (!joins && (entry == entries_.end() || entry->second.group.consumer() == nullptr))
    return refuse(Errc::unknown_member_id, "there is no such consumer group; join again");
  reply_when_stored(entry, entry->second.group.heartbeat(request, {Clock::now(), after}),
                    ConsumerHeartbeat::failed({Errc::not_coordinator}), std::move(done), after);
}

ConsumerGroupDescription GroupCoordinator::handle(const DescribeConsumerGroup& request) const {
  const std::lock_guard lock(mutex_);
  if (const Errc error = check_name(request.group); error != Errc::none) return {{error}};
  if (request.group.empty()) return {{Errc::invalid_group_id, "the group id must not be empty"}};
  std::optional<Entry> buffer;
  const Entry* entry = peek(request.group, buffer);
  if (entry != nullptr && entry->group.consumer() != nullptr)
    return entry->group.consumer()->describe();
  return {{Errc::group_id_not_found, "no group of the consumer protocol has this id"}};
}

ItemErrors GroupCoordinator::handle(const LeaveGroup& request) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  if (const Errc error = check_name(request.group); error != Errc::none)
    return request.failed({error});
  const auto entry = entries_.find(request.group);
  if (entry == entries_.end())
    return {Errc::none, std::vector(request.members.size(), Errc::unknown_member_id)};
  ItemErrors result;
  for (const LeavingMember& member : request.members)
    result.items.push_back(entry->second.group.leave(member, {Clock::now(), after}));
  changed(entry, after);
  return result;
}

// By the time that has certainly been reached, because groups are deleted by it.
std::int64_t GroupCoordinator::idle_since(std::int64_t used_ms) const {
  return used_ms <= 0 ? -1 : std::max<std::int64_t>(context_.expiry_ms() - used_ms, 0);
}

GroupDescription GroupCoordinator::describe(const Entries::value_type& entry,
                                            bool with_members) const {
  const auto& [name, state] = entry;
  GroupDescription description = state.group.describe(with_members);
  description.group = name;
  description.idle_ms = state.group.is_unused() ? idle_since(state.used_ms()) : 0;
  return description;
}

Listing<GroupDescription> GroupCoordinator::handle(const ListGroupPage& request) const {
  Listing<GroupDescription> page;
  const std::lock_guard lock(mutex_);
  auto entry = entries_.lower_bound(request.from);
  auto packed = packed_.lower_bound(request.from);
  while (page.items.size() < ListGroupPage::size) {
    if (entry != entries_.end() && (packed == packed_.end() || entry->first < packed->first))
      page.items.push_back(describe(*entry++, false));
    else if (packed != packed_.end())
      page.items.push_back(describe(*packed++));
    else
      break;
  }
  return page;
}

GroupDescription GroupCoordinator::handle(const DescribeGroup& request) const {
  const std::lock_guard lock(mutex_);
  GroupDescription description{request.group};
  if (const auto entry = entries_.find(request.group); entry != entries_.end())
    description = describe(*entry, true);
  else if (const auto packed = packed_.find(request.group); packed != packed_.end())
    description = describe(*packed);
  description.error = check_name(request.group);
  return description;
}

std::size_t GroupCoordinator::size() const {
  const std::lock_guard lock(mutex_);
  return entries_.size() + packed_.size();
}

bool GroupCoordinator::contains(std::string_view group) const {
  const std::lock_guard lock(mutex_);
  return entries_.contains(group) || packed_.contains(group);
}

void GroupCoordinator::handle(const DeleteGroup& request, Done<Errc> done) {
  const std::string& group = request.group;
  auto finish = [this, group, done](const Status& status) {
    Deferred after;
    const std::lock_guard lock(mutex_);
    const auto entry = entries_.find(group);
    if (status.ok() && entry != entries_.end()) erase(entry, after);
    after.add([done, status] { done(coordinator_error(status)); });
  };
  after_writes(group, [this, group, done = std::move(done), finish = std::move(finish)]() mutable {
    Deferred after;
    const std::lock_guard lock(mutex_);
    if (const Errc error = check_name(group); error != Errc::none) return after.reply(done, error);
    if (const auto packed = packed_.find(group); packed != packed_.end()) {
      if (packed->second.is_deleting) return after.reply(done, Errc::coordinator_not_available);
      return delete_packed(packed, finish, after);
    }
    const auto entry = entries_.find(group);
    if (entry == entries_.end()) return after.reply(done, Errc::group_id_not_found);
    if (entry->second.group.state() != GroupState::empty || entry->second.offsets.has_pending())
      return after.reply(done, Errc::non_empty_group);
    entry->second.group.mark_unstored(entry->second.failed_members);
    changed(entry, after);
    auto changes =
        entry->second.offsets.erase(group, [](const auto&, const auto&) { return true; });
    changes.push_back({membership_key(group)});
    if (entry->second.has_packed_entry) {
      changes.push_back({packed_key(group)});
      for (KeyValue& single : delete_single_offsets(group)) changes.push_back(std::move(single));
    }
    write(entry, std::move(changes), finish, after);
  });
}

void GroupCoordinator::handle(CommitOffsets request, Done<ItemErrors> done) {
  const MemberRef& who = request.member;
  const bool transactional = request.producer.id >= 0 || !request.transactional_id.empty();
  Deferred after;
  const std::lock_guard lock(mutex_);
  const auto refuse = [&](Errc error) { after.reply(done, request.failed({error})); };
  Errc error = prepare_change(who.group);
  if (error == Errc::none && is_share_group(who.group)) error = Errc::group_id_not_found;
  // Under the lock, so that the transaction cannot end between this check and the write.
  if (error == Errc::none && transactional)
    error = ports_.check_transaction(
        {request.transactional_id, request.producer, request.sent_after}, who.group);
  if (error != Errc::none) return refuse(error);
  auto entry = entries_.find(who.group);
  const bool exists = entry != entries_.end();
  if (!exists && who.generation >= 0) return refuse(Errc::illegal_generation);
  if (exists) error = entry->second.group.check_commit(request, transactional, Clock::now());
  if (error != Errc::none) return refuse(error);
  const std::uint64_t growth =
      exists ? entry->second.offsets.growth(request) : GroupOffsets().growth(request);
  if (!admit(entry, who.group, growth, after).ok()) return refuse(Errc::policy_violation);

  ItemErrors result;
  Store::Changes changes;
  const auto kind = transactional ? GroupKey::Kind::pending_offset : GroupKey::Kind::offset;
  for (const CommittedOffset& one : request.offsets) {
    const auto topic_id = ports_.topic_id(one.partition);
    Errc& item =
        result.items.emplace_back(topic_id ? Errc::none : Errc::unknown_topic_or_partition);
    if (one.metadata.size() > context_.options.groups.offset_metadata_bytes_max)
      item = Errc::offset_metadata_too_large;
    if (item != Errc::none) continue;
    entry->second.offsets.commit({kind, who.group, one.partition, request.producer.id},
                                 to_stored(request, one, *topic_id), changes);
  }
  auto reply =
      require_stored_membership(entry, reply_items(std::move(result), std::move(done)), after);
  ++context_.counters.offset_commits;
  write(entry, std::move(changes), std::move(reply), after, growth);
}

// It waits for commits in progress: a partition's next owner must see those of the previous one.
void GroupCoordinator::handle(FetchOffsets request, Done<FetchOffsetsResult> done) {
  const std::string group = request.group;
  after_writes(group, [this, request = std::move(request), done = std::move(done)]() mutable {
    Deferred after;
    const std::lock_guard lock(mutex_);
    if (const Errc error = check_name(request.group); error != Errc::none)
      return after.reply(done, request.failed({error}));
    std::optional<Entry> buffer;
    const Entry* entry = peek(request.group, buffer);
    if (entry == nullptr) return after.reply(done, GroupOffsets().fetch(request));
    const ConsumerGroup* consumer = entry->group.consumer();
    const Errc error = consumer != nullptr ? consumer->check_fetch(request) : Errc::none;
    after.reply(done,
                error == Errc::none ? entry->offsets.fetch(request) : request.failed({error}));
  });
}

void GroupCoordinator::handle(const DeleteOffsets& request, Done<ItemErrors> done) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  const auto refuse = [&](Errc error) { after.reply(done, request.failed({error})); };
  if (const Errc error = prepare_change(request.group); error != Errc::none) return refuse(error);
  const auto entry = entries_.find(request.group);
  if (entry == entries_.end()) return refuse(Errc::group_id_not_found);
  const auto subscribed = entry->second.group.subscribed_topics();
  if (!subscribed) return refuse(Errc::non_empty_group);
  ItemErrors result;
  Store::Changes changes;
  for (const TopicPartition& partition : request.partitions) {
    Errc& item = result.items.emplace_back(Errc::none);
    if (!ports_.topic_id(partition))
      item = Errc::unknown_topic_or_partition;
    else if (subscribed->contains(partition.topic))
      item = Errc::group_subscribed_to_topic;
    else
      changes.push_back({GroupKey{GroupKey::Kind::offset, request.group, partition}.encode()});
  }
  write(entry, std::move(changes), reply_items(std::move(result), std::move(done)), after);
}

void GroupCoordinator::complete_transaction(const std::string& group, std::int64_t producer_id,
                                            bool commit, Done<Status> done) {
  after_writes(group, [this, group, producer_id, commit, done = std::move(done)]() mutable {
    Deferred after;
    const std::lock_guard lock(mutex_);
    const auto entry = entries_.find(group);
    if (entry != entries_.end()) {
      if (!entry->second.offsets.can_complete(producer_id))
        return after.add([=, this] { complete_transaction(group, producer_id, commit, done); });
      auto changes = entry->second.offsets.complete(group, producer_id, commit);
      if (!changes.empty()) return write(entry, std::move(changes), std::move(done), after);
    }
    // A crash could bring a failed commit back into the producer's next transaction, unless some
    // write has succeeded since. This one deletes a key that never exists.
    const GroupKey unused{GroupKey::Kind::pending_offset, group, {}, producer_id};
    table_.enqueue({{unused.encode()}}, std::move(done));
    after.add([this] { table_.kick(); });
  });
}

}  // namespace varve::inline v0::stream
