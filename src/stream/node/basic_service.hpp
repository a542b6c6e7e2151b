// BasicService: what the Service of a single node and that of a cluster's node have in common.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "stream/api/service.hpp"
#include "stream/base/context.hpp"
#include "stream/partition/partition.hpp"
#include "stream/topic/broker_options.hpp"

namespace varve::inline v0::stream {

// Only the directory of a cluster's node has this folder.
inline constexpr const char* node_folder = "_node";

// The key of a value in the metadata table.
VARVE_EXPORT std::string value_key(std::string_view space, std::string_view key);
inline constexpr std::string_view value_prefix = "value/";

// Validates a write of values, and replaces their keys by those of the metadata table.
VARVE_EXPORT Status prepare_values(std::string_view space, std::vector<KeyValue>& changes);

// Passes each request for a partition to the Partition that a subclass finds.
class VARVE_EXPORT BasicService : public Service {
 public:
  bool is_closed() const override { return context_.closed; }
  const BrokerOptions& options() const override { return context_.options; }
  std::string location() const override { return context_.volume->describe(); }
  TierMetrics tier_metrics() const override;

  void resolve_topic(std::string name, bool create, Done<TopicResult> done) override;
  std::vector<ConfigEntry> describe_config(const TopicMetadata& topic) const override;
  std::vector<ConfigEntry> describe_broker_config() const override;

  void produce(ProduceRequest request, Done<ProduceResult> done) override;
  Cancel fetch(FetchRequest request, Done<FetchResult> done) override;
  void list_offset(ListOffsetRequest request, Done<OffsetResult> done) override;
  void end_of_epoch(TopicPartition of, std::int32_t epoch, std::int32_t current_epoch,
                    Done<OffsetResult> done) override;
  void delete_records(TopicPartition of, std::int64_t offset, Done<OffsetResult> done) override;
  void describe_partitions(std::vector<TopicPartition> partitions, bool with_producers,
                           Done<std::vector<PartitionDescription>> done) override;
  void group_lag(std::string group, Done<std::vector<PartitionLag>> done) override;

  std::vector<KeyValue> values(std::string_view space) const override;

 protected:
  // `options` are those of prepare_options().
  BasicService(std::shared_ptr<Volume> volume, BrokerOptions options);

  // Null if this node does not have the partition; missing() then gives the reason.
  virtual std::shared_ptr<Partition> find_partition(const TopicPartition& id) const = 0;
  virtual Status missing(const TopicPartition& id) const;
  virtual std::vector<KeyValue> scan_metadata(std::string_view prefix) const = 0;
  // Runs on a worker once per BrokerOptions::expiration_interval, after schedule_expiration().
  virtual void expire() = 0;

  void schedule_expiration();
  // All but the numbers of topics, partitions, groups and transactions.
  BrokerCounters basic_counters() const { return context_.counters.read(); }

  Context context_;
  PartitionPorts partition_ports_;
};

}  // namespace varve::inline v0::stream
