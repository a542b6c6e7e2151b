// Traffic across many partitions. The single brokers, varve and Apache Kafka, outlive a sample:
// scripts/benchlib/brokers.py starts them and names one in the environment.
#include <cstring>
#include <future>
#include <random>

#include "support/cluster.hpp"
#include "support/topic.hpp"

namespace bench {
namespace {

constexpr std::size_t record_bytes = 100;

double scaled_seconds(double seconds) { return quick() ? seconds / 3 : seconds; }

Topic single_broker_topic(std::int32_t partitions) {
  return {from_environment("VARVE_BENCH_BROKER"), partitions, 1};
}

// Returns how often it has run `operation`, including the warm-up.
template <class Operation>
std::int64_t measure_latency(Sample& sample, Operation operation) {
  std::int64_t runs = 0;
  for (const Stopwatch watch; watch.seconds() < scaled_seconds(0.3); ++runs) operation();
  Latencies latencies;
  for (const Stopwatch watch; watch.seconds() < scaled_seconds(1) || latencies.size() < 5; ++runs) {
    const std::uint64_t begin = ticks();
    operation();
    latencies.add(ticks() - begin);
  }
  sample.set(latencies);
  return runs;
}

// One request at a time, across all partitions that one broker leads.
void measure_requests(Sample& sample, const Topic& topic) {
  const Payload payload(record_bytes);
  const auto [port, partitions] = *topic.create().begin();
  const Offsets before = topic.write_all(payload(0));
  WideRequest request(port, topic.name(), partitions, payload(1));
  const std::int64_t sent =
      measure_latency(sample, [&] { require(request.exchange(), "a record was refused"); });
  for (const auto& [partition, offset] : request.offsets())
    require(offset == before.at(partition) + sent, "a record has the wrong offset");
  sample.set("partitions", static_cast<double>(partitions.size()));
}

void bare_sync(Sample& sample) {
  constexpr std::size_t file_bytes = 16u << 20;
  const Directory directory;
  make_zero_filled(directory / "data", file_bytes);
  const RawFile file(directory / "data", O_RDWR);
  const std::string batch(256, 'x');
  std::uint64_t count = 0;
  measure_latency(sample, [&] {
    file.write_at(count++ * batch.size() % file_bytes, batch.data(), batch.size());
    file.sync();
  });
}

void bare_round_trip(Sample& sample) {
  const Socket listener;
  const std::uint16_t port = listener.listen();
  std::string message(256, 'x');
  const Child echo([&] {
    for (const Socket peer = listener.accept(); peer.receive(message);) peer.send(message);
  });
  const Socket client = connect_to(port);
  measure_latency(sample, [&] {
    client.send(message);
    require(client.receive(message), "the server has exited");
  });
}

// An idempotent producer that spreads its records as random keys would. It begins with one record
// for each partition.
class KeyedProducer {
 public:
  KeyedProducer(const Topic& topic, std::int32_t partitions)
      : client_(
            topic.client(RD_KAFKA_PRODUCER, {{"enable.idempotence", "true"}, {"linger.ms", "1"}})),
        partition_(0, partitions - 1) {
    write_each_partition(client_, partitions);
  }

  void send(std::string_view value) { client_.send(value, partition_(random_)); }
  void flush() { client_.flush(); }

 private:
  Client client_;
  std::minstd_rand random_;
  std::uniform_int_distribution<std::int32_t> partition_;
};

// Reads all partitions from the given offsets. Each record begins with the ticks() of its sending.
class TailConsumer {
 public:
  TailConsumer(const Topic& topic, Offsets from)
      : client_(topic.client(RD_KAFKA_CONSUMER, {{"check.crcs", "true"}})), next_(std::move(from)) {
    for (const auto& [partition, offset] : next_)
      rd_kafka_consume_start_queue(client_.topic(), partition, offset, queue_.get());
  }
  TailConsumer(const TailConsumer&) = delete;
  TailConsumer& operator=(const TailConsumer&) = delete;
  ~TailConsumer() {
    for (const auto& [partition, offset] : next_) rd_kafka_consume_stop(client_.topic(), partition);
  }

  Latencies read(std::uint64_t records) {
    Latencies ages(records);
    while (ages.size() < records) {
      const auto record =
          owned(rd_kafka_consume_queue(queue_.get(), timeout_ms), rd_kafka_message_destroy);
      require(record && record->err == 0 && record->offset == next_.at(record->partition)++,
              "a record is missing");
      std::uint64_t sent = 0;
      std::memcpy(&sent, record->payload, sizeof sent);
      ages.add(ticks() - sent);
    }
    return ages;
  }

 private:
  Client client_;
  Owned<rd_kafka_queue_t> queue_{rd_kafka_queue_new(client_.handle()), rd_kafka_queue_destroy};
  Offsets next_;
};

void end_to_end(Sample& sample, std::int32_t partitions) {
  constexpr double records_per_s = 10'000;
  const std::uint64_t records = scaled(30'000);
  std::string value(Payload{record_bytes}(0));
  const Topic topic = single_broker_topic(partitions);
  topic.create();
  KeyedProducer producer(topic, partitions);
  TailConsumer consumer(topic, topic.write_all(value));
  consumer.read(static_cast<std::uint64_t>(partitions));
  auto reading = std::async(std::launch::async, [&] { return consumer.read(records); });
  const Stopwatch watch;
  for (std::uint64_t sent = 0; sent < records; ++sent) {
    while (static_cast<double>(sent) > watch.seconds() * records_per_s)
      std::this_thread::sleep_for(std::chrono::microseconds(500));
    const std::uint64_t now = ticks();
    std::memcpy(value.data(), &now, sizeof now);
    producer.send(value);
  }
  producer.flush();
  Latencies latencies = reading.get();
  sample.set(latencies);
}

void replicated_requests(Sample& sample, std::int32_t partitions) {
  const Cluster cluster({"cluster.balance_delay=1s", "topics.auto_create=false"});
  measure_requests(sample, Topic(cluster.addresses(), partitions, 3));
}

void idle_replicas(Sample& sample) {
  const std::int32_t partitions = quick() ? 100 : 4000;
  Cluster cluster({"topics.auto_create=false", "topics.node_partitions_max=4000"});
  {
    const Topic topic(cluster.addresses(), partitions, 3);
    const Stopwatch creation;
    topic.create();
    sample.set("create_s", creation.seconds());
    topic.write_all("before");
  }
  // Logs close their files only after the journal's next write-back.
  cluster.measure_idle(sample, scaled_seconds(45), scaled_seconds(10));
  cluster.kill();
  const Stopwatch restart;
  cluster.launch();
  const Topic topic(cluster.addresses(), partitions, 3);
  topic.wait_in_sync();
  sample.set("in_sync_s", restart.seconds());
  for (const auto& [partition, offset] : topic.write_all("after"))
    require(offset > 0, "a record was lost");
  sample.set("written_s", restart.seconds());
}

void add_each(const std::string& prefix, const Partitions& counts,
              void (*body)(Sample&, std::int32_t)) {
  for (const std::int32_t count : counts)
    add(prefix + "/" + std::to_string(count), [=](Sample& sample) { body(sample, count); });
}

const Registration samples([] {
  for (const std::string broker : {"varve", "kafka", "kafka_sync"}) {
    add_each("traffic/request/" + broker, {1, 100, 1000}, [](Sample& sample, std::int32_t count) {
      measure_requests(sample, single_broker_topic(count));
    });
    add_each("traffic/paced/" + broker, {1, 100}, end_to_end);
  }
  add("traffic/bare/sync", bare_sync);
  add("traffic/bare/loopback", bare_round_trip);
  add_each("traffic/replicated", {1, 100}, replicated_requests);
  add("traffic/idle", idle_replicas);
});

}  // namespace
}  // namespace bench
