// Three `varve serve` nodes with librdkafka, beside three NATS JetStream nodes.
#include <algorithm>
#include <deque>
#include <thread>

#include "support/broker_clients.hpp"
#include "support/cluster.hpp"
#include "support/payload.hpp"
#include "support/server.hpp"

namespace bench {
namespace {

constexpr std::size_t record_bytes = 1000;
constexpr std::uint64_t records_per_batch = 1000;  // librdkafka's batch.size is 1 MB

std::uint64_t bulk_records() { return scaled(300) * records_per_batch; }

void produce_varve(Sample& sample) {
  const Cluster cluster({});
  Client producer(RD_KAFKA_PRODUCER, cluster.producer());
  warm_up(producer);
  produce(sample, producer, Payload(record_bytes), bulk_records());
}

void produce_nats_cluster(Sample& sample) {
  const Words peers = peer_addresses();
  const std::string routes = "nats://" + peers[0] + ",nats://" + peers[1] + ",nats://" + peers[2];
  std::deque<Server> nodes;
  for (const std::string& peer : peers) {
    nodes.emplace_back([&](const std::string& directory, const std::string& port) {
      Words words{"/usr/sbin/nats-server", "-a", "127.0.0.1", "-p", port, "-js", "-sd", directory};
      words.insert(words.end(), {"--name", "node" + port, "--cluster_name", "bench", "--cluster",
                                 "nats://" + peer, "--routes", routes});
      return words;
    });
  }
  produce_nats(sample, nodes.front(), 3, record_bytes, bulk_records() / 5);
}

// With a write quorum of three, a record's latency is an upper bound of its slowest follower's lag.
void follower_lag(Sample& sample) {
  const Cluster cluster({"topics.defaults.write.quorum=3"});
  Client producer(RD_KAFKA_PRODUCER, cluster.producer());
  warm_up(producer);
  const Payload payload(record_bytes);
  const Stopwatch full_load;
  produce(sample, producer, payload, bulk_records());
  const double rate = static_cast<double>(bulk_records()) / full_load.seconds() / 2;

  std::vector<double> latencies;
  producer.record_latencies(latencies);
  const Stopwatch watch;
  for (std::uint64_t sent = 0; sent < bulk_records(); producer.poll(1))
    while (sent < bulk_records() && static_cast<double>(sent) < watch.seconds() * rate)
      producer.send(payload(sent++));
  producer.flush();
  std::ranges::sort(latencies);
  sample.set("p99_ms", latencies[latencies.size() * 99 / 100]);
}

void failover(Sample& sample) {
  constexpr std::int32_t partitions = 30;
  const Cluster cluster({"topics.default_partitions=" + std::to_string(partitions),
                         "cluster.election_timeout=100ms", "cluster.heartbeat_interval=10ms"});
  Client producer(RD_KAFKA_PRODUCER, cluster.producer("20"));
  write_each_partition(producer, partitions);
  std::this_thread::sleep_for(std::chrono::seconds(1));
  write_each_partition(producer, partitions);
  const Stopwatch watch;
  ::kill(cluster.nodes().front().pid(), SIGKILL);
  write_each_partition(producer, partitions);
  sample.set("failover_ms", watch.seconds() * 1000);
}

// Each partition has one record.
void idle(Sample& sample, std::int32_t partitions) {
  raise_descriptor_limit();
  const Cluster cluster({"topics.default_partitions=" + std::to_string(partitions)});
  {
    Client producer(RD_KAFKA_PRODUCER, cluster.producer());
    write_each_partition(producer, partitions);
  }
  cluster.measure_idle(sample, 15, 10);
}

const Registration samples([] {
  add("cluster/produce/varve", produce_varve);
  add("cluster/produce/nats", produce_nats_cluster);
  add("cluster/lag", follower_lag);
  add("cluster/failover", failover);
  add("cluster/idle/1000", [](Sample& sample) { idle(sample, 1000); });
  add("cluster/idle/100", [](Sample& sample) { idle(sample, 100); });
});

}  // namespace
}  // namespace bench
