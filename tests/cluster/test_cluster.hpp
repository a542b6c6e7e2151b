// TestCluster: brokers of one cluster in this process, on loopback ports and temporary directories.
#pragma once

#include <cstdlib>
#include <deque>
#include <filesystem>
#include <iostream>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "stream/rig.hpp"
#include "support/reserved_port.hpp"
#include "support/temp_dir.hpp"
#include "varve/cluster/admin.hpp"
#include "varve/cluster/broker.hpp"

namespace varve::cluster {

using namespace std::chrono_literals;
using stream::code_of;
using stream::patience;
using stream::Strings;
using test::comes_true;
using test::ReservedPort;
using Ids = std::vector<std::int32_t>;

// Counts events by name. With VARVE_TEST_LOG set in the environment, it also prints them.
class NodeEvents final : public Logger {
 public:
  explicit NodeEvents(std::int32_t node) : node_(node) {}

  void log(const LogEvent& event) override {
    const std::lock_guard lock(mutex_);
    ++counts_[std::string(event.name)];
    if (!prints_) return;
    const auto now = std::chrono::steady_clock::now().time_since_epoch() / 1ms;
    std::string line = fmt::format("{:06} [{}] {}", now % 1'000'000, node_, event.name);
    for (const LogField& field : event.fields)
      std::visit([&](auto value) { line += fmt::format(" {}={}", field.name, value); },
                 field.value);
    std::cerr << line + "\n";
  }
  int count(const std::string& name) {
    const std::lock_guard lock(mutex_);
    return counts_[name];
  }

 private:
  const std::int32_t node_;
  const bool prints_ = ::secure_getenv("VARVE_TEST_LOG") != nullptr;
  std::mutex mutex_;
  std::map<std::string, int> counts_;
};

// Nodes are numbered from 1, which are also their ids in the cluster.
class TestCluster {
 public:
  struct Node {
    ReservedPort port{};
    std::filesystem::path directory{};
    std::shared_ptr<stream::Volume> volume{};  // if set, it is used instead of the directory
    stream::BrokerOptions broker_options{};
    Options options{};
    std::shared_ptr<NodeEvents> events{};
    std::optional<stream::Broker> broker{};
    bool has_started = false;
  };

  // The founders are not started, so that a test can change their options first.
  explicit TestCluster(std::int32_t founders = 3) {
    std::vector<std::string> peers(static_cast<std::size_t>(founders));
    for (std::string& peer : peers) peer = prepare().options.listen;
    for (Node& one : nodes_) one.options.peers = peers;
  }

  std::int32_t size() const { return static_cast<std::int32_t>(nodes_.size()); }
  Node& node(std::int32_t id) { return nodes_.at(static_cast<std::size_t>(id - 1)); }
  stream::Broker& operator[](std::int32_t id) { return node(id).broker.value(); }
  stream::Service& service(std::int32_t id) { return *(*this)[id].service(); }

  // The lowest node that is running.
  std::int32_t any() {
    for (std::int32_t id = 1;; ++id)
      if (node(id).broker) return id;
  }
  Admin admin() { return Admin((*this)[any()]); }

  // A further node, which is not started and has neither peers nor a node to join.
  Node& prepare() {
    Node& added = nodes_.emplace_back();
    added.directory = root_.path() / std::to_string(size());
    added.broker_options.logger = added.events = std::make_shared<NodeEvents>(size());
    added.broker_options.threads = 4;
    added.broker_options.groups.initial_rebalance_delay = 0ms;
    added.options = {.listen = added.port.address(),
                     .election = 300ms,
                     .heartbeat = 30ms,
                     .balance_delay = 300ms,
                     .request_timeout = patience,
                     .snapshot_spread = 200ms};
    return added;
  }

  Result<void> try_open(std::int32_t id) {
    Node& one = node(id);
    // As an operator does, once. A directory that a test has imported or restored refuses it.
    if (!std::exchange(one.has_started, true) && one.options.peers.size() == 1)
      (void)(one.volume ? init_cluster(one.volume, one.options, one.broker_options.cipher)
                        : init_cluster(one.directory, one.options, one.broker_options.cipher));
    auto opened = one.volume ? open_broker(one.volume, one.broker_options, one.options)
                             : open_broker(one.directory, one.broker_options, one.options);
    if (!opened) return opened.error();
    one.broker.emplace(*std::move(opened));
    return {};
  }
  void open(std::int32_t id) { try_open(id).value(); }

  // Opens the nodes, or all that are closed, and waits until they are ready.
  void start(Ids ids = {}) {
    if (ids.empty())
      for (std::int32_t id = 1; id <= size(); ++id) ids.push_back(id);
    for (const std::int32_t id : ids)
      if (!node(id).broker) open(id);
    for (const std::int32_t id : ids) wait_until_ready((*this)[id], patience).value();
  }

  // Adds a node through any running one, and returns its id.
  std::int32_t join() {
    const std::string seed = node(any()).options.listen;
    prepare().options.join = {seed};
    start({size()});
    return size();
  }

  // Hands over leadership first, unless the node's handover_timeout is zero.
  void stop(std::int32_t id) {
    (*this)[id].close().value();
    node(id).broker.reset();
  }
  void stop_all() {
    for (std::int32_t id = 1; id <= size(); ++id)
      if (node(id).broker) stop(id);
  }
  void wipe(std::int32_t id) {
    if (node(id).broker) stop(id);
    std::filesystem::remove_all(node(id).directory);
  }

  // Waits until every running node sees all partitions with leaders, in place and in sync.
  void settle() {
    for (std::int32_t id = 1; id <= size(); ++id) {
      if (!node(id).broker) continue;
      const Admin asked((*this)[id]);
      REQUIRE(comes_true([&] {
        const auto now = asked.describe();
        return now && now->controller >= 0 &&
               now->leaderless + now->under_replicated + now->moving == 0;
      }));
    }
  }

  // Waits until the partition has a leader that is running. Internal topics work too.
  std::int32_t leader(std::string_view topic, std::size_t partition = 0) {
    std::int32_t found = -1;
    REQUIRE(comes_true([&] {
      const auto all = admin().partitions(topic);
      found = all ? all->at(partition).leader : -1;
      return found > 0 && node(found).broker;
    }));
    return found;
  }

  Ids replicas(std::string_view topic, std::size_t partition = 0) {
    Ids ids;
    const auto all = admin().partitions(topic).value();
    for (const ReplicaDescription& one : all.at(partition).replicas) ids.push_back(one.node);
    return ids;
  }

  // The folders of a topic's partitions in a node's directory.
  std::size_t folders(std::int32_t id, const std::string& topic) {
    std::size_t count = 0;
    for (const auto& entry : std::filesystem::directory_iterator(node(id).directory))
      count += entry.path().filename().string().starts_with(topic + "-") ? 1u : 0u;
    return count;
  }

 private:
  test::TempDir root_;
  std::deque<Node> nodes_;
};

// Appends each value with itself as the key.
inline void append_values(stream::Broker& broker, std::string_view topic, const Strings& values) {
  stream::Producer producer = broker.producer().value();
  for (const std::string& value : values)
    producer.send(topic, {bytes(value), bytes(value)}).value();
  producer.flush().value();
}

// The next `count` values, sorted.
inline Strings next_values(stream::Consumer& consumer, std::size_t count) {
  Strings values;
  while (values.size() < count) {
    const auto message = consumer.next(patience).value();
    REQUIRE(message);
    values.emplace_back(text(*message->record.value));
  }
  std::sort(values.begin(), values.end());
  return values;
}

// All values of a topic, sorted.
inline Strings all_values(stream::Broker& broker, const std::string& topic) {
  std::optional<std::size_t> count;
  REQUIRE(comes_true([&] {
    const auto found = broker.service()->catalog().topic(topic);
    if (!found) return false;
    count = 0;
    for (std::int32_t i = 0; i < std::ssize(found->partitions); ++i) {
      for (const std::int64_t at : {-1, -2}) {  // the end, then the start
        const auto result = broker.service()->ask(stream::ListOffset{{topic, i}, at});
        if (!result.status.ok()) return false;
        *count += static_cast<std::size_t>(at == -1 ? result.offset : -result.offset);
      }
    }
    return true;
  }));
  stream::Consumer consumer = broker.consumer({topic}).value();
  return next_values(consumer, *count);
}

// "v00", "v01" and so on, from `first` up to `end`.
inline Strings numbered(int first, int end) {
  Strings values;
  for (int i = first; i < end; ++i) values.push_back(fmt::format("v{:02}", i));
  return values;
}

template <class T>
bool fails_with(const Result<T>& result, std::string_view words) {
  if (result.has_value()) return false;
  UNSCOPED_INFO(result.error().message());
  return result.error().message().find(words) != std::string::npos;
}

}  // namespace varve::cluster
