// Gossip: tells all other nodes that this one is up and which groups it leads, and learns the same
// of them. None of it passes through the metadata, so it works without a controller.
#pragma once

#include <cstdint>
#include <functional>
#include <map>

#include "cluster/node/base/node_core.hpp"

namespace varve::inline v0::cluster {

class Gossip {
 public:
  struct Ports {
    std::function<void()> on_health{};  // a node has changed its state or its endpoints
    // `routing` is false if only lags or the progress of a move have changed.
    std::function<void(const GroupReport&, bool routing)> on_report{};
    std::function<void(const Status&)> on_removed{};  // another node says that this one was
  };

  struct Hint {
    NodeId node = -1;
    GroupReport report{};
    std::uint64_t version_max = 0;  // of all reports in this generation
    Clock::time_point received{};
  };

  Gossip(NodeCore& core, Ports ports) : core_(core), ports_(std::move(ports)) {}

  void tick();
  // Sends a report to every node soon. Call it when this node's state has changed.
  void broadcast();
  // Drops all that was learned.
  void clear();

  void advertise(const std::string& listener, const std::string& endpoint);
  void publish(const GroupReport& report);
  ReportAck receive(const message::Report& report, const std::vector<std::string>& kept_copies);
  // The node has sent a greeting, so it may have restarted.
  void check(NodeId node) { send(node); }

  // What a node, also this one, has found of itself.
  void set_condition(NodeId node, NodeCondition condition);
  // The same, unless the node is silent or not ready.
  NodeCondition condition(NodeId node) const;
  // It is kept while the node is down, and dropped when it restarts.
  void set_release(NodeId node, NodeRelease release) { peers_[node].release = std::move(release); }
  NodeRelease release(NodeId node) const;
  std::uint64_t boot(NodeId node) const;  // see stream::NodeInfo

  // For these two, another node with a dead disk is down.
  bool is_alive(NodeId node) const;  // it is ready, and was heard recently
  bool is_down(NodeId node) const;   // false also while that is not known yet

  bool is_heard(NodeId node) const;   // another node, whatever its health
  bool has_ended(NodeId node) const;  // its port refuses connections
  // False until the node has reported its groups, or is known not to serve.
  bool has_all_reports(NodeId node) const;
  bool is_unreachable(NodeId node) const;  // the last report to it has got no reply
  // Whether the node is known to have restarted within that time.
  bool restarted_within(NodeId node, Millis duration) const;
  bool is_opening(NodeId node) const;  // it is alive, and has replicas left to open
  bool is_stopping(NodeId node) const;
  bool is_full(NodeId node) const;
  bool sheds_work(NodeId node) const;
  bool may_lead(NodeId node) const;
  bool may_lead_since(NodeId node, Millis duration) const;
  Endpoints endpoints(NodeId node) const;
  // A node that has not reported its limit is assumed to be like this one.
  std::uint32_t replicas_max(NodeId node) const;
  std::vector<std::string> kept_copies(NodeId node) const;

  // The latest report in the group's current generation, even if it is outdated; or null.
  const Hint* hint(const GroupId& group) const;
  // The same, but only if its sender is up and still leads.
  const Hint* leader(const GroupId& group) const;

 private:
  static NodeCondition unreported() { return {Health::catching_up, "it has not told its health"}; }

  struct Peer {
    // What it has told this node.
    std::uint64_t boot = 0;
    std::uint64_t received = 0;
    std::uint64_t newest = 0;                // the highest sequence number, also after a gap
    Clock::time_point heard = Clock::now();  // at first: when this node learned of it
    Clock::time_point fit_since{};
    std::optional<Clock::time_point> restarted{};
    bool ready = false;
    bool stopping = false;
    bool disk_full = false;
    bool down = false;
    Endpoints endpoints{};
    std::vector<std::string> kept_copies{};
    NodeCondition condition = unreported();
    NodeRelease release{};
    bool has_reported = false;  // all its groups, at least once

    // What this node has told it.
    std::uint64_t acknowledged = 0;
    bool sending = false;
    bool due = false;
    bool unreachable = false;
    bool refuses_connections = false;
  };
  struct Own {
    GroupReport report{};
    std::uint64_t sequence = 0;
  };

  void send(NodeId id);
  void on_ack(NodeId id, const Response<ReportAck>& ack);
  void learn(NodeId from, const GroupReport& report);
  void prune();
  const Peer* find(NodeId node) const;

  NodeCore& core_;
  const Ports ports_;
  NodeCondition condition_{Health::catching_up, "it has just started"};
  Endpoints endpoints_;
  std::map<NodeId, Peer> peers_;
  std::map<GroupId, Own> own_;
  std::map<std::uint64_t, GroupId> by_sequence_;  // of `own_`
  std::uint64_t sequence_ = 0;
  std::map<GroupId, Hint> hints_;
  bool broadcast_posted_ = false;
  Clock::time_point ticked_ = Clock::now();
  Clock::time_point pruned_ = Clock::now();
};

}  // namespace varve::inline v0::cluster
