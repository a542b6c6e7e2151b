// LocalCatalog: the Catalog of a single node, which also owns the partitions.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "stream/api/catalog.hpp"
#include "stream/partition/partition.hpp"
#include "stream/table/table.hpp"
#include "stream/topic/topic_rules.hpp"

namespace varve::inline v0::stream {

// Any thread. Changes run one at a time on a strand, and are stored in the metadata table before
// they take effect. The lock is never held while another part of the broker is called.
class LocalCatalog final : public Catalog {
 public:
  using Partitions = std::vector<std::shared_ptr<Partition>>;

  LocalCatalog(Context& context, Table& metadata, const PartitionPorts& ports,
               std::function<void(const Uuid&)> on_deleted);

  Result<void> load_cluster_id();
  Result<void> load();
  // Opens the partitions in the background, and finishes deletions that a crash interrupted.
  void start();
  // Blocks until all partitions are closed. Context::closed is set.
  Status close();

  std::shared_ptr<Partition> partition(const TopicPartition& id) const;
  Partitions partitions() const;
  // The id of the topic, if it has that partition.
  std::optional<Uuid> topic_id(const TopicPartition& id) const;
  // Soon shows the partition's leader epoch in the metadata of its topic.
  void publish_epoch(const TopicPartition& id, std::int32_t epoch);
  void count(BrokerCounters& counters) const;

  std::string cluster_id() const override { return cluster_id_; }
  std::vector<TopicPtr> topics() const override;
  TopicPtr topic(std::string_view name) const override;
  TopicPtr topic(const Uuid& id) const override;
  void create_topic(CreateTopicRequest request, Done<TopicResult> done) override;
  void delete_topic(std::string name, Done<Status> done) override;
  void add_partitions(std::string name, std::int32_t total, bool validate_only,
                      Done<Status> done) override;
  void alter_config(AlterConfigRequest request, Done<Status> done) override;
  std::uint64_t values_revision() const override { return values_revision_; }
  void write_values(std::string space, std::vector<KeyValue> changes, Done<Status> done) override;

 private:
  struct Topic {
    TopicPtr metadata{};
    Partitions partitions{};
  };

  std::optional<std::string> get(std::string_view key) const override { return metadata_.get(key); }
  std::vector<KeyValue> scan(std::string_view prefix) const override {
    return metadata_.scan(prefix);
  }

  // On the strand, or in load().
  Result<TopicPtr> update(TopicMetadata topic, bool validate_only);
  void install(const TopicPtr& topic, const TopicSettings& settings);
  Status check_growth(std::int32_t total, std::size_t existing) const;
  void erase_files(const TopicMetadata& topic);

  void open_next(const std::shared_ptr<const Partitions>& all, std::size_t index);

  Context& context_;
  Table& metadata_;
  const PartitionPorts& ports_;
  const std::function<void(const Uuid&)> on_deleted_;
  const Strand strand_;
  std::string cluster_id_;
  std::atomic<std::uint64_t> values_revision_{0};

  mutable std::mutex mutex_;
  std::map<std::string, Topic, std::less<>> topics_;
  std::map<Uuid, TopicPtr> by_id_;
  std::size_t partition_count_ = 0;
};

}  // namespace varve::inline v0::stream
