#include "varve/cluster/broker.hpp"

#include <utility>

#include "cluster/node/cluster_node.hpp"
#include "cluster/node/start/startup.hpp"
#include "cluster/routing/routing_service.hpp"
#include "stream/client/declared_topics.hpp"
#include "stream/health/diagnosis.hpp"
#include "stream/topic/broker_options.hpp"
#include "stream/topic/topic_rules.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::cluster {
namespace {

// Replicas open, and their retention runs, before the node can change the metadata.
void follow_declared_retention(ClusterNode& node, const stream::DeclaredTopics& topics) {
  stream::Catalog& catalog = node.catalog();
  catalog.set_declaring(true);
  node.agent().set_config_in_force([&catalog, topics](const TopicRecord& topic) {
    const auto declared = topics.find(topic.name);
    if (declared == topics.end() || !catalog.is_declaring()) return topic.config;
    return stream::with_declared_retention(catalog, topic.config, declared->second);
  });
}

Result<stream::Broker> open_cluster_node(std::shared_ptr<stream::Volume> volume,
                                         stream::BrokerOptions broker, Options options,
                                         const stream::DeclaredTopics& topics) {
  options.address = fixed_address(options);
  // Whether a default write quorum fits is checked for each topic.
  VARVE_TRY_ASSIGN(broker, stream::prepare_options(std::move(broker), stream::any_replicas));
  const auto node =
      std::make_shared<ClusterNode>(std::move(volume), std::move(broker), std::move(options));
  if (!topics.empty()) follow_declared_retention(*node, topics);
  VARVE_TRY(node->open());
  stream::watch_findings(node->direct());
  return stream::Broker(make_routing_service({node, &node->direct()}, node->peers()));
}

}  // namespace

Result<stream::Broker> open_with_declared_settings(const std::filesystem::path& directory,
                                                   stream::BrokerOptions broker, Options options,
                                                   const stream::DeclaredTopics& topics) {
  VARVE_TRY(check_options(options));
  VARVE_TRY_ASSIGN(auto volume, stream::open_file_volume(directory));
  return open_cluster_node(std::move(volume), std::move(broker), std::move(options), topics);
}

Result<stream::Broker> open_broker(const std::filesystem::path& directory,
                                   stream::BrokerOptions broker, Options options) {
  return open_with_declared_settings(directory, std::move(broker), std::move(options), {});
}

Result<stream::Broker> open_broker(std::shared_ptr<stream::Volume> volume,
                                   stream::BrokerOptions broker, Options options) {
  if (!volume) return Error(varve::Errc::invalid_argument, "the broker's volume is null");
  VARVE_TRY(check_options(options));
  return open_cluster_node(std::move(volume), std::move(broker), std::move(options), {});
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
