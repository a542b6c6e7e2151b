// Writes and reads of a replicated partition, also across changes of its leader.
#include "stream/partition/append_queue.hpp"
#include "stream/replicated/replicas.hpp"

namespace varve::stream {
namespace {

TEST_CASE("replica: the next leader has the records and knows the producers", "[stream]") {
  Replicas group;
  for (std::int32_t i = 0; i < 8; ++i) CHECK(group.produce(idempotent("a", 1, i)).base_offset == i);
  const std::size_t first = group.leader();
  const std::size_t follower = group.follower();
  CHECK(group.send(follower, idempotent("x", 1, 8)).get().status.code ==
        Errc::not_leader_or_follower);
  CHECK(group.poll(follower, {}, 0ms).get().at(0).status.code == Errc::not_leader_or_follower);
  CHECK(group.at(follower)->describe(false).size_bytes > 0);

  group.stop(first);
  CHECK(group.at(group.leader())->view().high_watermark == 8);
  CHECK(group.produce(idempotent("a", 1, 0)).base_offset == 0);
  CHECK(group.produce(idempotent("x", 1, 9)).status.code == Errc::out_of_order_sequence_number);
  CHECK(group.produce(idempotent("b", 1, 8)).base_offset == 8);

  group.start(first);
  group.make_leader(first);
  CHECK(group.produce(idempotent("b", 1, 8)).base_offset == 8);
  CHECK(group.read() == Strings{"a", "a", "a", "a", "a", "a", "a", "a", "b"});
}

TEST_CASE("replica: one submit carries all batches that waited", "[stream]") {
  Replicas group({}, std::make_shared<SubmitScript>());
  group.produce(idempotent("a", 1, 0));
  const std::size_t leader = group.leader();
  group.script->results.close();
  std::vector<std::future<ProduceResult>> sent;
  sent.push_back(group.send(leader, idempotent("b", 1, 1)));
  REQUIRE(comes_true([&] { return group.script->results.holds_any(); }));
  for (const std::int32_t sequence : {2, 3, 3, 1, 7, 4})
    sent.push_back(group.send(leader, idempotent("c", 1, sequence)));
  CHECK(group.offset(ListOffset::latest).offset == 1);
  group.script->results.open();

  std::vector<std::int64_t> offsets;
  offsets.reserve(sent.size());
  for (auto& one : sent) offsets.push_back(one.get().base_offset);
  CHECK(offsets == std::vector<std::int64_t>{1, 2, 3, 3, 1, -1, 4});
  CHECK(group.script->entries_max == 3);
}

TEST_CASE("replica: after an error the leader catches up and validates again", "[stream]") {
  Replicas group({}, std::make_shared<SubmitScript>());
  group.produce(idempotent("a", 1, 0));
  group.script->loses_result = true;
  CHECK(group.send(group.leader(), idempotent("b", 1, 1)).get().status.code ==
        Errc::request_timed_out);
  CHECK(group.produce(idempotent("b", 1, 1)).base_offset == 1);
  group.script->has_conflict = true;
  CHECK(group.send(group.leader(), idempotent("c", 1, 2)).get().base_offset == 2);
  CHECK(group.read() == Strings{"a", "b", "c"});
}

TEST_CASE("replica: every acknowledgement waits for the write quorum", "[stream]") {
  Replicas group;
  group.produce(idempotent("a", 1, 0));
  const std::size_t absent = group.follower();
  group.stop(absent);
  group.produce(idempotent("b", 1, 1));
  group.configure(GENERATE("write.quorum", "min.insync.replicas"), "3");
  const bool duplicate = GENERATE(false, true);
  const Buffer batch = duplicate ? idempotent("b", 1, 1) : idempotent("c", 1, 2);
  auto sent = group.send(group.leader(), batch, Ack::os);
  group.offset(ListOffset::latest);
  const bool replied = sent.wait_for(200ms) == std::future_status::ready;
  CHECK((!replied || is_retriable(sent.get().status.code)));
  group.start(absent);
  CHECK(group.produce(batch).base_offset == (duplicate ? 1 : 2));
  CHECK(group.at(absent)->replica_view().log->end_offset() == (duplicate ? 2 : 3));
}

TEST_CASE("replica: the second batch of a producer does not overtake its first", "[stream]") {
  AppendQueue queue;
  queue.expect_retries();
  std::vector<RecordError> errors;
  for (const std::int32_t sequence : {1, 0, 1})
    queue.add({accept_batch(idempotent("a", 1, sequence), {}, 0, errors).value()});
  std::vector<Confirmation> ask;
  const AppendRound round = queue.take({}, 10, 1, ask);
  CHECK(round.requests.at(0).verdict.status.code == Errc::leader_not_available);
  CHECK(round.requests.at(1).batch.header.base_offset == 10);
  CHECK(round.requests.at(2).batch.header.base_offset == 11);
}

TEST_CASE("replica: batches and lookups have leader epochs", "[stream]") {
  Replicas group;
  std::vector<std::int32_t> epochs;
  for (std::int32_t turn = 0; turn < 3; ++turn) {
    group.make_leader(group.follower());
    for (std::int32_t i = 0; i < 4; ++i) group.produce(idempotent("a", 1, 4 * turn + i));
    epochs.push_back(parse_batch_header(group.fetch(4 * turn + 3).batches).value().leader_epoch);
  }
  CHECK((epochs[0] > 0 && epochs[0] < epochs[1] && epochs[1] < epochs[2]));
  CHECK(parse_batch_header(group.fetch(3).batches).value().leader_epoch == epochs[0]);

  group.make_leader(group.follower());
  const auto end_of = [&](std::int32_t epoch) {
    return group.on_leader([&](std::size_t i) {
      return wait_for<OffsetResult>(
          [&](const auto& done) { group.at(i)->handle(EndOfEpoch{.epoch = epoch}, done); });
    });
  };
  for (std::size_t turn = 0; turn < 3; ++turn) {
    CHECK(end_of(epochs[turn]).offset == static_cast<std::int64_t>(4 * turn + 4));
    CHECK(end_of(epochs[turn]).leader_epoch == epochs[turn]);
  }
  CHECK(end_of(0).offset == 0);
  CHECK(end_of(epochs[2] + 1000).offset == -1);
  const auto code_with = [&](std::int32_t epoch) {
    return group.poll(group.leader(), {.leader_epoch = epoch}, 0ms).get().at(0).status.code;
  };
  CHECK(code_with(epochs[2]) == Errc::fenced_leader_epoch);
  CHECK(code_with(epochs[2] + 1000) == Errc::unknown_leader_epoch);
}

TEST_CASE("replica: a waiting fetch ends with a record or with the leadership", "[stream]") {
  Replicas group;
  auto woken = group.poll(group.leader(), {}, 1h);
  group.produce(idempotent("a", 1, 0));
  CHECK(!woken.get().at(0).batches.empty());
  auto ended = group.poll(group.leader(), {.offset = 1}, 1h);
  group.make_leader(group.follower());
  CHECK(ended.get().at(0).status.code == Errc::not_leader_or_follower);
  CHECK(group.fetch(2).status.code == Errc::offset_out_of_range);
}

TEST_CASE("replica: a leader without a majority does not report an offset out of range",
          "[stream]") {
  Replicas group;
  group.produce(idempotent("a", 1, 0));
  const std::size_t leader = group.leader();
  group.stop((leader + 1) % 3);
  group.stop((leader + 2) % 3);
  CHECK(group.poll(leader, {.offset = 5}, 1h).get().at(0).status.code ==
        Errc::not_leader_or_follower);
}

TEST_CASE("replica: a leader whose disk fails or fills hands over, and returns", "[stream]") {
  Replicas group;
  group.fill(2);
  const std::size_t troubled = group.leader();
  const bool full = GENERATE(false, true);
  if (full)
    group.volume(troubled).fill_disk();
  else
    group.volume(troubled).folder("t-0")->inject({.times = 1'000'000});
  const std::int64_t end = group.fill(20);
  CHECK(end == 22);
  CHECK(group.leader() != troubled);
  if (!full) CHECK(group.at(troubled)->replica_status().status.code == Errc::storage_error);

  group.volume(troubled).clear_faults();
  group.await_applied(troubled, end);
  group.make_leader(troubled);
  CHECK(group.read().size() == 22);
}

TEST_CASE("replica: a quorum that the replicas cannot give is refused by name", "[stream]") {
  const auto resolve = [](TopicConfig config, std::uint32_t replicas) {  // NOLINT(performance-*)
    return resolve_settings(config, {}, replicas);
  };
  CHECK(resolve({}, 5).value().write_quorum == 3);
  CHECK(resolve({}, 4).value().voters == 4);
  CHECK(resolve({{"write.quorum", "2"}}, 5).value().voters == 3);
  CHECK(resolve({{"write.quorum", "1"}, {"min.insync.replicas", "2"}}, 3).value().write_quorum ==
        2);
  CHECK(resolve({{"min.insync.replicas", "1"}}, 3).value().write_quorum == 2);
  for (const std::string name : {"write.quorum", "min.insync.replicas"}) {
    CHECK(check_cluster_config({{name, "2"}}, nullptr, {}, 1).message.starts_with(name + " is 2"));
    CHECK(check_cluster_config({{name, "4"}}, nullptr, {}, 3).code == Errc::invalid_config);
    CHECK(resolve({{name, "4"}}, 3).value().write_quorum == 4);  // if it is stored all the same
    CHECK(resolve({{name, "0"}}, 3).error() == Errc::invalid_config);
  }
}

}  // namespace
}  // namespace varve::stream
