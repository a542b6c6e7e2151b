// Requests of Kafka's consumer group protocol (KIP-848), in which the coordinator assigns the
// partitions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "stream/api/groups.hpp"

namespace varve::inline v0::stream {

// Some partitions of one topic.
struct ConsumerTopic {
  Uuid id{};
  std::vector<std::int32_t> partitions{};
  std::string name{};  // ignored in requests

  void fields(auto& io) { io(id, partitions, name); }
};
using ConsumerTopics = std::vector<ConsumerTopic>;

// The sender matches a pattern, because only it knows which topics its client may see.
struct ConsumerPattern {
  std::string expression{};  // empty: none
  std::string viewer{};      // members with the same expression and viewer share their matches
  std::vector<std::string> matches{};

  void fields(auto& io) { io(expression, viewer, matches); }
};

struct ConsumerHeartbeatResult {
  Status status{};
  std::string member_id{};
  std::int32_t epoch = 0;
  Millis interval{0};                          // until the next heartbeat
  std::optional<ConsumerTopics> assignment{};  // nullopt: unchanged
  // If set, no other field is. Repeat the request with this expression and its current matches.
  std::optional<std::string> stale_pattern{};

  void fields(auto& io) { io(status, member_id, epoch, interval, assignment, stale_pattern); }
};

// Joins, stays in or leaves a group. An optional field that is unset has not changed.
struct ConsumerHeartbeat {
  using Reply = ConsumerHeartbeatResult;
  static constexpr RequestTraits traits{.kind = 30};
  static constexpr std::int32_t joining = 0;
  static constexpr std::int32_t leaving = -1;
  static constexpr std::int32_t away = -2;  // a static member keeps its partitions for its return

  // The generation is the member's epoch or one of the above. A join without an id gets one.
  MemberRef member{};
  std::optional<Millis> rebalance_timeout{};
  std::optional<std::vector<std::string>> topics{};
  std::optional<ConsumerTopics> owned{};
  std::optional<ConsumerPattern> pattern{};
  std::optional<std::string> assignor{};
  std::optional<std::string> rack{};
  std::string client_id{};
  std::string client_host{};
  // The group's own settings. Zero: those of GroupLimits.
  Millis session_timeout{0};
  Millis interval{0};

  static Reply failed(const Status& why) { return {why}; }
  std::optional<Subject> subject() const { return member.subject(); }
  void fields(auto& io) {
    io(member, rebalance_timeout, topics, owned, pattern, assignor, rack, client_id, client_host,
       session_timeout, interval);
  }
};

struct ConsumerDescription {
  std::string member_id{};
  std::optional<std::string> instance_id{};
  std::optional<std::string> rack{};
  std::int32_t epoch = 0;
  std::string client_id{};
  std::string client_host{};
  std::vector<std::string> topics{};
  std::string pattern{};
  ConsumerTopics assignment{};
  ConsumerTopics target{};
  bool is_classic = false;

  void fields(auto& io) {
    io(member_id, instance_id, rack, epoch, client_id, client_host, topics, pattern, assignment,
       target, is_classic);
  }
};

struct ConsumerGroupDescription {
  Status status{};  // Errc::group_id_not_found also for a group of another type
  GroupState state = GroupState::dead;
  std::int32_t epoch = 0;
  std::int32_t assignment_epoch = 0;
  std::string assignor{};
  std::vector<ConsumerDescription> members{};

  void fields(auto& io) { io(status, state, epoch, assignment_epoch, assignor, members); }
};

struct DescribeConsumerGroup {
  using Reply = ConsumerGroupDescription;
  static constexpr RequestTraits traits{
      .kind = 31, .patience = Patience::report, .may_repeat = true};
  std::string group{};

  static Reply failed(const Status& why) { return {why}; }
  void fields(auto& io) { io(group); }
};

}  // namespace varve::inline v0::stream
