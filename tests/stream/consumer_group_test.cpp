#include <algorithm>

#include "stream/consumer_group_suite.hpp"
#include "stream/format/wire.hpp"

namespace varve::stream {
namespace {

using suite::GroupConsumer;

std::function<void()> maybe_power_cut(Rig& rig) {
  return [&rig, cuts = GENERATE(false, true)] {
    if (cuts) rig.cut_power();
  };
}

TEST_CASE("consumer groups: a partition moves only after its owner has given it up") {
  Rig rig;
  suite::check_hand_over(rig, maybe_power_cut(rig));
  const GroupInfo listed = rig.broker->groups().value().at(0);
  CHECK(listed.state == "Stable");
  CHECK(listed.members == Strings{"a", "b"});
  CHECK(listed.positions.size() == 2);
}

TEST_CASE("consumer groups: assignments follow the topics") {
  Rig rig;
  suite::check_topic_changes(rig);
  rig.cut_power();
  CHECK(rig.ask(ListGroups{}).items.empty());
}

TEST_CASE("consumer groups: a static member returns to its partitions") {
  Rig rig;
  suite::check_static_consumer(rig, maybe_power_cut(rig));
}

TEST_CASE("consumer groups: a member that is silent or keeps a partition is removed") {
  Rig rig;
  suite::check_slow_consumers(rig);
}

TEST_CASE("consumer groups: a running classic group converts and converts back") {
  Rig rig;
  suite::check_conversion(rig, maybe_power_cut(rig));
}

TEST_CASE("consumer groups: a cooperative member keeps its partitions through a conversion") {
  Rig rig;
  rig.create("t", 2);
  JoinResult old;
  const auto join_owning = [&](std::size_t count) {
    WireWriter out;
    out.i16(1).count(1).string16("t").i32(-1).count(1).string16("t").count(count);
    for (std::size_t i = 0; i < count; ++i) out.count(i);
    JoinGroup request = suite::joining(old.member_id);
    request.protocols = {{"cooperative-sticky", out.take()}};
    old = rig.ask(request);
  };
  GroupConsumer modern(rig, "g", "modern", {"t"});
  join_owning(2);
  REQUIRE(modern.beat() == Errc::none);
  CHECK(suite::sync(rig, old).error == Errc::rebalance_in_progress);
  for (const std::size_t count : {2u, 1u}) {
    join_owning(count);
    CHECK(suite::sync(rig, old).assignment == encode_assignment({{"t", 0}}));
    REQUIRE(modern.beat() == Errc::none);
    CHECK(modern.owned().size() == 2 - count);
  }
  CHECK(rig.ask(suite::joining()).error == Errc::inconsistent_group_protocol);
}

TEST_CASE("consumer groups: a group that needs its own assignor converts only while it is empty") {
  Rig rig;
  JoinGroup request = suite::joining();
  if (GENERATE(false, true))
    request.protocol_type = "connect";
  else
    request.protocols = {{"stream", WireWriter().i16(0).count(0).string("tasks").take()}};
  const JoinResult old = rig.ask(request);
  GroupConsumer modern(rig, "g", "modern", {"t"});
  CHECK(modern.beat() == Errc::group_id_not_found);
  CHECK(rig.ask(LeaveGroup{"g", {{old.member_id}}}).items.at(0) == Errc::none);
  CHECK(modern.beat() == Errc::none);
  CHECK(rig.ask(request).error == Errc::inconsistent_group_protocol);
  CHECK(modern.send_epoch(ConsumerHeartbeat::leaving) == Errc::none);
  CHECK(rig.ask(request).error == Errc::none);
}

TEST_CASE("consumer groups: a refusal names its limit") {
  Rig rig([](auto& options) { options.groups.members_max = options.groups.groups_max = 1; });
  const auto join = [&](const char* group, const char* id) {
    return rig.ask(GroupConsumer(rig, group, id, {"t"}).next).status;
  };
  CHECK(join("g", "a").ok());
  CHECK(join("g", "a").ok());
  CHECK(join("g", "b").message.ends_with("groups.members_max"));
  CHECK(join("h", "a").message.ends_with("groups.groups_max"));
  CHECK(rig.ask(suite::joining()).error == Errc::group_max_size_reached);
}

TEST_CASE("consumer groups: a refused join does not rebalance a classic group") {
  Rig rig([](auto& options) { options.groups.members_max = 1; });
  const MemberRef old = suite::ref_of(rig.ask(suite::joining()));
  REQUIRE(rig.ask(SyncGroup{old}).error == Errc::none);
  GroupConsumer modern(rig, "g", "modern", {"t"});
  CHECK(modern.beat() == Errc::group_max_size_reached);
  CHECK(suite::heartbeat(rig, old) == Errc::none);
}

TEST_CASE("consumer groups: members are evicted when their log has lost records") {
  Rig rig;
  rig.create();
  GroupConsumer a(rig, "g", "a", {"t"});
  REQUIRE(a.comes_to_own(1));
  const Uuid topic = a.next.owned->at(0).id;
  REQUIRE(rig.ask(RewindOffsets{{"t", 0}, topic, 0, RewindOffsets::Loss::certain}) == Errc::none);
  CHECK(a.beat() == Errc::unknown_member_id);
  REQUIRE(GroupConsumer(rig, "g", "a", {"t"}).comes_to_own(1));
  CHECK(rig.commit(a.next.member, 5) == Errc::stale_member_epoch);
}

TEST_CASE("consumer groups: a write that a full disk refuses leaves no second owner") {
  Rig rig;
  rig.create();
  GroupConsumer a(rig, "g", "a", {"t"});
  GroupConsumer b(rig, "g", "b", {"t"});
  REQUIRE(a.comes_to_own(1));
  rig.volume->keeps_folders = true;  // deleting the reserve would end the shortage
  rig.volume->fill_disk();
  REQUIRE(a.send_epoch(ConsumerHeartbeat::leaving) == Errc::none);
  REQUIRE(b.comes_to_own(1));
  rig.volume->clear_faults();
  b.next.rack = "stored";
  REQUIRE(b.beat() == Errc::none);
  rig.cut_power();
  CHECK(rig.ask(DescribeGroup{"g"}).members.size() == 1);
}

TEST_CASE("consumer groups: members that a full disk has refused are stored with a commit") {
  Rig rig;
  rig.create();
  GroupConsumer a(rig, "g", "a", {"t"});
  GroupConsumer b(rig, "g", "b", {"t"});
  REQUIRE(a.comes_to_own(1));
  REQUIRE(comes_true([&] {  // until a write finds no space
    rig.volume->fill_disk();
    return rig.commit(a.next.member, 0) != Errc::none;
  }));
  REQUIRE(a.send_epoch(ConsumerHeartbeat::leaving) == Errc::none);
  REQUIRE(b.comes_to_own(1));
  rig.volume->clear_faults();
  REQUIRE(rig.commit(b.next.member, 5) == Errc::none);
  rig.cut_power();
  CHECK(rig.commit(a.next.member, 1) == Errc::unknown_member_id);
  CHECK(rig.committed("g").offset == 5);
}

TEST_CASE("consumer groups: a pattern keeps its topics through a restart") {
  Rig rig;
  rig.create();
  GroupConsumer a(rig, "g", "a", {});
  a.next.pattern = {"t.*", "", {"t"}};
  REQUIRE(a.comes_to_own(1));
  rig.cut_power();
  REQUIRE(GroupConsumer(rig, "g", "b", {"t"}).beat() == Errc::none);
  CHECK(rig.ask(DescribeConsumerGroup{"g"}).members.at(0).target.size() == 1);
  a.next.pattern.reset();
  CHECK(rig.ask(a.next).stale_pattern == "t.*");
}

TEST_CASE("consumer groups: a pattern's offsets outlast a restart between two owners") {
  Rig rig([](auto& options) {
    options.expiration_interval = 5ms;
    options.groups.offset_retention = 7 * 24h;
  });
  rig.create();
  GroupConsumer a(rig, "g", "a", {"t"});
  GroupConsumer b(rig, "g", "b", {});
  REQUIRE(a.comes_to_own(1));
  REQUIRE(rig.commit(a.next.member, 0) == Errc::none);
  REQUIRE(rig.commit({"idle"}, 0) == Errc::none);
  a.next.topics = Strings();
  b.next.pattern = {"t.*", "", {"t"}};
  for (GroupConsumer* member : {&a, &b, &a}) REQUIRE(member->beat() == Errc::none);
  REQUIRE(b.owned().empty());
  rig.cut_power();
  rig.clock->advance(2 * rig.options.groups.offset_retention);
  REQUIRE(comes_true([&] { return rig.committed("idle").offset == -1; }));
  CHECK(rig.committed("g").offset == 0);

  b.next.pattern = {"t.*", "", {}};
  CHECK(comes_true([&] { return b.beat() == Errc::none && rig.committed("g").offset == -1; }));
}

TEST_CASE("consumer groups: one more member in 1,000 pauses only the partition that it gets") {
  constexpr std::size_t partitions = 1001;
  Rig rig;
  rig.create("t", partitions);
  const std::string assignor = GENERATE("uniform", "range");
  std::vector<GroupConsumer> members;
  const auto add = [&] {
    members.emplace_back(rig, "g", std::to_string(members.size()), Strings{"t"});
    members.back().next.assignor = assignor;
  };
  suite::Owned paused;
  const auto round = [&] {
    std::vector<std::future<ConsumerHeartbeatResult>> replies(members.size());
    for (std::size_t i = 0; i < members.size(); ++i) replies[i] = rig.send(members[i].next);
    for (std::size_t i = 0; i < members.size(); ++i) {
      const suite::Owned before = members[i].owned();
      REQUIRE(members[i].take(replies[i].get()) == Errc::none);
      std::ranges::set_difference(before, members[i].owned(), std::inserter(paused, paused.end()));
    }
    return rig.ask(ListGroups{}).items.at(0).state == GroupState::stable;
  };
  const auto settle = [&] {
    for (int count = 0; !round(); ++count) REQUIRE(count < 20);
  };
  while (members.size() < 1000) add();
  settle();
  paused.clear();
  add();
  settle();
  CHECK(paused.size() == 1);
  CHECK(paused == members.back().owned());
  suite::Owned all;
  for (const GroupConsumer& member : members) all.merge(member.owned());
  CHECK(all.size() == partitions);
  CHECK(rig.ask(DescribeConsumerGroup{"g"}).assignor == assignor);
}

}  // namespace
}  // namespace varve::stream
