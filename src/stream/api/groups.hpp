// Requests of Kafka's classic group protocol. Metadata and assignments are opaque bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "stream/api/common.hpp"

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

// Who sends a request. The defaults mean a client that is not a member.
struct MemberRef {
  std::string group{};
  std::int32_t generation = -1;
  std::string member_id{};
  std::optional<std::string> instance_id{};  // of a static member
};

struct GroupProtocol {
  std::string name{};
  std::string metadata{};

  friend bool operator==(const GroupProtocol&, const GroupProtocol&) = default;
};

struct JoinRequest {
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
};

struct JoinedMember {
  std::string member_id{};
  std::optional<std::string> instance_id{};
  std::string metadata{};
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
};

struct MemberAssignment {
  std::string member_id{};
  std::string assignment{};
};

struct SyncRequest {
  MemberRef member{};
  std::optional<std::string> protocol_type{};
  std::optional<std::string> protocol{};
  std::vector<MemberAssignment> assignments{};
};

struct SyncResult {
  Errc error = Errc::none;
  std::string protocol_type{};
  std::string protocol{};
  std::string assignment{};
};

struct LeavingMember {
  std::string member_id{};  // may be empty if there is an instance id
  std::optional<std::string> instance_id{};
};

// The result of a request about several items.
struct ItemErrors {
  Errc error = Errc::none;    // of the request as a whole; then every item has it too
  std::vector<Errc> items{};  // in the order of the request
};

struct MemberDescription {
  std::string member_id{};
  std::optional<std::string> instance_id{};
  std::string client_id{};
  std::string client_host{};
  std::string metadata{};  // both empty unless the group is stable
  std::string assignment{};
};

struct GroupDescription {
  std::string group{};
  Errc error = Errc::none;
  GroupState state = GroupState::dead;
  std::string protocol_type{};
  std::string protocol{};
  std::int32_t generation = 0;
  std::vector<MemberDescription> members{};  // empty in list_groups()
};

struct CommittedOffset {
  TopicPartition partition{};
  std::int64_t offset = -1;
  std::int32_t leader_epoch = -1;
  std::string metadata{};
  Errc error = Errc::none;  // in results only
};

struct CommitRequest {
  MemberRef member{};
  std::vector<CommittedOffset> offsets{};
  // Both set for TxnOffsetCommit, after add_offsets_to_transaction().
  std::string transactional_id{};
  ProducerId producer{};
  SentAfter sent_after{};  // too early: late_request
  // Replaces GroupLimits::offset_retention, and counts from now. It is not sent between nodes.
  std::optional<Millis> retention{};
};

// Moves the offsets that groups have committed beyond the end of a log back to that end. A
// partition that may have lost records sends it before it appends any.
struct RewindRequest {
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
};

struct FetchOffsetsRequest {
  std::string group{};
  std::optional<std::vector<TopicPartition>> partitions{};  // nullopt: all that have an offset
  bool require_stable = false;
};

struct FetchOffsetsResult {
  Errc error = Errc::none;
  std::vector<CommittedOffset> offsets{};  // in the order of the request, or sorted
};

struct PartitionLag {
  TopicPartition partition{};
  std::int64_t committed = -1;
  std::int64_t high_watermark = -1;  // -1: the partition is offline
  std::int64_t lag = 0;
};

// The "consumer" protocol type's encodings. Malformed bytes give nullopt.
VARVE_EXPORT std::optional<std::vector<std::string>> decode_subscription(std::string_view metadata);
VARVE_EXPORT std::optional<std::vector<TopicPartition>> decode_assignment(std::string_view bytes);
VARVE_EXPORT std::string encode_subscription(const std::vector<std::string>& topics);
VARVE_EXPORT std::string encode_assignment(std::vector<TopicPartition> partitions);

}  // namespace varve::inline v0::stream
