// `varve serve` with librdkafka, beside its mock broker, NATS JetStream and bare socket loops.
#include <varve/varve.hpp>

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

void produce_small(Sample& sample, const std::string& setting, const std::string& value) {
  Client producer(RD_KAFKA_PRODUCER, {{setting, value}, {"acks", "1"}});
  warm_up(producer);
  produce(sample, producer, Payload(100), scaled(1'500'000));
}

constexpr std::uint64_t large_record_bytes = 1000;
constexpr std::uint64_t block_bytes = 1'000'000;

// Measures the server's CPU time per byte for writing `bytes`, and then for reading them.
template <class Clock, class Write, class Read>
void measure_cpu(Sample& sample, std::uint64_t bytes, Clock clock, Write write, Read read) {
  const double begin = clock();
  write();
  const double written = clock();
  read();
  sample.set("produce_cpu_ns", (written - begin) / static_cast<double>(bytes));
  sample.set("fetch_cpu_ns", (clock() - written) / static_cast<double>(bytes));
}

void cpu_varve(Sample& sample) {
  const Server server = start_varve();
  Client producer(RD_KAFKA_PRODUCER, {{"bootstrap.servers", server.address()}, {"acks", "1"}});
  Client consumer(RD_KAFKA_CONSUMER, {{"bootstrap.servers", server.address()},
                                      {"queued.max.messages.kbytes", "1000000"},
                                      {"queued.min.messages", "1000000"}});
  warm_up(producer);
  const Payload payload(large_record_bytes);
  const std::uint64_t records = scaled(450'000);
  measure_cpu(
      sample, records * large_record_bytes, [&] { return server.cpu_ns(); },
      [&] { produce(sample, producer, payload, records); },
      [&] { consumer.consume(payload, records); });
}

// recv and write, then pread and send, without a checksum or a sync.
void cpu_bare(Sample& sample) {
  const Directory directory;
  const Socket listener;
  const std::uint16_t port = listener.listen();
  const std::uint64_t blocks = scaled(450);
  std::string block(block_bytes, 'x');
  std::string token(1, '.');
  const Child server([&] {
    const Socket peer = listener.accept();
    const RawFile file(directory / "data", O_RDWR | O_CREAT);
    for (std::uint64_t i = 0; i < blocks && peer.receive(block); ++i)
      file.write(block.data(), block.size());
    peer.send(token);
    for (std::uint64_t i = 0; peer.receive(token); ++i) {
      file.read_at(i * block.size(), block.data(), block.size());
      peer.send(block);
    }
  });
  const Socket client = connect_to(port);
  const auto write = [&] {
    for (std::uint64_t i = 0; i < blocks; ++i) client.send(block);
    require(client.receive(token), "the server has exited");
  };
  const auto read = [&] {
    for (std::uint64_t i = 0; i < blocks; ++i) {
      client.send(token);
      require(client.receive(block), "the server has exited");
    }
  };
  measure_cpu(
      sample, blocks * block_bytes, [&] { return cpu_ns(server.pid()); }, write, read);
}

template <class Operation>
void measure_latency(Sample& sample, Operation operation) {
  const Payload payload(100);
  const std::uint64_t records = scaled(1500);
  Latencies latencies(records);
  for (std::uint64_t i = 0; i < records; ++i) {
    const std::uint64_t begin = ticks();
    operation(payload(i));
    latencies.add(ticks() - begin);
  }
  sample.set(latencies);
}

void latency_varve(Sample& sample) {
  const Server server = start_varve();
  Client producer(RD_KAFKA_PRODUCER, {{"bootstrap.servers", server.address()},
                                      {"acks", "all"},
                                      {"linger.ms", "0"},
                                      {"socket.nagle.disable", "true"}});
  warm_up(producer);
  measure_latency(sample, [&](std::string_view value) {
    producer.send(value);
    producer.flush();
  });
}

void latency_local(Sample& sample) {
  const Directory directory;
  varve::Log log = varve::Log::open(directory.path()).value();
  measure_latency(
      sample, [&](std::string_view value) { log.append({.value = varve::bytes(value)}).value(); });
}

void latency_loopback(Sample& sample) {
  const Socket listener;
  const std::uint16_t port = listener.listen();
  std::string message(100, 'x');
  const Child echo([&] {
    for (const Socket peer = listener.accept(); peer.receive(message);) peer.send(message);
  });
  const Socket client = connect_to(port);
  measure_latency(sample, [&](std::string_view value) {
    client.send(value);
    require(client.receive(message), "the server has exited");
  });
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
  add("broker/produce/varve", [](Sample& sample) {
    const Server server = start_varve();
    produce_small(sample, "bootstrap.servers", server.address());
  });
  add("broker/produce/mock",
      [](Sample& sample) { produce_small(sample, "test.mock.num.brokers", "1"); });
  add("broker/produce/nats",
      [](Sample& sample) { produce_nats(sample, start_nats(), 1, 100, scaled(150'000)); });
  add("broker/cpu/varve", cpu_varve);
  add("broker/cpu/bare", cpu_bare);
  add("broker/latency/varve", latency_varve);
  add("broker/latency/local", latency_local);
  add("broker/latency/loopback", latency_loopback);
  add("broker/start/varve", [](Sample& sample) { measure_start(sample, start_varve()); });
  add("broker/start/nats", [](Sample& sample) { measure_start(sample, start_nats()); });
  add("broker/idle/1000", [](Sample& sample) { idle(sample, 1000, 1000); });
  add("broker/idle/400", [](Sample& sample) { idle(sample, 400, 0); });
  add("broker/idle/4000", [](Sample& sample) { idle(sample, 4000, 0); });
});

}  // namespace
}  // namespace bench
