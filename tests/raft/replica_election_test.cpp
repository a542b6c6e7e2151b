// Votes, elections and leader transfers of one scripted replica.
#include <cstdint>

#include "script.hpp"

namespace varve::test {
namespace {

TEST_CASE("replica: who joined votes only when it has what there was", "[raft][replica]") {
  Script script({}, ReplicaSettings{}.window_entries, MemberRole::standby);
  script.pass(1000);
  script.finish_storing();
  REQUIRE(script.replica->leads());
  CHECK(script.replica->has_nothing(2));
  CHECK(script.replica->has_nothing(9));
  CHECK_FALSE(script.replica->has_nothing(script.self));
  script.handle(2, AppendResult{script.replica->term(), 0, script.replica->tail().last_index()});
  CHECK_FALSE(script.replica->has_nothing(2));
}

TEST_CASE("replica: a slow disk writes down the last of many terms", "[raft][replica]") {
  Script script;
  script.keeps_later = true;
  for (std::uint64_t term = 5; term <= 20; ++term)
    script.handle(2, RequestVote{term, 10, 4, true, false});
  CHECK_FALSE(script.last<VoteResult>(2));
  script.store_next();
  const auto vote = script.last<VoteResult>(2);
  REQUIRE(vote);
  CHECK(vote->granted);
  CHECK(vote->term == 20);
}

TEST_CASE("replica: a candidate wins although votes take several election timeouts",
          "[raft][replica]") {
  Script script;
  script.pass(500);
  for (int round = 0; round < 6 && !script.replica->leads(); ++round) {
    script.handle(3, VoteResult{script.replica->term(), true, 1});
    const std::uint64_t term = script.replica->term();
    script.pass(700);
    script.handle(3, VoteResult{term, true, 2});
  }
  CHECK(script.replica->leads());
}

TEST_CASE("replica: time runs for a candidate once others hear of it", "[raft][replica]") {
  Script script;
  script.keeps_later = true;
  script.pass(500);
  script.handle(3, VoteResult{script.replica->term(), true, 1});
  CHECK(script.last<RequestVote>(3)->pre_vote);
  const std::uint64_t term = script.replica->term();
  script.pass(1000);  // its vote is being written down all the while
  CHECK(script.replica->term() == term);
  script.finish_storing();
  const auto asked = script.last<RequestVote>(3);
  REQUIRE(asked);
  CHECK_FALSE(asked->pre_vote);
  script.pass(50);
  script.handle(3, VoteResult{term, true, 2});
  CHECK(script.replica->leads());
}

TEST_CASE("replica: who handed over can be handed the lead at once", "[raft][replica]") {
  Script script;
  const std::uint64_t term = script.be_elected();
  script.finish_storing();
  for (const std::uint64_t other : {2u, 3u}) script.handle(other, AppendResult{term, 0, 2});
  std::optional<Result<void>> handed;
  script.replica->hand_over(2, [&](const Result<void>& result) { handed = result; });
  // Another one got it, and does not keep it.
  script.handle(3, AppendEntries{term + 1, 2, term, 2, Script::entries(term + 1, 1)});
  script.finish_storing();
  script.handle(3, TimeoutNow{term + 1, 3, term + 1});
  script.handle(3, VoteResult{script.last<RequestVote>(3)->term, true, 2});
  CHECK(script.replica->leads());
  CHECK_FALSE(script.replica->failure());
  CHECK(handed);
}

TEST_CASE("replica: the only voter keeps its vote", "[raft][replica]") {
  Script script({}, ReplicaSettings{}.window_entries, MemberRole::standby);
  std::optional<Result<void>> result;
  script.replica->add({script.self, "self", MemberRole::standby},
                      [&](const Result<void>& added) { result = added; });
  script.finish_storing();
  REQUIRE(result);
  CHECK(fails_with(*result, Errc::invalid_argument));
  const auto appended = script.append("x");
  script.finish_storing();
  REQUIRE(*appended);
  CHECK(**appended);
}

TEST_CASE("replica: a leader whose disk hangs has another one lead", "[raft][replica]") {
  Script script;
  const std::uint64_t term = script.be_elected();  // and its first entry is never stored
  for (int i = 0; i < 30; ++i) {
    script.handle(3, AppendResult{term, 0, 2});
    script.pass(50);
    if (i < 15) CHECK_FALSE(script.last<TimeoutNow>(3));
  }
  CHECK(script.last<TimeoutNow>(3));
  CHECK_FALSE(script.last<TimeoutNow>(2));  // which does not answer
}

}  // namespace
}  // namespace varve::test
