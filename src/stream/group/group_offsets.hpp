// GroupOffsets: the committed offsets of one group, and their entries in the groups' table. No I/O.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "stream/api/groups.hpp"
#include "stream/table/store.hpp"

namespace varve::inline v0::stream {

struct VARVE_EXPORT GroupKey {
  enum class Kind : std::int8_t {
    membership = 'g',
    packed_offsets = 'i',
    member = 'm',
    offset = 'o',
    pending_offset = 'p'
  };

  Kind kind = Kind::membership;
  std::string group{};
  TopicPartition partition{};     // of an offset
  std::int64_t producer_id = -1;  // of an offset in an open transaction
  std::string member_id{};        // of a member of a consumer group

  bool is_offset() const { return kind == Kind::offset || kind == Kind::pending_offset; }
  std::string encode() const;
  static std::optional<GroupKey> decode(std::string_view key);
  // Of the group's keys of Kind::offset.
  static std::string offsets_prefix(const std::string& group);
};

inline std::string membership_key(const std::string& group) {
  return GroupKey{GroupKey::Kind::membership, group}.encode();
}
inline std::string packed_key(const std::string& group) {
  return GroupKey{GroupKey::Kind::packed_offsets, group}.encode();
}

struct VARVE_EXPORT StoredOffset {
  Uuid topic_id{};  // a topic that is created again under its name starts without offsets
  std::int64_t offset = -1;
  std::int32_t leader_epoch = -1;
  std::int64_t commit_time_ms = 0;
  std::string metadata{};
  // A value with either of these has version 2.
  std::int64_t expire_time_ms = -1;  // if the commit had its own retention time
  bool beyond_end = false;           // it was beyond the log's end when it was committed

  // Whether a rewind of its partition moves it.
  bool is_lost_in(const RewindOffsets& request) const {
    return topic_id == request.topic_id && offset > request.end &&
           (!beyond_end || request.loss == RewindOffsets::Loss::certain);
  }
  std::string encode() const;
  static std::optional<StoredOffset> decode(std::string_view value);
};

// Changes take effect through apply(), once they are on disk. Of two commits for a partition the
// later one wins, so a commit that takes effect deletes the earlier ones in open transactions.
class VARVE_EXPORT GroupOffsets {
 public:
  using Filter = std::function<bool(const TopicPartition&, const StoredOffset&)>;

  using Change = std::pair<GroupKey, std::optional<StoredOffset>>;  // nullopt deletes

  void apply(const GroupKey& key, std::optional<StoredOffset> value);

  // Writes end in the order in which they began. end_write() returns the changes to apply.
  void begin_write(const Store::Changes& changes);
  std::vector<Change> end_write(bool has_succeeded);
  bool is_writing() const { return !writes_.empty(); }
  // Whether a restart may find an offset whose write has failed. Any later write prevents that.
  bool has_failed_write() const { return !failed_.empty(); }

  bool empty() const { return committed_.empty() && pending_.empty(); }
  const std::map<TopicPartition, StoredOffset>& committed() const { return committed_; }
  bool has_pending() const { return !pending_.empty(); }
  bool has_pending(const TopicPartition& partition) const;
  FetchOffsetsResult fetch(const FetchOffsets& request) const;

  // Estimates that include the table's copies.
  std::uint64_t memory_bytes(const std::string& group) const {
    return bytes_ + count_ * group.size();
  }
  // What a commit adds for good. Replacing an offset that has little metadata adds nothing.
  std::uint64_t growth(const CommitOffsets& request) const;

  // Adds the changes for one offset of a commit.
  void commit(const GroupKey& key, StoredOffset value, Store::Changes& changes) const;
  // False while a write may change the result of complete().
  bool can_complete(std::int64_t producer_id) const;
  // The changes that end a producer's transaction.
  Store::Changes complete(const std::string& group, std::int64_t producer_id, bool commit) const;
  // The changes that delete the committed offsets that `filter` selects.
  Store::Changes erase(const std::string& group, const Filter& filter) const;
  // The changes that leave no offset beyond the request's end, also after the writes in progress
  // and a restart.
  Store::Changes rewind(const std::string& group, const RewindOffsets& request) const;
  // Deletes a topic's offsets at once, and returns the changes that make that durable.
  Store::Changes drop_topic(const std::string& group, const Uuid& topic_id);

 private:
  using Offsets = std::map<TopicPartition, StoredOffset>;

  struct Write {
    std::vector<Change> offsets{};
    bool is_barrier = false;
  };

  void remove(Offsets& offsets, Offsets::iterator offset);

  Offsets committed_;
  std::map<std::int64_t, Offsets> pending_;  // by producer id
  std::list<Write> writes_;
  // By partition and topic id: the greatest offset of the failed writes since the last success.
  std::map<std::pair<TopicPartition, Uuid>, std::int64_t> failed_;
  std::uint64_t count_ = 0;
  std::uint64_t bytes_ = 0;
};

}  // namespace varve::inline v0::stream
