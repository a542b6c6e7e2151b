#include <set>

#include "stream/rig.hpp"
#include "varve/compress/codecs.hpp"

namespace varve::stream {
namespace {

Strings take(Consumer& consumer, std::size_t count) {
  Strings values;
  while (values.size() < count)
    values.emplace_back(text(*consumer.next(patience).value().value().record.value));
  return values;
}

TEST_CASE("partitioners: keys go where Kafka's Java client sends them") {
  constexpr std::uint32_t all = 1u << 31;
  CHECK(partition_for_key(bytes("21"), all) == 1173551340);
  CHECK(partition_for_key(bytes("foobar"), all) == 1357151166);
  CHECK(partition_for_key(bytes(""), all) == 275646681);
  CHECK(key_hash()({bytes("21")}, 7) == 1173551340 % 7);

  const auto choices = [](const Partitioner& partitioner, int count) {
    std::vector<std::uint32_t> chosen;
    while (std::ssize(chosen) < count)
      chosen.push_back(partitioner({.value = bytes("123456789")}, 3));
    return chosen;
  };
  CHECK(choices(round_robin(), 4) == std::vector<std::uint32_t>{0, 1, 2, 0});
  const auto stuck = choices(sticky(20), 3);
  CHECK(stuck[1] == stuck[0]);
  CHECK(stuck[2] == (stuck[0] + 1) % 3);
  const auto spread = choices(random(), 300);
  CHECK(std::set(spread.begin(), spread.end()) == std::set<std::uint32_t>{0, 1, 2});
}

TEST_CASE("clients: sent and appended records arrive in order, in batches that fit the topic") {
  Rig rig;
  rig.create("t", 1, {{"max.message.bytes", "2000"}});
  Producer producer = rig.broker->producer({.compression = {compress::snappy()}}).value();
  Consumer early = rig.broker->consumer({"t"}).value();
  Strings sent;
  for (int i = 0; i < 1000; ++i)
    producer.send("t", {.value = bytes(sent.emplace_back(std::to_string(i)))}).value();
  CHECK(producer.append("t", {.value = bytes("last")}).value() == Location{"t", 0, {1000}});
  producer.flush().value();
  CHECK(take(early, 1000) == sent);

  Consumer late = rig.broker->consumer({"t"}, {.start = Start::latest}).value();
  CHECK_FALSE(late.next(0ms).value());
  producer.append("t", {.value = bytes("new")}).value();
  CHECK(take(late, 1) == Strings{"new"});
  late.seek({"t", 0, {999}}).value();
  CHECK(take(late, 2) == Strings{"999", "last"});
  CHECK(late.positions() == std::vector<Location>{{"t", 0, {1001}}});
  CHECK(code_of(late.seek({"t", 1, {0}})) == Errc::unknown_topic_or_partition);
  CHECK(code_of(late.commit()) == Errc::invalid_group_id);
}

TEST_CASE("clients: errors of records reach the caller") {
  Rig rig;
  rig.broker->create_topic("t", {.compaction = Compaction()}).value();
  Producer producer = rig.broker->producer().value();
  CHECK(code_of(producer.send("t", {})) == Errc::invalid_record);
  CHECK(code_of(producer.send("no good", {})) == Errc::invalid_topic);
  CHECK(code_of(producer.begin()) == Errc::invalid_txn_state);
  CHECK_FALSE(is_retriable(producer.begin().error()));
  CHECK(is_retriable(Error(Errc::leader_not_available)));
  CHECK_FALSE(is_retriable(Error(varve::Errc::locked)));  // the same number
  const std::string large(100'000, 'x');
  producer.send("t", {bytes("k"), bytes(large)}).value();
  CHECK(code_of(producer.flush()) == Errc::message_too_large);
  CHECK(code_of(producer.flush()) == Errc::none);
}

TEST_CASE("clients: alter_topic changes only what it names") {
  Rig rig([](BrokerOptions& options) { options.topic_defaults["retention.ms"] = "86400000"; });
  Broker& broker = *rig.broker;
  const auto config = [&] { return broker.topics().value().at(0).config; };
  const auto policy_after = [&](const TopicOptions& first, const TopicOptions& change) {
    (void)broker.remove_topic("t");
    broker.create_topic("t", first).value();
    broker.alter_topic("t", change).value();
    return config().at("cleanup.policy");
  };
  const TopicOptions compacted{.compaction = Compaction{.delete_retention = 720h}};
  const TopicOptions compact{.compaction = Compaction()};
  CHECK(policy_after({}, compact) == "compact");
  CHECK(policy_after({.retention = {.age = 1h}}, compact) == "compact,delete");
  CHECK(policy_after(compacted, {.retention = {.age = 1h}, .compaction = Compaction()}) ==
        "compact,delete");
  CHECK(policy_after(compacted, {.partitions = 2}) == "compact");

  TopicConfig expected = config();
  broker.alter_topic("t", {.compaction = Compaction{.min_lag = 1s}}).value();
  CHECK(code_of(broker.alter_topic("t", {.retention = {.age = 1h}})) == Errc::invalid_config);
  expected["min.compaction.lag.ms"] = "1000";
  CHECK(config() == expected);
}

TEST_CASE("clients: a consumer follows new partitions and a topic that is created again") {
  Rig rig;
  Consumer consumer = rig.broker->consumer({"t"}, {.group = GENERATE("", "g")}).value();
  rig.produce(batch_of({"a", "b"}));
  CHECK(take(consumer, 2) == Strings{"a", "b"});
  (void)consumer.commit();
  rig.broker->alter_topic("t", {.partitions = 2}).value();
  rig.produce(batch_of({"c"}), {"t", 1});
  CHECK(take(consumer, 1) == Strings{"c"});
  rig.broker->remove_topic("t").value();
  rig.create();
  rig.produce(batch_of({"d", "e", "f"}));
  CHECK(take(consumer, 3) == Strings{"d", "e", "f"});
}

TEST_CASE("clients: a partition that is added later is read from its start") {
  Rig rig;
  rig.create();
  Consumer consumer =
      rig.broker->consumer({"t"}, {.group = GENERATE("", "g"), .start = Start::latest}).value();
  rig.broker->alter_topic("t", {.partitions = 2}).value();
  rig.produce(batch_of({"a"}), {"t", 1});
  CHECK(take(consumer, 1) == Strings{"a"});
}

TEST_CASE("clients: a trim stops only its partition, until the consumer accepts the loss") {
  Rig rig;
  rig.create("t", 2);
  rig.produce(batch_of({"a", "b", "c"}));
  Consumer consumer = rig.broker->consumer({"t"}).value();
  rig.ask(DeleteRecords{TopicPartition{"t", 0}, 2}).status.result().value();
  const auto refused = consumer.next(patience);
  REQUIRE(code_of(refused) == Errc::offset_out_of_range);
  CHECK(refused.error().available_offsets() == OffsetRange{{2}, {3}});

  rig.produce(batch_of({"other"}), {"t", 1});
  for (bool has_other = false; !has_other;) {
    const auto message = consumer.next(patience);
    has_other = message.has_value();
    CHECK((has_other ? message.value().value().partition == 1
                     : code_of(message) == Errc::offset_out_of_range));
  }
  REQUIRE(consumer.resume_points() == std::vector<Location>{{"t", 0, {2}}});
  consumer.seek(consumer.resume_points().front()).value();
  CHECK(consumer.resume_points().empty());
  CHECK(take(consumer, 1) == Strings{"c"});
}

TEST_CASE("clients: a committed offset beyond the end stays an error when the partition grows") {
  Rig rig;
  rig.create();
  rig.produce(batch_of({"a"}));
  REQUIRE(rig.ask(CommitOffsets{{"g"}, {{{"t", 0}, 2}}}).error == Errc::none);
  Consumer consumer = rig.broker->consumer({"t"}, {.group = "g"}).value();
  CHECK(code_of(consumer.next(patience)) == Errc::offset_out_of_range);
  rig.produce(batch_of({"b", "c"}));
  CHECK(code_of(consumer.next(patience)) == Errc::offset_out_of_range);
  REQUIRE(consumer.resume_points() == std::vector<Location>{{"t", 0, {1}}});
  consumer.seek(consumer.resume_points().front()).value();
  CHECK(take(consumer, 2) == Strings{"b", "c"});
}

TEST_CASE("clients: a consumer of a closed broker returns nothing that it had fetched") {
  Rig rig;
  rig.create();
  rig.produce(batch_of({"a", "b"}));
  Consumer consumer = rig.broker->consumer({"t"}).value();
  CHECK(take(consumer, 1) == Strings{"a"});
  rig.broker->close().value();
  CHECK(code_of(consumer.next(0ms)) == Errc::broker_not_available);
}

TEST_CASE("clients: members of a group share partitions and continue at its offsets") {
  Rig rig;
  rig.create("t", 4);
  Consumer first = rig.broker->consumer({"t"}, {.group = "g"}).value();
  {
    Consumer second = rig.broker->consumer({"t"}, {.group = "g"}).value();
    REQUIRE(comes_true([&] {
      first.next(1ms).value();
      second.next(1ms).value();
      return first.positions().size() == 2 && second.positions().size() == 2;
    }));
    for (std::int32_t i = 0; i < 4; ++i) rig.produce(batch_of({std::to_string(i)}), {"t", i});
    const Strings committed = take(first, 2);
    first.commit().value();
    for (const std::string& value : take(second, 2))
      CHECK(std::count(committed.begin(), committed.end(), value) == 0);
  }
  CHECK(take(first, 2).size() == 2);  // those that `second` did not commit
  first.commit().value();
  rig.produce(batch_of({"new"}));

  rig.cut_power();  // `first` never leaves
  Consumer third = rig.broker->consumer({"t"}, {.group = "g"}).value();
  CHECK(take(third, 1) == Strings{"new"});
}

TEST_CASE("clients: a transaction aborts when it is dropped, fails or is fenced") {
  Rig rig;
  Producer producer = rig.broker->producer({.transactional_id = "id"}).value();
  const auto append = [&](std::string_view value) {
    return code_of(producer.append("t", {.value = bytes(value)}));
  };
  CHECK(append("outside") == Errc::invalid_txn_state);
  {
    const Transaction dropped = producer.begin().value();
    CHECK(append("dropped") == Errc::none);
  }
  Transaction failed = producer.begin().value();
  append("failed");
  CHECK(append(std::string(100'000, 'x')) == Errc::message_too_large);
  CHECK(code_of(failed.commit()) == Errc::message_too_large);
  CHECK(code_of(producer.begin().value().commit()) == Errc::none);

  Transaction good = producer.begin().value();
  append("good");
  good.commit().value();
  CHECK(code_of(good.abort()) == Errc::invalid_txn_state);

  Transaction fenced = producer.begin().value();
  append("fenced");
  rig.broker->producer({.transactional_id = "id"}).value();
  CHECK(code_of(fenced.commit()) == Errc::producer_fenced);
  CHECK(code_of(producer.begin()) == Errc::producer_fenced);
  CHECK(rig.read() == Strings{"good"});
}

TEST_CASE("clients: a rebalance during a transaction aborts it and rewinds the consumer") {
  Rig rig;
  rig.create();
  rig.produce(batch_of({"a"}));
  Consumer consumer = rig.broker->consumer({"t"}, {.group = "g"}).value();
  Producer producer = rig.broker->producer({.transactional_id = "id"}).value();
  Transaction transaction = producer.begin().value();
  producer.send("out", {.value = bytes(take(consumer, 1).at(0))}).value();
  {
    Consumer visitor = rig.broker->consumer({"t"}, {.group = "g"}).value();
    visitor.next(0ms).value();
  }
  producer.send("out", {.value = bytes(take(consumer, 1).at(0))}).value();
  CHECK(code_of(transaction.commit(consumer)) == Errc::rebalance_in_progress);

  Transaction again = producer.begin().value();
  producer.send("out", {.value = bytes(take(consumer, 1).at(0))}).value();
  again.commit(consumer).value();
  CHECK(rig.read(Isolation::read_committed, {"out", 0}) == Strings{"a"});
  CHECK(rig.committed("g").offset == 1);
}

TEST_CASE("clients: an abort returns a consumer without offsets to where it began") {
  Rig rig;
  Consumer consumer = rig.broker->consumer({"t"}, {.group = "g", .start = Start::latest}).value();
  rig.produce(batch_of({"before"}));
  CHECK_FALSE(consumer.next(0ms).value());
  rig.produce(batch_of({"after"}));
  Producer producer = rig.broker->producer({.transactional_id = "id"}).value();
  CHECK(take(consumer, 1) == Strings{"after"});
  producer.begin().value().abort(consumer).value();
  CHECK(take(consumer, 1) == Strings{"after"});
}

}  // namespace
}  // namespace varve::stream
