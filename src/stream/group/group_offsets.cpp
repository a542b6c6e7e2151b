#include "stream/group/group_offsets.hpp"

#include <algorithm>

#include "stream/format/wire.hpp"

namespace varve::inline v0::stream {

std::string GroupKey::encode() const {
  WireWriter out;
  out.i8(static_cast<std::int8_t>(kind)).string(group);
  if (kind != Kind::membership) out.string(partition.topic).i32(partition.partition);
  if (kind == Kind::pending_offset) out.i64(producer_id);
  return out.take();
}

std::optional<GroupKey> GroupKey::decode(std::string_view encoded) {
  WireReader in(encoded);
  GroupKey key{static_cast<Kind>(in.i8()), in.string()};
  if (key.kind == Kind::offset || key.kind == Kind::pending_offset)
    key.partition = {in.string(), in.i32()};
  else if (key.kind != Kind::membership)
    in.fail();
  if (key.kind == Kind::pending_offset) key.producer_id = in.i64();
  if (!in.done()) return std::nullopt;
  return key;
}

std::string StoredOffset::encode() const {
  WireWriter out = WireWriter::versioned();
  return out.uuid(topic_id)
      .i64(offset)
      .i32(leader_epoch)
      .i64(commit_time_ms)
      .string(metadata)
      .take();
}

std::optional<StoredOffset> StoredOffset::decode(std::string_view value) {
  WireReader in = WireReader::versioned(value);
  StoredOffset stored{in.uuid(), in.i64(), in.i32(), in.i64(), in.string()};
  if (!in.done()) return std::nullopt;
  return stored;
}

void GroupOffsets::apply(const GroupKey& key, std::optional<StoredOffset> value) {
  const bool pending = key.kind == GroupKey::Kind::pending_offset;
  Offsets& offsets = pending ? pending_[key.producer_id] : committed_;
  if (value)
    offsets[key.partition] = *std::move(value);
  else
    offsets.erase(key.partition);
  if (pending && offsets.empty()) pending_.erase(key.producer_id);
}

bool GroupOffsets::has_pending(const TopicPartition& partition) const {
  return std::any_of(pending_.begin(), pending_.end(),
                     [&](const auto& producer) { return producer.second.contains(partition); });
}

FetchOffsetsResult GroupOffsets::fetch(const FetchOffsetsRequest& request) const {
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

Store::Changes GroupOffsets::complete(const std::string& group, std::int64_t producer_id,
                                      bool commit) const {
  Store::Changes changes;
  const auto found = pending_.find(producer_id);
  if (found == pending_.end()) return changes;
  for (const auto& [partition, stored] : found->second) {
    changes.push_back(
        {GroupKey{GroupKey::Kind::pending_offset, group, partition, producer_id}.encode()});
    if (commit)
      changes.push_back(
          {GroupKey{GroupKey::Kind::offset, group, partition}.encode(), stored.encode()});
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
  std::erase_if(committed_, [&](const auto& item) { return item.second.topic_id == topic_id; });
  return changes;
}

}  // namespace varve::inline v0::stream
