// Machines: the nodes of one run, the links between them, and their object store.
#pragma once

#include <deque>
#include <filesystem>

#include "cluster_sim/node.hpp"
#include "cluster_sim/plan.hpp"
#include "cluster_sim/store.hpp"

namespace varve::cluster_sim {

namespace fs = std::filesystem;

struct Machines {
  static constexpr std::uint32_t descriptors_max = 1024;
  static constexpr std::uint64_t disk_bytes_max = 32u << 20;  // with Features::disk_limit

  Machines(const Plan& plan, fs::path directory);

  Node& node(int number) { return nodes.at(static_cast<std::size_t>(number - 1)); }

  // Runs an operator's task on a node without a fault. Returns whether it has succeeded.
  bool operate(const std::function<Result<void>(stream::Broker&)>& task);

  void cut_link(int from, int to);
  void isolate(Node& one);
  void heal_link(int one, int other);
  void heal(Node& one);
  void heal_all();
  void kill_all();

  const Features features;
  const fs::path root;
  std::deque<Node> nodes;
  std::shared_ptr<Store> store = std::make_shared<Store>();
};

inline std::string rack_of_node(int number) { return fmt::format("rack{}", number); }
inline std::string address_of_node(int number) {
  return fmt::format("127.0.0.1:{}", 7400 + number);
}

}  // namespace varve::cluster_sim
