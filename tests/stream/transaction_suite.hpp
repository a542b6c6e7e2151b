// Rules for transactions that hold on a single node and in a cluster.
#pragma once

#include "stream/transactional_client.hpp"

namespace varve::stream::suite {

inline void check_isolation(ServiceCalls& rig, const std::function<void()>& interrupt) {
  rig.create();
  TransactionalClient one(rig, "one");
  TransactionalClient two(rig, "two");
  rig.produce(batch_of({"plain"}));
  one.write("aborted");
  two.write("committed");
  one.commit_offset(7);
  REQUIRE(two.end(true) == Errc::none);
  CHECK(rig.read() == Strings{"plain"});
  CHECK(rig.fetch(0).last_stable_offset == 1);
  CHECK(rig.committed("g").error == Errc::unstable_offset_commit);
  REQUIRE(one.end(false) == Errc::none);
  CHECK(rig.committed("g").offset == -1);
  one.write("later");
  one.commit_offset(8);

  interrupt();
  CHECK(rig.read() == Strings{"plain", "committed"});
  REQUIRE(one.end(true) == Errc::none);
  CHECK(rig.read() == Strings{"plain", "committed", "later"});
  CHECK(rig.read(Isolation::read_uncommitted).size() == 4);
  CHECK(rig.fetch(5).aborted.empty());
  CHECK(rig.committed("g").offset == 8);
}

inline void check_out_of_turn(ServiceCalls& rig) {
  rig.create("t", 2);
  TransactionalClient client(rig, "id");
  CHECK(client.end(true) == Errc::invalid_txn_state);
  CHECK(client.produce("x") == Errc::invalid_txn_state);
  const std::vector<TopicPartition> some{{"t", 0}, {"t", 2}};
  CHECK(rig.ask(AddPartitionsToTransaction{client.ref, some}).items ==
        std::vector{Errc::operation_not_attempted, Errc::unknown_topic_or_partition});
  client.write("a");
  CHECK(client.produce("x", 1) == Errc::invalid_txn_state);
  CHECK(rig.produce(batch_of({"x"}, {{}, client.ref.producer, 1})).status.code ==
        Errc::invalid_txn_state);
  CHECK(client.end(true) == Errc::none);
  CHECK(client.end(true) == Errc::none);
  CHECK(client.end(false) == Errc::invalid_txn_state);
  CHECK(client.produce("late") == Errc::invalid_txn_state);

  const auto init = [&](const InitProducer& request) { return rig.ask(request); };
  CHECK(init({""}).status.code == Errc::invalid_request);
  CHECK(init({"id", 16min}).status.code == Errc::invalid_transaction_timeout);
  const ProducerId next = init({"id", 1min, client.ref.producer}).producer;
  CHECK(next.epoch == client.ref.producer.epoch + 1);
  CHECK(init({"id", 1min, client.ref.producer}).producer == next);
  CHECK(init({"id", 1min, {next.id + 1, 0}}).status.code == Errc::producer_fenced);
}

// `outlast` lets eleven minutes pass and restarts the broker.
inline void check_fencing(ServiceCalls& rig, const std::function<void()>& outlast) {
  rig.create();
  TransactionalClient old(rig, "id");
  old.write("zombie");
  old.commit_offset(1);
  SECTION("new producer") { rig.init("id"); }
  SECTION("timeout across a restart") {
    outlast();
    REQUIRE(comes_true([&] { return old.state() == TransactionState::complete_abort; }));
  }
  CHECK(old.produce("x") == Errc::invalid_producer_epoch);
  CHECK(old.add(0) == Errc::producer_fenced);
  CHECK(old.end(true) == Errc::producer_fenced);
  rig.produce(batch_of({"after"}));
  CHECK(rig.read() == Strings{"after"});
  CHECK(rig.committed("g").error == Errc::none);
  CHECK(rig.committed("g").offset == -1);
}

// Flink's sink aborts its leftovers by initializing one id after another, until it gets epoch 0.
inline void check_used_ids(ServiceCalls& rig, const std::function<void()>& restart) {
  rig.create();
  CHECK(rig.init("empty").epoch == 0);
  TransactionalClient committed(rig, "committed");
  committed.write("a");
  REQUIRE(committed.end(true) == Errc::none);
  TransactionalClient open(rig, "open");
  open.write("leftover");
  restart();
  for (const char* id : {"empty", "committed", "open"}) CHECK(rig.init(id).epoch > 0);
  CHECK(rig.init("unused").epoch == 0);
  CHECK(open.end(true) == Errc::producer_fenced);
  CHECK(rig.read() == Strings{"a"});
}

// A transaction ends in version 2, and a recovering client commits it in version 1.
inline void check_repeated_commit(ServiceCalls& rig, const std::function<void()>& restart) {
  rig.create();
  TransactionalClient committed(rig, "committed");
  TransactionalClient aborted(rig, "aborted");
  committed.write("a");
  aborted.write("b");
  REQUIRE(rig.ask(EndTransactionEpoch{committed.ref, true}).status.ok());
  const ProducerId next = rig.ask(EndTransactionEpoch{aborted.ref, false}).producer;
  CHECK(aborted.end(true) == Errc::producer_fenced);
  REQUIRE(rig.ask(JoinTransaction{{"aborted", next}, {}, "g"}) == Errc::none);
  REQUIRE(rig.ask(EndTransactionEpoch{{"aborted", next}, true}).status.ok());
  for (const bool restarts : {false, true}) {
    if (restarts) restart();
    CHECK(committed.end(true) == Errc::none);
    CHECK(committed.end(false) == Errc::producer_fenced);
    CHECK(aborted.end(true) == Errc::producer_fenced);
  }
  CHECK(rig.read() == Strings{"a"});
}

}  // namespace varve::stream::suite
