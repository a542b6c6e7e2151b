#include "stream/rig.hpp"

namespace varve::stream {
namespace {

JoinRequest joining(const std::string& id = "", std::optional<std::string> instance = {}) {
  const std::string topics = encode_subscription({"t"});
  return {{"g", -1, id, std::move(instance)},     "client", "host", 10min, 10min, "consumer",
          {{"range", topics}, {"sticky", topics}}};
}

MemberRef ref_of(const JoinResult& joined, std::optional<std::string> instance = {}) {
  return {"g", joined.generation, joined.member_id, std::move(instance)};
}

JoinResult join(Rig& rig, const JoinRequest& request) {
  return rig.call<JoinResult>(&Service::join_group, request);
}

// The leader assigns each member its own id.
SyncResult sync(Rig& rig, const JoinResult& joined) {
  SyncRequest request{ref_of(joined)};
  for (const JoinedMember& one : joined.members)
    request.assignments.push_back({one.member_id, one.member_id});
  return rig.call<SyncResult>(&Service::sync_group, request);
}

// A stable group of a leader and a follower.
std::pair<JoinResult, JoinResult> form_group(Rig& rig, JoinRequest first = joining(),
                                             const JoinRequest& second = joining()) {
  first.member.member_id = join(rig, first).member_id;
  auto waiting = rig.start<JoinResult>(&Service::join_group, second);
  const JoinResult leader = join(rig, first);
  const JoinResult follower = waiting.get();
  REQUIRE(sync(rig, leader).assignment == leader.member_id);
  REQUIRE(sync(rig, follower).assignment == follower.member_id);
  return {leader, follower};
}

GroupState state_of(Rig& rig) { return rig.service().describe_group("g").state; }

TEST_CASE("groups: a rebalance waits for all members and for the leader's assignment") {
  Rig rig;
  rig.create();
  JoinRequest request = joining();
  request.require_member_id = true;
  const JoinResult named = join(rig, request);
  REQUIRE(named.error == Errc::member_id_required);
  const JoinResult first = join(rig, joining(named.member_id));
  CHECK(first.generation == 1);
  CHECK(sync(rig, first).error == Errc::none);

  auto second = rig.start<JoinResult>(&Service::join_group, joining());
  CHECK_FALSE(is_ready(second));
  CHECK(rig.service().heartbeat(ref_of(first)) == Errc::rebalance_in_progress);
  CHECK(rig.commit(ref_of(first), 1) == Errc::none);
  const JoinResult leader = join(rig, joining(first.member_id));
  const JoinResult follower = second.get();
  CHECK(leader.members.size() == 2);
  CHECK(follower.members.empty());
  CHECK(follower.protocol == "range");
  CHECK(rig.commit(ref_of(first), 2) == Errc::illegal_generation);
  CHECK(rig.commit(ref_of(leader), 2) == Errc::rebalance_in_progress);
  CHECK(rig.commit({"g"}, 2) == Errc::unknown_member_id);

  auto assigned = rig.start<SyncResult>(&Service::sync_group, SyncRequest{ref_of(follower)});
  CHECK_FALSE(is_ready(assigned));
  sync(rig, leader);
  CHECK(assigned.get().assignment == follower.member_id);
  CHECK(join(rig, joining(follower.member_id)).generation == 2);  // unchanged: no rebalance
  CHECK(state_of(rig) == GroupState::stable);

  // A cooperative member rejoins with other metadata.
  JoinRequest changed = joining(follower.member_id);
  changed.protocols.erase(changed.protocols.begin());
  auto again = rig.start<JoinResult>(&Service::join_group, changed);
  CHECK(join(rig, joining(leader.member_id)).protocol == "sticky");
  CHECK(again.get().generation == 3);
}

TEST_CASE("groups: bad joins are refused") {
  Rig rig([](BrokerOptions& options) { options.groups.members_max = 2; });
  form_group(rig);
  const auto with = [&](const std::function<void(JoinRequest&)>& edit) {
    JoinRequest request = joining();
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

TEST_CASE("groups: a silent member is removed by its session or by the rebalance timeout") {
  Rig rig;
  JoinRequest silent = joining();
  JoinRequest other = joining();
  SECTION("session") { silent.session_timeout = 20ms; }
  SECTION("rebalance") { silent.rebalance_timeout = other.rebalance_timeout = 20ms; }
  const JoinResult first = join(rig, silent);
  const JoinResult second = join(rig, other);
  CHECK(second.members.size() == 1);
  CHECK(rig.service().heartbeat(ref_of(first)) == Errc::unknown_member_id);
}

TEST_CASE("groups: a static member returns without a rebalance and fences its predecessor") {
  Rig rig;
  const auto [leader, follower] = form_group(rig, joining("", "a"), joining("", "b"));
  JoinRequest restarted = joining("", "a");
  restarted.can_skip_assignment = GENERATE(true, false);
  const JoinResult back = join(rig, restarted);
  CHECK(back.generation == leader.generation);
  CHECK(back.skip_assignment == restarted.can_skip_assignment);
  CHECK((back.leader == back.member_id) == restarted.can_skip_assignment);
  CHECK(sync(rig, back).assignment == leader.member_id);
  CHECK(rig.service().heartbeat(ref_of(leader, "a")) == Errc::fenced_instance_id);
  CHECK(rig.service().heartbeat(ref_of(follower, "b")) == Errc::none);

  const std::vector<LeavingMember> leaving{{"", "a"}, {"", "nobody"}};
  CHECK(rig.call<ItemErrors>(&Service::leave_group, "g", leaving).items ==
        std::vector{Errc::none, Errc::unknown_member_id});
  CHECK(rig.service().heartbeat(ref_of(follower, "b")) == Errc::rebalance_in_progress);
}

TEST_CASE("groups: members and offsets continue after a power cut") {
  Rig rig;
  rig.create();
  rig.produce(batch_of({"a", "b", "c"}));
  const auto [leader, follower] = form_group(rig);
  REQUIRE(rig.commit(ref_of(leader), 1) == Errc::none);
  rig.cut_power();
  CHECK(rig.service().heartbeat(ref_of(follower)) == Errc::none);
  CHECK(sync(rig, follower).assignment == follower.member_id);
  const GroupInfo info = rig.broker->groups().value().at(0);
  CHECK(info.state == "Stable");
  CHECK(info.positions.at(0).committed == Location{"t", 0, {1}});
  CHECK(info.positions.at(0).lag == 2);
}

TEST_CASE("groups: only unused groups and offsets can be deleted") {
  Rig rig;
  rig.create();
  rig.create("u");
  const auto [leader, follower] = form_group(rig);
  rig.commit(ref_of(leader), 1);
  rig.commit(ref_of(leader), 2, {"u", 0});
  CHECK(rig.commit(ref_of(leader), 2, {"u", 1}) == Errc::unknown_topic_or_partition);
  const CommitRequest wordy{ref_of(leader), {{{"t", 0}, 5, -1, std::string(4097, 'm')}}};
  CHECK(rig.call<ItemErrors>(&Service::commit_offsets, wordy).items.at(0) ==
        Errc::offset_metadata_too_large);
  const std::vector<TopicPartition> both{{"t", 0}, {"u", 0}};
  CHECK(rig.call<ItemErrors>(&Service::delete_offsets, "g", both).items ==
        std::vector{Errc::group_subscribed_to_topic, Errc::none});
  CHECK(rig.committed("g").offset == 1);
  CHECK(rig.committed("g", {"u", 0}).offset == -1);
  CHECK(code_of(rig.broker->remove_group("g")) == Errc::non_empty_group);

  rig.call<ItemErrors>(&Service::leave_group, "g",
                       std::vector<LeavingMember>{{leader.member_id}, {follower.member_id}});
  CHECK(state_of(rig) == GroupState::empty);
  rig.broker->remove_group("g").value();
  CHECK(code_of(rig.broker->remove_group("g")) == Errc::group_id_not_found);
  rig.cut_power();
  CHECK(rig.service().list_groups().empty());
}

TEST_CASE("groups: offsets expire a week after the last member has left") {
  Rig rig([](BrokerOptions& options) { options.expiration_interval = 5ms; });
  rig.create();
  const JoinResult member = join(rig, joining());
  sync(rig, member);
  rig.commit(ref_of(member), 1);
  // A group without members expires by its commit time, which shows that a check has run.
  const auto pass = [&](Millis time) {
    rig.commit({"witness"}, 1);
    rig.clock->advance(time);
  };
  const auto checked = [&] {
    return comes_true([&] { return rig.committed("witness").offset == -1; });
  };
  pass(8 * 24h);
  REQUIRE(checked());
  pass(6 * 24h);
  rig.call<ItemErrors>(&Service::leave_group, "g", std::vector<LeavingMember>{{member.member_id}});
  rig.clock->advance(2 * 24h);
  REQUIRE(checked());
  CHECK(rig.committed("g").offset == 1);
  rig.clock->advance(6 * 24h);
  CHECK(comes_true([&] { return rig.service().list_groups().empty(); }));
}

}  // namespace
}  // namespace varve::stream
