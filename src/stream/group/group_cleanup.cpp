// Admission, eviction and expiry of groups and offsets.
#include <algorithm>
#include <utility>

#include "stream/group/group_coordinator.hpp"

namespace varve::inline v0::stream {
namespace {

std::uint64_t empty_group_memory(const std::string& name) { return 1200 + 3 * name.size(); }

}  // namespace

GroupCoordinator::Iterator GroupCoordinator::add(const std::string& group) {
  if (const auto found = entries_.find(group); found != entries_.end()) return found;
  Entry entry{{context_.options.groups, ports_.topic_id, {evicted_generation_}}, {budget_, group}};
  return entries_.emplace(group, std::move(entry)).first;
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
  const std::int64_t now = context_.expiry_ms();
  const std::int64_t before = now - context_.deletion.offset_retention().count();
  return state.offsets.erase(entry->first, [&](const auto& partition, const auto& stored) {
    const bool due =
        stored.expire_time_ms >= 0
            ? stored.expire_time_ms <= now
            : stored.commit_time_ms <= before && (!empty || state.group.changed_ms() <= before);
    return due && !subscribed->contains(partition.topic) && !state.offsets.has_pending(partition);
  });
}

void GroupCoordinator::expire() {
  // Kafka lists a group without offsets for up to ten minutes after its last member has left.
  const Millis linger =
      std::min<Millis>(context_.deletion.offset_retention(), std::chrono::minutes(10));
  Deferred after;
  const std::lock_guard lock(mutex_);
  for (auto next = entries_.begin(); next != entries_.end();) {
    const auto entry = next++;
    if (auto changes = expired_offsets(entry); !changes.empty()) {
      auto report = [this, group = entry->first, count = changes.size()](const Status& status) {
        if (!status.ok()) return;
        context_.counters.offsets_expired += count;
        context_.log(LogLevel::warn, "offsets_expired",
                     {{"group", group},
                      {"count", static_cast<std::int64_t>(count)},
                      {"setting", "groups.offset_retention"}});
      };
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
}

}  // namespace varve::inline v0::stream
