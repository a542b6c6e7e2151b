// Settings of one node of a cluster.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "varve/tls.hpp"

namespace varve::inline v0::cluster {

struct Options {
  // HOST:PORT for traffic between nodes. Other than on loopback it needs `tls` or `insecure`.
  std::string listen{};

  // HOST:PORT at which the other nodes reach this one; empty: what it listens on. It identifies the
  // node and cannot change once the node is a member.
  std::string address{};

  // How an empty directory finds its cluster. Set one of the two, and keep it for restarts.
  //
  // `peers` are the addresses of the nodes that found the cluster together, including this one, and
  // are the same on each. The cluster starts once all of them are up. If it already exists, this
  // node joins it. `join` has addresses of any members; a DNS name stands for all its addresses.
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
};

}  // namespace varve::inline v0::cluster
