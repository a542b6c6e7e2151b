// Transactions in a replicated partition.
#include "stream/replicated/replicas.hpp"

namespace varve::stream {
namespace {

TEST_CASE("replica: transactions continue under the next leader", "[stream]") {
  Replicas group;
  group.produce(in_transaction("aborted", {1, 0}, 0));
  group.mark({1, 0}, false);
  group.produce(in_transaction("first", {1, 0}, 1));
  const int asked = group.times_asked;
  group.stop(group.leader());
  CHECK(group.offset(ListOffset::latest, Isolation::read_committed).offset == 2);
  CHECK(group.read().empty());
  group.produce(in_transaction("second", {1, 0}, 2));
  CHECK(group.times_asked == asked);
  group.mark({1, 0}, true);
  CHECK(group.read() == Strings{"first", "second"});
}

TEST_CASE("replica: a marker that overtakes the confirmation leaves nothing open", "[stream]") {
  Replicas group;
  group.confirmations.close();
  auto late = group.send(group.leader(), in_transaction("late", {1, 0}, 0));
  REQUIRE(comes_true([&] { return group.confirmations.holds_any(); }));
  CHECK(group.produce(idempotent("other", 2, 0)).base_offset == 0);
  group.confirms = Errc::invalid_txn_state;
  CHECK(group.mark({1, 0}, false) == Errc::none);
  group.confirmations.open();
  CHECK(late.get().status.code == Errc::invalid_txn_state);
  CHECK(group.offset(ListOffset::latest, Isolation::read_committed).offset == 2);
}

TEST_CASE("replica: batches wait in order for the coordinator, or are retried", "[stream]") {
  Replicas group;
  const std::size_t leader = group.leader();
  group.confirms = Errc::coordinator_not_available;
  CHECK(group.send(leader, in_transaction("a", {1, 0}, 0)).get().status.code ==
        Errc::not_enough_replicas);
  group.confirms = Errc::none;
  group.confirmations.close();
  auto first = group.send(leader, in_transaction("a", {1, 0}, 0));
  auto second = group.send(leader, in_transaction("b", {1, 0}, 1));
  REQUIRE(comes_true([&] { return group.confirmations.holds_any(); }));
  group.confirmations.open();
  CHECK(first.get().base_offset == 0);
  CHECK(second.get().base_offset == 1);
}

TEST_CASE("replica: older producers and coordinators change nothing, also after a restart",
          "[stream]") {
  Replicas group;
  group.produce(in_transaction("fenced", {1, 0}, 0));
  group.mark({1, 1}, false, 7);
  group.produce(in_transaction("open", {1, 2}, 0));
  for (std::size_t i = 0; i < Replicas::count; ++i) group.await_applied(i, 3);
  for (std::size_t i = 0; i < Replicas::count; ++i) group.stop(i);
  for (std::size_t i = 0; i < Replicas::count; ++i) group.start(i);

  CHECK(group.produce(in_transaction("x", {1, 0}, 1)).status.code == Errc::invalid_producer_epoch);
  CHECK(group.mark({1, 2}, false, 6) == Errc::transaction_coordinator_fenced);
  CHECK(group.mark({1, 1}, false, 7) == Errc::none);
  CHECK(group.offset(ListOffset::latest).offset == 3);
  CHECK(group.mark({1, 2}, true, 8) == Errc::none);
  CHECK(group.read() == Strings{"open"});
}

TEST_CASE("replica: a transaction that no coordinator knows is aborted", "[stream]") {
  Replicas group;
  group.produce(in_transaction("orphan", {1, 0}, 0));
  group.produce(idempotent("behind", 2, 0));
  group.make_leader(group.follower());
  CHECK(group.read().empty());
  group.owes_markers = false;
  CHECK(comes_true([&] { return group.read() == Strings{"behind"}; }));
  CHECK(comes_true([&] { return group.events->count("orphan_transaction_aborted") == 1; }));
}

TEST_CASE("replica: a batch that waits through an abort does not join the next transaction",
          "[stream]") {
  Replicas group;
  ProduceRequest request =
      make_produce_request({"t", 0}, in_transaction("late", {1, 0}, 0), Ack::disk);
  request.sent_after = Clock::now();
  const auto send = [&] {
    return begin_call<ProduceResult>(
        [&](const auto& done) { group.at(group.leader())->produce(request, done); });
  };
  group.confirmations.close();
  auto late = send();
  REQUIRE(comes_true([&] { return group.confirmations.holds_any(); }));
  CHECK(group.mark({1, 0}, false) == Errc::none);
  group.confirmations.open();
  CHECK(late.get().status.code == Errc::not_enough_replicas);
  group.make_leader(group.follower());
  CHECK(send().get().status.code == Errc::not_enough_replicas);
  request.sent_after = Clock::now();
  CHECK(send().get().base_offset == 1);
}

TEST_CASE("replica: a request for one leadership is refused in another", "[stream]") {
  Replicas group;
  group.produce(in_transaction("open", {1, 0}, 0));
  const std::size_t leader = group.leader();
  const std::int32_t epoch = group.at(leader)->view().leader_epoch;
  group.make_leader(group.follower());
  group.make_leader(leader);
  ProduceRequest request = make_produce_request({"t", 0}, batch_of({"late"}), Ack::disk);
  request.leader_epoch = epoch;
  CHECK(wait_for<ProduceResult>([&](const auto& done) {
          group.at(leader)->produce(request, done);
        }).status.code == Errc::not_leader_or_follower);
  const MarkerRequest marker{{"t", 0}, {1, 0}, false, 1, epoch};
  CHECK(wait_for<Status>([&](const auto& done) {
          group.at(leader)->write_marker(marker, done);
        }).code == Errc::not_leader_or_follower);
  CHECK(group.offset(ListOffset::latest).offset == 1);
}

TEST_CASE("replica: a new leader appends nothing until the offsets of groups are checked",
          "[stream]") {
  Replicas group;
  group.produce(batch_of({"first"}));
  group.rewinds = Errc::coordinator_not_available;
  for (std::size_t i = 0; i < Replicas::count; ++i) group.stop(i);
  for (std::size_t i = 0; i < Replicas::count; ++i) group.start(i);
  CHECK(group.read() == Strings{"first"});
  CHECK(group.send(group.leader(), batch_of({"early"})).get().status.code ==
        Errc::not_enough_replicas);
  group.rewinds = Errc::none;
  CHECK(group.produce(batch_of({"second"})).base_offset == 1);
}

}  // namespace
}  // namespace varve::stream
