// Progress: checks that a durable partition accepts writes while a fault lasts, as long as its write
// quorum and a majority of its voters are healthy and connected.
#pragma once

#include "cluster_sim/ledger.hpp"
#include "cluster_sim/node.hpp"

namespace varve::cluster_sim {

struct World;

class Progress {
 public:
  static constexpr Time limit = 15s;

  explicit Progress(World& world) : world_(world) {}

  // The body of a thread.
  [[noreturn]] void watch();
  void see_write(PartitionId to) { waiting_since_[to] = scheduler().now(); }
  // Starts a write on each node that claims to lead.
  void probe(PartitionId id);
  void see_event(const LogEvent& event);

 private:
  using Side = unsigned;  // a bit for each node's number

  void sample_faults();
  bool is_sound(Side side) const;
  void judge(PartitionId id, Side side);

  World& world_;
  std::map<PartitionId, Time> waiting_since_;
  // When a link last had a fault. That of a node with itself stands for the node.
  std::map<std::pair<int, int>, Time> faulty_at_;
  Time moved_at_{};
  bool may_miss_move_ = false;  // there has been no calm period since the last one
  std::map<int, std::pair<std::uint32_t, Time>> started_;  // each node's session, and its start
};

}  // namespace varve::cluster_sim
