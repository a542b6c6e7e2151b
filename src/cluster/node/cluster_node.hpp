// ClusterNode: owns and connects the parts of a broker that is one node of a cluster.
#pragma once

#include <memory>
#include <mutex>

#include "cluster/node/agent.hpp"
#include "cluster/node/cluster_catalog.hpp"
#include "cluster/routing/peers.hpp"
#include "stream/coordinator/replicated_coordinator.hpp"
#include "stream/node/node_service.hpp"

namespace varve::inline v0::cluster {

class ClusterNode final : public stream::BrokerNode {
 public:
  ClusterNode(std::shared_ptr<stream::Volume> volume, stream::BrokerOptions broker,
              Options options);
  ~ClusterNode() override { (void)ClusterNode::close(); }

  // Null for a single-node broker.
  static ClusterNode* of(stream::Service& service) {
    const auto* direct = dynamic_cast<stream::NodeService*>(&service.direct());
    return direct != nullptr ? dynamic_cast<ClusterNode*>(&direct->node()) : nullptr;
  }

  Result<void> open();
  Agent& agent() { return agent_; }
  Peers& peers() { return peers_; }
  stream::Service& direct() { return direct_; }

  Result<void> close() override;
  stream::Catalog& catalog() override { return catalog_; }
  std::shared_ptr<stream::Partition> find_partition(const TopicPartition& id) const override;
  Status missing(const TopicPartition& id) const override;
  void coordinate(stream::CoordinatorRequest sent) override;
  void describe_shares(const std::string& group,
                       Done<stream::ShareGroupDescription> done) override {
    peers_.describe_shares(group, std::move(done));
  }
  void find_readers(const stream::FindReaders& request,
                    Done<stream::FindReaders::Reply> done) override {
    peers_.find_readers(request, std::move(done));
  }
  void count(stream::BrokerCounters& counters) const override;
  stream::Holds holds() override;

 private:
  void expire() override;
  void close_idle_files() override;

  const Views& views() const { return agent_.views(); }
  std::uint32_t recoveries(const GroupId& group) const;
  stream::ReplicatedCoordinator::Ports coordinator_ports();
  Peers::Ports peer_ports();
  void connect_partitions();
  Result<void> open_tiering();

  const Millis snapshot_spread_;
  stream::NodeService direct_{*this};
  stream::ReplicatedCoordinator coordinator_;
  Agent agent_;
  ClusterCatalog catalog_;
  Peers peers_;
  std::mutex closing_;
  Result<void> closed_;
};

}  // namespace varve::inline v0::cluster
