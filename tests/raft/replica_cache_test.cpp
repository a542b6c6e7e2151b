// Entries that are acknowledged from the page cache, and elections after it was lost.
#include "script.hpp"

namespace varve::test {
namespace {

// Replica 3 leads in term 2. This one has synced entry 2, and has entry 3 in its cache.
struct CachingFollower final : CacheOwner {
  CachingFollower() {
    script.cache = this;
    script.handle(3, AppendEntries{2, 1, 1, 1, Script::entries(2, 1)});
    script.finish_storing();
    receive_batch(3, true);
  }

  bool may_cache() const override { return true; }
  bool keeps_unsynced() override { return is_marked; }
  bool caches_submission() const override { return true; }
  Past past() const override { return known; }
  void on_caught_up(std::uint64_t lost_term) override { known = {true, false, lost_term}; }
  void on_group_loss(std::uint64_t term) override { recovery_term = term; }
  bool has_handled_loss(std::uint64_t /*term*/) const override { return has_handled; }

  void receive_batch(std::uint64_t index, bool allows) {
    Replica::Proposal one = script.proposal("value", Ack::quorum, nullptr);
    if (allows) one.batch.allow_caching();
    script.handle(3,
                  AppendEntries{2, index - 1, 2, index, {{2, entry_command, one.batch.bytes()}}});
    script.finish_storing();
    REQUIRE(script.last<AppendResult>(3)->last_index == index);
  }
  std::uint64_t synced() const { return script.replicator->log().synced_index(); }
  void restart_as_suspect() {
    known.is_lost = true;
    script.restart();
    script.sent.clear();
  }
  void grant(std::uint64_t from, bool is_suspect, std::uint8_t pre_vote) {
    const std::uint64_t term = script.replica->term();
    script.handle(from, is_suspect ? Message(SuspectVote{term, pre_vote})
                                   : Message(VoteResult{term, true, pre_vote}));
  }

  bool is_marked = true;
  Past known{true};
  std::uint64_t recovery_term = 0;
  bool has_handled = false;
  Script script;
};

}  // namespace

TEST_CASE("raft: a sync is left out only if the leader and the owner allow it", "[raft][cache]") {
  CachingFollower follower;
  CHECK(follower.synced() == 2);
  const bool allows = GENERATE(true, false);
  follower.is_marked = GENERATE(true, false);
  follower.receive_batch(4, allows);
  CHECK(follower.synced() == (allows && follower.is_marked ? 2u : 4u));
}

TEST_CASE("raft: the restart point is never beyond the synced entries", "[raft][cache]") {
  CachingFollower follower;
  follower.script.pass(11'000);
  CHECK(follower.script.replica->restart_point().index == 3);
  CHECK(follower.synced() == 3);
}

TEST_CASE("raft: a replica that has lost its cache is suspect until it has caught up",
          "[raft][cache]") {
  CachingFollower follower;
  Script& script = follower.script;
  follower.restart_as_suspect();
  CHECK(script.replica->term() == 3);
  script.handle(3, Holdings{{{script.self, 9, 2}}});
  script.handle(3, RequestVote{4, 3, 2, true, false});
  CHECK(script.last<SuspectVote>(3));
  CHECK_FALSE(script.last<VoteResult>(3));
  script.handle(3, CaughtUp{4});
  CHECK(follower.known.is_lost);

  script.handle(3, AppendEntries{4, 3, 2, 3, Script::entries(4, 1)});
  script.finish_storing();
  script.pass(10);
  CHECK(script.last<AskCaughtUp>(3));
  script.handle(3, CaughtUp{2});
  CHECK(follower.known.is_lost);
  script.handle(3, CaughtUp{4});
  CHECK_FALSE(follower.known.is_lost);

  script.restart();
  script.handle(3, Holdings{{{script.self, 9, 2}}});
  CHECK_FALSE(script.replica->failure());
  script.handle(3, Holdings{{{script.self, 9, 4}}});
  CHECK(script.replica->failure());
}

TEST_CASE("raft: an election needs enough intact voters, or all voters", "[raft][cache]") {
  CachingFollower follower;
  Script& script = follower.script;
  const bool self = GENERATE(true, false);
  const bool second = GENERATE(true, false);
  const bool third = GENERATE(true, false);
  CAPTURE(self, second, third);
  if (self) follower.restart_as_suspect();
  script.pass(500);
  follower.grant(2, second, 1);
  follower.grant(3, third, 1);
  follower.grant(2, second, 2);
  follower.grant(2, second, 2);
  CHECK(script.replica->leads() == (!self && !second));
  follower.grant(3, third, 2);
  REQUIRE(script.replica->leads());

  const std::uint64_t term = script.replica->term();
  const bool most_are_suspect = self ? second || third : second && third;
  CHECK(follower.recovery_term == (most_are_suspect ? term : 0));
  script.handle(2, AskCaughtUp{term});
  CHECK(script.last<CaughtUp>(2).has_value() != most_are_suspect);
  follower.has_handled = true;
  script.handle(2, AskCaughtUp{term});
  CHECK(script.last<CaughtUp>(2));
}

TEST_CASE("raft: the messages of write caching keep their bytes", "[raft][cache]") {
  const std::string term("\7\0\0\0\0\0\0\0", 8);
  CHECK(std::string(text(encode_message(SuspectVote{7, 2}))) == "\x17" + term + "\2");
  CHECK(std::string(text(encode_message(AskCaughtUp{7}))) == "\x18" + term);
  CHECK(std::string(text(encode_message(CaughtUp{7}))) == "\x19" + term);
}

}  // namespace varve::test
