#include "varve/cluster/broker.hpp"

#include <utility>

#include "cluster/node/cluster_node.hpp"
#include "cluster/node/start/startup.hpp"
#include "cluster/routing/routing_service.hpp"
#include "stream/health/diagnosis.hpp"
#include "stream/topic/broker_options.hpp"
#include "stream/topic/topic_rules.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::cluster {

Result<stream::Broker> open_broker(const std::filesystem::path& directory,
                                   stream::BrokerOptions broker, Options options) {
  VARVE_TRY(check_options(options));
  VARVE_TRY_ASSIGN(auto volume, stream::open_file_volume(directory));
  return open_broker(std::move(volume), std::move(broker), std::move(options));
}

Result<stream::Broker> open_broker(std::shared_ptr<stream::Volume> volume,
                                   stream::BrokerOptions broker, Options options) {
  if (!volume) return Error(varve::Errc::invalid_argument, "the broker's volume is null");
  VARVE_TRY(check_options(options));
  options.address = fixed_address(options);
  // Whether a default write quorum fits is checked for each topic.
  VARVE_TRY_ASSIGN(broker, stream::prepare_options(std::move(broker), stream::any_replicas));
  const auto node =
      std::make_shared<ClusterNode>(std::move(volume), std::move(broker), std::move(options));
  VARVE_TRY(node->open());
  stream::watch_findings(node->direct());
  return stream::Broker(make_routing_service({node, &node->direct()}, node->peers()));
}

NodeStatus status(const stream::Broker& broker) {
  if (ClusterNode* node = ClusterNode::of(*broker.service())) return node->agent().views().status();
  return {true, stream::single_node_id, {}, broker.service()->catalog().cluster_id()};
}

void hand_over(const stream::Broker& broker) {
  if (ClusterNode* node = ClusterNode::of(*broker.service())) node->agent().hand_over();
}

Result<void> wait_until_ready(const stream::Broker& broker, std::chrono::milliseconds timeout) {
  ClusterNode* const node = ClusterNode::of(*broker.service());
  if (node == nullptr) return {};
  const NodeStatus now = node->agent().views().await_status(timeout);
  if (now.failure) return *now.failure;
  if (now.ready) return {};
  return Error(varve::Errc::timed_out, "the node is not ready: " + now.waiting_for);
}

}  // namespace varve::inline v0::cluster
