// Forwarded and conditional appends, at a scripted replica and between nodes.
#include <optional>
#include <string>
#include <vector>

#include "outcome.hpp"
#include "script.hpp"
#include "support/toy_cipher.hpp"
#include "trio.hpp"
#include "varve/detail/base/key_sample.hpp"

namespace varve::test::forwarding {
namespace {

// Follows replica 2 in term 2.
struct Following {
  Following() {
    script.forwards = true;
    script.restart();
    pass(20);
  }
  void pass(int milliseconds) {
    for (; milliseconds > 0; milliseconds -= 20) {
      script.handle(2, AppendEntries{2, 1, 1, 1});
      script.finish_storing();
      script.pass(20);
    }
  }
  Script::Answer append() {
    auto answer = std::make_shared<Script::Answer::element_type>();
    std::vector<Proposal> one;
    one.push_back(script.proposal("a", Ack::quorum, answer));
    one.back().may_forward = true;
    script.replica->append(std::move(one));
    return answer;
  }
  void grant_session() {
    script.handle(2, ForwardingOpened{2, script.last<OpenForwarding>(2).value().nonce, 7});
  }

  Script script;
};

TEST_CASE("forwarding: a leader that ignores the protocol gets no batch", "[raft][forward]") {
  Following follower;
  const auto answer = follower.append();
  follower.pass(700);
  CHECK(fails_with(answer->value(), Errc::not_leader, {"second", "does not reply"}));
  follower.grant_session();
  CHECK_FALSE(follower.script.last<Forward>(2));
}

TEST_CASE("forwarding: an append without its reply is indeterminate", "[raft][forward]") {
  Following follower;
  Script& script = follower.script;
  const auto answer = follower.append();
  follower.grant_session();
  const std::uint64_t sequence = script.last<Forward>(2).value().sequence;
  script.handle(2, Forwarded{2, 6, sequence});
  script.handle(2, Forwarded{1, 7, sequence});
  script.handle(3, Forwarded{2, 7, sequence});
  CHECK_FALSE(*answer);
  script.refuses = has_kind<Forward>;
  const auto unsent = follower.append();
  SECTION("after the timeout") { follower.pass(10'100); }
  SECTION("under another leader") {
    script.handle(3, AppendEntries{3, 1, 1, 1});
    script.pass(110);
  }
  SECTION("at once if the leader has been silent") {
    script.now += 100;
    script.handle(3, AppendEntries{3, 1, 1, 1});
  }
  SECTION("when the replica stops") { script.restart(); }
  script.handle(2, Forwarded{2, 7, sequence});
  CHECK(fails_with(answer->value(), Errc::indeterminate));
  CHECK(fails_with(unsent->value(), Errc::not_leader));
}

TEST_CASE("forwarding: a former leader's replies still count", "[raft][forward]") {
  Following follower;
  Script& script = follower.script;
  const auto stored = follower.append();
  const auto refused = follower.append();
  follower.grant_session();
  script.handle(3, AppendEntries{3, 1, 1, 1});
  script.handle(3, Forwarded{2, 7, 1});
  script.handle(2, Forwarded{2, 6, 1});
  CHECK_FALSE(*stored);
  script.handle(2, Forwarded{2, 7, 1, ForwardOutcome::done, 4, 5});
  script.handle(2, Forwarded{2, 7, 2, ForwardOutcome::not_leader});
  CHECK(stored->value().value().begin == Offset{4});
  CHECK(fails_with(refused->value(), Errc::not_leader));
}

TEST_CASE("forwarding: a barrier waits until the follower has the records", "[raft][forward]") {
  Following follower;
  Script& script = follower.script;
  const Outcome<Offset> end;
  script.replica->read_barrier(end.done());
  follower.grant_session();
  script.handle(2, Forwarded{2, 7, 1, ForwardOutcome::done, 1, 1});
  CHECK(end.calls() == 0);
  const Proposal record = script.proposal("a", Ack::quorum, {});
  script.handle(2, AppendEntries{2, 1, 1, 1, {{2, entry_command, record.batch.bytes()}}});
  script.finish_storing();
  script.handle(2, AppendEntries{2, 2, 2, 2});
  CHECK(end.get().value() == Offset{1});
}

TEST_CASE("forwarding: late and repeated requests append nothing", "[raft][forward]") {
  Script script;
  script.forwards = true;
  script.restart();
  const std::uint64_t term = script.be_elected();
  const auto open = [&] {
    script.handle(2, OpenForwarding{term, 1});
    return script.last<ForwardingOpened>(2).value().session;
  };
  const Proposal record = script.proposal("a", Ack::quorum, {});
  Bytes batch = record.batch.bytes();
  const auto end_after = [&](std::uint64_t session, std::uint64_t sequence) {
    script.handle(
        2,
        Forward{.term = term, .session = session, .sequence = sequence, .ack = 2, .batch = batch});
    script.finish_storing();
    return script.log->end_offset().value;
  };
  const std::uint64_t first = open();
  CHECK(end_after(first, 2) == 1);
  CHECK(end_after(first, 2) == 1);
  CHECK(end_after(first, 1) == 1);
  const std::uint64_t second = open();
  CHECK(end_after(first, 3) == 2);
  CHECK(end_after(second, 1) == 3);
  CHECK(end_after(first, 4) == 3);
  CHECK(end_after(second + 1, 1) == 3);
  SECTION("nor does a damaged one") { batch = batch.first(batch.size() - 1); }
  SECTION("nor one from before a restart") { script.restart(); }
  CHECK(end_after(second, 2) == 3);
  CHECK_FALSE(script.last<Forwarded>(2));
}

TEST_CASE("forwarding: a leader needs the option and the follower's key", "[raft][forward]") {
  Script script;
  script.forwards = GENERATE(false, true);
  script.options.cipher = toy_cipher({10, 20});
  script.restart();
  const std::uint64_t term = script.be_elected();
  const auto admits = [&](const ToyKeys& keys) {
    script.handle(2, OpenForwarding{term, 1, detail::make_key_sample(toy_cipher(keys).get())});
    return script.last<ForwardingOpened>(2).value().session != 0;
  };
  CHECK(admits({20}) == script.forwards);
  CHECK_FALSE(admits({30}));
  CHECK_FALSE(admits({}));
}

TEST_CASE("forwarding: the messages keep their encoding", "[raft][forward]") {
  const auto encoded = [](const Message& one) { return std::string(text(encode_message(one))); };
  const auto u32 = [](char low) { return low + std::string(3, '\0'); };
  const auto u64 = [](char low) { return low + std::string(7, '\0'); };
  const std::string head = u64(1) + u64(2), tail = u32(1) + "x";
  CHECK(encoded(OpenForwarding{1, 2, "x"}) == "\x1a" + head + tail);
  CHECK(encoded(ForwardingOpened{1, 2, 3, "x"}) == "\x1b" + head + u64(3) + tail);
  CHECK(encoded(Forward{1, 2, 3, static_cast<std::uint8_t>(Ack::quorum), true, true, 4, 5,
                        bytes("x")}) == "\x1c" + head + u64(3) + "\2\1\1" + u64(4) + u32(5) + tail);
  CHECK(encoded(Forwarded{1, 2, 3, ForwardOutcome::conflict, 5, 6, "x"}) ==
        "\x1d" + head + u64(3) + "\4" + u64(5) + u64(6) + tail);
}

TEST_CASE("replica: a failed condition refuses only its own batch", "[raft][replica]") {
  Script script;
  const Epoch epoch{static_cast<std::uint32_t>(script.be_elected())};
  std::vector<Proposal> round;
  std::vector<Script::Answer> answers;
  for (const auto& conditions : std::vector<Proposal::Conditions>{
           {Offset{0}}, {Offset{0}}, {std::nullopt, Epoch{1}}, {Offset{1}, epoch}}) {
    answers.push_back(std::make_shared<Script::Answer::element_type>());
    round.push_back(script.proposal("a", Ack::disk, answers.back()));
    round.back().conditions = conditions;
  }
  script.replica->append(std::move(round));
  script.finish_storing();
  CHECK(answers[0]->value().value().begin == Offset{0});
  CHECK(fails_with(answers[1]->value(), Errc::conflict));
  CHECK(answers[1]->value().error().actual_end() == Offset{1});
  CHECK(fails_with(answers[2]->value(), Errc::conflict, {"epoch"}));
  CHECK(answers[3]->value().value().begin == Offset{1});
}

TEST_CASE("forwarding: a learner appends and reads like its leader", "[raft][forward]") {
  Machine leader, learner;
  leader.start();
  learner.start();
  leader.open({.founders = {leader.address}, .forwards = true});
  learner.open({.seeds = {leader.address}, .votes = false, .forwards = true});
  constexpr std::chrono::seconds timeout{30};
  REQUIRE(comes_true([&] { return learner.log->read_barrier(timeout).has_value(); }));
  Offset end{};
  for (Log* const log : {&*leader.log, &*learner.log}) {
    const Epoch epoch = log->replication().epoch;
    CHECK(append_text(*log, "a", {}).value() == end);
    const auto stale = append_text(*log, "x", {.expected_end = end});
    REQUIRE(fails_with(stale, Errc::conflict));
    CHECK(stale.error().actual_end() == end + 1);
    const Outcome<OffsetRange> refused, appended;
    log->append_async({.value = bytes("x")}, {.expected_epoch = Epoch{epoch.value + 1}},
                      refused.done())
        .value();
    log->append_async({.value = bytes("b")}, {.expected_end = end + 1, .expected_epoch = epoch},
                      appended.done())
        .value();
    CHECK(fails_with(refused.get(), Errc::conflict));
    end = appended.get().value().end;
    CHECK(learner.log->read_barrier(timeout).value() == end);
  }
  CHECK(read_values(*learner.log, {0}) == std::vector<std::string>{"a", "b", "a", "b"});
}

}  // namespace
}  // namespace varve::test::forwarding
