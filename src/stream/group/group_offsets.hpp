// GroupOffsets: the committed offsets of one group, and their entries in the groups' table. No I/O.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "stream/api/groups.hpp"
#include "stream/base/store.hpp"

namespace varve::inline v0::stream {

struct GroupKey {
  enum class Kind : std::int8_t { membership = 'g', offset = 'o', pending_offset = 'p' };

  Kind kind = Kind::membership;
  std::string group{};
  TopicPartition partition{};     // of an offset
  std::int64_t producer_id = -1;  // of an offset in an open transaction

  std::string encode() const;
  static std::optional<GroupKey> decode(std::string_view key);
};

struct StoredOffset {
  Uuid topic_id{};  // a topic that is created again under its name starts without offsets
  std::int64_t offset = -1;
  std::int32_t leader_epoch = -1;
  std::int64_t commit_time_ms = 0;
  std::string metadata{};

  std::string encode() const;
  static std::optional<StoredOffset> decode(std::string_view value);
};

// Changes take effect through apply(), once they are on disk.
class GroupOffsets {
 public:
  using Filter = std::function<bool(const TopicPartition&, const StoredOffset&)>;

  // Nullopt deletes.
  void apply(const GroupKey& key, std::optional<StoredOffset> value);

  bool empty() const { return committed_.empty() && pending_.empty(); }
  bool has_pending() const { return !pending_.empty(); }
  bool has_pending(const TopicPartition& partition) const;
  FetchOffsetsResult fetch(const FetchOffsetsRequest& request) const;

  // The changes that end a producer's transaction.
  Store::Changes complete(const std::string& group, std::int64_t producer_id, bool commit) const;
  // The changes that delete the committed offsets that `filter` selects.
  Store::Changes erase(const std::string& group, const Filter& filter) const;
  // Deletes a topic's offsets at once, and returns the changes that make that durable.
  Store::Changes drop_topic(const std::string& group, const Uuid& topic_id);

 private:
  using Offsets = std::map<TopicPartition, StoredOffset>;

  Offsets committed_;
  std::map<std::int64_t, Offsets> pending_;  // by producer id
};

}  // namespace varve::inline v0::stream
