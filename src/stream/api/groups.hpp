// Requests of Kafka's classic group protocol. Metadata and assignments are opaque bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "stream/api/request.hpp"

namespace varve::inline v0::stream {

enum class GroupState : std::uint8_t {
  empty,
  preparing_rebalance,
  completing_rebalance,
  stable,
  dead  // no such group
};

// Kafka's name: "Empty", "PreparingRebalance", ...
VARVE_EXPORT std::string_view to_text(GroupState state) noexcept;

// A consumer group is one of consumer_groups.hpp. It prepares a rebalance until its assignment is
// computed, and completes it until all members have theirs.
enum class GroupType : std::uint8_t { classic, consumer, share };

// With Kafka's names for those two states of a consumer group: "Assigning" and "Reconciling".
VARVE_EXPORT std::string_view to_text(GroupState state, GroupType type) noexcept;

inline Subject offsets_subject(const std::string& group, std::vector<TopicPartition> of = {}) {
  return {{}, "offsets/" + group, std::move(of)};
}

// Who sends a request. The defaults mean a client that is not a member.
struct MemberRef {
  std::string group{};
  std::int32_t generation = -1;
  std::string member_id{};
  std::optional<std::string> instance_id{};  // of a static member

  Subject subject() const {
    return {{}, "member/" + group + "/" + instance_id.value_or(member_id)};
  }
  void fields(auto& io) { io(group, generation, member_id, instance_id); }
};

struct GroupProtocol {
  std::string name{};
  std::string metadata{};

  friend bool operator==(const GroupProtocol&, const GroupProtocol&) = default;
  void fields(auto& io) { io(name, metadata); }
};

struct JoinedMember {
  std::string member_id{};
  std::optional<std::string> instance_id{};
  std::string metadata{};

  void fields(auto& io) { io(member_id, instance_id, metadata); }
};

struct JoinResult {
  Errc error = Errc::none;
  std::int32_t generation = -1;
  std::string protocol_type{};  // both empty after an error
  std::string protocol{};
  std::string leader{};
  std::string member_id{};
  bool skip_assignment = false;
  std::vector<JoinedMember> members{};  // for the leader only

  void fields(auto& io) {
    io(error, generation, protocol_type, protocol, leader, member_id, skip_assignment, members);
  }
};

struct JoinGroup {
  using Reply = JoinResult;
  static constexpr RequestTraits traits{.kind = 8, .patience = Patience::rebalance};
  MemberRef member{};  // the generation is ignored
  std::string client_id{};
  std::string client_host{};
  Millis session_timeout{0};
  Millis rebalance_timeout{0};
  std::string protocol_type{};
  std::vector<GroupProtocol> protocols{};
  bool require_member_id = false;    // JoinGroup v4+: a new member gets Errc::member_id_required
  bool can_skip_assignment = false;  // JoinGroup v9+
  bool in_process = false;           // the member cannot outlive the broker

  Reply failed(const Status& why) const {
    return {.error = why.code, .member_id = member.member_id};
  }
  std::optional<Subject> subject() const { return member.subject(); }
  void fields(auto& io) {
    io(member, client_id, client_host, session_timeout, rebalance_timeout, protocol_type, protocols,
       require_member_id, can_skip_assignment, in_process);
  }
};

struct MemberAssignment {
  std::string member_id{};
  std::string assignment{};

  void fields(auto& io) { io(member_id, assignment); }
};

struct SyncResult {
  Errc error = Errc::none;
  std::string protocol_type{};
  std::string protocol{};
  std::string assignment{};

  void fields(auto& io) { io(error, protocol_type, protocol, assignment); }
};

struct SyncGroup {
  using Reply = SyncResult;
  static constexpr RequestTraits traits{
      .kind = 9, .patience = Patience::rebalance, .hides_loading = true};
  MemberRef member{};
  std::optional<std::string> protocol_type{};
  std::optional<std::string> protocol{};
  std::vector<MemberAssignment> assignments{};

  static Reply failed(const Status& why) { return {why.code}; }
  std::optional<Subject> subject() const { return member.subject(); }
  void fields(auto& io) { io(member, protocol_type, protocol, assignments); }
};

struct Heartbeat {
  using Reply = Errc;
  static constexpr RequestTraits traits{.kind = 10, .hides_loading = true, .may_repeat = true};
  MemberRef member{};

  static Reply failed(const Status& why) { return why.code; }
  void fields(auto& io) { io(member); }
};

struct LeavingMember {
  std::string member_id{};  // may be empty if there is an instance id
  std::optional<std::string> instance_id{};

  void fields(auto& io) { io(member_id, instance_id); }
};

struct LeaveGroup {
  using Reply = ItemErrors;
  static constexpr RequestTraits traits{.kind = 11};
  std::string group{};
  std::vector<LeavingMember> members{};

  Reply failed(const Status& why) const { return Reply::all(why.code, members.size()); }
  std::optional<Subject> subject() const {
    if (members.empty()) return {};
    return MemberRef{group, -1, members[0].member_id, members[0].instance_id}.subject();
  }
  void fields(auto& io) { io(group, members); }
};

struct MemberDescription {
  std::string member_id{};
  std::optional<std::string> instance_id{};
  std::string client_id{};
  std::string client_host{};
  std::string metadata{};  // both empty while a classic group is not stable
  std::string assignment{};

  void fields(auto& io) {
    io(member_id, instance_id, client_id, client_host, metadata, assignment);
  }
};

struct GroupDescription {
  std::string group{};
  Errc error = Errc::none;
  GroupState state = GroupState::dead;
  std::string protocol_type{};
  std::string protocol{};
  std::int32_t generation = 0;
  std::vector<MemberDescription> members{};  // empty in ListGroups
  GroupType type = GroupType::classic;       // it is not sent between nodes
  // Since it last had a member or committed; -1 if that is not known, as for a share group.
  std::int64_t idle_ms = -1;

  void fields(auto& io) {
    io(group, error, state, protocol_type, protocol, generation, members);
    io.since(protocol_level_idle_groups, idle_ms);
  }
};

// Ordered by name.
struct ListGroups {
  using Reply = Listing<GroupDescription>;
  static constexpr RequestTraits traits{
      .kind = 12, .patience = Patience::report, .may_repeat = true};

  static Reply failed(const Status& why) { return {why.code}; }
  static void fields(auto& /*io*/) {}
};

// The first `size` groups whose names are not less than `from`; fewer only at the end.
struct ListGroupPage {
  using Reply = Listing<GroupDescription>;
  static constexpr RequestTraits traits{
      .kind = 75, .patience = Patience::report, .may_repeat = true};
  static constexpr std::size_t size = 500;
  std::string from{};

  static ListGroupPage after(const std::string& group) { return {group + '\0'}; }
  static Reply failed(const Status& why) { return {why.code}; }
  void fields(auto& io) { io(from); }
};

// Explains Errc::policy_violation in the replies that have no message.
inline constexpr const char* group_limit_advice =
    "the broker is at groups.groups_max or groups.memory_bytes; delete unused groups with 'varve "
    "group delete --regex PATTERN --idle DURATION', or raise the setting that its log names";

struct DescribeGroup {
  using Reply = GroupDescription;
  static constexpr RequestTraits traits{
      .kind = 13, .patience = Patience::report, .may_repeat = true};
  std::string group{};

  Reply failed(const Status& why) const { return {group, why.code}; }
  void fields(auto& io) { io(group); }
};

struct DeleteGroup {
  using Reply = Errc;
  static constexpr RequestTraits traits{.kind = 14};
  std::string group{};

  static Reply failed(const Status& why) { return why.code; }
  std::optional<Subject> subject() const { return offsets_subject(group); }
  void fields(auto& io) { io(group); }
};

struct CommittedOffset {
  TopicPartition partition{};
  std::int64_t offset = -1;
  std::int32_t leader_epoch = -1;
  std::string metadata{};
  Errc error = Errc::none;  // in results only

  void fields(auto& io) { io(partition, offset, leader_epoch, metadata, error); }
};

struct CommitOffsets {
  using Reply = ItemErrors;
  static constexpr RequestTraits traits{.kind = 15};
  MemberRef member{};
  std::vector<CommittedOffset> offsets{};
  // Both set for TxnOffsetCommit, after AddOffsetsToTransaction.
  std::string transactional_id{};
  ProducerId producer{};
  SentAfter sent_after{};  // too early: late_request
  // Replaces GroupLimits::offset_retention, and counts from now. It is not sent between nodes.
  std::optional<Millis> retention{};

  Reply failed(const Status& why) const { return Reply::all(why.code, offsets.size()); }
  std::optional<Subject> subject() const {
    Subject changed = offsets_subject(member.group);
    for (const CommittedOffset& one : offsets) changed.partitions.push_back(one.partition);
    return changed;
  }
  void fields(auto& io) { io(member, offsets, transactional_id, producer); }
};

struct DeleteOffsets {
  using Reply = ItemErrors;
  static constexpr RequestTraits traits{.kind = 17};
  std::string group{};
  std::vector<TopicPartition> partitions{};

  Reply failed(const Status& why) const { return Reply::all(why.code, partitions.size()); }
  std::optional<Subject> subject() const { return offsets_subject(group, partitions); }
  void fields(auto& io) { io(group, partitions); }
};

// Moves the offsets that groups have committed beyond the end of a log back to that end. A
// partition that may have lost records sends it before it appends any.
struct RewindOffsets {
  using Reply = Errc;
  static constexpr RequestTraits traits{.kind = 26, .needs_barrier = true};
  enum class Loss : std::uint8_t {
    none,      // unless the coordinator has not heard of the latest forced recovery
    possible,  // there is no other copy to compare with
    certain,
  };

  TopicPartition partition{};
  Uuid topic_id{};
  std::int64_t end = 0;
  Loss loss = Loss::possible;
  std::uint32_t recoveries = 0;  // how often the partition has been recovered by force

  static Reply failed(const Status& why) { return why.code; }
  std::optional<Subject> subject() const {
    return Subject{{}, partition_subject("rewind", 0, partition).name};
  }
  void fields(auto& io) { io(partition, topic_id, end, loss, recoveries); }
};

struct FetchOffsetsResult {
  Errc error = Errc::none;
  std::vector<CommittedOffset> offsets{};  // in the order of the request, or sorted

  void fields(auto& io) { io(error, offsets); }
};

struct FetchOffsets {
  using Reply = FetchOffsetsResult;
  static constexpr RequestTraits traits{.kind = 16, .needs_barrier = true, .may_repeat = true};
  std::string group{};
  std::optional<std::vector<TopicPartition>> partitions{};  // nullopt: all that have an offset
  bool require_stable = false;
  Patience patience = Patience::usual;  // it is not sent between nodes
  // A consumer group checks these if they are set. They are not sent between nodes.
  std::string member_id{};
  std::int32_t member_epoch = -1;

  Reply failed(const Status& why) const {
    Reply reply{why.code};
    for (const TopicPartition& one : partitions.value_or(std::vector<TopicPartition>()))
      reply.offsets.push_back({.partition = one, .error = why.code});
    return reply;
  }
  void fields(auto& io) { io(group, partitions, require_stable); }
};

// The "consumer" protocol type's encodings. Malformed bytes give nullopt.
VARVE_EXPORT std::optional<std::vector<std::string>> decode_subscription(std::string_view metadata);
VARVE_EXPORT std::optional<std::vector<TopicPartition>> decode_assignment(std::string_view bytes);
VARVE_EXPORT std::string encode_subscription(const std::vector<std::string>& topics);
VARVE_EXPORT std::string encode_assignment(std::vector<TopicPartition> partitions);

}  // namespace varve::inline v0::stream
