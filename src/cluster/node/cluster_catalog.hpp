// ClusterCatalog: the Catalog of a cluster's node.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "cluster/node/agent.hpp"
#include "stream/api/catalog.hpp"

namespace varve::inline v0::cluster {

// It reads this node's copy of the metadata, and sends changes to the controller.
class ClusterCatalog final : public stream::Catalog {
 public:
  ClusterCatalog(const stream::Context& context, Agent& agent)
      : Catalog(context.options), context_(context), agent_(agent) {}

  void submit(Command command, Done<Status> done);

  std::string cluster_id() const override { return views().status().cluster_id; }
  stream::ClusterViewPtr cluster() const override { return views().cluster(); }
  void describe_quorum(const Done<Result<stream::MetadataQuorum>>& done) override {
    agent_.describe_quorum(done);
  }
  void advertise(const std::string& listener, const std::string& endpoint) override {
    agent_.advertise(listener, endpoint);
  }
  void reassign(const stream::ReassignRequest& request, const Done<Status>& done) override {
    submit(request, done);
  }
  void rebalance(const Done<Status>& done) override { submit(command::Rebalance{}, done); }
  void decommission_node(std::int32_t node, const Done<Status>& done) override {
    submit(command::Drain{node}, done);
  }
  void remove_node(std::int32_t node, const Done<Status>& done) override {
    submit(command::RemoveNode{node}, done);
  }
  void elect_leader(const TopicPartition& partition, const Done<Status>& done) override {
    agent_.elect(partition, done);
  }
  std::vector<stream::Reassignment> reassignments() const override {
    return list_reassignments(*views().metadata());
  }
  std::vector<stream::ReplicaLag> replica_lag(const stream::TopicMetadata& topic) const override {
    return views().lags(topic);
  }

  std::vector<stream::TopicPtr> topics() const override { return views().topics(); }
  stream::TopicPtr topic(std::string_view name) const override { return views().topic(name); }
  stream::TopicPtr topic(const Uuid& id) const override { return views().topic(id); }
  void resolve_topic(const std::string& name, bool create, Done<stream::TopicResult> done) override;
  void create_topic(stream::CreateTopicRequest request, Done<stream::TopicResult> done) override;
  void delete_topic(std::string name, Done<Status> done) override {
    submit(command::DeleteTopic{std::move(name)}, std::move(done));
  }
  void add_partitions(std::string name, std::int32_t total, bool validate_only,
                      Done<Status> done) override;
  void place_partitions(const stream::PlacePartitionsRequest& request,
                        const Done<Status>& done) override;
  stream::TopicConfig topic_overrides() const override {
    return context_.deletion.topic_overrides();
  }
  void alter_config(stream::AlterConfigRequest request, Done<Status> done) override;

  std::uint64_t values_revision() const override { return agent_.values_revision(); }
  void write_values(std::string space, std::vector<KeyValue> changes, Done<Status> done) override;

  std::optional<std::string> get(std::string_view key) const override;
  std::vector<KeyValue> scan(std::string_view prefix) const override;

 private:
  const Views& views() const { return agent_.views(); }

  const stream::Context& context_;
  Agent& agent_;
};

}  // namespace varve::inline v0::cluster
