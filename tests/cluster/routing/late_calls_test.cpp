// Each kind of call between nodes arrives again, or for the first time, after its sender has gone on.
#include "tapped_node.hpp"

namespace varve::stream {
namespace {

namespace calls = cluster::routing;
using CallFault = TappedNode::Fault;

CallFault each_call_fault() {
  return GENERATE(CallFault::twice, CallFault::late, CallFault::late_and_moved);
}

// As a coordinator of `epoch` that is in office or not.
Errc send_marker(TappedNode& node, ProducerId producer, bool commit, std::int32_t epoch,
                 bool in_office = true) {
  const auto check_office = [in_office](bool barrier, const Done<Status>& done) {
    done({in_office || !barrier ? Errc::none : Errc::not_coordinator});
  };
  return wait_for<Status>([&](const auto& done) {
           node.peers.write_marker({{"t", 0}, producer, commit, epoch}, check_office, done);
         })
      .code;
}

TEST_CASE("late calls: a marker does not end the next transaction", "[cluster][late]") {
  const CallFault fault = each_call_fault();
  Deployment at(3);
  TappedNode node(at);
  TransactionalClient client(at, "id");
  for (const bool commit : {false, true}) {
    client.write(commit ? "committed" : "aborted");
    CHECK(node.disturb<stream::MarkerRequest>(fault, [&] {
      return send_marker(node, client.ref.producer, commit, INT32_MAX);
    }) == Errc::none);
    REQUIRE(client.end(commit) == Errc::none);
    client.write(commit ? "next aborted" : "next committed");
    node.release();
    REQUIRE(client.end(!commit) == Errc::none);
  }
  CHECK(at.read() == Strings{"next committed", "committed"});
}

TEST_CASE("late calls: an earlier coordinator epoch counts only for the coordinator in office",
          "[cluster][late]") {
  Deployment at(3);
  TappedNode node(at);
  TransactionalClient client(at, "id");
  REQUIRE(send_marker(node, client.ref.producer, false, INT32_MAX) ==
          Errc::none);  // from a lost past
  client.write("a");
  CHECK(send_marker(node, client.ref.producer, false, 1, false) ==
        Errc::transaction_coordinator_fenced);
  CHECK(client.end(true) == Errc::none);
  CHECK(at.read() == Strings{"a"});
}

TEST_CASE("late calls: a transaction's calls do not reach the next one", "[cluster][late]") {
  const CallFault fault = each_call_fault();
  Deployment at(3);
  TappedNode node(at);
  const auto init = [&] { return TransactionalClient(node, "id"); };
  TransactionalClient client = node.disturb<InitProducer>(fault, init);
  CHECK(node.disturb<AddPartitionsToTransaction>(fault, [&] { return client.add(0); }) ==
        Errc::none);
  CHECK(node.disturb<AddOffsetsToTransaction>(fault, [&] {
    return node.ask(AddOffsetsToTransaction{client.ref, "g"});
  }) == Errc::none);
  CHECK(client.produce("first") == Errc::none);
  CHECK(client.end(true) == Errc::none);
  node.release();
  CHECK(client.state() != TransactionState::ongoing);

  client.commit_offset(1);
  const CommitOffsets offsets{{"g"}, {{{"t", 0}, 2}}, "id", client.ref.producer};
  node.disturb<CommitOffsets>(fault, [&] { return node.ask(offsets); });
  CHECK(node.disturb<EndTransaction>(fault, [&] { return client.end(false); }) == Errc::none);
  client.write("second");
  client.commit_offset(3);
  node.release();
  CHECK(client.end(true) == Errc::none);
  CHECK(at.read() == Strings{"first", "second"});
  CHECK(at.committed("g").offset == 3);
}

// No later call reaches the first receiver, so only the change of leadership shows that it is late.
TEST_CASE("late calls: an end does not reach a transaction that began under another leader",
          "[cluster][late]") {
  Deployment at(3);
  TappedNode node(at);
  TransactionalClient client(at, "id");
  client.write("aborted");
  const std::int32_t coordinator = at.coordinator_node();
  const std::int32_t leader = at.leader_node();
  auto ended = node.disturb<EndTransaction>(CallFault::lost, [&] {
    return node.send(EndTransaction{client.ref, false});
  });
  node.disturb<stream::MarkerRequest>(CallFault::lost, [&] {
    node.peers.write_marker(
        {{"t", 0}, client.ref.producer, false, INT32_MAX},
        [](bool, const Done<Status>& done) { done({}); }, [](const Status&) {});
  });
  node.peers.close();
  CHECK(ended.get() != Errc::none);

  at.move_coordinator(coordinator % 3 + 1);
  at.move_leader(leader % 3 + 1);
  REQUIRE(client.end(false) == Errc::none);
  client.write("committed");
  at.move_coordinator(coordinator);
  at.move_leader(leader);
  node.release();
  CHECK(client.end(true) == Errc::none);
  CHECK(at.read() == Strings{"committed"});
}

TEST_CASE("late calls: a group's calls do not undo later ones", "[cluster][late]") {
  const CallFault fault = each_call_fault();
  Deployment at(3);
  TappedNode node(at);
  const std::vector<TopicPartition> partitions{{"t", 0}};
  CHECK(node.disturb<CommitOffsets>(fault, [&] { return node.commit({"g"}, 1); }) == Errc::none);
  CHECK(node.disturb<DeleteOffsets>(fault, [&] {
    return node.ask(DeleteOffsets{"g", partitions}).error;
  }) != Errc::request_timed_out);
  REQUIRE(at.commit({"g"}, 2) == Errc::none);
  CHECK(node.disturb<DeleteGroup>(fault, [&] { return node.ask(DeleteGroup{"g"}); }) == Errc::none);
  const RewindOffsets rewind{{"t", 0}, at.service().catalog().topic("t")->id, 0};
  CHECK(node.disturb<RewindOffsets>(fault, [&] {
    return wait_for<Status>([&](const auto& done) { node.peers.rewind_offsets(rewind, done); })
        .code;
  }) == Errc::none);
  REQUIRE(at.commit({"g"}, 3) == Errc::none);
  node.release();
  CHECK(at.committed("g").offset == 3);

  const JoinGroup join{{"g", -1, "", "static"}, "client", "host", 10min, 10min, "consumer",
                       {{"range", ""}}};
  const auto joined = node.disturb<JoinGroup>(fault, [&] { return node.ask(join); });
  node.disturb<SyncGroup>(fault, [&] {
    return node.ask(SyncGroup{{"g", joined.generation, joined.member_id}});
  });
  node.disturb<LeaveGroup>(fault, [&] {
    return node.ask(LeaveGroup{"g", std::vector<LeavingMember>{{"", "static"}}});
  });
  const MemberRef successor = join_alone(at, join.member);
  node.release();
  CHECK(at.ask(Heartbeat{successor}) == Errc::none);
}

TEST_CASE("late calls: a commit that its sender has given up does not undo a direct one",
          "[cluster][late]") {
  Deployment at(3);
  TappedNode node(at);
  auto abandoned = node.disturb<CommitOffsets>(CallFault::lost, [&] {
    return node.send(CommitOffsets{{"g"}, {{{"t", 0}, 1}}});
  });
  node.peers.close();
  CHECK(abandoned.get().error == Errc::broker_not_available);
  const CommitOffsets newer{{"g"}, {{{"t", 0}, 2}}};
  REQUIRE(at.coordinator().ask(newer).error == Errc::none);
  node.release();
  CHECK(at.committed("g").offset == 2);
}

TEST_CASE("late calls: appends and deletions take effect once", "[cluster][late]") {
  const CallFault fault = each_call_fault();
  Deployment at(3);
  TappedNode node(at);
  REQUIRE(node.produce(batch_of({"a"})).status.ok());
  CHECK(node.disturb<calls::ProduceCall>(fault, [&] { return node.produce(batch_of({"b"})); })
            .base_offset == 1);
  CHECK(node.disturb<DeleteRecords>(fault,
                                    [&] {
                                      return node.ask(DeleteRecords{TopicPartition{"t", 0}, 1});
                                    })
            .offset == 1);
  // Without its sequence, only the ticket protects the batch.
  at.clock->advance(30 * 24h);
  REQUIRE(comes_true([&] {
    return at.ask(DescribePartitions{std::vector<TopicPartition>{{"t", 0}}, true})
        .at(0)
        .producers.empty();
  }));
  SECTION("in the same topic") {
    node.release();
    CHECK(at.read() == Strings{"b"});
  }
  SECTION("in a new topic of that name") {
    const std::int32_t leader = at.leader_node();
    at.nodes[1].remove_topic("t").value();
    const CreateTopicRequest again{.name = "t", .assignments = {{leader}}};
    REQUIRE(at.call<TopicResult>(&Catalog::create_topic, again).status.ok());
    at.produce(batch_of({"c", "d"}));
    node.release();
    CHECK(at.read() == Strings{"c", "d"});
  }
}

TEST_CASE("late calls: those without a ticket change nothing", "[cluster][late]") {
  const CallFault fault = GENERATE(CallFault::twice, CallFault::late);
  Deployment at(3);
  TappedNode node(at);
  const MemberRef member = join_alone(at);
  TransactionalClient client(at, "id");
  client.write("a");
  const TopicPartition partition{"t", 0};
  const std::vector partitions{partition};
  const auto ask = [&]<class R>(const R& request) {
    return node.disturb<R>(fault, [&] { return node.ask(request); });
  };
  CHECK(node.disturb<calls::FetchCall>(fault,
                                       [&] { return node.fetch(0, Isolation::read_uncommitted); })
            .high_watermark == 1);
  CHECK(ask(ListOffset{partition}).offset == 1);
  CHECK(ask(EndOfEpoch{partition, 0, -1}).status.ok());
  const auto describe = [&] { return node.ask(DescribePartitions{partitions}); };
  CHECK(node.disturb<DescribePartitionsV2>(fault, describe).at(0).last_stable_offset == 0);
  CHECK(ask(FindTimeRange{partition}).status.ok());
  CHECK(ask(Heartbeat{member}) == Errc::none);
  CHECK(ask(ListGroups{}).items.size() == 1);
  CHECK(ask(DescribeGroup{"g"}).members.size() == 1);
  CHECK(ask(FetchOffsets{"g"}).error == Errc::none);
  CHECK(ask(ListTransactions{}).items.size() == 1);
  CHECK(ask(DescribeTransaction{"id"}).partitions == partitions);
  CHECK(ask(InitProducer{}).status.ok());
  CHECK(node.disturb<calls::TicketCall>(fault, [&] {
    return node.ask(AddOffsetsToTransaction{client.ref, "g"});
  }) == Errc::none);
  CHECK(node.disturb<CheckTransaction>(fault, [&] {
    return wait_for<Errc>([&](const auto& done) {
      node.peers.check_transaction(client.ref.producer, partition, done);
    });
  }) == Errc::none);
  CHECK(node.disturb<OwesMarker>(fault, [&] {
    return wait_for<Result<bool>>([&](const auto& done) {
             node.peers.owes_marker(client.ref.producer.id, partition, done);
           })
        .value();
  }));
  node.disturb<calls::CancelFetchCall>(fault, [&] {
    return wait_for<FetchResult>([&](const auto& done) {
      node.service().fetch({.partitions = {{partition, 1}}, .wait = 10min}, done)();
    });
  });

  REQUIRE(client.end(false) == Errc::none);
  client.write("b");
  node.release();
  CHECK(client.end(true) == Errc::none);
  CHECK(at.read() == Strings{"b"});
  CHECK(at.commit(member, 1) == Errc::none);
}

}  // namespace
}  // namespace varve::stream
