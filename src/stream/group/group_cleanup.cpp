// Admission, eviction and expiry of groups and offsets.
#include <algorithm>
#include <utility>

#include "stream/group/group_coordinator.hpp"

namespace varve::inline v0::stream {
namespace {

std::uint64_t empty_group_memory(const std::string& name) { return 1200 + 3 * name.size(); }

struct OffsetExpiry {
  explicit OffsetExpiry(const Context& context)
      : now(context.expiry_ms()), before(now - context.deletion.offset_retention().count()) {}

  // `empty_ms` is when the last member left the group.
  bool is_due(const StoredOffset& stored, std::int64_t empty_ms) const {
    return stored.expire_time_ms >= 0 ? stored.expire_time_ms <= now
                                      : std::max(stored.commit_time_ms, empty_ms) <= before;
  }

  std::int64_t now;
  std::int64_t before;
};

}  // namespace

GroupCoordinator::Entry GroupCoordinator::new_entry(const std::string& group) const {
  Entry entry{{context_.options.groups, ports_.topic_id, {evicted_generation_}}, {budget_, group}};
  entry.has_packed_entry = table_.get(packed_key(group)).has_value();
  return entry;
}

GroupCoordinator::Iterator GroupCoordinator::add(const std::string& group) {
  if (const auto found = entries_.find(group); found != entries_.end()) return found;
  return entries_.emplace(group, new_entry(group)).first;
}

// Whether the group may grow by `size` bytes. If so, and `entry` is end(), it adds the group.
Status GroupCoordinator::admit(Iterator& entry, const std::string& group, std::uint64_t size,
                               Deferred& after) {
  if (entry != entries_.end()) return size == 0 ? Status() : budget_->admit({group, size}, after);
  Status status = budget_->admit({group, empty_group_memory(group) + size, true}, after);
  if (status.ok()) entry = add(group);
  return status;
}

Status GroupCoordinator::admit_member(Iterator& entry, const MemberRef& who, std::uint64_t size,
                                      Deferred& after) {
  if (entry != entries_.end() && entry->second.group.replaces_member(who)) return {};
  if (Status status = admit(entry, who.group, size, after); !status.ok()) return status;
  entry->second.member_bytes += size;
  update_charge(entry);
  return {};
}

void GroupCoordinator::recount_members(Iterator entry) {
  entry->second.member_bytes = entry->second.group.memory_bytes();
  entry->second.uncounted_changes = 0;
  update_charge(entry);
}

void GroupCoordinator::update_charge(Iterator entry) {
  auto& [name, state] = *entry;
  state.charge.set(empty_group_memory(name) + state.member_bytes +
                   state.offsets.memory_bytes(name) + state.reserved_bytes);
}

// Erases an entry that holds nothing any more. Members that are still in the table would return, at
// a restart, into the next group of this name.
bool GroupCoordinator::erase(Iterator entry, Deferred& after) {
  const Entry& state = entry->second;
  if (!state.group.is_unused() || !state.offsets.empty() || state.offsets.is_writing() ||
      state.membership_writes != 0 || !state.failed_members.empty())
    return false;
  if (state.offsets.has_failed_write()) {  // a rewind must know of it until it is undone
    write(entry, {{membership_key(entry->first)}}, nullptr, after);
    return false;
  }
  if (state.timer) context_.executor.cancel(*state.timer);
  Store::Changes changes;
  if (state.has_packed_entry) changes = delete_single_offsets(entry->first);
  for (const std::string& key : {membership_key(entry->first), packed_key(entry->first)})
    if (table_.get(key)) changes.push_back({key});
  if (!changes.empty()) {
    table_.enqueue(std::move(changes), nullptr);
    after.add([this] { table_.kick(); });
  }
  publish_group(entry->first, nullptr);
  entries_.erase(entry);
  return true;
}

std::size_t GroupCoordinator::evict() {
  Deferred after;
  const std::lock_guard lock(mutex_);
  const std::size_t before = entries_.size();
  for (auto next = entries_.begin(); next != entries_.end();) {
    const auto entry = next++;
    const std::int32_t generation = entry->second.group.generation();
    if (erase(entry, after)) evicted_generation_ = std::max(evicted_generation_, generation);
  }
  return before - entries_.size();
}

// As in Kafka: the offsets of an empty group, and those of topics that no member reads.
Store::Changes GroupCoordinator::expired_offsets(Iterator entry) const {
  const Entry& state = entry->second;
  const bool empty = state.group.state() == GroupState::empty;
  if (state.offsets.is_writing() || (!empty && state.group.state() != GroupState::stable))
    return {};
  const ConsumerGroup* consumer = state.group.consumer();
  if (consumer != nullptr && !consumer->knows_all_topics()) return {};
  const auto subscribed = state.group.subscribed_topics();
  if (!subscribed) return {};
  const OffsetExpiry expiry(context_);
  return state.offsets.erase(entry->first, [&](const auto& partition, const auto& stored) {
    return expiry.is_due(stored, empty ? state.group.changed_ms() : INT64_MIN) &&
           !subscribed->contains(partition.topic) && !state.offsets.has_pending(partition);
  });
}

Done<Status> GroupCoordinator::report_expiry(const std::string& group, std::size_t count) {
  return [this, group, count](const Status& status) {
    if (!status.ok() || count == 0) return;
    context_.counters.offsets_expired += count;
    context_.log(LogLevel::warn, "offsets_expired",
                 {{"group", group},
                  {"count", static_cast<std::int64_t>(count)},
                  {"setting", "groups.offset_retention"}});
  };
}

// Deletes the packed groups that keep no offset, and unpacks some of those that lose a part.
void GroupCoordinator::expire_packed(Deferred& after) {
  const OffsetExpiry expiry(context_);
  const bool visits_all = std::exchange(has_dropped_topic_, false);
  std::size_t unpacked = 0;
  for (auto next = packed_.begin(); next != packed_.end();) {
    const auto packed = next++;
    const Packed& state = packed->second;
    const bool may_expire = state.first_expiry_ms <= expiry.now ||
                            std::max(state.first_commit_ms, state.changed_ms) <= expiry.before;
    if (state.is_deleting || !(may_expire || visits_all)) continue;
    std::size_t due = 0;
    std::size_t kept = 0;
    visit_packed(packed->first, [&](const TopicPartition&, const StoredOffset& stored) {
      ++(expiry.is_due(stored, state.changed_ms) ? due : kept);
      return may_expire;
    });
    if (kept == 0) {
      has_dropped_topic_ = has_dropped_topic_ || due == 0;  // in case the write fails
      delete_packed(packed, report_expiry(packed->first, due), after);
    } else if (due != 0 && ++unpacked <= unpacked_at_once_max) {
      unpack(packed);
    }
  }
}

// Near the limit, asks where the partitions of packed groups start, and then evicts.
void GroupCoordinator::find_starts(Deferred& after) {
  if (packed_.empty() || !ports_.find_start || budget_->excess().is_zero()) return;
  const auto starts = std::make_shared<Positions>(greatest_packed_);
  auto found = [starts, &executor = context_.executor, evict = table_.guard([this, starts] {
    evict_overtaken(*starts);
  })](const std::vector<OffsetResult>& results) {
    auto result = results.begin();
    for (auto& [key, start] : *starts) {
      start.offset = result->status.ok() ? result->offset : INT64_MIN;
      ++result;
    }
    executor.post(evict);
  };
  after.add([this, starts, found = std::move(found)] {
    const Gather<OffsetResult> all(starts->size(), found);
    std::size_t index = 0;
    for (const auto& [key, start] : *starts)
      ports_.find_start({start.topic, key.second}, all.slot(index++));
  });
}

// An offset at the start stays even if the partition is empty: without it, a consumer that begins
// at the end would skip the records to come.
void GroupCoordinator::evict_overtaken(const Positions& starts) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  if (table_.refusal() != Errc::none) return;
  std::vector<PackedIterator> oldest;
  for (auto packed = packed_.begin(); packed != packed_.end(); ++packed)
    if (!packed->second.is_deleting) oldest.push_back(packed);
  std::ranges::stable_sort(oldest, {}, [](PackedIterator one) { return one->second.used_ms; });
  IdBudget::Usage excess = budget_->excess();
  std::vector<PackedIterator> evicted;
  for (auto next = oldest.begin(); next != oldest.end() && !excess.is_zero(); ++next) {
    bool is_overtaken = true;
    visit_packed((*next)->first, [&](const TopicPartition& partition, const StoredOffset& stored) {
      const auto start = starts.find({stored.topic_id, partition.partition});
      return is_overtaken = start != starts.end() && stored.offset < start->second.offset;
    });
    if (!is_overtaken) continue;
    evicted.push_back(*next);
    excess.count -= std::min<std::uint64_t>(excess.count, 1);
    excess.bytes -= std::min(excess.bytes, (*next)->second.charge.bytes());
    evicted_generation_ = std::max(evicted_generation_, (*next)->second.generation);
  }
  if (evicted.empty()) return;
  auto report = [this, example = evicted.front()->first](const std::vector<Status>& results) {
    const std::int64_t count = std::ranges::count_if(results, &Status::ok);
    if (count == 0) return;
    context_.counters.groups_evicted += static_cast<std::uint64_t>(count);
    context_.log(LogLevel::warn, "idle_groups_evicted", {{"count", count}, {"example", example}});
  };
  const Gather<Status> deleted(evicted.size(), std::move(report));
  for (std::size_t i = 0; i < evicted.size(); ++i)
    delete_packed(evicted[i], deleted.slot(i), after);
}

void GroupCoordinator::drop_topic(const Uuid& topic_id) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  for (auto entry = entries_.begin(); entry != entries_.end(); ++entry) {
    auto changes = entry->second.offsets.drop_topic(entry->first, topic_id);
    if (!changes.empty()) write(entry, std::move(changes), nullptr, after);
  }
  const auto is_dropped = [&](const auto& one) { return one.first.first == topic_id; };
  if (std::erase_if(greatest_packed_, is_dropped) == 0) return;
  has_dropped_topic_ = true;
  if (published_ == nullptr) return;
  for (const auto& [name, packed] : packed_)
    publish_deletion(name, table_.get(packed_key(name)).value_or(""), topic_id);
}

void GroupCoordinator::expire() {
  // Kafka lists a group without offsets for up to ten minutes after its last member has left.
  const Millis linger =
      std::min<Millis>(context_.deletion.offset_retention(), std::chrono::minutes(10));
  Deferred after;
  const std::lock_guard lock(mutex_);
  expire_packed(after);
  for (auto next = entries_.begin(); next != entries_.end();) {
    const auto entry = next++;
    if (auto changes = expired_offsets(entry); !changes.empty()) {
      auto report = report_expiry(entry->first, changes.size());
      write(entry, std::move(changes), std::move(report), after);
    }
    recount_members(entry);
    if (const auto& failed = entry->second.failed_members; !failed.empty()) {
      entry->second.group.mark_unstored(failed);
      changed(entry, after);
    }
    if (entry->second.group.changed_ms() <= context_.expiry_ms() - linger.count())
      erase(entry, after);
  }
  pack_unused(after);
  find_starts(after);
}

}  // namespace varve::inline v0::stream
