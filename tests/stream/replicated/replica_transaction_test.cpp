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
  CHECK(group.offset(ListOffsetRequest::latest, Isolation::read_committed).offset == 2);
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
  CHECK(group.offset(ListOffsetRequest::latest, Isolation::read_committed).offset == 2);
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
  CHECK(group.offset(ListOffsetRequest::latest).offset == 3);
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

}  // namespace
}  // namespace varve::stream
