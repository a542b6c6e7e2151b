// Write quorums, conditional appends, idleness and the host's budgets, at a scripted replica.
#include <cstdint>
#include <optional>
#include <vector>

#include "script.hpp"

namespace varve::test {
namespace {

// Returns its term. Both followers have the leader's first entry.
std::uint64_t lead_both(Script& script) {
  const std::uint64_t term = script.be_elected();
  script.finish_storing();
  script.handle(2, AppendResult{term, 0, 2});
  script.handle(3, AppendResult{term, 0, 2});
  return term;
}

TEST_CASE("replica: a standby counts for the write quorum", "[raft][replica]") {
  Script script({}, ReplicaSettings{}.window_entries, MemberRole::standby);
  const std::uint64_t term = script.replica->term();
  script.replica->set_write_quorum(2);
  const Script::Answer answer = script.append("a");
  script.finish_storing();
  CHECK(script.log->high_watermark() == Offset{1});
  CHECK_FALSE(*answer);
  script.handle(3, AppendResult{term, 0, 3});
  REQUIRE(*answer);
  CHECK(**answer);
}

TEST_CASE("replica: a write quorum that is not reached is indeterminate", "[raft][replica]") {
  Script script;
  const std::uint64_t term = lead_both(script);
  script.replica->set_write_quorum(3);
  const Script::Answer answer = script.append("a");
  script.finish_storing();
  script.handle(3, AppendResult{term, 0, 3});
  std::optional<Result<void>> duplicate, beyond;
  script.replica->await_write_quorum({1}, [&](const Result<void>& got) { duplicate = got; });
  script.replica->await_write_quorum({2}, [&](const Result<void>& got) { beyond = got; });
  CHECK(fails_with(beyond.value(), Errc::invalid_argument));
  CHECK_FALSE((*answer || duplicate));
  SECTION("after the timeout") {
    for (std::uint64_t ms = 0; ms <= ReplicaSettings{}.write_quorum_timeout_ms; ms += 20) {
      script.pass(20);
      script.handle(3, AppendResult{term, 0, 3});
    }
    CHECK(script.replica->leads());
  }
  SECTION("after a change of leader") { script.handle(2, AppendResult{term + 1, 0, 0}); }
  CHECK(fails_with(answer->value(), Errc::indeterminate));
  CHECK(fails_with(duplicate.value(), Errc::indeterminate));
}

TEST_CASE("replica: one unmet expectation refuses the whole call", "[raft][replica]") {
  Script script;
  lead_both(script);
  const auto first = std::make_shared<std::optional<Result<OffsetRange>>>();
  const auto second = std::make_shared<std::optional<Result<OffsetRange>>>();
  std::vector<Replica::Proposal> both;
  both.push_back(script.proposal("a", Ack::quorum, first));
  both.push_back(script.proposal("b", Ack::quorum, second));
  both.back().expected_end = Offset{0};
  script.replica->append(std::move(both));
  CHECK(fails_with(first->value(), std::errc::resource_unavailable_try_again));
  CHECK(fails_with(second->value(), std::errc::resource_unavailable_try_again));
  CHECK(script.replica->tail().last_index() == 2);
}

TEST_CASE("replica: a leader is idle when all have everything and that is persisted",
          "[raft][replica]") {
  Script script;
  const std::uint64_t term = lead_both(script);
  script.append("a");
  const auto wait_for_restart_point = [&](std::uint64_t second_has) {
    for (std::uint64_t ms = 0; ms <= ReplicaSettings{}.restart_point_every_ms; ms += 20) {
      script.pass(20);
      script.finish_storing();
      script.handle(2, AppendResult{term, 0, second_has});
      script.handle(3, AppendResult{term, 0, 3});
    }
  };
  CHECK_FALSE(script.replica->idle());
  wait_for_restart_point(2);
  CHECK_FALSE(script.replica->idle());
  script.handle(2, AppendResult{term, 0, 3});
  CHECK(script.replica->idle());
  script.replica->read_barrier([](const Result<Offset>&) {});
  CHECK_FALSE(script.replica->idle());
}

TEST_CASE("replica: a catch-up waits for the host's budget and returns it", "[raft][replica]") {
  Script script;
  const InstallSnapshot offer{2, 50, 2, 1, script.founders};
  script.catch_ups_left = 0;
  script.handle(2, offer);
  CHECK_FALSE(script.replica->installing());
  script.catch_ups_left = 1;
  script.handle(2, offer);
  CHECK(script.replica->installing());
  CHECK(script.catch_ups_left == 0);
  SECTION("when the source stays silent") {
    script.pass(1100);
    script.finish_storing();
    CHECK_FALSE(script.replica->installing());
  }
  SECTION("when the replica is closed") { script.replica.reset(); }
  CHECK(script.catch_ups_left == 1);
}

TEST_CASE("replica: pauses longer after each image that does not fit", "[raft][replica]") {
  Script source;
  REQUIRE(lead_both(source) == 2);
  source.append("a");
  source.finish_storing();
  source.handle(2, AppendResult{2, 0, 3});
  const ReplicaLog& full = source.replicator->log();
  Script script;
  const Forgotten end{3, 1, 2, 1, script.founders, 0, {}};
  // Returns whether the replica accepted the offer.
  const auto offer_image = [&] {
    script.handle(2, InstallSnapshot{2, 3, 2, 1, script.founders});
    if (!script.replica->installing()) return false;
    script.handle(2, Compacted{end});
    script.finish_storing();
    const auto image = full.image(full.end()).value();
    for (std::uint64_t part = 0; !image->done(); ++part) {
      const std::vector<std::byte> data = image->next(1u << 20).value();
      script.handle(2, ImagePart{1, part, image->done(), 2, end, data});
      script.finish_storing();
    }
    return true;
  };
  script.storage->inject({.ops = {StorageOp::write, StorageOp::allocate},
                          .name = ".compact",
                          .times = 1000,
                          .error = std::make_error_code(std::errc::no_space_on_device)});
  for (const std::uint64_t pause_ms : {200u, 400u, 800u}) {
    REQUIRE(offer_image());
    CHECK(script.replica->image_error() == Errc::no_space);
    script.now += pause_ms - 1;
    CHECK_FALSE(offer_image());
    script.now += 1;
  }
  script.storage->clear_faults();
  REQUIRE(offer_image());
  CHECK(script.log->high_watermark() == Offset{1});
  CHECK_FALSE(script.replica->image_error());
}

TEST_CASE("replica: reports an I/O error while it stores an image", "[raft][replica]") {
  Script source;
  REQUIRE(lead_both(source) == 2);
  source.append("a");
  source.finish_storing();
  source.handle(2, AppendResult{2, 0, 3});
  const ReplicaLog& full = source.replicator->log();
  Script script;
  const Forgotten end{3, 1, 2, 1, script.founders, 0, {}};
  script.storage->inject({.ops = {StorageOp::write, StorageOp::allocate},
                          .name = ".compact",
                          .times = 1000,
                          .error = std::make_error_code(std::errc::io_error)});
  script.handle(2, InstallSnapshot{2, 3, 2, 1, script.founders});
  script.handle(2, Compacted{end});
  script.finish_storing();
  REQUIRE_FALSE(script.replica->failure());
  const auto image = full.image(full.end()).value();
  for (std::uint64_t part = 0; !image->done(); ++part) {
    const std::vector<std::byte> data = image->next(1u << 20).value();
    script.handle(2, ImagePart{1, part, image->done(), 2, end, data});
    script.finish_storing();
  }
  CHECK(script.replica->failure());
}

TEST_CASE("replica: entries whose terms decrease are dropped", "[raft][replica]") {
  Script script;
  std::vector<WireEntry> entries = Script::entries(3, 2);
  entries.back().term = 2;
  script.handle(2, AppendEntries{3, 1, 1, 1, entries});
  script.finish_storing();
  CHECK(script.replica->tail().last_index() == 1);
  CHECK_FALSE(script.replica->failure());
}

}  // namespace
}  // namespace varve::test
