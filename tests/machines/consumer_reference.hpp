// The reference for the membership of a group under the consumer protocol: what each member was
// last told. It does not predict assignments, of which many are right.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "machines/classic_reference.hpp"
#include "stream/api/consumer_groups.hpp"

namespace varve::test::machines {

// Of the model's only topic.
inline std::set<std::int32_t> partitions_in(const stream::ConsumerTopics& topics) {
  if (topics.empty()) return {};
  return {topics[0].partitions.begin(), topics[0].partitions.end()};
}

class ConsumerReference {
 public:
  explicit ConsumerReference(ModelRun& run) : run_(run) {}

  bool is_current(const stream::MemberRef& who) const {
    const auto found = members_.find(who.member_id);
    return found != members_.end() && found->second.epoch == who.generation && who.generation > 0;
  }

  void on_reply(const stream::ConsumerHeartbeat& request,
                const stream::ConsumerHeartbeatResult& result) {
    const stream::MemberRef& who = request.member;
    if (is_unsure_) return;
    if (!result.status.ok())
      return void(run_.expect(!is_current(who), "a member's epoch is accepted"));
    const bool joins = who.generation == stream::ConsumerHeartbeat::joining;
    run_.expect(joins || members_.contains(who.member_id), "only a join makes a member");
    if (joins) {
      const auto replaced = std::erase_if(members_, [&](const auto& one) {
        return who.instance_id && one.second.instance == who.instance_id &&
               one.first != who.member_id;
      });
      run_.reach("static consumer returns", replaced != 0);
    }
    Member& member = members_[who.member_id];
    run_.reach("lost epoch is repeated", who.generation > 0 && who.generation != member.epoch);
    run_.expect(who.generation < 0 || result.epoch >= member.epoch, "a member's epoch never falls");
    const auto owned = request.owned ? partitions_in(*request.owned) : member.assigned;
    member.instance = who.instance_id;
    member.epoch = result.epoch;
    member.heard_ms = run_.now_ms();
    if (result.assignment) member.assigned = partitions_in(*result.assignment);
    if (!std::ranges::includes(member.assigned, owned))
      member.revoking_since_ms = member.revoking_since_ms.value_or(run_.now_ms());
    else if (request.owned)
      member.revoking_since_ms.reset();
    if (who.generation == stream::ConsumerHeartbeat::leaving) members_.erase(who.member_id);
  }

  // The next compare() takes the coordinator's members.
  void doubt() { is_unsure_ = true; }

  void restart() {
    run_.reach("consumers outlast a restart", !is_unsure_ && !members_.empty());
    for (auto& [id, member] : members_) member.heard_ms = run_.now_ms();
  }

  void compare(const stream::ConsumerGroupDescription& found) {
    std::map<std::string, Member> actual;
    std::set<std::int32_t> assigned;
    for (const stream::ConsumerDescription& one : found.members) {
      actual[one.member_id] = {one.instance_id, one.epoch, partitions_in(one.assignment),
                               run_.now_ms(), run_.now_ms()};
      for (const std::int32_t partition : partitions_in(one.assignment))
        run_.expect(assigned.insert(partition).second, "a partition is assigned to one member");
    }
    if (std::exchange(is_unsure_, false)) members_ = actual;
    std::erase_if(members_, [&](const auto& one) {
      const auto& [id, member] = one;
      const bool is_silent = member.heard_ms + session_ms <= run_.now_ms();
      const bool is_slow = member.revoking_since_ms && !actual.contains(id) &&
                           *member.revoking_since_ms + rebalance_ms <= run_.now_ms();
      if (is_silent || is_slow)
        run_.reach(is_silent ? "consumer session ends" : "revocation takes too long");
      return is_silent || is_slow;
    });
    run_.expect_same(text_of(actual), text_of(members_), "consumer group");
  }

 private:
  struct Member {
    std::optional<std::string> instance{};
    std::int32_t epoch = 0;
    std::set<std::int32_t> assigned{};
    std::int64_t heard_ms = 0;
    std::optional<std::int64_t> revoking_since_ms{};
  };

  static std::string text_of(const std::map<std::string, Member>& members) {
    std::string text;
    for (const auto& [id, member] : members) {
      text += fmt::format("[{} {} in {}:", id, member.instance.value_or(""), member.epoch);
      for (const std::int32_t partition : member.assigned) text += " " + std::to_string(partition);
      text += "]";
    }
    return text;
  }

  ModelRun& run_;
  std::map<std::string, Member> members_;
  bool is_unsure_ = false;
};

}  // namespace varve::test::machines
