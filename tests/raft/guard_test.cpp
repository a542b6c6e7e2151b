// What is held back between libraft and the world, rule by rule: a story in which the engine by
// itself does harm, told twice.
#include <optional>
#include <vector>

#include "script.hpp"

// For LeakSanitizer, if it is there: an engine that came to harm loses memory, too.
extern "C" const char* __lsan_default_suppressions();
extern "C" const char* __lsan_default_suppressions() { return "leak:libraft"; }

namespace varve::test {
namespace {

constexpr std::uint8_t change = entry_change;

Rules without(Rule rule) {
  Rules rules;
  rules.set(static_cast<std::size_t>(rule));
  return rules;
}

// Whether this build's libraft goes wrong without the rule.
bool needs(Rule rule) { return (guard_rules() & without(rule)).any(); }

TEST_CASE("guard: only what the leader has is acknowledged to it", "[raft][guard]") {
  const auto acknowledged = [](Rules rules) {
    Script script(rules);
    // An earlier leader's entries are on their way to the disk when another one is heard of, which
    // does not have them.
    script.handle(2, AppendEntries{2, 1, 1, 1, Script::entries(2, 3)});
    script.handle(3, AppendEntries{3, 1, 1, 1, {}});
    script.finish_storing();
    return script.last<AppendResult>(3)->last_index;
  };
  CHECK(acknowledged({}) == 1);
  // They would be counted, and lost.
  if (needs(Rule::acknowledge_matching))
    CHECK(acknowledged(without(Rule::acknowledge_matching)) == 4);
}

TEST_CASE("guard: what earlier leaders left is committed only with an entry of the leader's own",
          "[raft][guard]") {
  const auto applied = [](Rules rules) {
    Script script(rules);
    script.handle(2, AppendEntries{2, 1, 1, 1, Script::entries(2, 1)});
    script.finish_storing();
    const std::uint64_t term = script.be_elected();
    // The other one has the old entry, and nothing of this term.
    script.handle(3, AppendResult{term, 0, 2});
    return script.replica->applied();
  };
  CHECK(applied({}) == 1);
  // A leader without that entry could still be elected.
  if (needs(Rule::commit_own_term)) CHECK(applied(without(Rule::commit_own_term)) == 2);
}

TEST_CASE("guard: nobody stands for election with entries that are not stored yet",
          "[raft][guard]") {
  const auto stands = [](Rules rules) {
    Script script(rules);
    script.handle(2, AppendEntries{2, 1, 1, 1, Script::entries(2, 3)});
    script.pass(500);
    const bool stood = script.last<RequestVote>(3).has_value();
    script.finish_storing();
    script.pass(500);
    CHECK(script.last<RequestVote>(3));  // but in time
    return stood;
  };
  CHECK_FALSE(stands({}));
  // A crash would lose the entries that it was elected for.
  if (needs(Rule::store_before_vote)) CHECK(stands(without(Rule::store_before_vote)));
}

TEST_CASE("guard: nobody hears of a vote before it is written down", "[raft][guard]") {
  Script script;
  script.keeps_later = true;
  script.handle(3, RequestVote{9, 100, 8, false, false});
  CHECK_FALSE(script.last<VoteResult>(3));
  script.finish_storing();
  const auto vote = script.last<VoteResult>(3);
  REQUIRE(vote);
  CHECK(vote->granted);
  CHECK(vote->term == 9);
}

TEST_CASE("guard: what follows a promise is not stored without it", "[raft][guard]") {
  Script script;
  script.keeps_later = true;
  const std::uint64_t end = script.replicator->log().end().index;
  script.storage->inject({.ops = {StorageOp::write, StorageOp::sync},
                          .name = "REPLICA",
                          .times = 1000,
                          .error = std::make_error_code(std::errc::no_space_on_device)});
  script.handle(2, AppendEntries{2, 1, 1, 1, Script::entries(2, 3)});
  script.finish_storing();
  CHECK(script.replicator->log().end().index == end);
  CHECK_FALSE(script.last<AppendResult>(2));
  script.storage->clear_faults();
  for (int i = 0; i < 10; ++i) {
    script.pass(200);
    script.finish_storing();
  }
  CHECK(script.replicator->log().end().index == end + 3);
  CHECK(script.last<AppendResult>(2)->last_index == end + 3);
}

TEST_CASE("guard: who is asked to lead while it stores entries does when they are stored",
          "[raft][guard]") {
  Script script;
  script.handle(2, AppendEntries{2, 1, 1, 1, Script::entries(2, 3)});
  script.handle(2, TimeoutNow{2, 4, 2});
  CHECK_FALSE(script.last<RequestVote>(3));
  script.finish_storing();
  CHECK(script.last<RequestVote>(3));
}

TEST_CASE("guard: entries are not taken back while others are being stored", "[raft][guard]") {
  const auto stored_too_much = [](Rules rules) {
    // What libraft believes then includes whose memory is whose: it is never closed.
    static auto& harmed = *new std::vector<Script*>;
    Script& script = *harmed.emplace_back(new Script(rules));
    // Leaders follow each other faster than the disk: the third brings back what the second had
    // replaced.
    script.handle(2, AppendEntries{2, 1, 1, 1, Script::entries(2, 4)});
    script.handle(3, AppendEntries{3, 2, 2, 1, Script::entries(3, 1)});
    script.handle(2, AppendEntries{4, 2, 2, 1, Script::entries(2, 3)});
    script.finish_storing();
    return script.replica->stored() > script.replica->tail().last_index();
  };
  CHECK_FALSE(stored_too_much({}));
  // From then on libraft believes entries to be stored that are not even there.
  if (needs(Rule::store_before_truncation))
    CHECK(stored_too_much(without(Rule::store_before_truncation)));
}

TEST_CASE("guard: a change of members that is taken back is forgotten, also after a restart",
          "[raft][guard]") {
  const auto members_after = [](Rules rules) {
    Script script(rules);
    Members more = script.founders;
    more.push_back({4, "fourth", MemberRole::voter});
    const std::vector<std::byte> bytes = encode_members(more);
    script.handle(2, AppendEntries{2, 1, 1, 1, {{2, change, bytes}}});
    script.finish_storing();
    CHECK(script.replica->members().size() == 4);
    script.restart();
    script.handle(3, AppendEntries{3, 1, 1, 1, Script::entries(3, 1)});
    script.finish_storing();
    return script.replica->members().size();
  };
  CHECK(members_after({}) == 3);
  // Majorities would be counted of four.
  if (libraft_version() == "0.15") CHECK(members_after(without(Rule::known_members)) == 4);
}

TEST_CASE("guard: a truncated member list is rolled back to the one before it", "[raft][guard]") {
  const auto members_after = [](Rules rules, bool one_message) {
    Script script(rules);
    Members more = script.founders;
    more.push_back({4, "fourth", MemberRole::spare});
    const std::vector<std::byte> four = encode_members(more);
    more.push_back({5, "fifth", MemberRole::spare});
    const std::vector<std::byte> five = encode_members(more);
    if (one_message) {
      script.handle(2, AppendEntries{2, 1, 1, 1, {{2, change, four}, {2, change, five}}});
    } else {
      script.handle(2, AppendEntries{2, 1, 1, 1, {{2, change, four}}});
      script.handle(2, AppendEntries{2, 2, 2, 1, {{2, change, five}}});
    }
    script.finish_storing();
    script.handle(3, AppendEntries{3, 2, 2, 1, Script::entries(3, 1)});
    script.finish_storing();
    return script.replica->members().size();
  };
  const bool one_message = GENERATE(false, true);
  CHECK(members_after({}, one_message) == 4);
  if (libraft_version() == "0.22")
    CHECK(members_after(without(Rule::known_members), one_message) == (one_message ? 5 : 3));
}

TEST_CASE("guard: a new member gets entry 1 although it is below the restart point",
          "[raft][guard]") {
  Script script;
  script.now += ReplicaSettings{}.restart_point_every_ms;
  script.handle(2, AppendEntries{2, 1, 1, 1, {}});
  script.pass(10);
  script.finish_storing();
  script.restart();
  REQUIRE(script.replica->tail().first_index() == 1);
  const std::uint64_t term = script.be_elected();
  script.finish_storing();
  script.handle(2, AppendResult{term, 1, 0});
  script.pass(20);
  CHECK(script.last<InstallSnapshot>(2));
}

TEST_CASE("guard: a follower that skips a heartbeat still gets entries at once", "[raft][guard]") {
  Script script;
  const std::uint64_t term = script.be_elected();
  script.finish_storing();
  script.handle(2, AppendResult{term, 0, 2});
  script.handle(3, AppendResult{term, 0, 2});
  script.pass(30);
  script.replica->tick();
  script.append("a");
  CHECK(script.last<AppendEntries>(2)->entries.size() == 1);
}

TEST_CASE("guard: a leader that gives way forgets the members that it was adding",
          "[raft][guard]") {
  Script script({}, 4);
  script.handle(2, AppendEntries{2, 1, 1, 1, Script::entries(2, 9)});
  script.finish_storing();
  const std::uint64_t term = script.be_elected();
  script.finish_storing();
  script.handle(3, AppendResult{term, 0, 11});
  REQUIRE(script.replica->applied() == 11);
  REQUIRE(script.replica->tail().first_index() > 1);  // who founded the group is forgotten
  script.replica->add({4, "fourth", MemberRole::voter}, [](const Result<void>&) {});
  script.finish_storing();
  REQUIRE(script.replica->members().size() == 4);
  script.handle(2, AppendEntries{term + 1, 11, term, 11, Script::entries(term + 1, 1)});
  script.finish_storing();
  CHECK_FALSE(script.replica->leads());
  CHECK(script.replica->members().size() == 3);
}

TEST_CASE("guard: who handed over votes once a term all the same", "[raft][guard]") {
  Script script;
  const std::uint64_t term = script.be_elected();
  script.finish_storing();
  script.handle(2, AppendResult{term, 0, 2});
  script.handle(3, AppendResult{term, 0, 2});
  script.replica->hand_over(2, [](const Result<void>&) {});
  REQUIRE(script.last<TimeoutNow>(2));
  script.handle(3, RequestVote{term + 1, 9, term, true, false});
  REQUIRE(script.last<VoteResult>(3)->granted);
  script.handle(2, RequestVote{term + 1, 9, term, true, false});
  const auto second = script.last<VoteResult>(2);
  CHECK_FALSE((second && second->term == term + 1 && second->granted));
}

TEST_CASE("guard: the only voter leads in a term of its own", "[raft][guard]") {
  Script script({}, ReplicaSettings{}.window_entries, MemberRole::standby);
  REQUIRE(script.replica->leads());
  const std::uint64_t term = script.replica->term();

  SECTION("after a restart, for it may have said what was never stored") {
    script.handle(2, AppendResult{term, 0, 2});
    script.append("heard by a copy");
    REQUIRE(script.last<AppendEntries>(2)->entries.size() == 1);
    script.restart();
    script.append("something else");
    CHECK(script.replica->tail().term_of(3) > term);
  }
  SECTION("after another one's, for it may have voted in that") {
    script.handle(2, AppendResult{term + 5, 0, 0});
    REQUIRE_FALSE(script.replica->leads());
    script.pass(500);
    REQUIRE(script.replica->leads());
    CHECK(script.replica->term() > term + 5);
    script.handle(3, RequestVote{script.replica->term(), 9, term + 5, true, false});
    CHECK_FALSE(script.last<VoteResult>(3).value_or(VoteResult{}).granted);
  }
}

TEST_CASE("guard: who was not told yet that it votes gives its vote all the same",
          "[raft][guard]") {
  const std::uint64_t candidate = GENERATE(2u, 3u);  // the leader that it knows, or the other one
  const auto votes = [&](Rules rules) {
    Script script(rules);
    Members members = script.founders;
    members[0].role = MemberRole::standby;
    const std::vector<std::byte> bytes = encode_members(members);
    script.handle(2, AppendEntries{2, 1, 1, 2, {{2, change, bytes}}});
    script.finish_storing();
    script.pass(500);
    script.handle(candidate, RequestVote{3, 9, 2, false, false});
    const auto answer = script.last<VoteResult>(candidate);
    return answer && answer->granted;
  };
  CHECK(votes({}));
  CHECK_FALSE(
      votes(without(Rule::vote_anyway)));  // a majority that counts it would never come together
}

}  // namespace
}  // namespace varve::test
