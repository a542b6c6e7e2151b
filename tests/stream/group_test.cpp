#include "stream/group_suite.hpp"

namespace varve::stream {
namespace {

TEST_CASE("groups: a rebalance waits for all members and for the leader's assignment") {
  Rig rig;
  suite::check_rebalance(rig);
}

TEST_CASE("groups: bad joins are refused") {
  Rig rig([](BrokerOptions& options) { options.groups.members_max = 2; });
  suite::check_bad_joins(rig);
}

TEST_CASE("groups: a silent member is removed by its session or by the rebalance timeout") {
  Rig rig;
  suite::check_silent_member(rig);
}

TEST_CASE("groups: a static member returns without a rebalance and fences its predecessor") {
  Rig rig;
  suite::check_static_member(rig);
}

TEST_CASE("groups: members and offsets continue after a power cut") {
  Rig rig;
  suite::check_group_continues(rig, [&]() -> Broker& {
    rig.cut_power();
    return *rig.broker;
  });
}

TEST_CASE("groups: a membership is durable when its assignment is handed out") {
  Rig rig;
  const JoinResult member = suite::join(rig, suite::joining());
  suite::sync(rig, member);
  rig.cut_power();
  CHECK(rig.ask(Heartbeat{suite::ref_of(member)}) == Errc::none);
}

TEST_CASE("groups: a generation that a full disk has refused is stored with its first commit") {
  Rig rig;
  rig.create();
  const JoinResult old = suite::join(rig, suite::joining());
  suite::sync(rig, old);
  REQUIRE(comes_true([&] {  // until a write finds no space
    rig.volume->fill_disk();
    return rig.commit(suite::ref_of(old), 0) != Errc::none;
  }));
  JoinGroup again = suite::joining();
  again.member.member_id = old.member_id;
  const JoinResult current = suite::join(rig, again);
  REQUIRE(suite::sync(rig, current).error == Errc::none);
  rig.volume->clear_faults();
  REQUIRE(rig.commit(suite::ref_of(current), 5) == Errc::none);
  rig.cut_power();
  CHECK(rig.commit(suite::ref_of(old), 1) == Errc::illegal_generation);
  CHECK(rig.committed("g").offset == 5);
}

TEST_CASE("groups: a commit that fits is refused while its generation does not") {
  Rig rig;
  rig.create();
  const JoinResult old = suite::join(rig, suite::joining());
  suite::sync(rig, old);
  rig.volume->keeps_folders = true;  // deleting the reserve would end the shortage
  rig.volume->fill_disk();
  REQUIRE(rig.commit(suite::ref_of(old), 0) == Errc::none);  // in space that the log has reserved
  JoinGroup again = suite::joining();
  again.member.member_id = old.member_id;
  again.protocols.at(0).metadata = std::string(900'000, 'm');
  const JoinResult current = suite::join(rig, again);
  REQUIRE(suite::sync(rig, current).error == Errc::none);
  CHECK(rig.commit(suite::ref_of(current), 5) != Errc::none);
  rig.volume->clear_faults();
  CHECK(rig.commit(suite::ref_of(current), 5) == Errc::none);
}

TEST_CASE("groups: only unused groups and offsets can be deleted") {
  Rig rig;
  suite::check_group_deletion(rig, *rig.broker);
  rig.cut_power();
  CHECK(rig.service().ask(ListGroups{}).items.empty());
}

TEST_CASE("groups: by default the offsets of an idle group stay") {
  Rig rig([](BrokerOptions& options) { options.expiration_interval = 5ms; });
  rig.create();
  REQUIRE(rig.commit({"g"}, 1) == Errc::none);
  // A group without offsets is erased, which shows that a check has run.
  REQUIRE(rig.ask(CommitOffsets{{"witness"}}).error == Errc::none);
  rig.clock->advance(20 * 365 * 24h);
  REQUIRE(comes_true([&] { return rig.service().ask(ListGroups{}).items.size() < 2; }));
  CHECK(rig.committed("g").offset == 1);
}

TEST_CASE("groups: with a retention, offsets expire that long after the last member has left") {
  Rig rig([](BrokerOptions& options) {
    options.expiration_interval = 5ms;
    options.groups.offset_retention = 7 * 24h;
  });
  rig.create();
  const JoinResult member = suite::join(rig, suite::joining());
  suite::sync(rig, member);
  rig.commit(suite::ref_of(member), 1);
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
  rig.ask(LeaveGroup{"g", std::vector<LeavingMember>{{member.member_id}}});
  rig.clock->advance(2 * 24h);
  REQUIRE(checked());
  CHECK(rig.committed("g").offset == 1);
  rig.clock->advance(6 * 24h);
  CHECK(comes_true([&] { return rig.service().ask(ListGroups{}).items.empty(); }));
}

}  // namespace
}  // namespace varve::stream
