// Which replicas belong together, and how a group comes to be and keeps those that it needs.
#include <algorithm>
#include <chrono>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "script.hpp"
#include "told_events.hpp"
#include "trio.hpp"

namespace varve::test {
namespace {

using std::chrono::milliseconds;

// The answer to a change of members, once there is one.
using Changed = std::shared_ptr<std::optional<Result<void>>>;
Changed remove(Script& script, std::uint64_t id) {
  auto answer = std::make_shared<std::optional<Result<void>>>();
  script.replica->remove(id, [answer](const Result<void>& done) { *answer = done; });
  return answer;
}

TEST_CASE("replica: another group's leader is not heard", "[raft][replica]") {
  Script script;
  const std::uint64_t own = script.group;
  script.group = own + 1;
  script.handle(2, AppendEntries{5, 1, 1, 1, Script::entries(5, 1)});
  script.finish_storing();
  CHECK(script.replica->term() == 1);
  CHECK(script.replica->tail().last_index() == 1);
  CHECK(script.replica->stranger() == "second");
  script.group = own;
  script.handle(2, AppendEntries{5, 1, 1, 1, Script::entries(5, 1)});
  CHECK(script.replica->term() == 5);
}

TEST_CASE("replica: who is new stays with the group that speaks to it first", "[raft][replica]") {
  Script script;
  script.lose_disk();
  REQUIRE(script.replica->group() == 0);
  script.handle(2, AppendEntries{1, 0, 0, 0, {}});
  ++script.group;
  script.handle(3, AppendEntries{9, 0, 0, 0, {}});
  CHECK(script.replica->term() == 1);
  --script.group;
  const std::vector<std::byte> founders = encode_members(script.founders);
  std::vector<WireEntry> entries = Script::entries(2, 3);
  entries.front() = {1, entry_change, founders};  // as in every log
  script.handle(2, AppendEntries{2, 0, 0, 0, entries});
  script.finish_storing();
  CHECK(script.replica->group() == script.group);
  script.restart();
  CHECK(script.replica->group() == script.group);
  ++script.group;
  script.handle(3, AppendEntries{9, 0, 0, 0, Script::entries(9, 3)});
  CHECK(script.replica->term() == 2);
}

TEST_CASE("replica: a restart knows the group that was founded at the second attempt",
          "[raft][replica]") {
  Script script;
  script.lose_disk();
  const Member self{script.self, "self", MemberRole::voter};
  script.storage->inject({.ops = {StorageOp::allocate},
                          .times = ~std::uint64_t{0},
                          .error = make_error_code(Errc::no_space)});
  REQUIRE(fails_with(script.replica->bootstrap({self, {2, "second", MemberRole::voter}}),
                     Errc::no_space));
  script.storage->clear_faults();
  // By now the other one has lost its disk.
  REQUIRE(script.replica->bootstrap({self, {3, "second", MemberRole::voter}}));
  const std::uint64_t founded = script.replica->group();
  script.restart();
  CHECK(script.replica->group() == founded);
}

TEST_CASE("replica: a term that nobody can have come to ends no elections", "[raft][replica]") {
  Script script;
  const std::uint64_t term = script.be_elected();
  script.handle(2, AppendResult{0xFFFFFFFF, 0, 0});
  CHECK(script.replica->term() == term);
  script.handle(2, AppendResult{term + 1000, 0, 0});
  CHECK(script.replica->term() == term + 1000);
}

TEST_CASE("replica: a vote that a majority needs is not taken away", "[raft][replica]") {
  Script script;
  const std::uint64_t term = script.be_elected();
  script.finish_storing();
  script.handle(3, AppendResult{term, 0, script.replica->tail().last_index()});
  const Changed needed = remove(script, 3);  // 2 is gone
  REQUIRE(*needed);
  CHECK(fails_with(**needed, Errc::invalid_argument, {"of the 2 other voters", "only 1"}));
  const Changed gone = remove(script, 2);
  script.finish_storing();
  script.handle(3, AppendResult{term, 0, script.replica->tail().last_index()});
  REQUIRE(*gone);
  CHECK(**gone);
}

TEST_CASE("replica: no more members than each can write down", "[raft][replica]") {
  Script script;
  const std::uint64_t term = script.be_elected();
  script.finish_storing();
  script.handle(3, AppendResult{term, 0, script.replica->tail().last_index()});
  std::optional<Result<void>> added;
  script.replica->add({4, std::string(20'000, 'x'), MemberRole::standby},
                      [&](const Result<void>& done) { added = done; });
  REQUIRE(added);
  CHECK(fails_with(*added, Errc::invalid_argument, {"member list is full"}));
  CHECK(script.replica->members().size() == 3);
}

TEST_CASE("replica: who was removed is told", "[raft][replica]") {
  Script leader;
  const std::uint64_t term = leader.be_elected();
  leader.replica->receive(9, "ninth", leader.group,
                          encode_message(RequestVote{term, 1, 1, false, true}));
  const auto told = leader.last<Removed>(9);
  REQUIRE(told);
  CHECK(told->term == term);

  Script removed;
  removed.pass(500);  // it stands for election
  removed.handle(2, *told);
  const Replication status = removed.replica->status();
  REQUIRE(status.failure);
  CHECK(status.failure->message().find("second") != std::string::npos);
  const auto refused = removed.append("x");
  REQUIRE(*refused);
  CHECK(fails_with(**refused, Errc::not_leader, {"second", "was removed"}));
  removed.handle(2, AppendEntries{term, 1, 1, 1, {}});  // it was a mistake
  CHECK_FALSE(removed.replica->status().failure);
}

TEST_CASE("replica: who has no vote asks whether it was removed when no leader is heard",
          "[raft][replica]") {
  Script copy;
  Members changed = copy.founders;
  changed[0].role = MemberRole::standby;
  const std::vector<std::byte> body = encode_members(changed);
  copy.handle(2, AppendEntries{1, 1, 1, 1, {{1, entry_change, body}}});
  copy.finish_storing();
  copy.handle(2, AppendEntries{1, 2, 1, 2, {}});
  copy.pass(500);
  CHECK_FALSE(copy.last<RequestVote>(2));
  copy.handle(3, Removed{1});  // which led before, and knows nothing of who does now
  CHECK_FALSE(copy.replica->status().failure);
  copy.pass(1000);
  const auto asked = copy.last<RequestVote>(2);
  REQUIRE(asked);
  CHECK(asked->pre_vote);  // it must not depose anybody
  CHECK(asked->term == 1);

  Script leader;
  const std::uint64_t term = leader.be_elected();
  leader.handle(2, *asked);
  CHECK_FALSE(leader.last<Removed>(2));  // it is a member
  leader.replica->receive(
      9, "ninth", leader.group,
      encode_message(RequestVote{asked->term, asked->last_index, asked->last_term, false, true}));
  const auto told = leader.last<Removed>(9);
  REQUIRE(told);
  CHECK(leader.replica->leads());

  copy.handle(3, Removed{0});  // of an earlier term
  CHECK_FALSE(copy.replica->status().failure);
  copy.handle(2, *told);
  CHECK(copy.replica->removed_by() == "second");
  CHECK(copy.replica->status().failure);
  copy.handle(2, AppendEntries{term, 2, 1, 2, {}});  // it was a mistake
  CHECK_FALSE(copy.replica->status().failure);
}

TEST_CASE("raft: a copy that was removed says so", "[raft][node]") {
  raft::NodeOptions options;  // nobody else can lead, so there is no need for patience
  options.election = milliseconds(50);
  options.heartbeat = milliseconds(5);
  Machine voter;
  voter.start(options);
  voter.open({});
  Machine copy;
  copy.start(options);
  copy.open({.seeds = {voter.address}, .votes = false});
  REQUIRE(comes_true([&] { return append_text(*voter.log, "x", {}).has_value(); }));
  REQUIRE(comes_true([&] { return has(copy, {0}); }));
  CHECK_FALSE(copy.log->replication().failure);
  REQUIRE(comes_true(
      [&] { return raft::Cluster(voter.address).remove("test", copy.address).has_value(); }));
  CHECK(comes_true([&] { return copy.log->replication().failure.has_value(); }));
}

TEST_CASE("replica: what readers see is told though nobody leads since a restart",
          "[raft][replica]") {
  Script script;
  const std::uint64_t term = script.be_elected();
  const auto answer = script.append("x");
  script.finish_storing();
  script.handle(3, AppendResult{term, 0, script.replica->tail().last_index()});
  REQUIRE(*answer);
  REQUIRE(**answer);
  script.restart();
  CHECK(script.log->high_watermark() == Offset{1});
  CHECK(script.replica->status().high_watermark == Offset{1});
}

TEST_CASE("raft: founders begin although one waits to be invited", "[raft][node]") {
  std::vector<Machine> founders(3);
  std::vector<std::string> addresses;
  for (Machine& one : founders) {
    one.start();
    addresses.push_back(one.address);
  }
  // Not the one with the least address, whom the others wait for.
  const std::string invited = *std::max_element(addresses.begin(), addresses.end());
  for (Machine& one : founders)
    one.open(one.address == invited ? raft::Origin{.invited = true}
                                    : raft::Origin{.founders = addresses});
  CHECK(comes_true([&] {
    return std::any_of(founders.begin(), founders.end(),
                       [](Machine& one) { return append_text(*one.log, "x", {}).has_value(); });
  }));
}

TEST_CASE("raft: a group that is made anew one node after the other begins", "[raft][node]") {
  Trio trio;
  trio.append("of the first group");
  const auto wipe = [&](Machine& one) {
    one.stop();
    std::filesystem::remove_all(one.directory.path());
    one.start();
    one.open({.founders = trio.founders});
  };
  for (const std::size_t i : {0u, 2u}) trio.members[i].stop();
  for (const std::size_t i : {0u, 2u}) {
    wipe(trio.members[i]);
    std::this_thread::sleep_for(milliseconds(300));  // the old one speaks to it
  }
  wipe(trio.members[1]);
  CHECK(trio.append("of the second") == Offset{0});
}

TEST_CASE("raft: what is left of a group does not take over who went on alone", "[raft][cluster]") {
  Trio trio;
  const Offset last = trio.append("x");
  for (const Machine& one : trio.members) REQUIRE(comes_true([&] { return has(one, last); }));
  for (Machine& one : trio.members) one.stop();
  Machine& alone = trio.members[0];
  REQUIRE(raft::recover_alone(alone.directory.path()));
  const auto strangers = std::make_shared<ToldEvents>("replication_stranger", 1);
  raft::NodeOptions options = patient();
  options.logger = strangers;
  alone.start(options);
  alone.open({});
  for (const std::size_t i : {1u, 2u}) {
    trio.members[i].start();
    trio.members[i].open({});
  }
  REQUIRE(comes_true([&] { return !strangers->told().empty(); }));
  REQUIRE(comes_true([&] { return append_text(*alone.log, "alone", {}).has_value(); }));
  REQUIRE(comes_true([&] {
    return append_text(*trio.members[1].log, "others", {}).has_value() ||
           append_text(*trio.members[2].log, "others", {}).has_value();
  }));
  std::this_thread::sleep_for(milliseconds(300));
  CHECK(append_text(*alone.log, "alone", {}));
  CHECK(read_values(*alone.log, {0}) == std::vector<std::string>{"x", "alone", "alone"});
}

TEST_CASE("raft: a copy notices that its leader is gone", "[raft][node]") {
  Machine leader;
  leader.start();
  leader.open({});
  Machine copy;
  copy.start();
  copy.open({.seeds = {leader.address}, .votes = false});
  REQUIRE(comes_true([&] { return copy.log->replication().leader == leader.address; }));
  leader.stop();
  CHECK(comes_true([&] { return copy.log->replication().leader.empty(); }));
}

TEST_CASE("raft: a node whose seeds are gone is taken back by who misses it", "[raft][node]") {
  Trio trio;
  trio.append("x");
  Machine joined;
  joined.start();
  joined.open({.seeds = trio.founders});
  REQUIRE(comes_true([&] { return trio.leader().log->replication().members.size() == 4; }));
  REQUIRE(comes_true([&] { return joined.log->high_watermark() > Offset{0}; }));
  joined.stop();
  std::filesystem::remove_all(joined.directory.path());
  joined.start();
  joined.open({.seeds = {"127.0.0.1:1"}});
  CHECK(comes_true([&] { return joined.log->high_watermark() > Offset{0}; }));
}

}  // namespace
}  // namespace varve::test
