// Rules for groups that hold on a single node and in a cluster.
#pragma once

#include "stream/rig.hpp"

namespace varve::stream::suite {

inline JoinGroup joining(const std::string& id = "", std::optional<std::string> instance = {}) {
  const std::string topics = encode_subscription({"t"});
  return {{"g", -1, id, std::move(instance)},     "client", "host", 10min, 10min, "consumer",
          {{"range", topics}, {"sticky", topics}}};
}

inline MemberRef ref_of(const JoinResult& joined, std::optional<std::string> instance = {}) {
  return {"g", joined.generation, joined.member_id, std::move(instance)};
}

inline JoinResult join(ServiceCalls& rig, const JoinGroup& request) { return rig.ask(request); }

// The leader assigns each member its own id.
inline SyncResult sync(ServiceCalls& rig, const JoinResult& joined) {
  SyncGroup request{ref_of(joined)};
  for (const JoinedMember& one : joined.members)
    request.assignments.push_back({one.member_id, one.member_id});
  return rig.ask(request);
}

inline Errc heartbeat(ServiceCalls& rig, const MemberRef& member) {
  return rig.ask(Heartbeat{member});
}

inline GroupState state_of(ServiceCalls& rig) { return rig.ask(DescribeGroup{"g"}).state; }

// In a cluster, a later request could otherwise reach the coordinator first.
inline std::future<JoinResult> begin_rebalance(ServiceCalls& rig, const JoinGroup& request) {
  auto joined = rig.send(request);
  REQUIRE(comes_true([&] { return state_of(rig) == GroupState::preparing_rebalance; }));
  return joined;
}

// A stable group of a leader and a follower.
inline std::pair<JoinResult, JoinResult> form_group(ServiceCalls& rig, JoinGroup first = joining(),
                                                    const JoinGroup& second = joining()) {
  first.member.member_id = join(rig, first).member_id;
  auto waiting = begin_rebalance(rig, second);
  const JoinResult leader = join(rig, first);
  const JoinResult follower = waiting.get();
  REQUIRE(sync(rig, leader).assignment == leader.member_id);
  REQUIRE(sync(rig, follower).assignment == follower.member_id);
  return {leader, follower};
}

inline void check_rebalance(ServiceCalls& rig) {
  rig.create();
  JoinGroup request = joining();
  request.require_member_id = true;
  const JoinResult named = join(rig, request);
  REQUIRE(named.error == Errc::member_id_required);
  const JoinResult first = join(rig, joining(named.member_id));
  CHECK(first.generation == 1);
  CHECK(sync(rig, first).error == Errc::none);

  auto second = begin_rebalance(rig, joining());
  CHECK_FALSE(is_ready(second));
  CHECK(heartbeat(rig, ref_of(first)) == Errc::rebalance_in_progress);
  CHECK(rig.commit(ref_of(first), 1) == Errc::none);
  const JoinResult leader = join(rig, joining(first.member_id));
  const JoinResult follower = second.get();
  CHECK(leader.members.size() == 2);
  CHECK(follower.members.empty());
  CHECK(follower.protocol == "range");
  CHECK(rig.commit(ref_of(first), 2) == Errc::illegal_generation);
  CHECK(rig.commit(ref_of(leader), 2) == Errc::rebalance_in_progress);
  CHECK(rig.commit({"g"}, 2) == Errc::unknown_member_id);

  auto assigned = rig.send(SyncGroup{ref_of(follower)});
  CHECK_FALSE(is_ready(assigned));
  sync(rig, leader);
  CHECK(assigned.get().assignment == follower.member_id);
  CHECK(join(rig, joining(follower.member_id)).generation == 2);  // unchanged: no rebalance
  CHECK(state_of(rig) == GroupState::stable);

  // A cooperative member rejoins with other metadata.
  JoinGroup changed = joining(follower.member_id);
  changed.protocols.erase(changed.protocols.begin());
  auto again = begin_rebalance(rig, changed);
  CHECK(join(rig, joining(leader.member_id)).protocol == "sticky");
  CHECK(again.get().generation == 3);
}

// The broker allows two members.
inline void check_bad_joins(ServiceCalls& rig) {
  form_group(rig);
  const auto with = [&](const std::function<void(JoinGroup&)>& edit) {
    JoinGroup request = joining();
    edit(request);
    return join(rig, request).error;
  };
  CHECK(with([](auto& r) { r.member.group = ""; }) == Errc::invalid_group_id);
  CHECK(with([](auto& r) { r.member.member_id = "x"; }) == Errc::unknown_member_id);
  CHECK(with([](auto& r) { r.session_timeout = 31min; }) == Errc::invalid_session_timeout);
  CHECK(with([](auto& r) { r.protocol_type = "connect"; }) == Errc::inconsistent_group_protocol);
  CHECK(with([](auto& r) { r.protocols = {{"other"}}; }) == Errc::inconsistent_group_protocol);
  CHECK(with([](auto&) {}) == Errc::group_max_size_reached);
  CHECK(state_of(rig) == GroupState::stable);
}

inline void check_silent_member(ServiceCalls& rig) {
  JoinGroup silent = joining();
  JoinGroup other = joining();
  SECTION("session") { silent.session_timeout = 20ms; }
  SECTION("rebalance") { silent.rebalance_timeout = other.rebalance_timeout = 20ms; }
  const JoinResult first = join(rig, silent);
  const JoinResult second = join(rig, other);
  CHECK(second.members.size() == 1);
  CHECK(heartbeat(rig, ref_of(first)) == Errc::unknown_member_id);
}

inline void check_static_member(ServiceCalls& rig) {
  const auto [leader, follower] = form_group(rig, joining("", "a"), joining("", "b"));
  JoinGroup restarted = joining("", "a");
  restarted.can_skip_assignment = GENERATE(true, false);
  const JoinResult back = join(rig, restarted);
  CHECK(back.generation == leader.generation);
  CHECK(back.skip_assignment == restarted.can_skip_assignment);
  CHECK((back.leader == back.member_id) == restarted.can_skip_assignment);
  CHECK(sync(rig, back).assignment == leader.member_id);
  CHECK(heartbeat(rig, ref_of(leader, "a")) == Errc::fenced_instance_id);
  CHECK(heartbeat(rig, ref_of(follower, "b")) == Errc::none);

  const std::vector<LeavingMember> leaving{{"", "a"}, {"", "nobody"}};
  CHECK(rig.ask(LeaveGroup{"g", leaving}).items ==
        std::vector{Errc::none, Errc::unknown_member_id});
  CHECK(heartbeat(rig, ref_of(follower, "b")) == Errc::rebalance_in_progress);
}

inline void check_group_continues(ServiceCalls& rig, const std::function<Broker&()>& interrupt) {
  rig.create();
  rig.produce(batch_of({"a", "b", "c"}));
  const auto [leader, follower] = form_group(rig);
  REQUIRE(rig.commit(ref_of(leader), 1) == Errc::none);
  Broker& broker = interrupt();
  CHECK(heartbeat(rig, ref_of(follower)) == Errc::none);
  CHECK(sync(rig, follower).assignment == follower.member_id);
  const GroupInfo info = broker.groups().value().at(0);
  CHECK(info.state == "Stable");
  CHECK(info.positions.at(0).committed == Location{"t", 0, {1}});
  CHECK(info.positions.at(0).lag == 2);
}

inline void check_group_deletion(ServiceCalls& rig, Broker& broker) {
  rig.create();
  rig.create("u");
  const auto [leader, follower] = form_group(rig);
  rig.commit(ref_of(leader), 1);
  rig.commit(ref_of(leader), 2, {"u", 0});
  CHECK(rig.commit(ref_of(leader), 2, {"u", 1}) == Errc::unknown_topic_or_partition);
  const CommitOffsets wordy{ref_of(leader), {{{"t", 0}, 5, -1, std::string(4097, 'm')}}};
  CHECK(rig.ask(wordy).items.at(0) == Errc::offset_metadata_too_large);
  const std::vector<TopicPartition> both{{"t", 0}, {"u", 0}};
  CHECK(rig.ask(DeleteOffsets{"g", both}).items ==
        std::vector{Errc::group_subscribed_to_topic, Errc::none});
  CHECK(rig.committed("g").offset == 1);
  CHECK(rig.committed("g", {"u", 0}).offset == -1);
  CHECK(code_of(broker.remove_group("g")) == Errc::non_empty_group);

  rig.ask(LeaveGroup{"g", std::vector<LeavingMember>{{leader.member_id}, {follower.member_id}}});
  CHECK(state_of(rig) == GroupState::empty);
  broker.remove_group("g").value();
  CHECK(code_of(broker.remove_group("g")) == Errc::group_id_not_found);
  CHECK(broker.groups().value().empty());
}

}  // namespace varve::stream::suite
