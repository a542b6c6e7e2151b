// GroupCoordinator: all groups of a broker, with their timers and their table.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "stream/api/partitions.hpp"
#include "stream/api/transactions.hpp"
#include "stream/base/context.hpp"
#include "stream/base/id_budget.hpp"
#include "stream/group/any_group.hpp"
#include "stream/group/group_offsets.hpp"
#include "stream/group/offsets_topic.hpp"
#include "stream/group/packed_offsets.hpp"
#include "stream/table/store.hpp"

namespace varve::inline v0::stream {

// Any thread; no member but load() blocks. Offsets are on disk before they are acknowledged or
// visible. A classic membership is stored in the background, and that of a consumer group before
// its members hear of it. On a single node, groups of both types still form on a full disk.
class GroupCoordinator {
 public:
  // Called under the coordinator's lock.
  struct Ports {
    FindTopicId topic_id;
    // Errc::none if the transaction is ongoing and includes the group.
    std::function<Errc(const TransactionRef&, const std::string& group)> check_transaction;
    // Whether the producer has a transaction whose end will reach the group.
    std::function<bool(std::int64_t producer_id, const std::string& group)> in_transaction;
    // Native consumers may run on other nodes, so they outlive the coordinator.
    bool is_replicated = false;
    // Optional. The end offset of a partition, if it is known without waiting.
    std::function<std::optional<std::int64_t>(const TopicPartition&)> log_end{};
    // Optional. Whether a share group has this name.
    std::function<bool(const std::string& group)> is_share_group{};
    // Optional. Whether every node that may read the table knows packed offsets.
    std::function<bool()> may_pack{};
    // Optional. The start offset of a partition. It is called without the lock.
    std::function<void(const TopicPartition&, Done<OffsetResult>)> find_start{};
  };

  GroupCoordinator(Context& context, Store& table, std::shared_ptr<IdBudget> budget, Ports ports)
      : context_(context), table_(table), budget_(std::move(budget)), ports_(std::move(ports)) {}

  Result<void> load();
  void close();  // the store refuses requests by now

  void handle(JoinGroup request, Done<JoinResult> done);
  void handle(SyncGroup request, Done<SyncResult> done);
  Errc handle(const Heartbeat& request);
  ItemErrors handle(const LeaveGroup& request);
  Listing<GroupDescription> handle(const ListGroupPage& request) const;
  GroupDescription handle(const DescribeGroup& request) const;
  void handle(const DeleteGroup& request, Done<Errc> done);
  void handle(CommitOffsets request, Done<ItemErrors> done);
  void handle(FetchOffsets request, Done<FetchOffsetsResult> done);
  void handle(const DeleteOffsets& request, Done<ItemErrors> done);
  void handle(const RewindOffsets& request, Done<Errc> done);
  void handle(ConsumerHeartbeat request, Done<ConsumerHeartbeatResult> done);
  ConsumerGroupDescription handle(const DescribeConsumerGroup& request) const;

  std::size_t size() const;
  bool contains(std::string_view group) const;
  void complete_transaction(const std::string& group, std::int64_t producer_id, bool commit,
                            Done<Status> done);

  // The members of the groups concerned are evicted before this returns.
  void rewind(const RewindOffsets& request, Done<Status> done);

  // Appends all offsets and memberships to `topic`, and from then on their changes.
  void publish_to(OffsetsTopic& topic);

  void drop_topic(const Uuid& topic_id);
  // Also packs unused groups, and near the limit evicts those whose records are all deleted.
  void expire();
  // Near the limit, packs unused groups. It is cheap enough to precede every request.
  void make_room();
  // Erases the groups that have neither members nor offsets, and returns their number.
  std::size_t evict();

 private:
  struct Entry {
    AnyGroup group;
    IdBudget::Charge charge;
    GroupOffsets offsets{};
    std::size_t membership_writes = 0;       // in progress
    std::set<std::string> failed_members{};  // whose entries a commit or expire() writes again
    std::optional<KeyValue> failed_group{};  // which the next commit of offsets writes again
    std::optional<Executor::Timer> timer{};
    std::uint64_t member_bytes = 0;
    std::size_t uncounted_changes = 0;  // since `member_bytes` was exact
    std::uint64_t reserved_bytes = 0;   // for the commits in progress
    std::int64_t committed_ms = 0;      // the latest commit
    bool has_packed_entry = false;      // the table may have one

    bool has_unstored_membership() const { return failed_group || !failed_members.empty(); }
    std::int64_t used_ms() const { return std::max(committed_ms, group.changed_ms()); }
    void apply(const GroupKey& key, std::optional<StoredOffset> value) {
      if (value) committed_ms = std::max(committed_ms, value->commit_time_ms);
      offsets.apply(key, std::move(value));
    }
  };
  using Entries = std::map<std::string, Entry, std::less<>>;
  using Iterator = Entries::iterator;

  // A group without members whose offsets are only in the table. See group_packing.cpp.
  struct Packed {
    IdBudget::Charge charge;
    std::string protocol_type{};
    std::int32_t generation = 0;
    GroupType type = GroupType::classic;
    bool is_deleting = false;
    std::int64_t changed_ms = 0;
    std::int64_t used_ms = 0;
    std::int64_t first_commit_ms = INT64_MAX;  // among the offsets without an expiry time
    std::int64_t first_expiry_ms = INT64_MAX;
  };
  using PackedGroups = std::map<std::string, Packed, std::less<>>;
  using PackedIterator = PackedGroups::iterator;
  static constexpr std::size_t unpacked_at_once_max = 100;

  using PartitionKey = std::pair<Uuid, std::int32_t>;
  struct Position {
    std::string topic;
    std::int64_t offset;
  };
  using Positions = std::map<PartitionKey, Position>;

  // These require the lock.
  Errc check_name(std::string_view group) const;
  bool is_share_group(const std::string& group) const;
  Entry new_entry(const std::string& group) const;
  Iterator add(const std::string& group);
  bool load_entry(const KeyValue& stored, Deferred& after);
  Status admit(Iterator& entry, const std::string& group, std::uint64_t size, Deferred& after);
  Status admit_member(Iterator& entry, const MemberRef& who, std::uint64_t size, Deferred& after);
  static void recount_members(Iterator entry);
  static void update_charge(Iterator entry);
  void changed(Iterator entry, Deferred& after);
  void store_membership(Iterator entry, Store::Changes changes, Deferred& after);
  Done<Status> require_stored_membership(Iterator entry, Done<Status> done, Deferred& after);
  template <class Reply>
  void reply_when_stored(Iterator entry, Reply reply, Reply failure, Done<Reply> done,
                         Deferred& after);
  void write(Iterator entry, Store::Changes changes, Done<Status> done, Deferred& after,
             std::uint64_t growth = 0);
  void submit(Iterator entry, Store::Changes changes, Done<Status> done, Deferred& after,
              std::uint64_t growth);
  bool erase(Iterator entry, Deferred& after);
  GroupDescription describe(const Entries::value_type& entry, bool with_members) const;
  std::int64_t idle_since(std::int64_t used_ms) const;
  Store::Changes expired_offsets(Iterator entry) const;
  Done<Status> report_expiry(const std::string& group, std::size_t count);
  void expire_packed(Deferred& after);
  void find_starts(Deferred& after);
  bool apply_offset(Entry& entry, const GroupKey& key, std::optional<StoredOffset> value);
  void publish_offset(const GroupKey& key, const StoredOffset* value);  // null: it was deleted
  void publish_group(const std::string& name, const AnyGroup* group);
  // Of the packed offsets of one topic, or of all.
  void publish_deletion(const std::string& group, std::string_view packed,
                        const std::optional<Uuid>& topic_id = {});
  StoredOffset to_stored(const CommitOffsets& request, const CommittedOffset& offset,
                         const Uuid& topic_id) const;

  // These do too.
  static bool is_packable(const Entries::value_type& entry);
  void pack_unused(Deferred& after);
  void pack(Iterator entry, Deferred& after);
  bool shrink(Iterator entry);
  bool add_packed(const std::string& name, const AnyGroup& group, std::string_view offsets);
  bool load_packed(const Store::Changes& all);
  bool read_membership(const std::string& name, AnyGroup& into, std::uint64_t random) const;
  void visit_packed(const std::string& name, const OffsetVisitor& visit) const;
  Entry read_packed(const std::string& name, std::uint64_t random) const;
  const Entry* peek(const std::string& name, std::optional<Entry>& buffer) const;
  void unpack(PackedIterator packed);
  Errc prepare_change(const std::string& group);
  std::optional<std::string> unpack_beyond(const RewindOffsets& request, const std::string& from);
  GroupDescription describe(const PackedGroups::value_type& packed) const;
  void delete_packed(PackedIterator packed, Done<Status> done, Deferred& after);
  Store::Changes delete_single_offsets(const std::string& group) const;
  static void cover_packed_offsets(const std::string& group, Store::Changes& changes);

  // These take the lock.
  void rewind_from(const RewindOffsets& request, const std::optional<std::string>& from,
                   Done<Status> done);
  void evict_overtaken(const Positions& starts);
  // Runs `task` without the lock, when the group's writes so far are applied.
  void after_writes(const std::string& group, Task task);

  Context& context_;
  Store& table_;
  const std::shared_ptr<IdBudget> budget_;
  const Ports ports_;

  mutable std::mutex mutex_;
  Entries entries_;
  PackedGroups packed_;  // no name is in both
  // For each existing partition that a packed group has had an offset in: the greatest one that
  // was within the log when it was committed.
  Positions greatest_packed_;
  bool has_dropped_topic_ = false;  // so a packed group may have no offset left
  Clock::time_point next_packing_{};
  OffsetsTopic* published_ = nullptr;
  // New groups begin here, so that a member of an evicted one does not meet its epoch again.
  std::int32_t evicted_generation_ = 0;
};

}  // namespace varve::inline v0::stream
