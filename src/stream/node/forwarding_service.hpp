// ForwardingService: the base of a Service that sends some requests elsewhere.
#pragma once

#include <memory>
#include <utility>

#include "stream/api/service.hpp"

namespace varve::inline v0::stream {

// Passes on the members that any node serves by itself: all but the requests for a partition's
// leader and for the coordinator.
class ForwardingService : public Service {
 public:
  explicit ForwardingService(std::shared_ptr<Service> direct) : direct_(std::move(direct)) {}

  Result<void> close() override { return direct_->close(); }
  bool is_closed() const override { return direct_->is_closed(); }
  const BrokerOptions& options() const override { return direct_->options(); }
  std::string cluster_id() const override { return direct_->cluster_id(); }
  std::string location() const override { return direct_->location(); }
  BrokerCounters counters() const override { return direct_->counters(); }
  TierMetrics tier_metrics() const override { return direct_->tier_metrics(); }

  ClusterViewPtr cluster() const override { return direct_->cluster(); }
  Service& direct() override { return *direct_; }
  void advertise(const std::string& listener, const std::string& endpoint) override {
    direct_->advertise(listener, endpoint);
  }
  void reassign(const ReassignRequest& request, const Done<Status>& done) override {
    direct_->reassign(request, done);
  }
  void rebalance(const Done<Status>& done) override { direct_->rebalance(done); }
  void decommission_node(std::int32_t node, const Done<Status>& done) override {
    direct_->decommission_node(node, done);
  }
  void remove_node(std::int32_t node, const Done<Status>& done) override {
    direct_->remove_node(node, done);
  }
  void elect_leader(const TopicPartition& partition, const Done<Status>& done) override {
    direct_->elect_leader(partition, done);
  }
  std::vector<Reassignment> reassignments() const override { return direct_->reassignments(); }
  std::vector<ReplicaLag> replica_lag(const TopicMetadata& of) const override {
    return direct_->replica_lag(of);
  }

  std::vector<TopicPtr> topics() const override { return direct_->topics(); }
  TopicPtr topic(std::string_view name) const override { return direct_->topic(name); }
  TopicPtr topic(const Uuid& id) const override { return direct_->topic(id); }
  void resolve_topic(std::string name, bool create, Done<TopicResult> done) override {
    direct_->resolve_topic(std::move(name), create, std::move(done));
  }
  void create_topic(CreateTopicRequest request, Done<TopicResult> done) override {
    direct_->create_topic(std::move(request), std::move(done));
  }
  void delete_topic(std::string name, Done<Status> done) override {
    direct_->delete_topic(std::move(name), std::move(done));
  }
  void add_partitions(std::string name, std::int32_t total, bool validate_only,
                      Done<Status> done) override {
    direct_->add_partitions(std::move(name), total, validate_only, std::move(done));
  }
  std::vector<ConfigEntry> describe_config(const TopicMetadata& of) const override {
    return direct_->describe_config(of);
  }
  std::vector<ConfigEntry> describe_broker_config() const override {
    return direct_->describe_broker_config();
  }
  void alter_config(AlterConfigRequest request, Done<Status> done) override {
    direct_->alter_config(std::move(request), std::move(done));
  }

  Errc heartbeat(const MemberRef& member) override { return direct_->heartbeat(member); }
  std::vector<GroupDescription> list_groups() const override { return direct_->list_groups(); }
  GroupDescription describe_group(std::string_view group) const override {
    return direct_->describe_group(group);
  }
  std::vector<TransactionDescription> list_transactions() const override {
    return direct_->list_transactions();
  }
  TransactionDescription describe_transaction(std::string_view id) const override {
    return direct_->describe_transaction(id);
  }

  std::optional<std::string> value(std::string_view space, std::string_view key) const override {
    return direct_->value(space, key);
  }
  std::vector<KeyValue> values(std::string_view space) const override {
    return direct_->values(space);
  }
  std::uint64_t values_revision() const override { return direct_->values_revision(); }
  void write_values(std::string space, std::vector<KeyValue> changes, Done<Status> done) override {
    direct_->write_values(std::move(space), std::move(changes), std::move(done));
  }

 private:
  const std::shared_ptr<Service> direct_;
};

}  // namespace varve::inline v0::stream
