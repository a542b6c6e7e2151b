// The baseline of the gateways: a broker that acknowledges batches without storing them.
#pragma once

#include <memory>
#include <utility>

#include "stream/api/service.hpp"
#include "varve/stream/broker.hpp"

namespace varve::inline v0::stream {

class DiscardingService final : public Service {
 public:
  // Affects the gateways that are started afterwards.
  static void install(Broker& broker) {
    auto& service = const_cast<std::shared_ptr<Service>&>(broker.service());
    service = std::make_shared<DiscardingService>(service);
  }

  explicit DiscardingService(std::shared_ptr<Service> real) : real_(std::move(real)) {}

  void produce(ProduceRequest /*request*/, Done<ProduceResult> done) override {
    done({.base_offset = 0});
  }

  // Everything else goes to the real broker.
  Result<void> close() override { return real_->close(); }
  bool is_closed() const override { return real_->is_closed(); }
  const BrokerOptions& options() const override { return real_->options(); }
  std::string cluster_id() const override { return real_->cluster_id(); }
  std::string location() const override { return real_->location(); }
  BrokerCounters counters() const override { return real_->counters(); }
  std::vector<TopicPtr> topics() const override { return real_->topics(); }
  TopicPtr topic(std::string_view name) const override { return real_->topic(name); }
  TopicPtr topic(const Uuid& id) const override { return real_->topic(id); }
  void resolve_topic(std::string name, bool create, Done<TopicResult> done) override {
    real_->resolve_topic(std::move(name), create, std::move(done));
  }
  void create_topic(CreateTopicRequest request, Done<TopicResult> done) override {
    real_->create_topic(std::move(request), std::move(done));
  }
  void delete_topic(std::string name, Done<Status> done) override {
    real_->delete_topic(std::move(name), std::move(done));
  }
  void add_partitions(std::string name, std::int32_t total, bool validate_only,
                      Done<Status> done) override {
    real_->add_partitions(std::move(name), total, validate_only, std::move(done));
  }
  std::vector<ConfigEntry> describe_config(const TopicMetadata& topic) const override {
    return real_->describe_config(topic);
  }
  std::vector<ConfigEntry> describe_broker_config() const override {
    return real_->describe_broker_config();
  }
  void alter_config(AlterConfigRequest request, Done<Status> done) override {
    real_->alter_config(std::move(request), std::move(done));
  }
  Cancel fetch(FetchRequest request, Done<FetchResult> done) override {
    return real_->fetch(std::move(request), std::move(done));
  }
  void list_offset(ListOffsetRequest request, Done<OffsetResult> done) override {
    real_->list_offset(std::move(request), std::move(done));
  }
  void end_of_epoch(TopicPartition of, std::int32_t epoch, std::int32_t current_epoch,
                    Done<OffsetResult> done) override {
    real_->end_of_epoch(std::move(of), epoch, current_epoch, std::move(done));
  }
  void delete_records(TopicPartition of, std::int64_t offset, Done<OffsetResult> done) override {
    real_->delete_records(std::move(of), offset, std::move(done));
  }
  void describe_partitions(std::vector<TopicPartition> partitions, bool with_producers,
                           Done<std::vector<PartitionDescription>> done) override {
    real_->describe_partitions(std::move(partitions), with_producers, std::move(done));
  }
  void join_group(JoinRequest request, Done<JoinResult> done) override {
    real_->join_group(std::move(request), std::move(done));
  }
  void sync_group(SyncRequest request, Done<SyncResult> done) override {
    real_->sync_group(std::move(request), std::move(done));
  }
  Errc heartbeat(const MemberRef& member) override { return real_->heartbeat(member); }
  void leave_group(std::string group, std::vector<LeavingMember> members,
                   Done<ItemErrors> done) override {
    real_->leave_group(std::move(group), std::move(members), std::move(done));
  }
  std::vector<GroupDescription> list_groups() const override { return real_->list_groups(); }
  GroupDescription describe_group(std::string_view group) const override {
    return real_->describe_group(group);
  }
  void delete_group(std::string group, Done<Errc> done) override {
    real_->delete_group(std::move(group), std::move(done));
  }
  void commit_offsets(CommitRequest request, Done<ItemErrors> done) override {
    real_->commit_offsets(std::move(request), std::move(done));
  }
  void fetch_offsets(FetchOffsetsRequest request, Done<FetchOffsetsResult> done) override {
    real_->fetch_offsets(std::move(request), std::move(done));
  }
  void delete_offsets(std::string group, std::vector<TopicPartition> partitions,
                      Done<ItemErrors> done) override {
    real_->delete_offsets(std::move(group), std::move(partitions), std::move(done));
  }
  void group_lag(std::string group, Done<std::vector<PartitionLag>> done) override {
    real_->group_lag(std::move(group), std::move(done));
  }
  void init_producer(InitProducerRequest request, Done<InitProducerResult> done) override {
    real_->init_producer(std::move(request), std::move(done));
  }
  void add_partitions_to_transaction(TransactionRef transaction,
                                     std::vector<TopicPartition> partitions,
                                     Done<ItemErrors> done) override {
    real_->add_partitions_to_transaction(std::move(transaction), std::move(partitions),
                                         std::move(done));
  }
  void add_offsets_to_transaction(TransactionRef transaction, std::string group,
                                  Done<Errc> done) override {
    real_->add_offsets_to_transaction(std::move(transaction), std::move(group), std::move(done));
  }
  void end_transaction(TransactionRef transaction, bool commit, Done<Errc> done) override {
    real_->end_transaction(std::move(transaction), commit, std::move(done));
  }
  std::vector<TransactionDescription> list_transactions() const override {
    return real_->list_transactions();
  }
  TransactionDescription describe_transaction(std::string_view id) const override {
    return real_->describe_transaction(id);
  }
  std::optional<std::string> value(std::string_view space, std::string_view key) const override {
    return real_->value(space, key);
  }
  std::vector<KeyValue> values(std::string_view space) const override {
    return real_->values(space);
  }
  std::uint64_t values_revision() const override { return real_->values_revision(); }
  void write_values(std::string space, std::vector<KeyValue> changes, Done<Status> done) override {
    real_->write_values(std::move(space), std::move(changes), std::move(done));
  }

 private:
  std::shared_ptr<Service> real_;
};

}  // namespace varve::inline v0::stream
