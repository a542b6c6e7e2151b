// What a replicated state machine relies on: prompt commits at followers, barriers that outlast an
// election, and transfers that leave no append in doubt.
#include <future>

#include "outcome.hpp"
#include "script.hpp"
#include "trio.hpp"

namespace varve::test::state_machine {
namespace {

struct Leading {
  Leading() {
    acknowledge(2);
    acknowledge(3);
    script.remind();
  }
  std::uint64_t last() const { return script.replica->tail().last_index(); }
  void acknowledge(std::uint64_t member) {
    script.finish_storing();
    script.handle(member, AppendResult{term, 0, last()});
  }
  std::uint64_t told(std::uint64_t member) const {
    return script.last<AppendEntries>(member).value().commit;
  }

  Script script;
  std::uint64_t term = script.be_elected();
};

TEST_CASE("replica: a quiet log tells each follower of a commit once", "[raft][replica]") {
  Leading leader;
  Script& script = leader.script;
  script.append("a");
  leader.acknowledge(2);
  script.remind();
  CHECK(leader.told(2) == leader.last());
  CHECK(leader.told(3) < leader.last());
  leader.acknowledge(3);
  script.remind();
  CHECK(leader.told(3) == leader.last());
  leader.acknowledge(2);
  leader.acknowledge(3);
  CHECK_FALSE(script.awaits_reminder);
}

TEST_CASE("replica: a busy log sends no commit notices", "[raft][replica]") {
  Leading leader;
  Script& script = leader.script;
  for (int i = 0; i < 5; ++i) {
    script.append("a");
    leader.acknowledge(2);
    leader.acknowledge(3);
    if (i % 2 == 0) continue;
    script.sent.clear();
    script.remind();
    CHECK_FALSE(script.last<AppendEntries>(2));
  }
}

TEST_CASE("replica: a busy node sends no commit notices", "[raft][replica]") {
  Leading leader;
  leader.script.busy = true;
  leader.script.append("a");
  leader.acknowledge(2);
  leader.acknowledge(3);
  CHECK_FALSE(leader.script.awaits_reminder);
}

TEST_CASE("replica: a transfer first completes the open appends", "[raft][replica]") {
  Leading leader;
  Script& script = leader.script;
  script.replica->set_write_quorum(3);
  const auto open = script.append("a");
  const Outcome<void> transferred, second;
  script.replica->hand_over(2, transferred.done());
  script.replica->hand_over(3, second.done());
  CHECK(second.get().error().code() == std::errc::device_or_resource_busy);
  const auto later = script.append("b");
  leader.acknowledge(2);
  CHECK_FALSE(script.last<TimeoutNow>(2));
  SECTION("and refuses later ones") {
    leader.acknowledge(3);
    CHECK(open->value());
    CHECK(script.last<TimeoutNow>(2));
    script.handle(2, AppendEntries{leader.term + 1, leader.last(), leader.term, leader.last()});
    script.pass(110);
    CHECK(transferred.get());
    CHECK(fails_with(later->value(), Errc::not_leader));
    CHECK(script.log->end_offset() == Offset{1});
  }
  SECTION("but does not wait long for a member that is gone") {
    for (int i = 0; i < 14; ++i) {
      script.pass(20);
      leader.acknowledge(2);
    }
    CHECK(script.last<TimeoutNow>(2));
  }
  SECTION("or ends with the leadership") {
    script.handle(3, AppendEntries{leader.term + 1, leader.last(), leader.term, leader.last()});
    CHECK(fails_with(transferred.get(), Errc::not_leader));
  }
}

TEST_CASE("replica: a transfer waits while a backlog commits", "[raft][replica]") {
  Leading leader;
  Script& script = leader.script;
  std::uint64_t stored = leader.last();
  Script::Answer last;
  for (int i = 0; i < 10; ++i) last = script.append("a");
  script.finish_storing();
  const Outcome<void> transferred;
  script.replica->hand_over(2, transferred.done());
  while (stored < leader.last()) {
    CHECK(transferred.calls() == 0);
    script.pass(60);
    script.handle(2, AppendResult{leader.term, 0, ++stored});
  }
  CHECK(last->value());
  CHECK(script.last<TimeoutNow>(2));
}

TEST_CASE("replica: a deposed leader forwards its barrier", "[raft][replica]") {
  Script script;
  script.forwards = true;
  script.restart();
  const std::uint64_t term = script.be_elected() + 1;
  const Outcome<Offset> end;
  script.replica->read_barrier(end.done());
  script.handle(2, AppendEntries{term, 1, 1, 1});
  script.finish_storing();
  script.handle(2, ForwardingOpened{term, script.last<OpenForwarding>(2).value().nonce, 7});
  script.handle(2, Forwarded{term, 7, 1, ForwardOutcome::done});
  CHECK(end.get().value() == Offset{0});
}

TEST_CASE("raft: a barrier waits for a leader within its timeout", "[raft][node]") {
  using namespace std::chrono_literals;
  Machine first, second;
  first.start();
  second.start();
  const Origin origin{.founders = {first.address, second.address}, .forwards = true};
  first.open(origin);
  CHECK(fails_with(first.log->read_barrier(0ms), Errc::not_leader));
  auto end = std::async(std::launch::async, [&] { return first.log->read_barrier(60s); });
  CHECK(end.wait_for(20ms) == std::future_status::timeout);
  SECTION("until one is elected") {
    second.open(origin);
    CHECK(end.get().value() == Offset{0});
  }
  SECTION("or the log is closed") {
    REQUIRE(first.log->close());
    CHECK_FALSE(end.get());
  }
}

}  // namespace
}  // namespace varve::test::state_machine
