// The errors of the batches that follow one which was refused.
#include "kafka/rig.hpp"
#include "support/temp_dir.hpp"

namespace varve::test {
namespace {

stream::Broker open_on_small_disk(const TempDir& directory) {
  stream::BrokerOptions options;
  options.disk = {32 << 20, stream::WhenFull::refuse, 16 << 20};
  return stream::Broker::open(directory.path(), std::move(options)).value();
}

// A broker whose disk is full, after producer 7 has written sequence 0 to both partitions of "x".
struct FullDiskRig {
  FullDiskRig() {
    broker.create_topic("x", {.partitions = 2}).value();
    KafkaClient client(server);
    for (const std::int32_t partition : {0, 1})
      REQUIRE(produce(client, 0, partition) == Code::none);
    const stream::Buffer filler = batch_of(large);
    REQUIRE(comes_true([&] { return error_of(client.call(produce_of(filler))) != Code::none; }));
  }

  static Code error_of(const wire::ProduceResponse& response) {
    return response.topics.at(0).partitions.at(0).error;
  }
  void send(KafkaClient& on, std::int32_t sequence, std::int32_t partition = 0) const {
    const stream::Buffer batch = batch_of(large, {{}, {7, 0}, sequence});
    wire::ProduceRequest request = produce_of(batch);
    request.topics.at(0).partitions.at(0).index = partition;
    on.send(std::move(request));
  }
  Code produce(KafkaClient& on, std::int32_t sequence, std::int32_t partition = 0) const {
    send(on, sequence, partition);
    return error_of(on.receive<wire::ProduceRequest>());
  }

  TempDir directory;
  stream::Broker broker = open_on_small_disk(directory);
  kafka::Server server = kafka::Server::start(broker, {.listen = "127.0.0.1:0"}).value();
  const std::string large = std::string(500'000, 'x');
};

TEST_CASE("kafka refused batches: those in flight behind one get its error") {
  const FullDiskRig rig;
  KafkaClient client(rig.server);
  for (int attempt = 0; attempt < 2; ++attempt) {
    for (std::int32_t sequence = 1; sequence <= 5; ++sequence) rig.send(client, sequence);
    for (int i = 0; i < 5; ++i)
      CHECK(FullDiskRig::error_of(client.receive<wire::ProduceRequest>()) == Code::storage_error);
  }
  CHECK(rig.produce(client, 2) == Code::out_of_order_sequence_number);
}

TEST_CASE("kafka refused batches: any other gap is reported") {
  const FullDiskRig rig;
  KafkaClient client(rig.server);
  CHECK(rig.produce(client, 2) == Code::out_of_order_sequence_number);
  REQUIRE(rig.produce(client, 1) == Code::storage_error);
  CHECK(rig.produce(client, 2, 1) == Code::out_of_order_sequence_number);
  KafkaClient other(rig.server);
  CHECK(rig.produce(other, 2) == Code::out_of_order_sequence_number);
  REQUIRE(rig.produce(client, 0) == Code::none);  // a duplicate
  CHECK(rig.produce(client, 2) == Code::out_of_order_sequence_number);
}

}  // namespace
}  // namespace varve::test
