// `varve serve` with librdkafka, beside NATS JetStream.
#include "support/broker_clients.hpp"
#include "support/payload.hpp"
#include "support/server.hpp"

namespace bench {
namespace {

Server start_varve(std::uint64_t partitions = 1) {
  return Server([&](const std::string& directory, const std::string& port) {
    const std::string setting = "topics.default_partitions=" + std::to_string(partitions);
    return Words{varve_command(), "serve", directory, "--kafka", port, "--set", setting};
  });
}

Server start_nats() {
  return Server([](const std::string& directory, const std::string& port) {
    return Words{"/usr/sbin/nats-server", "-a", "127.0.0.1", "-p", port, "-js", "-sd", directory};
  });
}

void produce_varve(Sample& sample) {
  const Server server = start_varve();
  Client producer(RD_KAFKA_PRODUCER, {{"bootstrap.servers", server.address()}, {"acks", "1"}});
  warm_up(producer);
  produce(sample, producer, Payload(100), scaled(1'500'000));
}

void measure_start(Sample& sample, const Server& server) {
  std::this_thread::sleep_for(std::chrono::milliseconds(500));
  sample.set("start_ms", server.start_seconds() * 1000);
  sample.set("resident_mib", server.status("VmRSS") / 1024);
}

// Each partition has one record, and each connection has made one request.
void idle(Sample& sample, std::int32_t partitions, int connections) {
  raise_descriptor_limit();
  const Server server = start_varve(static_cast<std::uint64_t>(partitions));
  {
    Client producer(RD_KAFKA_PRODUCER, {{"bootstrap.servers", server.address()}});
    for (std::int32_t i = 0; i < partitions; ++i) producer.send("record", i);
    producer.flush();
  }
  std::vector<Socket> clients;
  std::string reply_size(4, '\0');
  constexpr std::string_view api_versions{"\0\0\0\x0a\0\x12\0\0\0\0\0\x01\0\0", 14};
  for (int i = 0; i < connections; ++i) {
    clients.push_back(connect_to(server.port()));
    clients.back().send(api_versions);
    require(clients.back().receive(reply_size), "the server closed a connection");
  }
  std::this_thread::sleep_for(std::chrono::seconds(3));
  const double begin = server.cpu_ns();
  const Stopwatch watch;
  std::this_thread::sleep_for(std::chrono::seconds(5));
  sample.set("core_percent", (server.cpu_ns() - begin) / watch.seconds() / 1e7);
  sample.set("resident_mib", server.status("VmRSS") / 1024);
  sample.set("server_threads", server.status("Threads"));
}

const Registration samples([] {
  add("broker/produce/varve", produce_varve);
  add("broker/produce/nats",
      [](Sample& sample) { produce_nats(sample, start_nats(), 1, 100, scaled(150'000)); });
  add("broker/start/varve", [](Sample& sample) { measure_start(sample, start_varve()); });
  add("broker/start/nats", [](Sample& sample) { measure_start(sample, start_nats()); });
  add("broker/idle/1000", [](Sample& sample) { idle(sample, 1000, 1000); });
  add("broker/idle/400", [](Sample& sample) { idle(sample, 400, 0); });
  add("broker/idle/4000", [](Sample& sample) { idle(sample, 4000, 0); });
});

}  // namespace
}  // namespace bench
