// Producer, Consumer and Broker behave the same on a single node and in a cluster.
#include "deployment.hpp"
#include "varve/batch.hpp"

namespace varve::stream {
namespace {

TEST_CASE("clients: a batch is atomic in each partition", "[cluster][clients]") {
  Deployment at(GENERATE(1, 3));
  Broker& broker = at.nodes[1];
  broker.create_topic_if_missing("two", {.partitions = 2}).value();
  broker.create_topic_if_missing("two", {.partitions = 5}).value();
  CHECK(code_of(broker.create_topic_if_missing("no good")) == Errc::invalid_topic);
  Producer producer = broker.producer({.partitioner = round_robin()}).value();

  CHECK(producer.append_batch("two", {}).value().empty());
  CHECK(producer.append_batch("two", Batch().add("a").add("b").add("c").add("d")).value() ==
        std::vector<Location>{{"two", 0, {0}}, {"two", 1, {0}}, {"two", 0, {1}}, {"two", 1, {1}}});
  const Batch too_large = Batch().add("e").add("f").add(std::string(100'000, 'x')).add("h");
  CHECK(code_of(producer.append_batch("two", too_large)) == Errc::message_too_large);
  CHECK(producer.append_batch("two", Batch().add("i").add("j")).value() ==
        std::vector<Location>{{"two", 0, {2}}, {"two", 1, {4}}});
}

TEST_CASE("clients: a seek beyond the end is reported, and the position stays",
          "[cluster][clients]") {
  Deployment at(GENERATE(1, 3));
  Producer producer = at.nodes[1].producer().value();
  producer.append_batch("t", Batch().add("0").add("1")).value();
  Consumer consumer = at.nodes[at.nodes.size()].consumer({"t"}).value();
  const auto next_offset = [&] { return consumer.next(patience).value().value().record.offset; };
  CHECK(next_offset() == Offset{0});

  consumer.seek({"t", 0, offset_max}).value();
  CHECK(code_of(consumer.next(patience)) == Errc::offset_out_of_range);
  consumer.seek({"t", 0, {3}}).value();
  const auto beyond = consumer.next(patience);
  REQUIRE(code_of(beyond) == Errc::offset_out_of_range);
  CHECK(beyond.error().available_offsets() == OffsetRange{{0}, {2}});
  producer.append_batch("t", Batch().add("2").add("3")).value();
  CHECK(next_offset() == Offset{3});

  at.ask(DeleteRecords{TopicPartition{"t", 0}, 2}).status.result().value();
  consumer.seek({"t", 0, {0}}).value();
  CHECK(code_of(consumer.next(patience)) == Errc::offset_out_of_range);
  REQUIRE(consumer.resume_points() == std::vector<Location>{{"t", 0, {2}}});
  consumer.seek(consumer.resume_points().front()).value();
  CHECK(next_offset() == Offset{2});
}

}  // namespace
}  // namespace varve::stream
