// Views: what the control plane has published for the other threads of the broker.
#pragma once

#include <condition_variable>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "cluster/node/base/node_core.hpp"
#include "cluster/node/gossip/gossip.hpp"
#include "varve/cluster/broker.hpp"

namespace varve::inline v0::cluster {

class Views {
 public:
  Views(NodeCore& core, const Gossip& gossip) : core_(core), gossip_(gossip) {}

  // For the strand. A change becomes visible at flush(), which the first three also schedule.
  void touch(const Uuid& topic);
  void touch_partition(const GroupId& group);  // only its leader, epoch or in-sync set
  void touch_all();
  void flush();
  void set_lags(const GroupReport& report);
  void set_waiting(std::string reason);
  void set_failure(const Error& error);

  // For any thread.
  MetadataPtr metadata() const;
  stream::ClusterViewPtr cluster() const;
  std::vector<stream::TopicPtr> topics() const;
  stream::TopicPtr topic(std::string_view name) const;
  stream::TopicPtr topic(const Uuid& id) const;
  std::vector<stream::ReplicaLag> lags(const stream::TopicMetadata& topic) const;
  NodeStatus status() const;
  // Returns early if the node is ready or has failed.
  NodeStatus await_status(Millis timeout) const;

 private:
  void schedule_flush();
  stream::ClusterViewPtr make_view() const;
  stream::TopicPtr make_topic(const TopicRecord& record) const;
  stream::PartitionMetadata make_partition(const GroupId& group) const;
  void log_changes(const stream::ClusterView& old, const stream::ClusterView& now) const;

  NodeCore& core_;
  const Gossip& gossip_;
  std::set<Uuid> touched_;
  std::map<Uuid, std::set<std::int32_t>> touched_partitions_;
  bool flush_posted_ = false;
  Clock::time_point rested_at_{};

  // Only the strand changes these, so it reads them without the lock.
  mutable std::mutex mutex_;
  mutable std::condition_variable status_changed_;
  MetadataPtr metadata_ = core_.metadata;
  stream::ClusterViewPtr view_ = std::make_shared<const stream::ClusterView>();
  std::map<std::string, stream::TopicPtr, std::less<>> by_name_;
  std::map<Uuid, stream::TopicPtr> by_id_;
  std::map<Uuid, std::map<std::int32_t, std::vector<ReplicaLag>>> lags_;
  NodeStatus status_{.waiting_for = "the node is starting"};
};

// As Admin returns them.
ClusterDescription describe_cluster(const NodeCore& core, const Gossip& gossip);
Result<std::vector<PartitionDescription>> describe_partitions(const NodeCore& core,
                                                              const Gossip& gossip,
                                                              std::string_view topic);
std::vector<stream::Reassignment> list_reassignments(const Metadata& metadata);
// `state` is that of the metadata's leader, which is this node.
stream::MetadataQuorum describe_metadata_quorum(const NodeCore& core, const Replication& state);

// The nodes that are in sync as last reported, and are still up.
NodeIds in_sync_nodes(const Gossip& gossip, const GroupId& group, const Assignment& assignment);
// See stream::PartitionMetadata. `in_sync` is the result of in_sync_nodes().
bool lacks_quorum(const NodeCore& core, const Gossip& gossip, const GroupId& group,
                  const NodeIds& in_sync);

}  // namespace varve::inline v0::cluster
