// The parts of a replica, each on its own.
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "raft/consensus/log_scan.hpp"
#include "raft/consensus/proposal_queue.hpp"
#include "raft/consensus/read_barriers.hpp"
#include "raft/consensus/replica_context.hpp"
#include "support/log_tools.hpp"
#include "support/lone_replicator.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace {

using namespace raft;

// Everything around the parts. Jobs run when the test says so.
struct Bench final : ReplicaHost, ReplicaControl, WriteQueue::Listener {
  Bench() : log(open()) {}

  Log open() {
    Options options = small_log();
    options.replicator = replicator;
    return open_log(storage, options);
  }
  std::uint64_t now_ms() override { return now; }
  std::uint64_t random() override { return 1; }
  bool send(const Member& to, std::vector<std::byte>) override {
    sent.push_back(to.id);
    return true;
  }
  void run(std::function<void()> work, std::function<void()> done, bool) override {
    jobs.emplace_back(std::move(work), std::move(done));
  }
  void run_jobs() {
    for (; !jobs.empty(); jobs.pop_front()) {
      jobs.front().first();
      jobs.front().second();
    }
  }
  bool failed() const noexcept override { return failure.has_value(); }
  void fail(Error error) override { failure = std::move(error); }
  void lack_memory() noexcept override {}
  void settle() override { completions.run(); }
  void on_written(std::uint64_t last) override {
    events += "written " + std::to_string(last) + ";";
  }
  void on_synced(std::uint64_t last, std::size_t appends) override {
    events += "synced " + std::to_string(last) + " of " + std::to_string(appends) + ";";
  }
  void on_disk_full() override { events += "full;"; }

  // Returns a callback that adds "NAME ok;" or "NAME failed;" to `events`.
  auto noting(std::string name) {
    return [this, name = std::move(name)](const auto& result) {
      events += name + (result ? " ok;" : " failed;");
      if (!result) last_error = result.error();
    };
  }
  std::string take_events() {
    settle();
    return std::exchange(events, {});
  }
  void fill_disk() {
    storage->inject({.ops = {StorageOp::allocate, StorageOp::write},
                     .times = 1000,
                     .error = std::make_error_code(std::errc::no_space_on_device)});
  }

  std::uint64_t now = 1000;
  std::string events;
  std::vector<std::uint64_t> sent;
  std::optional<Error> failure, last_error;
  std::deque<std::pair<std::function<void()>, std::function<void()>>> jobs;
  std::shared_ptr<FaultyStorage> storage = std::make_shared<FaultyStorage>(make_memory_storage());
  std::shared_ptr<LoneReplicator> replicator = std::make_shared<LoneReplicator>();
  Log log;
  ReplicaSettings settings;
  Completions completions{*this};
  Tail tail;
  StateStore state{*this, replicator->log(), settings, *this, [this] { events += "durable;"; }};
  WriteQueue writes{*this, replicator->log(), state, *this, *this};
  WriteQuorum quorum{completions, 100};
  ProposalQueue proposals{tail, quorum, completions};
};

Proposal proposal_of(std::uint32_t records, Ack ack, Done<OffsetRange> done,
                     std::optional<Offset> expected_end = {}) {
  return {EntryBuffer({{}, records, 0, bytes("body")}), ack, std::move(done), expected_end};
}

void append_queued(Bench& bench) {
  for (const EntryBuffer& batch : bench.proposals.take())
    bench.tail.append(1, records_of({1, entry_command, batch.bytes()}), batch.size());
}

TEST_CASE("state store: a lower term or a second vote fails the replica", "[raft][parts]") {
  Bench bench;
  bench.state.enter_term(5);
  bench.state.vote_for(3);
  bench.state.vote_for(3);
  REQUIRE_FALSE(bench.failed());
  SECTION("a lower term") { bench.state.enter_term(4); }
  SECTION("a second vote") { bench.state.vote_for(4); }
  CHECK(bench.failure.value().code() == std::errc::state_not_recoverable);
  CHECK(bench.state->term == 5);
  CHECK(bench.state->vote == 3);
}

TEST_CASE("write quorum: an entry waits for the commit and for enough members", "[raft][parts]") {
  Bench bench;
  bench.quorum.set(3);
  bench.quorum.wait(7, 0, bench.noting("seven"));
  bench.quorum.wait(5, 0, bench.noting("five"));
  bench.quorum.release(9, {9, 9});
  bench.quorum.release(9, {9, 4, 9, 0});
  bench.quorum.release(4, {9, 9, 9, 9});
  CHECK(bench.take_events().empty());
  bench.quorum.release(9, {9, 0, 9, 6});
  CHECK(bench.take_events() == "five ok;");
  bench.quorum.set(2);
  bench.quorum.release(9, {9, 0, 9, 6});
  CHECK(bench.take_events() == "seven ok;");
}

TEST_CASE("write quorum: each waiter times out on its own", "[raft][parts]") {
  Bench bench;
  bench.quorum.wait(2, 0, bench.noting("early"));
  bench.quorum.wait(1, 50, bench.noting("late"));
  bench.quorum.expire(99);
  CHECK(bench.take_events().empty());
  bench.quorum.expire(100);
  CHECK(bench.take_events() == "early failed;");
  CHECK(bench.last_error == Errc::indeterminate);
  bench.quorum.abandon("deposed");
  CHECK(bench.take_events() == "late failed;");
}

TEST_CASE("proposal queue: expectations count queued and earlier batches", "[raft][parts]") {
  Bench bench;
  bench.tail.reset(3, 1, 10);
  bench.proposals.push(proposal_of(2, Ack::quorum, bench.noting("queued")));
  const auto refusal = [&](std::uint64_t first, std::uint64_t second, std::uint32_t epoch) {
    std::vector<Proposal> both;
    both.push_back(proposal_of(3, Ack::quorum, nullptr, Offset{first}));
    both.push_back(proposal_of(1, Ack::quorum, nullptr, Offset{second}));
    both.back().expected_epoch = Epoch{epoch};
    const auto why = bench.proposals.check(both, 4);
    return why ? why->code() : std::error_code();
  };
  CHECK_FALSE(refusal(12, 15, 4));
  CHECK(refusal(10, 13, 4) == std::errc::resource_unavailable_try_again);
  CHECK(refusal(12, 12, 4) == std::errc::resource_unavailable_try_again);
  CHECK(refusal(12, 15, 3) == Errc::not_leader);
  SECTION("after the queue has failed") {
    bench.proposals.fail_queued({Errc::not_leader, "deposed"});
    CHECK_FALSE(refusal(10, 13, 4));
  }
  SECTION("after the queue is appended") {
    append_queued(bench);
    CHECK_FALSE(refusal(12, 15, 4));
  }
}

TEST_CASE("proposal queue: each batch is acknowledged as safely as it asked", "[raft][parts]") {
  Bench bench;
  bench.quorum.set(2);
  std::optional<OffsetRange> range;
  bench.proposals.push(proposal_of(1, Ack::os, bench.noting("os")));
  bench.proposals.push(proposal_of(2, Ack::disk, bench.noting("disk")));
  bench.proposals.push(
      proposal_of(3, Ack::quorum, [&](const Result<OffsetRange>& got) { range = *got; }));
  bench.proposals.push(proposal_of(1, Ack::quorum, bench.noting("last")));
  append_queued(bench);
  CHECK(bench.proposals.waits_for(Ack::os));
  bench.proposals.stored(4, Ack::os);
  CHECK(bench.take_events() == "os ok;");
  bench.proposals.stored(4, Ack::disk);
  bench.proposals.committed(3, 0);
  CHECK(bench.take_events() == "disk ok;");
  CHECK_FALSE(range);
  bench.quorum.release(3, {4, 4});
  bench.proposals.abandon_waiting("deposed");
  CHECK(bench.take_events() == "last failed;");
  CHECK(bench.last_error == Errc::indeterminate);
  REQUIRE(range);
  CHECK((range->begin == Offset{3} && range->end == Offset{6}));
}

TEST_CASE("read barriers: a majority of the voters must confirm a later round", "[raft][parts]") {
  Bench bench;
  const Members members{{1, "a"}, {2, "b"}, {3, "c"}, {4, "d", MemberRole::standby}};
  ReadBarriers barriers(bench.tail, bench.completions, 100);
  bench.tail.append(1, 5, 0);
  barriers.add(1, 0, 0, bench.noting("first"));
  barriers.add(1, 1, 0, bench.noting("second"));
  barriers.add(1, 0, 0, bench.noting("third"));
  barriers.confirm(4, 3);
  barriers.release(members, 0);
  CHECK(bench.take_events().empty());
  barriers.confirm(2, 2);
  barriers.release(members, 0);
  CHECK(bench.take_events() == "first ok;");
  bench.tail.set_committed(1);
  barriers.release(members, 101);
  CHECK(bench.take_events() == "second ok;third failed;");
  CHECK(bench.last_error == Errc::timed_out);
}

TEST_CASE("membership: truncation restores the earlier list, commits drop it", "[raft][parts]") {
  Membership membership;
  membership.append({1, {{1, "a"}}});
  membership.append({5, {{1, "a"}, {2, "b"}}});
  membership.append({9, {{2, "b"}}});
  CHECK(membership.as_of(0) == nullptr);
  CHECK(membership.as_of(8)->index == 5);
  CHECK(membership.committed_members(0).empty());
  CHECK_FALSE(membership.truncate(10));
  CHECK(membership.truncate(9));
  CHECK(membership.latest().index == 5);
  CHECK(membership.committed_members(4).size() == 1);
  membership.commit(5);
  CHECK(membership.committed_members(5).size() == 2);
}

TEST_CASE("members: the encoding is libraft's", "[raft][parts]") {
  const std::vector<std::byte> encoded = encode_members({{7, "a:1", MemberRole::spare}});
  CHECK(text(encoded) == std::string_view("\1\1\0\0\0\0\0\0\0\7\0\0\0\0\0\0\0a:1\0\2\0\0", 24));
  CHECK(encode_members({{7, "a"}, {7, "b"}}).empty());
  CHECK(encode_members({{7, "a"}, {8, "a"}}).empty());
}

TEST_CASE("write queue: writes run in order, and continue after a full disk", "[raft][parts]") {
  Bench bench;
  const std::vector<std::byte> content(4000);
  const std::vector<WireEntry> old_entries(3, {1, entry_barrier, content});
  const std::vector<WireEntry> new_entries(9, {2, entry_barrier, content});
  bench.writes.append(old_entries, 3);
  bench.writes.start(true);
  bench.writes.truncate(3);
  bench.writes.append(new_entries, 11);
  CHECK_FALSE(bench.writes.can_start());
  bench.run_jobs();
  CHECK(bench.take_events() == "written 3;synced 3 of 1;");
  bench.storage->inject({.ops = {StorageOp::allocate},
                         .times = 1000,
                         .error = std::make_error_code(std::errc::no_space_on_device)});
  bench.writes.start(false);
  bench.run_jobs();
  CHECK(bench.take_events() == "full;");
  CHECK(bench.writes.disk_is_full());
  bench.storage->clear_faults();
  bench.now += full_disk_retry_ms;
  bench.writes.tick();
  bench.run_jobs();
  CHECK(bench.take_events() == "synced 11 of 1;");
  CHECK_FALSE(bench.writes.storing());
  const LogSuffix stored = read_suffix(bench.replicator->log(), {});
  REQUIRE(stored.entries.size() == 11);
  CHECK(stored.entries[1].term == 1);
  CHECK(stored.entries[2].term == 2);
  CHECK(scan_range(bench.replicator->log(), {}, 4).end.index == 4);
}

TEST_CASE("outbox: messages wait for a promise, and only those still true are sent",
          "[raft][parts]") {
  Bench bench;
  Outbox::Standing standing{2, EngineRole::candidate};
  Outbox outbox(bench, bench, bench.state, [&] { return standing; });
  bench.state.enter_term(2);
  CHECK(outbox.send({5}, Removed{}));
  standing.role = EngineRole::follower;
  CHECK(outbox.send({6}, Removed{}));
  bench.state.flush();
  CHECK(bench.sent.empty());
  bench.run_jobs();
  CHECK(bench.take_events() == "durable;");
  outbox.release();
  CHECK(bench.sent == std::vector<std::uint64_t>{6});
}

TEST_CASE("state store: a write that finds the disk full is repeated", "[raft][parts]") {
  Bench bench;
  bench.fill_disk();
  bench.state.vote_for(3);
  bench.state.flush();
  bench.run_jobs();
  CHECK_FALSE(bench.state.keeps_promises());
  CHECK_FALSE(bench.state.check());
  CHECK_FALSE(bench.failed());
  bench.storage->clear_faults();
  bench.now += full_disk_retry_ms;
  bench.state.tick();
  bench.state.flush();
  bench.run_jobs();
  CHECK(bench.state.is_durable());
  CHECK(text(bench.replicator->log().saved()) == text(encode(*bench.state)));
}

}  // namespace
}  // namespace varve::test
