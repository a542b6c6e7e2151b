// A replica in want of room or answers, and others that send it what cannot be.
#include <cstdint>
#include <string>
#include <vector>

#include "script.hpp"

namespace varve::test {
namespace {

TEST_CASE("replica: an entry that is not what its check says is not taken", "[raft][replica]") {
  Script script;
  SECTION("from a leader whose memory changed it") {
    std::vector<std::byte> command(100);
    command[0] = std::byte{1};  // a record
    script.handle(2, AppendEntries{2, 1, 1, 1, {{2, entry_command, command}}});
    CHECK(script.replica->tail().last_index() == 1);
  }
  SECTION("from whoever was asked for what is missing") {
    script.handle(3, InstallSnapshot{3, 4, 3, 1, script.founders});
    script.finish_storing();
    REQUIRE(script.replica->installing());
    const std::vector<std::byte> body(16);
    script.handle(2, Fetched{1, 0, {{2, 1, 77, body}}});
  }
  script.finish_storing();
  script.pass(10);
  CHECK_FALSE(script.replica->failure());
}

// What the followers say of entries 1 and 2, the leader's first, while they store no others.
void live_without_storing(Script& script, std::uint64_t term, int rest_ms) {
  for (int passed = 0; passed < rest_ms; passed += 50) {
    script.pass(50);
    script.finish_storing();
    for (const std::uint64_t follower : {2u, 3u}) script.handle(follower, AppendResult{term, 0, 2});
  }
}

TEST_CASE("replica: nothing is appended that no majority can store", "[raft][replica]") {
  Script script;
  const std::uint64_t term = script.be_elected();
  live_without_storing(script, term, 100);
  REQUIRE(script.replica->applied() == 2);
  const auto first = script.append("first");
  live_without_storing(script, term, 11'000);
  REQUIRE(script.replica->leads());
  REQUIRE(*first);
  CHECK(fails_with(**first, Errc::indeterminate, {"majority"}));
  const std::uint64_t last = script.replica->tail().last_index();
  const auto second = script.append("second");
  REQUIRE(*second);
  CHECK(fails_with(**second, Errc::no_space, {"majority"}));
  CHECK(script.replica->tail().last_index() == last);

  for (const std::uint64_t follower : {2u, 3u})  // they can again
    script.handle(follower, AppendResult{term, 0, last});
  const auto third = script.append("third");
  CHECK_FALSE(*third);
  CHECK(script.replica->tail().last_index() == last + 1);
}

TEST_CASE("replica: one question stands for all reads that wait", "[raft][replica]") {
  Script script;
  const std::uint64_t term = script.be_elected();
  std::size_t answered = 0;
  for (int i = 0; i < 100; ++i)
    script.replica->read_barrier([&](const Result<Offset>&) { ++answered; });
  script.sent.clear();
  script.replica->tick();
  std::size_t asked = 0;
  for (const auto& [to, message] : script.sent)
    if (decode_message(message)->holds<Confirm>()) ++asked;
  CHECK(asked == 2);  // each of the others once
  SECTION("they are answered together") {
    script.finish_storing();
    script.handle(3, AppendResult{term, 0, 2});
    script.handle(3, Confirmed{term, script.last<Confirm>(3)->round});
    CHECK(answered == 100);
  }
  SECTION("and do not wait for ever") {
    for (int i = 0; i < 220; ++i) {
      script.pass(50);
      script.handle(3, AppendResult{term, 0, 1});
    }
    CHECK(answered == 100);
  }
}

TEST_CASE("replica: its state is written down when there is room again", "[raft][replica]") {
  Script script;
  script.handle(2, AppendEntries{2, 1, 1, 1, Script::entries(2, 3)});
  script.finish_storing();
  script.storage->inject({.ops = {StorageOp::write},
                          .name = "REPLICA",
                          .times = 3,
                          .error = std::make_error_code(std::errc::no_space_on_device)});
  script.handle(3, RequestVote{5, 9, 4, true, false});
  CHECK_FALSE(script.last<VoteResult>(3));
  script.pass(1000);
  CHECK_FALSE(script.replica->failure());
  REQUIRE(script.last<VoteResult>(3));
  CHECK(script.last<VoteResult>(3)->granted);
}

TEST_CASE("replica: a large entry does not stay in memory for long", "[raft][replica]") {
  Script script;
  std::uint64_t last = 1;
  const auto follow = [&](std::size_t bytes) {
    const std::vector<std::byte> body(bytes);
    const std::uint64_t term = last == 1 ? 1 : 2;
    script.handle(2, AppendEntries{2, last, term, last, {{2, entry_barrier, body}}});
    ++last;
    script.finish_storing();
  };
  for (int i = 0; i < 10; ++i) follow(8);
  follow(20u << 20);
  for (int i = 0; i < 10; ++i) follow(8);
  CHECK(script.replica->tail().bytes() < ReplicaSettings{}.window_bytes);
}

TEST_CASE("replica: a leader keeps only the entries that a member may lack", "[raft][replica]") {
  Script script;
  const std::uint64_t term = script.be_elected();
  const Tail& tail = script.replica->tail();
  const auto commit = [&](int entries) {
    for (int i = 0; i < entries; ++i) script.append(std::string(2000, 'a'));
    script.finish_storing();
    script.handle(2, AppendResult{term, 0, tail.last_index()});
    REQUIRE(tail.committed() == tail.last_index());
  };
  commit(100);
  const std::uint64_t lagging = tail.last_index() - 10;
  script.handle(3, AppendResult{term, 0, lagging});
  script.pass(10);
  for (const int entries : {1, 30, 1, 1}) {
    commit(entries);
    CHECK(tail.first_index() < lagging);
  }
  CHECK(tail.first_index() > lagging - 10);
}

TEST_CASE("replica: a follower keeps the entries that another may lack", "[raft][replica]") {
  Script script;
  const Tail& tail = script.replica->tail();
  const std::vector<std::byte> body(2000);
  const auto follow = [&](int entries) {
    for (int i = 0; i < entries; ++i) {
      const std::uint64_t last = tail.last_index();
      script.handle(2, AppendEntries{2, last, tail.last().term, last, {{2, entry_barrier, body}}});
      script.finish_storing();
      script.replica->tick();
    }
  };
  follow(100);
  script.handle(2, Holdings{{{2, 90, 2}}});
  follow(5);
  CHECK(tail.first_index() == 0);
  script.handle(2, Holdings{{{2, 90, 2}, {3, 70, 2}}});
  follow(5);
  CHECK(tail.first_index() > 60);
  CHECK(tail.first_index() < 70);
}

TEST_CASE("replica: who fetches a log writes nothing by the node's own thread", "[raft][replica]") {
  Script script;
  script.keeps_later = true;
  const std::uint64_t written = script.storage->calls();
  script.handle(3, InstallSnapshot{3, 4, 3, 1, script.founders});
  script.handle(2, AppendEntries{4, 4, 3, 4, {}});  // by now another leads
  REQUIRE(script.replica->installing());
  CHECK(script.storage->calls() == written);
  script.finish_storing();
  CHECK(script.storage->calls() > written);
}

}  // namespace
}  // namespace varve::test
