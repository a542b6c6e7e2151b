// The non-blocking members of a Raft replicator, and Log::submit on top of them.
#include <atomic>
#include <mutex>
#include <thread>

#include "brokers.hpp"
#include "varve/detail/base/dispose.hpp"

namespace varve::test {
namespace {

TEST_CASE("raft: submitted batches are read verbatim, with their epoch, on every replica",
          "[raft][submit]") {
  Hosts hosts;
  hosts.found();
  const Encoded first({{"a", "1"}, {"b", "2"}});
  const Encoded second(Encoded::Pairs{{"c", "3"}});
  Host& leader = hosts.all[0];
  REQUIRE(leader.barrier().value() == Offset{0});
  const OffsetRange offsets = leader.submit({first.batch(), second.batch()}, {0}).value();
  CHECK(offsets.begin == Offset{0});
  CHECK(offsets.end == Offset{3});
  CHECK(leader.log->high_watermark() == Offset{3});
  for (Host& host : hosts.all) {
    REQUIRE(comes_true([&] { return host.log->high_watermark() == Offset{3}; }));
    Reader reader = host.log->reader({0});
    for (const Encoded* expected : {&first, &second}) {
      const auto batch = reader.next_batch(app_codec).value();
      REQUIRE((batch && batch->encoded));
      CHECK(text(batch->encoded->bytes) == text(expected->batch().bytes));
      CHECK(batch->encoded->records == expected->batch().records);
      CHECK(batch->epoch == leader.log->replication().epoch);
    }
    Reader records = host.log->reader({2});
    CHECK(text(*records.next().value()->value) == "3");
  }
}

TEST_CASE("raft: append_async commits in the order of the calls, and ends at close",
          "[raft][submit]") {
  Hosts hosts;
  for (Host& host : hosts.all) host.background = Background::thread;
  hosts.found();
  Host& leader = hosts.all[0];
  REQUIRE(leader.barrier());
  const Record record{.value = bytes("value")};
  const std::vector<Outcome<OffsetRange>> outcomes(64);
  for (const auto& outcome : outcomes)
    REQUIRE(leader.log->append_async(record, {}, outcome.done()));
  for (std::uint64_t i = 0; i < outcomes.size(); ++i)
    CHECK(outcomes[i].get().value() == OffsetRange{{i}, {i + 1}});
  CHECK(leader.log->high_watermark() == Offset{64});

  const Outcome<OffsetRange> refused;
  REQUIRE(hosts.all[1].log->append_async(record, {}, refused.done()));
  CHECK(fails_with(refused.get(), Errc::not_leader));

  REQUIRE(hosts.all[1].log->close());
  REQUIRE(hosts.all[2].log->close());
  const Outcome<OffsetRange> uncommitted;
  REQUIRE(leader.log->append_async(record, {}, uncommitted.done()));
  CHECK(comes_true([&] { return leader.log->end_offset() == Offset{65}; }));
  REQUIRE(leader.log->close());
  CHECK(fails_with(uncommitted.get(), Errc::indeterminate));
}

TEST_CASE("raft: calls act after earlier callback appends and submissions", "[raft][submit]") {
  Hosts hosts;
  hosts.all[0].background = GENERATE(Background::thread, Background::manual);
  hosts.found();
  REQUIRE(hosts.all[0].barrier());
  Log& log = *hosts.all[0].log;
  const Encoded one(Encoded::Pairs{{"a", "1"}});
  const bool ends_with_submit = GENERATE(false, true);
  const Offset end{ends_with_submit ? 40u : 41u};
  for (Offset next; next < end; ++next) {
    REQUIRE((next.value % 2 == 0 ? log.append_async(Record(), {}, {})
                                 : log.submit(std::vector{one.batch()}, next, Ack::quorum)));
  }
  SECTION("append") { CHECK(append_text(log, "last").value() == end); }
  SECTION("checkpoint") { CHECK(log.checkpoint(end, bytes("state"))); }
  SECTION("read_barrier") { CHECK(log.read_barrier(std::chrono::seconds(30)).value() == end); }
  SECTION("sync, also after a submission that is refused") {
    REQUIRE(log.submit(std::vector{one.batch()}, {1000}, Ack::quorum));
    REQUIRE(log.sync());
    CHECK(log.durable_offset() == end);
  }
}

TEST_CASE("raft: a handler on the node's thread may destroy the log and the node",
          "[raft][submit]") {
  Hosts hosts;
  hosts.found();
  Host& leader = hosts.all[0];
  REQUIRE(leader.barrier());
  const Encoded one(Encoded::Pairs{{"a", "1"}});
  const Outcome<void> synced;
  std::atomic<bool> returned = false;
  const auto accepted =
      one.submit(*leader.log, Ack::quorum, [&, report = synced.done()](const auto&) {
        returned.wait(false);
        (void)leader.log->append_async(Record(), {}, {});
        const Result<void> result = leader.log->sync();
        leader.stop();
        report(result);
      });
  returned = true;
  returned.notify_all();
  REQUIRE(accepted);
  CHECK(fails_with(synced.get(), std::errc::resource_deadlock_would_occur));
  REQUIRE(detail::await_disposals());
  const Log closed = open_log(leader.storage, read_only(with_app_codec()));
  CHECK(closed.recovery().clean);
  CHECK(closed.end_offset() == Offset{2});
}

TEST_CASE("raft: submit appends only on the leader, and only at the expected end",
          "[raft][submit]") {
  Hosts hosts;
  hosts.found();
  const Encoded one(Encoded::Pairs{{"a", "1"}});
  const std::vector two{one.batch(), one.batch()};
  Host& leader = hosts.all[0];
  CHECK(fails_with(hosts.all[1].submit(two, {0}), Errc::not_leader));
  CHECK(fails_with(hosts.all[1].barrier(), Errc::not_leader));
  CHECK(fails_with(leader.submit(two, {1}), std::errc::resource_unavailable_try_again));

  // Submissions that are not yet committed count towards the end.
  const std::vector<Outcome<OffsetRange>> outcomes(3);
  REQUIRE(leader.log->submit(two, {0}, Ack::quorum, outcomes[0].done()));
  REQUIRE(leader.log->submit(two, {0}, Ack::quorum, outcomes[1].done()));
  REQUIRE(leader.log->submit(two, {2}, Ack::quorum, outcomes[2].done()));
  REQUIRE(leader.log->submit(two, {4}, Ack::quorum));
  CHECK(outcomes[0].get().value().end == Offset{2});
  CHECK(fails_with(outcomes[1].get(), std::errc::resource_unavailable_try_again));
  CHECK(outcomes[2].get().value().end == Offset{4});
  CHECK(comes_true([&] { return leader.barrier().value() == Offset{6}; }));
}

TEST_CASE("raft: acknowledgements wait for the write quorum", "[raft][submit]") {
  Hosts hosts;
  hosts.found();
  Host& leader = hosts.all[0];
  Host& absent = hosts.all[2];
  REQUIRE(leader.replicator->set_write_quorum(3));
  absent.log.reset();
  const Encoded one(Encoded::Pairs{{"a", "1"}});
  const Outcome<OffsetRange> stored;
  REQUIRE(one.submit(*leader.log, Ack::quorum, stored.done()));
  REQUIRE(comes_true([&] { return leader.log->high_watermark() == Offset{1}; }));
  const Outcome<Offset> duplicate;
  leader.replicator->await_write_quorum({1}, duplicate.done());
  REQUIRE(leader.barrier());
  CHECK(stored.calls() == 0);
  CHECK(duplicate.calls() == 0);

  absent.open(absent.control->found("test", hosts.founding));
  CHECK(stored.get());
  CHECK(duplicate.get().value() == Offset{1});
  CHECK(absent.log->end_offset() == Offset{1});
}

TEST_CASE("raft: closing a log completes every pending callback", "[raft][submit]") {
  Hosts hosts;
  hosts.found();
  hosts.all[1].log.reset();
  hosts.all[2].log.reset();
  Host& leader = hosts.all[0];
  const Encoded one(Encoded::Pairs{{"a", "1"}});
  const Outcome<OffsetRange> submitted;
  const Outcome<Offset> barrier;
  REQUIRE(one.submit(*leader.log, Ack::quorum, submitted.done()));
  leader.replicator->submit_barrier(barrier.done());
  REQUIRE(leader.log->close());
  CHECK(submitted.calls() == 1);
  CHECK(barrier.calls() == 1);
  CHECK(fails_with(submitted.get(), Errc::indeterminate));
  CHECK(fails_with(barrier.get(), Errc::not_leader));
  CHECK(fails_with(leader.barrier(), Errc::closed));
  CHECK(fails_with(one.submit(*leader.log), Errc::closed));
}

// What a listener was told last.
struct Seen {
  void set(const Replication& now) {
    const std::lock_guard lock(mutex);
    state = now;
    ++changes;
  }
  ReplicationListener listener() {
    return {[this](Offset offset) { committed = offset.value; },
            [this](const Replication& now) { set(now); }};
  }
  bool becomes(const std::function<bool(const Replication&)>& wanted) {
    return comes_true([&] {
      const std::lock_guard lock(mutex);
      return changes > 0 && wanted(state);
    });
  }

  std::mutex mutex;
  Replication state;
  std::atomic<int> changes{0};
  std::atomic<std::uint64_t> committed{0};
};

TEST_CASE("raft: listeners hear of commits and of a new leader", "[raft][submit]") {
  Seen early;
  Seen late;
  Seen node_wide;
  Hosts hosts;
  Host& follower = hosts.all[1];
  const auto replicator = follower.control->found("test", hosts.founding);
  REQUIRE(replicator->watch(early.listener()));
  follower.open(replicator);
  CHECK(early.changes == 1);
  Host& leader = hosts.all[0];
  leader.open(leader.control->found("test", hosts.founding));
  REQUIRE(early.becomes([&](const Replication& now) { return now.leader == leader.address; }));

  const int changes = early.changes;
  REQUIRE(append_text(*leader.log, "x", {}));
  CHECK(comes_true([&] { return early.committed == 1; }));
  CHECK(early.changes == changes);

  REQUIRE(replicator->watch(late.listener()));
  follower.control->watch([&](const std::string& log, const Replication& now) {
    if (log == "test") node_wide.set(now);
  });
  CHECK(node_wide.changes == 1);
  CHECK(comes_true([&] { return late.committed == 1; }));

  REQUIRE(result_of_call<void>(
      [&](const auto& done) { leader.control->transfer("test", follower.address, done); }));
  for (Seen* seen : {&early, &late, &node_wide})
    CHECK(seen->becomes(
        [](const Replication& now) { return now.role == Replication::Role::leader; }));
}

TEST_CASE("raft: followers do not wait for the election timeout when the leader's node is gone",
          "[raft][node]") {
  Hosts hosts;
  hosts.found();
  REQUIRE(append_text(*hosts.all[0].log, "x", {}));
  for (Host& host : hosts.all)
    REQUIRE(comes_true([&] { return host.log->high_watermark() == Offset{1}; }));
  // Only the end of a connection that has lasted for a second counts.
  std::this_thread::sleep_for(std::chrono::milliseconds(1500));
  hosts.all[0].stop();
  CHECK(comes_true([&] { return hosts.all[1].leads() || hosts.all[2].leads(); }));
}

}  // namespace
}  // namespace varve::test
