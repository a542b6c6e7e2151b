// Settings of one node of a cluster.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "varve/tls.hpp"

namespace varve::inline v0::cluster {

struct Options {
  // HOST:PORT for traffic between nodes. Other than on loopback it needs `tls` or `insecure`.
  std::string listen{};

  // HOST:PORT at which the other nodes reach this one; empty: what it listens on. It identifies the
  // node. Once the node is a member, only readdress() can change it.
  std::string address{};

  // How an empty directory finds its cluster. Set one of the two, and keep it for restarts.
  //
  // `peers` are the addresses of the nodes that found the cluster together, including this one, and
  // are the same on each. The cluster starts once all of them are up. If it already exists, this
  // node joins it. `join` has addresses of any members; a DNS name stands for all its addresses.
  // A node that is its only peer founds nothing; see init_cluster().
  std::vector<std::string> peers{};
  std::vector<std::string> join{};

  // The failure domain, up to 255 bytes. Replicas of a partition go to different racks if possible.
  std::string rack{};

  // Nodes with another name are refused. 1 to 255 bytes.
  std::string name = "varve";

  // Mutual TLS 1.3. A node's certificate names the host of its address. Any certificate from the
  // authority gives full control of the cluster.
  std::optional<Tls> tls{};
  bool insecure = false;  // allow plain text off loopback

  // Followers elect a leader after one to two times `election` without a heartbeat. A node counts
  // as down after three times `election`, and at least a second. Use the same on all nodes.
  std::chrono::milliseconds election{1000};
  std::chrono::milliseconds heartbeat{100};

  // Return leadership to a partition's first replica once that node has been up for the delay.
  bool balance_leaders = true;
  std::chrono::milliseconds balance_delay = std::chrono::seconds(10);

  // How long topic changes and other administrative requests wait for the controller.
  std::chrono::milliseconds request_timeout = std::chrono::seconds(15);

  // How long Broker::close() waits for other nodes to take over leadership; zero: it does not.
  std::chrono::milliseconds handover_timeout = std::chrono::seconds(5);

  // The rest is about moves that the controller begins by itself. Use the same on all nodes.

  // Rebuild a node's replicas on other nodes once it has been down for so long; zero: never.
  std::chrono::milliseconds heal_after = std::chrono::minutes(15);
  // While more nodes with replicas are down, nothing is rebuilt. At least 1.
  std::uint32_t heal_nodes_max = 1;

  // Even out the replicas, as Admin::rebalance() does, whenever no node has come or gone for so
  // long; zero: never. That also moves replicas which were placed by hand.
  std::chrono::milliseconds rebalance_after{0};

  // The partitions that each of the two moves at a time, 1 to 1000.
  std::uint32_t auto_moves_max = 8;
  // The rate at which one node receives their copies; at least 1024, or zero for no limit.
  std::uint64_t auto_move_bytes_per_second = std::uint64_t{64} << 20;

  // How far apart disk snapshots of the nodes may be taken. For so long, a node keeps what a restore
  // from them may need: moved replicas, deleted records and recent transactions. A commit waits at
  // most so long for a partition without a leader. Up to an hour; use the same on all nodes.
  std::chrono::milliseconds snapshot_spread = std::chrono::seconds(20);

  // Whether the cluster's protocol level rises as soon as all nodes run a new release. While any node
  // has this off, only Admin::finish_upgrade() raises it, and until then nodes can return to the
  // earlier release. A new cluster starts at the level of its nodes either way.
  bool auto_upgrade = true;
};

}  // namespace varve::inline v0::cluster
