// StartGate: keeps a directory that is very old, or may have gone back in time, from voting too early.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "cluster/node/gossip/gossip.hpp"
#include "cluster/node/restore/restored_files.hpp"
#include "cluster/node/start/release_check.hpp"

namespace varve::inline v0::cluster {

// With a new restore name, a node opens no log until the restore is planned. With a copied stamp, it
// opens none while its vote could decide an election that a missing node should win. See
// docs/internals/restore.md. Before that, metadata below the floor's protocol level stays closed
// while earlier releases may run the cluster; see docs/internals/compatibility.md. For the strand.
class StartGate {
 public:
  struct Ports {
    // The metadata may be opened. With a `source`, it must be copied anew from that node.
    std::function<void(const Identity&, const std::string& source)> on_passed{};
    std::function<void(const std::string& reason)> on_waiting{};
  };

  StartGate(NodeCore& core, const Gossip& gossip, Ports ports)
      : core_(core), gossip_(gossip), ports_(std::move(ports)) {}

  // Before the strand runs; it blocks. Returns whether the node must wait. If so, call start().
  Result<bool> open();
  void start();

  // A node without metadata learns of the others from their messages.
  void note_node(const std::string& address);
  StartState describe(const std::string& caller);
  Response<LogCuts> find(const message::FindCuts& request);

 private:
  using Replies = std::map<std::string, Response<StartState>>;  // by address

  bool is_restoring() const { return own_ && own_->is_restoring; }
  Result<void> survey();
  void judge_releases(const ReleaseCheck& found);
  bool can_spare(const std::string& address) const;
  void judge_copy(const Replies& replies);
  void judge_restore(const Replies& replies);
  bool join_others(const Replies& replies);
  void ignore_restore(const std::string& because_of);
  void read_replicas();
  void lead(const Replies& replies);
  void wait(const std::string& reason);
  void pass(const Identity& identity, const std::string& source = {});

  NodeCore& core_;
  const Gossip& gossip_;
  const Ports ports_;
  std::optional<Metadata> below_floor_;               // until the releases have been checked
  std::optional<DirectorySurvey> own_;                // while the node waits
  std::optional<std::vector<ReplicaCopy>> replicas_;  // once all nodes agree on the restore
  std::set<std::string> nodes_;  // by the most complete metadata that it has heard of
  std::string leader_;           // of the restore
  std::map<std::string, std::optional<Response<LogCuts>>> cuts_;  // by request
  Clock::time_point needed_at_ = Clock::now();                    // when its vote was last needed
  Clock::time_point missing_at_ = Clock::now();                   // when a node was last missing
};

}  // namespace varve::inline v0::cluster
