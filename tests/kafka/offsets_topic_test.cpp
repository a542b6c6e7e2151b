// __consumer_offsets over the protocol.
#include "kafka/rig.hpp"

namespace varve::test {

TEST_CASE("kafka offsets topic: it can be read by name, but is neither listed nor written") {
  using namespace std::string_literals;
  const std::string name = "__consumer_offsets";
  KafkaRig rig;
  KafkaClient client(rig.server);
  wire::MetadataRequest metadata;
  CHECK(client.call(metadata).topics.size() == 1);
  metadata.topics.emplace().push_back({.name = name});
  const auto topic = client.call(metadata).topics.at(0);
  CHECK(topic.internal);
  CHECK(topic.partitions.at(0).leader == 1);
  CHECK(errors_of(client.call(produce_of(batch_of("v"), -1, name))) == std::vector{17});
  CHECK(errors_of(client.call(wire::DeleteRecordsRequest{{{name, {{0, 1}}}}})) == std::vector{17});

  wire::FetchRequest fetch = fetch_of(0, 600'000);
  fetch.session_epoch = 0;
  fetch.topics[0].name = name;
  fetch.topics[0].id = topic.id;
  client.send(fetch);
  KafkaClient(rig.server)
      .call(wire::OffsetCommitRequest{.group = "g", .topics = {{"x", {{1, 7, 5, -1, "m"}}}}});
  const auto fetched = client.receive<wire::FetchRequest>();
  CHECK(records_of(fetched).find("\0\1\0\1g\0\1x\0\0\0\1"s) != std::string::npos);
  CHECK(records_of(fetched).find("\0\3\0\0\0\0\0\0\0\7\0\0\0\5\0\1m"s) != std::string::npos);

  CHECK(fetched.topics[0].partitions[0].high_watermark < std::int64_t{1} << 53);
  const wire::OffsetCommitRequest own{.group = "monitor", .topics = {{name, {{0, 7}, {1, 7}}}}};
  const auto committed = client.call(own);
  CHECK(committed.topics.at(0).partitions.at(0).error == Code::none);
  CHECK(errors_of(committed) == std::vector{3});

  client.call(produce_of(batch_of("v")));
  fetch.topics.push_back(fetch_of(0).topics[0]);
  const auto both = client.call(fetch, 12);
  CHECK(records_of(both) == records_of(fetched));
  CHECK_FALSE(both.topics.at(1).partitions.at(0).records.data.empty());

  const wire::ListOffsetsRequest ends{
      .topics = {{name, {{.timestamp = -1}}}, {"x", {{.timestamp = -1}}}}};
  CHECK(client.call(ends).topics.at(0).partitions.at(0).offset ==
        both.topics[0].partitions[0].high_watermark);
  CHECK(client.call(ends, 0).topics.at(1).partitions.at(0).offsets == std::vector<std::int64_t>{1});
}

}  // namespace varve::test
