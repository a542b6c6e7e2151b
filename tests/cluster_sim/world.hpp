// World: the nodes, the store and the ledger of one run.
#pragma once

#include <deque>
#include <filesystem>

#include "cluster_sim/ledger.hpp"
#include "cluster_sim/node.hpp"
#include "cluster_sim/queues.hpp"
#include "cluster_sim/store.hpp"

namespace varve::cluster_sim {

namespace fs = std::filesystem;

// The last copy of the whole cluster, in World::copy_path().
struct Copy {
  enum class Kind : std::uint8_t { directories, backup, snapshots };
  Kind kind;
  Ledger ledger;
  std::vector<Topic> topics;
  bool has_archived_records = false;
};

struct World {
  static constexpr std::uint64_t journal_bytes = 256u << 10;
  static constexpr std::uint32_t descriptors_max = 1024;
  static constexpr std::uint64_t disk_bytes_max = 32u << 20;  // with Features::disk_limit

  World(const Plan& plan, fs::path directory);

  Node& node(int number) { return nodes.at(static_cast<std::size_t>(number - 1)); }
  fs::path copy_path(int node) const { return root / fmt::format("copy{}", node); }
  // The folder of a replica in a node's directory, or an empty path.
  fs::path folder_of(const fs::path& directory, PartitionId partition) const;

  // Runs an operator's task on a node without a fault. Returns whether it has succeeded.
  bool operate(const std::function<Result<void>(stream::Broker&)>& task);

  void cut_link(int from, int to);
  void isolate(Node& one);
  void heal_link(int one, int other);
  void heal(Node& one);
  void heal_all();
  void kill_all();
  // Call it before a power cut.
  void lose_cache(Node& one);

  const Features features;
  const fs::path root;
  std::vector<Topic> topics;  // with their present settings
  std::deque<Node> nodes;
  std::shared_ptr<Store> store = std::make_shared<Store>();
  Ledger ledger;
  QueueLedger queue;

  bool clients_write = false;
  bool has_unrepaired_loss = false;  // until the next settle()
  bool needs_recovery = false;       // if partitions stay without a leader
  Time forced_recovery_at = simos::never;
  std::optional<Copy> copy;
  std::vector<Time> append_times;  // on untroubled nodes
  bool has_rotated_key = false;
  bool has_disk_copy = false;
  std::set<RecordId> endangered;  // see custody.hpp
};

inline std::string address_of_node(int number) {
  return fmt::format("127.0.0.1:{}", 7400 + number);
}
stream::TopicOptions options_of(const Topic& topic);

// Ends the process with the outcome.
[[noreturn]] void run(const Plan& plan, const fs::path& directory);

}  // namespace varve::cluster_sim
