// DirectService: the Service of one node, which refuses requests that belong to another.
#pragma once

#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "cluster/node/agent.hpp"
#include "cluster/routing/peers.hpp"
#include "stream/coordinator/coordinator.hpp"
#include "stream/node/basic_service.hpp"

namespace varve::inline v0::cluster {

// Changes of topics and values go to the controller from any node.
class DirectService final : public stream::BasicService {
 public:
  DirectService(std::shared_ptr<stream::Volume> volume, stream::BrokerOptions broker,
                Options options);
  ~DirectService() override { (void)DirectService::close(); }

  // Null for a single-node broker.
  static DirectService* of(stream::Service& service) {
    return dynamic_cast<DirectService*>(&service.direct());
  }

  Result<void> open();
  Agent& agent() { return agent_; }
  Peers& peers() { return peers_; }

  Result<void> close() override;
  std::string cluster_id() const override { return views().status().cluster_id; }
  stream::BrokerCounters counters() const override;

  stream::ClusterViewPtr cluster() const override { return views().cluster(); }
  void advertise(const std::string& listener, const std::string& endpoint) override {
    agent_.advertise(listener, endpoint);
  }
  void reassign(const stream::ReassignRequest& request, const Done<Status>& done) override {
    submit(command::Reassign{request}, done);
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
  void resolve_topic(std::string name, bool create, Done<stream::TopicResult> done) override;
  void create_topic(stream::CreateTopicRequest request, Done<stream::TopicResult> done) override;
  void delete_topic(std::string name, Done<Status> done) override {
    submit(command::DeleteTopic{std::move(name)}, std::move(done));
  }
  void add_partitions(std::string name, std::int32_t total, bool validate_only,
                      Done<Status> done) override;
  void alter_config(stream::AlterConfigRequest request, Done<Status> done) override {
    submit(command::AlterConfig{std::move(request)}, std::move(done));
  }

  void join_group(stream::JoinRequest request, Done<stream::JoinResult> done) override {
    coordinator_.join_group(std::move(request), std::move(done));
  }
  void sync_group(stream::SyncRequest request, Done<stream::SyncResult> done) override {
    coordinator_.sync_group(std::move(request), std::move(done));
  }
  stream::Errc heartbeat(const stream::MemberRef& member) override {
    return coordinator_.heartbeat(member);
  }
  void leave_group(std::string group, std::vector<stream::LeavingMember> members,
                   Done<stream::ItemErrors> done) override {
    coordinator_.leave_group(group, members, done);
  }
  std::vector<stream::GroupDescription> list_groups() const override {
    return coordinator_.list_groups().items;
  }
  void list_groups_async(const Done<stream::Listing<stream::GroupDescription>>& done) override {
    done(coordinator_.list_groups());
  }
  stream::GroupDescription describe_group(std::string_view group) const override {
    return coordinator_.describe_group(group);
  }
  void delete_group(std::string group, Done<stream::Errc> done) override {
    coordinator_.delete_group(group, std::move(done));
  }
  void commit_offsets(stream::CommitRequest request, Done<stream::ItemErrors> done) override {
    peers_.supersede(request);
    coordinator_.commit_offsets(std::move(request), std::move(done));
  }
  void fetch_offsets(stream::FetchOffsetsRequest request,
                     Done<stream::FetchOffsetsResult> done) override {
    coordinator_.fetch_offsets(std::move(request), std::move(done));
  }
  void delete_offsets(std::string group, std::vector<TopicPartition> partitions,
                      Done<stream::ItemErrors> done) override {
    coordinator_.delete_offsets(group, partitions, std::move(done));
  }

  void init_producer(stream::InitProducerRequest request,
                     Done<stream::InitProducerResult> done) override {
    if (!request.transactional_id) return peers_.new_producer_id(std::move(done));
    peers_.supersede(request);
    coordinator_.init_producer(std::move(request), std::move(done));
  }
  void add_partitions_to_transaction(stream::TransactionRef transaction,
                                     std::vector<TopicPartition> partitions,
                                     Done<stream::ItemErrors> done) override {
    coordinator_.add_partitions_to_transaction(std::move(transaction), std::move(partitions),
                                               std::move(done));
  }
  void add_offsets_to_transaction(stream::TransactionRef transaction, std::string group,
                                  Done<stream::Errc> done) override {
    coordinator_.add_offsets_to_transaction(std::move(transaction), std::move(group),
                                            std::move(done));
  }
  void end_transaction(stream::TransactionRef transaction, bool commit,
                       Done<stream::Errc> done) override {
    coordinator_.end_transaction(std::move(transaction), commit, std::move(done));
  }
  std::vector<stream::TransactionDescription> list_transactions() const override {
    return coordinator_.list_transactions().items;
  }
  void list_transactions_async(
      const Done<stream::Listing<stream::TransactionDescription>>& done) override {
    done(coordinator_.list_transactions());
  }
  stream::TransactionDescription describe_transaction(std::string_view id) const override {
    return coordinator_.describe_transaction(id);
  }

  std::optional<std::string> value(std::string_view space, std::string_view key) const override;
  std::uint64_t values_revision() const override { return agent_.values_revision(); }
  void write_values(std::string space, std::vector<KeyValue> changes, Done<Status> done) override;

 private:
  std::shared_ptr<stream::Partition> find_partition(const TopicPartition& id) const override;
  Status missing(const TopicPartition& id) const override;
  std::vector<KeyValue> scan_metadata(std::string_view prefix) const override;
  void expire() override;

  const Views& views() const { return agent_.views(); }
  std::uint32_t recoveries(const GroupId& group) const;
  void submit(Command command, Done<Status> done);
  stream::Coordinator::Ports coordinator_ports();
  Peers::Ports peer_ports();
  void connect_partitions();
  Result<void> open_tiering();

  stream::Coordinator coordinator_;
  Agent agent_;
  Peers peers_;
  std::mutex closing_;
  Result<void> closed_;
};

}  // namespace varve::inline v0::cluster
