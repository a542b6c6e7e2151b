// The reference for the membership of a group under Kafka's classic protocol. It keeps no counts or
// indexes, and its replies are texts.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "machines/model_run.hpp"
#include "stream/api/groups.hpp"

namespace varve::test::machines {

inline constexpr std::int64_t session_ms = 6000;
inline constexpr std::int64_t rebalance_ms = 4000;
inline constexpr std::int64_t first_delay_ms = 500;

inline std::string reply_text(const stream::JoinResult& result) {
  if (result.error != stream::Errc::none) return std::string(to_text(result.error));
  std::string text = fmt::format("{} in {} by {} under {}", result.member_id, result.generation,
                                 result.protocol, result.leader);
  for (const stream::JoinedMember& member : result.members) text += " " + member.member_id;
  return text;
}

inline std::string reply_text(const stream::SyncResult& result) {
  return fmt::format("{} {}", to_text(result.error), result.assignment);
}

class ClassicReference {
  using Errc = stream::Errc;
  using enum stream::GroupState;

 public:
  // Generations jump after a restart, so the reference takes each new one from `new_generation`.
  ClassicReference(ModelRun& run, std::function<std::int32_t()> new_generation)
      : run_(run), new_generation_(std::move(new_generation)) {}

  std::map<int, std::string> replies;  // by the numbers of the requests

  bool has_members() const { return !group_.members.empty(); }

  void join(int number, const stream::JoinGroup& request, const std::string& new_id) {
    const stream::MemberRef& who = request.member;
    const std::string replaced = who.member_id.empty() ? holder_of(who.instance_id) : "";
    std::vector<std::string> protocols;
    protocols.reserve(request.protocols.size());
    for (const stream::GroupProtocol& one : request.protocols) protocols.push_back(one.name);
    if (first_common(protocols, replaced.empty() ? who.member_id : replaced).empty())
      return refuse_join(number, Errc::inconsistent_group_protocol);
    if (!replaced.empty()) return replace(number, replaced, new_id, protocols);
    if (who.member_id.empty() && !who.instance_id && request.require_member_id) {
      promised_[new_id] = run_.now_ms() + session_ms;
      return refuse_join(number, Errc::member_id_required);
    }
    const std::string id = who.member_id.empty() ? new_id : who.member_id;
    if (who.member_id.empty() || promised_.erase(id) != 0) {
      if (!has_members()) group_.leader = id;
      if (state_ == empty || delay_until_ms_ != 0) delay_until_ms_ = run_.now_ms() + first_delay_ms;
      group_.members[id] = {who.instance_id, protocols};
      return await_join(number, id);
    }
    if (const Errc error = check_member(who); error != Errc::none)
      return refuse_join(number, error);
    Member& member = group_.members.at(id);
    member.heard_ms = run_.now_ms();
    const bool is_same = std::exchange(member.protocols, protocols) == protocols;
    if (!is_same || state_ == preparing_rebalance || (state_ == stable && id == group_.leader))
      return await_join(number, id);
    run_.reach("repeated join");
    replies[number] = reply_text(joined(id));
  }

  void sync(int number, const stream::SyncGroup& request) {
    Errc error = check_generation(request.member);
    if (error == Errc::none && state_ == preparing_rebalance) error = Errc::rebalance_in_progress;
    if (error != Errc::none) return refuse_sync(number, error);
    Member& caller = group_.members.at(request.member.member_id);
    refuse_sync(std::exchange(caller.sync, number), Errc::rebalance_in_progress);
    if (state_ != stable && request.member.member_id == group_.leader) {
      for (const stream::MemberAssignment& one : request.assignments)
        if (group_.members.contains(one.member_id))
          group_.members.at(one.member_id).assignment = one.assignment;
      state_ = stable;
      versions_.push_back(group_);
    }
    for (auto& [id, member] : group_.members) {
      if (state_ != stable || member.sync == 0) continue;
      replies[std::exchange(member.sync, 0)] =
          reply_text(stream::SyncResult{.assignment = member.assignment});
      member.heard_ms = run_.now_ms();
    }
  }

  Errc heartbeat(const stream::MemberRef& who) {
    if (const Errc error = check_generation(who); error != Errc::none) return error;
    group_.members.at(who.member_id).heard_ms = run_.now_ms();
    return state_ == preparing_rebalance ? Errc::rebalance_in_progress : Errc::none;
  }

  Errc leave(const stream::MemberRef& who) {
    const Errc error = promised_.erase(who.member_id) != 0 ? Errc::none : check_member(who);
    if (error == Errc::none && (remove(who.member_id) || state_ == preparing_rebalance))
      rebalance();
    return error;
  }

  Errc check_commit(const stream::MemberRef& who, bool is_transactional) {
    if (who.generation < 0)
      return !has_members() || is_transactional ? Errc::none : Errc::unknown_member_id;
    if (const Errc error = check_generation(who); error != Errc::none) return error;
    heartbeat(who);
    return state_ == completing_rebalance && !is_transactional ? Errc::rebalance_in_progress
                                                               : Errc::none;
  }

  void evict_members() {
    if (remove_if([](const Member&) { return true; })) rebalance();
  }

  void on_time_passed() {
    std::erase_if(promised_, [&](const auto& one) { return one.second <= run_.now_ms(); });
    const bool lacks_assignment = state_ == completing_rebalance && run_.now_ms() >= deadline_ms_;
    run_.reach("leader does not assign", lacks_assignment);
    const bool has_expired = remove_if([&](const Member& member) {
      return member.join == 0 && member.sync == 0 &&
             (lacks_assignment || member.heard_ms + session_ms <= run_.now_ms());
    });
    run_.reach("classic session ends", has_expired);
    if (has_expired || state_ == preparing_rebalance) rebalance();
  }

  // The latest stable or empty group is on disk.
  void on_stored() { versions_.erase(versions_.begin(), versions_.end() - 1); }

  // Continues with the version that the coordinator has loaded, which must not be an outdated one.
  void restart(const stream::GroupDescription& found) {
    replies.clear();
    promised_.clear();
    delay_until_ms_ = 0;
    for (; !versions_.empty(); versions_.pop_back()) {
      group_ = versions_.back();
      state_ = has_members() ? stable : empty;
      if (text_of(describe()) == text_of(found)) break;
    }
    for (auto& [id, member] : group_.members)
      member = {member.instance, member.protocols, member.assignment, run_.now_ms()};
    versions_ = {group_};
    run_.reach("classic members outlast a restart", has_members());
  }

  void compare(const stream::GroupDescription& found) const {
    run_.expect_same(text_of(found), text_of(describe()), "classic group");
  }

 private:
  struct Member {
    std::optional<std::string> instance{};
    std::vector<std::string> protocols{};
    std::string assignment{};
    std::int64_t heard_ms = 0;
    int join = 0;  // the numbers of the requests that wait
    int sync = 0;
  };
  struct Version {
    std::int32_t generation = 0;
    std::string protocol{};
    std::string leader{};
    std::map<std::string, Member> members{};
  };

  stream::GroupDescription describe() const {
    stream::GroupDescription all{.state = state_, .generation = group_.generation};
    if (state_ == stable) all.protocol = group_.protocol;
    for (const auto& [id, member] : group_.members)
      all.members.push_back(
          {id, member.instance, {}, {}, {}, state_ == stable ? member.assignment : ""});
    return all;
  }

  // An empty group may be deleted at any time, and then counts its generations from the start.
  static std::string text_of(const stream::GroupDescription& group) {
    if (group.state == dead || group.state == empty) return "empty";
    const bool is_preparing = group.state == preparing_rebalance;
    std::string text = fmt::format("{} {} {}", to_text(group.state),
                                   is_preparing ? 0 : group.generation, group.protocol);
    for (const stream::MemberDescription& one : group.members)
      text +=
          fmt::format(" [{} {} {}]", one.member_id, one.instance_id.value_or(""), one.assignment);
    return text;
  }

  std::string holder_of(const std::optional<std::string>& instance) const {
    for (const auto& [id, member] : group_.members)
      if (instance && member.instance == instance) return id;
    return "";
  }

  Errc check_member(const stream::MemberRef& who) const {
    const std::string holder = holder_of(who.instance_id);
    if (!holder.empty() && holder != who.member_id) return Errc::fenced_instance_id;
    return group_.members.contains(who.member_id) ? Errc::none : Errc::unknown_member_id;
  }

  Errc check_generation(const stream::MemberRef& who) const {
    if (const Errc error = check_member(who); error != Errc::none) return error;
    return who.generation == group_.generation ? Errc::none : Errc::illegal_generation;
  }

  std::string first_common(const std::vector<std::string>& protocols,
                           const std::string& except) const {
    for (const std::string& protocol : protocols) {
      const auto knows = [&](const auto& one) {
        return one.first == except || std::ranges::count(one.second.protocols, protocol) != 0;
      };
      if (std::ranges::all_of(group_.members, knows)) return protocol;
    }
    return "";
  }

  std::string elected_protocol() const {
    std::map<std::string, int> votes;
    for (const auto& [id, member] : group_.members) ++votes[first_common(member.protocols, "")];
    return std::ranges::max_element(votes, {}, [](const auto& one) { return one.second; })->first;
  }

  stream::JoinResult joined(const std::string& id) const {
    stream::JoinResult result{Errc::none,      group_.generation, {},
                              group_.protocol, group_.leader,     id};
    for (const auto& [other, member] : group_.members)
      if (id == group_.leader) result.members.push_back({other});
    return result;
  }

  void refuse_join(int number, Errc error) {
    if (number != 0) replies[number] = reply_text(stream::JoinResult{error});
  }
  void refuse_sync(int number, Errc error) {
    if (number != 0) replies[number] = reply_text(stream::SyncResult{error});
  }

  bool remove(const std::string& id, Errc error = Errc::unknown_member_id) {
    const auto node = group_.members.extract(id);
    if (node) refuse_join(node.mapped().join, error);
    if (node) refuse_sync(node.mapped().sync, error);
    return !node.empty();
  }

  bool remove_if(const std::function<bool(const Member&)>& is_removed) {
    std::vector<std::string> ids;
    for (const auto& [id, member] : group_.members)
      if (is_removed(member)) ids.push_back(id);
    for (const std::string& id : ids) remove(id);
    return !ids.empty();
  }

  void replace(int number, const std::string& old_id, const std::string& id,
               const std::vector<std::string>& protocols) {
    const Member old = group_.members.at(old_id);
    remove(old_id, Errc::fenced_instance_id);
    group_.members[id] = {old.instance, protocols, old.assignment, run_.now_ms()};
    const stream::JoinResult as_follower = joined(id);
    if (group_.leader == old_id) group_.leader = id;
    if (state_ != stable || elected_protocol() != group_.protocol) return await_join(number, id);
    run_.reach("static member returns");
    replies[number] = reply_text(as_follower);
    versions_.push_back(group_);
  }

  void await_join(int number, const std::string& id) {
    refuse_join(std::exchange(group_.members.at(id).join, number), Errc::rebalance_in_progress);
    rebalance();
  }

  void rebalance() {
    if (std::exchange(state_, preparing_rebalance) != preparing_rebalance)
      deadline_ms_ = run_.now_ms() + rebalance_ms;
    bool is_complete = promised_.empty() && run_.now_ms() >= delay_until_ms_;
    if (run_.now_ms() >= delay_until_ms_) delay_until_ms_ = 0;
    for (auto& [id, member] : group_.members) {
      if (member.sync != 0) member.heard_ms = run_.now_ms();
      refuse_sync(std::exchange(member.sync, 0), Errc::rebalance_in_progress);
      if (member.join == 0) is_complete = false;
    }
    if (is_complete || !has_members() || run_.now_ms() >= deadline_ms_) begin_generation();
  }

  void begin_generation() {
    delay_until_ms_ = 0;
    deadline_ms_ = run_.now_ms() + rebalance_ms;
    run_.reach("member misses a rebalance", remove_if([](const Member& member) {
                 return member.join == 0 && !member.instance;
               }));
    if (!has_members()) {
      state_ = empty;
      versions_.push_back(group_ = {});
      return;
    }
    std::string leader;
    for (const auto& [id, member] : group_.members)
      if (member.join != 0 && (leader.empty() || id == group_.leader)) leader = id;
    if (leader.empty()) return;  // only static members are left, and none has joined
    state_ = completing_rebalance;
    group_.leader = leader;
    group_.protocol = elected_protocol();
    group_.generation = new_generation_();
    for (auto& [id, member] : group_.members) {
      run_.expect(generations_.emplace(id, group_.generation).second,
                  "no member meets a generation twice");
      member.assignment.clear();
      if (member.join == 0) continue;
      replies[std::exchange(member.join, 0)] = reply_text(joined(id));
      member.heard_ms = run_.now_ms();
    }
  }

  ModelRun& run_;
  std::function<std::int32_t()> new_generation_;
  stream::GroupState state_ = empty;
  Version group_;
  std::vector<Version> versions_{Version()};      // that a restart may find
  std::map<std::string, std::int64_t> promised_;  // member ids, until they expire
  std::set<std::pair<std::string, std::int32_t>> generations_;
  std::int64_t deadline_ms_ = 0;
  std::int64_t delay_until_ms_ = 0;
};

}  // namespace varve::test::machines
