// Three `varve serve` nodes on loopback.
#pragma once

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <thread>

#include "support/server.hpp"

namespace bench {

inline Words peer_addresses() {
  const std::array<Socket, 3> sockets{Socket(), Socket(), Socket()};
  Words addresses;
  for (const Socket& socket : sockets)
    addresses.push_back("127.0.0.1:" + std::to_string(socket.listen()));
  return addresses;
}

class Cluster {
 public:
  // Both lists hold NAME=VALUE.
  explicit Cluster(const Words& settings, const Words& environment = {}) {
    const Words peers = peer_addresses();
    for (const std::string& peer : peers) {
      nodes_.emplace_back([&](const std::string& directory, const std::string& port) {
        Words words{varve_command(), "serve", directory, "--kafka", port, "--cluster", peer};
        words.insert(words.end(), {"--peers", peers[0] + "," + peers[1] + "," + peers[2]});
        for (const std::string& setting : settings) words.insert(words.end(), {"--set", setting});
        words.insert(words.begin(), environment.begin(), environment.end());
        words.insert(words.begin(), "env");
        return words;
      });
    }
  }

  const std::deque<Server>& nodes() const { return nodes_; }
  std::string addresses() const {
    return nodes_[0].address() + "," + nodes_[1].address() + "," + nodes_[2].address();
  }

  void kill() {
    for (Server& node : nodes_) node.kill();
  }
  void stop() {
    for (const Server& node : nodes_) ::kill(node.pid(), SIGTERM);
    for (Server& node : nodes_) node.wait_for_exit();
  }
  void launch() {
    for (Server& node : nodes_) node.launch();
  }

  // An idempotent producer's settings. It looks for new leaders often, so that a fail-over measures
  // the cluster and not the client's back-off.
  std::map<std::string, std::string> producer(const std::string& refresh_ms = "500") const {
    return {{"bootstrap.servers", addresses()},
            {"enable.idempotence", "true"},
            {"socket.nagle.disable", "true"},
            {"retry.backoff.ms", "10"},
            {"topic.metadata.refresh.interval.ms", refresh_ms},
            {"topic.metadata.refresh.fast.interval.ms", "10"}};
  }

  // The figures are those of the node that uses the most.
  void measure_idle(Sample& sample, double settling_seconds, double seconds) const {
    std::this_thread::sleep_for(std::chrono::duration<double>(settling_seconds));
    std::map<const Server*, double> begin;
    for (const Server& node : nodes_) begin[&node] = node.cpu_ns();
    const Stopwatch watch;
    std::this_thread::sleep_for(std::chrono::duration<double>(seconds));
    const auto most = [&](const auto& figure) {
      double found = 0;
      for (const Server& node : nodes_) found = std::max(found, figure(node));
      return found;
    };
    const double cpu = most([&](const Server& node) { return node.cpu_ns() - begin[&node]; });
    sample.set("core_percent", cpu / watch.seconds() / 1e7);
    sample.set("resident_mib",
               most([](const Server& node) { return node.status("VmRSS") / 1024; }));
    sample.set("server_threads", most([](const Server& node) { return node.status("Threads"); }));
    sample.set("descriptors", most([](const Server& node) { return node.descriptors(); }));
  }

 private:
  std::deque<Server> nodes_;
};

}  // namespace bench
