#include "stream/group/group_offsets.hpp"

#include <algorithm>

#include "stream/format/wire.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::int8_t offset_version_2 = 2;

std::string pending_key(const std::string& group, const TopicPartition& partition,
                        std::int64_t producer_id) {
  return GroupKey{GroupKey::Kind::pending_offset, group, partition, producer_id}.encode();
}

std::uint64_t offset_memory(const TopicPartition& partition, const std::string& metadata) {
  return 340 + 2 * (partition.topic.size() + std::max<std::size_t>(metadata.size(), 32));
}

}  // namespace

std::string GroupKey::encode() const {
  WireWriter out;
  out.i8(static_cast<std::int8_t>(kind)).string(group);
  if (kind == Kind::member) out.string(member_id);
  if (is_offset()) out.string(partition.topic).i32(partition.partition);
  if (kind == Kind::pending_offset) out.i64(producer_id);
  return out.take();
}

std::optional<GroupKey> GroupKey::decode(std::string_view encoded) {
  WireReader in(encoded);
  const std::int8_t kind = in.i8();
  if (kind == 0) return std::nullopt;  // also the result for an empty key
  GroupKey key{static_cast<Kind>(kind), in.string()};
  if (key.is_offset())
    key.partition = {in.string(), in.i32()};
  else if (key.kind == Kind::member)
    key.member_id = in.string();
  else if (key.kind != Kind::membership && key.kind != Kind::packed_offsets)
    in.fail();
  if (key.kind == Kind::pending_offset) key.producer_id = in.i64();
  if (!in.done()) return std::nullopt;
  return key;
}

std::string GroupKey::offsets_prefix(const std::string& group) {
  return WireWriter().i8(static_cast<std::int8_t>(Kind::offset)).string(group).take();
}

std::string StoredOffset::encode() const {
  const bool extended = expire_time_ms >= 0 || beyond_end;
  WireWriter out;
  out.i8(extended ? offset_version_2 : stored_version);
  out.uuid(topic_id).i64(offset).i32(leader_epoch).i64(commit_time_ms).string(metadata);
  if (extended) out.i64(expire_time_ms).flag(beyond_end);
  return out.take();
}

std::optional<StoredOffset> StoredOffset::decode(std::string_view value) {
  WireReader in(value);
  const std::int8_t version = in.i8();
  StoredOffset stored{in.uuid(), in.i64(), in.i32(), in.i64(), in.string()};
  if (version == offset_version_2) {
    stored.expire_time_ms = in.i64();
    stored.beyond_end = in.flag();
  } else if (version != stored_version) {
    in.fail();
  }
  if (!in.done()) return std::nullopt;
  return stored;
}

void GroupOffsets::apply(const GroupKey& key, std::optional<StoredOffset> value) {
  const bool pending = key.kind == GroupKey::Kind::pending_offset;
  Offsets& offsets = pending ? pending_[key.producer_id] : committed_;
  const auto found = offsets.find(key.partition);
  if (value) {
    bytes_ += offset_memory(key.partition, value->metadata);
    if (found == offsets.end())
      ++count_;
    else
      bytes_ -= offset_memory(key.partition, found->second.metadata);
    offsets.insert_or_assign(found, key.partition, *std::move(value));
  } else if (found != offsets.end()) {
    remove(offsets, found);
  }
  if (pending && offsets.empty()) pending_.erase(key.producer_id);
}

void GroupOffsets::remove(Offsets& offsets, Offsets::iterator offset) {
  --count_;
  bytes_ -= offset_memory(offset->first, offset->second.metadata);
  offsets.erase(offset);
}

std::uint64_t GroupOffsets::growth(const CommitOffsets& request) const {
  std::uint64_t added = 0;
  for (const CommittedOffset& one : request.offsets) {
    const std::uint64_t size = offset_memory(one.partition, one.metadata);
    const auto found = committed_.find(one.partition);
    added += found == committed_.end()
                 ? size + request.member.group.size()
                 : size - std::min(size, offset_memory(one.partition, found->second.metadata));
  }
  return added;
}

void GroupOffsets::begin_write(const Store::Changes& changes) {
  std::vector<Change>& write = writes_.emplace_back(Write{{}, changes.empty()}).offsets;
  for (const KeyValue& change : changes) {
    auto key = GroupKey::decode(change.key);
    if (!key || !key->is_offset()) continue;
    write.emplace_back(*std::move(key),
                       change.value ? StoredOffset::decode(*change.value) : std::nullopt);
  }
}

std::vector<GroupOffsets::Change> GroupOffsets::end_write(bool has_succeeded) {
  Write write = std::move(writes_.front());
  writes_.pop_front();
  if (has_succeeded) {
    if (!write.is_barrier) failed_.clear();
    return std::move(write.offsets);
  }
  for (const auto& [key, value] : write.offsets) {
    if (!value) continue;
    std::int64_t& greatest = failed_[{key.partition, value->topic_id}];
    greatest = std::max(greatest, value->offset);
  }
  return {};
}

bool GroupOffsets::has_pending(const TopicPartition& partition) const {
  return std::any_of(pending_.begin(), pending_.end(),
                     [&](const auto& producer) { return producer.second.contains(partition); });
}

FetchOffsetsResult GroupOffsets::fetch(const FetchOffsets& request) const {
  FetchOffsetsResult result;
  const auto add = [&](const TopicPartition& partition) {
    CommittedOffset& one = result.offsets.emplace_back(CommittedOffset{partition});
    const auto found = committed_.find(partition);
    if (request.require_stable && has_pending(partition))
      one.error = Errc::unstable_offset_commit;
    else if (found != committed_.end())
      one = {partition, found->second.offset, found->second.leader_epoch, found->second.metadata};
  };
  if (request.partitions) {
    for (const TopicPartition& partition : *request.partitions) add(partition);
  } else {
    for (const auto& [partition, stored] : committed_) add(partition);
  }
  return result;
}

// Offsets that are still being written are not acknowledged, so either order is right for them.
void GroupOffsets::commit(const GroupKey& key, StoredOffset value, Store::Changes& changes) const {
  for (const auto& [producer_id, offsets] : pending_) {
    const auto earlier = offsets.find(key.partition);
    if (earlier == offsets.end()) continue;
    if (key.kind == GroupKey::Kind::offset)
      changes.push_back({pending_key(key.group, key.partition, producer_id)});
    else if (producer_id != key.producer_id)  // complete() goes by the time
      value.commit_time_ms = std::max(value.commit_time_ms, earlier->second.commit_time_ms + 1);
  }
  changes.push_back({key.encode(), value.encode()});
}

bool GroupOffsets::can_complete(std::int64_t producer_id) const {
  const auto own = pending_.find(producer_id);
  const auto matters = [&](const Change& change) {
    const GroupKey& key = change.first;
    return key.kind == GroupKey::Kind::pending_offset &&
           (key.producer_id == producer_id ||
            (own != pending_.end() && own->second.contains(key.partition)));
  };
  return std::none_of(writes_.begin(), writes_.end(), [&](const Write& write) {
    return std::any_of(write.offsets.begin(), write.offsets.end(), matters);
  });
}

Store::Changes GroupOffsets::complete(const std::string& group, std::int64_t producer_id,
                                      bool commit) const {
  Store::Changes changes;
  const auto found = pending_.find(producer_id);
  if (found == pending_.end()) return changes;
  for (const auto& [partition, stored] : found->second) {
    changes.push_back({pending_key(group, partition, producer_id)});
    if (!commit) continue;
    changes.push_back(
        {GroupKey{GroupKey::Kind::offset, group, partition}.encode(), stored.encode()});
    for (const auto& [other, offsets] : pending_) {
      const auto theirs = offsets.find(partition);
      if (theirs != offsets.end() && theirs->second.commit_time_ms < stored.commit_time_ms)
        changes.push_back({pending_key(group, partition, other)});
    }
  }
  return changes;
}

// A write in progress may fail, so a key is written again if any of its values is beyond the end.
// The partition's other changes in progress go with it, or a failed write would take effect in part.
Store::Changes GroupOffsets::rewind(const std::string& group, const RewindOffsets& request) const {
  const TopicPartition& partition = request.partition;
  const auto is_lost = [&](const std::optional<StoredOffset>& value) {
    return value && value->is_lost_in(request);
  };
  std::map<std::string, std::optional<StoredOffset>> latest;
  const auto add = [&](const GroupKey& key, const std::optional<StoredOffset>& value) {
    if (is_lost(value)) latest[key.encode()] = value;
  };
  if (const auto found = committed_.find(partition); found != committed_.end())
    add({GroupKey::Kind::offset, group, partition}, found->second);
  for (const auto& [producer_id, offsets] : pending_) {
    if (const auto found = offsets.find(partition); found != offsets.end())
      add({GroupKey::Kind::pending_offset, group, partition, producer_id}, found->second);
  }
  for (const Write& write : writes_)
    for (const auto& [key, value] : write.offsets)
      if (key.partition == partition) add(key, value);
  // Repeating the current value undoes a failed commit that has reached the disk.
  if (const auto failed = failed_.find({partition, request.topic_id});
      failed != failed_.end() && failed->second > request.end) {
    const auto found = committed_.find(partition);
    latest.emplace(GroupKey{GroupKey::Kind::offset, group, partition}.encode(),
                   found != committed_.end() ? std::optional(found->second) : std::nullopt);
  }
  if (latest.empty()) return {};
  for (const Write& write : writes_)
    for (const auto& [key, value] : write.offsets)
      if (key.partition == partition) latest[key.encode()] = value;

  Store::Changes changes;
  for (auto& [key, value] : latest) {
    if (value && is_lost(value)) {
      value->offset = request.end;
      value->leader_epoch = -1;
      value->beyond_end = false;
    }
    changes.push_back({key, value ? std::optional(value->encode()) : std::nullopt});
  }
  return changes;
}

Store::Changes GroupOffsets::erase(const std::string& group, const Filter& filter) const {
  Store::Changes changes;
  for (const auto& [partition, stored] : committed_) {
    if (filter(partition, stored))
      changes.push_back({GroupKey{GroupKey::Kind::offset, group, partition}.encode()});
  }
  return changes;
}

// Pending offsets stay until their transaction ends; apply() is then called without a value.
Store::Changes GroupOffsets::drop_topic(const std::string& group, const Uuid& topic_id) {
  Store::Changes changes =
      erase(group, [&](const auto&, const auto& stored) { return stored.topic_id == topic_id; });
  for (auto next = committed_.begin(); next != committed_.end();)
    if (const auto one = next++; one->second.topic_id == topic_id) remove(committed_, one);
  return changes;
}

}  // namespace varve::inline v0::stream
