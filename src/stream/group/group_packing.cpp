// How a group without members is packed, read while it is packed, and unpacked.
//
// One entry of the table holds its offsets, and the coordinator keeps only a Packed. The entry stays
// when the group is used again: the entries of single offsets override it until the next packing.
#include <algorithm>
#include <cstdlib>
#include <utility>

#include "stream/group/group_coordinator.hpp"

namespace varve::inline v0::stream {
namespace {

// A consumer that assigns its own partitions is no member, and its next commit would undo a
// packing. Near the limit, only so many groups are presumed to be such consumers.
constexpr Millis packing_delay = std::chrono::minutes(1);
constexpr std::size_t recent_groups_max = 500;

// The packing of a larger group might not fit in one write.
constexpr std::uint64_t packable_bytes_max = 6u << 20;

// With the table's copies of the offsets and of the membership.
std::uint64_t packed_group_memory(const std::string& name, std::string_view packed) {
  return 640 + 3 * name.size() + packed.size();
}

}  // namespace

bool GroupCoordinator::is_packable(const Entries::value_type& entry) {
  const auto& [name, state] = entry;
  return state.group.is_unused() && !state.offsets.committed().empty() &&
         !state.offsets.has_pending() && !state.offsets.is_writing() &&
         state.membership_writes == 0 && state.failed_members.empty() &&
         state.offsets.memory_bytes(name) <= packable_bytes_max;
}

void GroupCoordinator::make_room() {
  if (budget_->excess().bytes == 0) return;
  Deferred after;
  const std::lock_guard lock(mutex_);
  if (Clock::now() < next_packing_) return;
  next_packing_ = Clock::now() + std::chrono::microseconds(10 * std::ssize(entries_));
  pack_unused(after);
}

void GroupCoordinator::pack_unused(Deferred& after) {
  if (!ports_.may_pack || !ports_.may_pack()) return;
  const std::int64_t now = context_.now_ms();
  std::vector<Iterator> recent;
  for (auto next = entries_.begin(); next != entries_.end();) {
    const auto entry = next++;
    if (!is_packable(*entry)) continue;
    if (std::abs(now - entry->second.used_ms()) < packing_delay.count())
      recent.push_back(entry);
    else
      pack(entry, after);
  }
  if (recent.size() <= recent_groups_max || budget_->excess().bytes == 0) return;
  const auto older = recent.begin() + recent_groups_max;
  std::ranges::nth_element(recent, older, std::greater(),
                           [](Iterator entry) { return entry->second.used_ms(); });
  std::for_each(older, recent.end(), [&](Iterator entry) { pack(entry, after); });
}

// The write changes no offset, so it does not matter whether a restart finds it.
void GroupCoordinator::pack(Iterator entry, Deferred& after) {
  if (shrink(entry)) return;
  auto& [name, state] = *entry;
  if (state.failed_group) store_membership(entry, {*state.failed_group}, after);
  Store::Changes changes{{packed_key(name), pack_offsets(state.offsets.committed())}};
  state.offsets.begin_write(changes);
  state.has_packed_entry = true;
  for (KeyValue& single : delete_single_offsets(name)) changes.push_back(std::move(single));
  auto finish = [this, group = name](const Status&) {
    const std::lock_guard lock(mutex_);
    if (const auto found = entries_.find(group); found != entries_.end() && is_packable(*found))
      shrink(found);
  };
  submit(entry, std::move(changes), std::move(finish), after, 0);
}

// Replaces the entry by a Packed, if the table holds the whole group in that form.
bool GroupCoordinator::shrink(Iterator entry) {
  auto& [name, state] = *entry;
  if (state.has_unstored_membership() || state.offsets.has_failed_write()) return false;
  const auto offsets = table_.get(packed_key(name));
  if (!offsets || !delete_single_offsets(name).empty() || !add_packed(name, state.group, *offsets))
    return false;
  if (state.timer) context_.executor.cancel(*state.timer);
  entries_.erase(entry);
  return true;
}

// False if the offsets cannot be decoded.
bool GroupCoordinator::add_packed(const std::string& name, const AnyGroup& group,
                                  std::string_view offsets) {
  GroupDescription described = group.describe(false);
  Packed packed{.charge = {budget_, name},
                .protocol_type = std::move(described.protocol_type),
                .generation = described.generation,
                .type = described.type,
                .changed_ms = group.changed_ms(),
                .used_ms = group.changed_ms()};
  const auto note = [&](const TopicPartition& partition, const StoredOffset& stored) {
    const PartitionKey key{stored.topic_id, partition.partition};
    auto greatest = greatest_packed_.find(key);
    if (greatest == greatest_packed_.end()) {
      if (ports_.topic_id(partition) != stored.topic_id) return has_dropped_topic_ = true;
      greatest = greatest_packed_.emplace(key, Position{partition.topic, INT64_MIN}).first;
    }
    if (!stored.beyond_end)
      greatest->second.offset = std::max(greatest->second.offset, stored.offset);
    packed.used_ms = std::max(packed.used_ms, stored.commit_time_ms);
    if (stored.expire_time_ms >= 0)
      packed.first_expiry_ms = std::min(packed.first_expiry_ms, stored.expire_time_ms);
    else
      packed.first_commit_ms = std::min(packed.first_commit_ms, stored.commit_time_ms);
    return true;
  };
  if (!visit_packed_offsets(offsets, note)) return false;
  packed.charge.set(packed_group_memory(name, offsets));
  packed_.emplace(name, std::move(packed));
  return true;
}

// Adds the groups whose entries are as a packing has left them.
bool GroupCoordinator::load_packed(const Store::Changes& all) {
  std::set<std::string> in_use;
  for (const KeyValue& stored : all) {
    auto key = GroupKey::decode(stored.key);
    if (key && (key->is_offset() || key->kind == GroupKey::Kind::member))
      in_use.insert(std::move(key->group));
  }
  for (const KeyValue& stored : all) {
    const auto key = GroupKey::decode(stored.key);
    if (!key || key->kind != GroupKey::Kind::packed_offsets || in_use.contains(key->group))
      continue;
    AnyGroup group(context_.options.groups, ports_.topic_id);
    if (!read_membership(key->group, group, 0)) return false;
    // A group that has lost its in-process members in this load has yet to store that.
    if (!group.is_unused() || group.classic().take_change()) continue;
    if (!add_packed(key->group, group, *stored.value)) return false;
  }
  return true;
}

bool GroupCoordinator::read_membership(const std::string& name, AnyGroup& into,
                                       std::uint64_t random) const {
  const auto stored = table_.get(membership_key(name));
  Deferred no_replies;
  return !stored || into.load(*stored, ports_.is_replicated, random, {Clock::now(), no_replies});
}

// Those of deleted topics are left out.
void GroupCoordinator::visit_packed(const std::string& name, const OffsetVisitor& visit) const {
  const auto existing = [&](const TopicPartition& partition, const StoredOffset& stored) {
    return !greatest_packed_.contains({stored.topic_id, partition.partition}) ||
           visit(partition, stored);
  };
  visit_packed_offsets(table_.get(packed_key(name)).value_or(""), existing);
}

GroupCoordinator::Entry GroupCoordinator::read_packed(const std::string& name,
                                                      std::uint64_t random) const {
  Entry entry = new_entry(name);
  read_membership(name, entry.group, random);
  GroupKey key{GroupKey::Kind::offset};
  visit_packed(name, [&](const TopicPartition& partition, const StoredOffset& stored) {
    key.partition = partition;
    entry.apply(key, stored);
    return true;
  });
  return entry;
}

// For requests that only read. Null if there is no such group.
const GroupCoordinator::Entry* GroupCoordinator::peek(const std::string& name,
                                                      std::optional<Entry>& buffer) const {
  if (const auto found = entries_.find(name); found != entries_.end()) return &found->second;
  return packed_.contains(name) ? &buffer.emplace(read_packed(name, 0)) : nullptr;
}

// The group must not be being deleted. Its memory is never refused, so it can always go on.
void GroupCoordinator::unpack(PackedIterator packed) {
  const std::string& name = packed->first;
  const std::uint64_t random = context_.options.environment->random();
  recount_members(entries_.emplace(name, read_packed(name, random)).first);
  packed_.erase(packed);
}

// For requests that may change the group. After a success, it is in `entries_` if it exists.
Errc GroupCoordinator::prepare_change(const std::string& group) {
  if (const Errc error = check_name(group); error != Errc::none) return error;
  const auto packed = packed_.find(group);
  if (packed == packed_.end()) return Errc::none;
  if (packed->second.is_deleting) return Errc::coordinator_not_available;
  unpack(packed);
  return Errc::none;
}

// Unpacks some of the groups from the name `from` on that the request may move. Returns the name to
// go on with, unless that were all.
std::optional<std::string> GroupCoordinator::unpack_beyond(const RewindOffsets& request,
                                                           const std::string& from) {
  const auto greatest = greatest_packed_.find({request.topic_id, request.partition.partition});
  if (greatest == greatest_packed_.end()) return {};
  if (request.loss != RewindOffsets::Loss::certain && greatest->second.offset <= request.end)
    return {};
  std::size_t count = 0;
  for (auto next = packed_.lower_bound(from); next != packed_.end();) {
    const auto packed = next++;
    bool is_beyond = false;
    visit_packed(packed->first, [&](const TopicPartition& partition, const StoredOffset& stored) {
      is_beyond = partition == request.partition && stored.is_lost_in(request);
      return partition < request.partition;
    });
    if (!is_beyond) continue;
    if (packed->second.is_deleting || ++count > unpacked_at_once_max) return packed->first;
    unpack(packed);
  }
  return {};
}

GroupDescription GroupCoordinator::describe(const PackedGroups::value_type& packed) const {
  const auto& [name, state] = packed;
  return {.group = name,
          .state = GroupState::empty,
          .protocol_type = state.protocol_type,
          .generation = state.generation,
          .type = state.type,
          .idle_ms = idle_since(state.used_ms)};
}

// Without unpacking, so that deleting many groups needs little memory.
void GroupCoordinator::delete_packed(PackedIterator packed, Done<Status> done, Deferred& after) {
  const std::string& name = packed->first;
  packed->second.is_deleting = true;
  auto finish = [this, packed, offsets = table_.get(packed_key(name)).value_or(""),
                 done = std::move(done)](Status status) {
    std::unique_lock lock(mutex_);
    packed->second.is_deleting = false;
    if (status.ok()) {
      publish_deletion(packed->first, offsets);
      publish_group(packed->first, nullptr);
      packed_.erase(packed);
    }
    lock.unlock();
    done(std::move(status));
  };
  table_.enqueue({{packed_key(name)}, {membership_key(name)}}, std::move(finish));
  after.add([this] { table_.kick(); });
}

Store::Changes GroupCoordinator::delete_single_offsets(const std::string& group) const {
  Store::Changes changes = table_.scan(GroupKey::offsets_prefix(group));
  for (KeyValue& change : changes) change.value.reset();
  return changes;
}

// A deleted entry would uncover the packed offset, so it becomes an offset of no topic instead.
void GroupCoordinator::cover_packed_offsets(const std::string& group, Store::Changes& changes) {
  if (std::ranges::count(changes, packed_key(group), &KeyValue::key) != 0) return;
  const std::string prefix = GroupKey::offsets_prefix(group);
  for (KeyValue& change : changes)
    if (!change.value && change.key.starts_with(prefix)) change.value = StoredOffset().encode();
}

}  // namespace varve::inline v0::stream
