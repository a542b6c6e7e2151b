// Catalog: the topics of a broker, with their partitions.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "stream/partition/partition.hpp"
#include "stream/table/table.hpp"
#include "stream/topic/topic_rules.hpp"

namespace varve::inline v0::stream {

// Any thread. Changes run one at a time on a strand, and are stored in the metadata table before
// they take effect. The lock is never held while another part of the broker is called.
class Catalog {
 public:
  using Partitions = std::vector<std::shared_ptr<Partition>>;

  Catalog(Context& context, Table& metadata, const PartitionPorts& ports,
          std::function<void(const Uuid&)> on_deleted);

  Result<void> load();
  // Opens the partitions in the background, and finishes deletions that a crash interrupted.
  void start();
  // Blocks until all partitions are closed. Context::closed is set.
  Status close();

  std::vector<TopicPtr> topics() const;
  TopicPtr topic(std::string_view name) const;
  TopicPtr topic(const Uuid& id) const;
  std::shared_ptr<Partition> partition(const TopicPartition& id) const;
  Partitions partitions() const;
  // The id of the topic, if it has that partition.
  std::optional<Uuid> topic_id(const TopicPartition& id) const;
  void count(BrokerCounters& counters) const;

  void create(CreateTopicRequest request, Done<TopicResult> done);
  void remove(std::string name, Done<Status> done);
  void add_partitions(std::string name, std::int32_t total, bool validate_only, Done<Status> done);
  void alter(AlterConfigRequest request, Done<Status> done);

 private:
  struct Topic {
    TopicPtr metadata{};
    Partitions partitions{};
  };

  // On the strand, or in load().
  Status write_urgently(const Table::Changes& changes);
  Result<TopicPtr> update(TopicMetadata topic, bool validate_only);
  void install(const TopicPtr& topic, const TopicSettings& settings);
  void erase_files(const TopicMetadata& topic);

  void open_next(const std::shared_ptr<const Partitions>& all, std::size_t index);

  Context& context_;
  Table& metadata_;
  const PartitionPorts& ports_;
  const std::function<void(const Uuid&)> on_deleted_;
  const Strand strand_;

  mutable std::mutex mutex_;
  std::map<std::string, Topic, std::less<>> topics_;
  std::map<Uuid, TopicPtr> by_id_;
  std::size_t partition_count_ = 0;
};

// A topic as the metadata table and the tier store hold it.
inline constexpr std::string_view topic_prefix = "topic/";
inline constexpr std::string_view deleted_prefix = "deleted/";  // until the topic's files are gone
std::string topic_key(const TopicMetadata& topic);
std::string encode_topic(const TopicMetadata& topic);
VARVE_EXPORT std::optional<TopicMetadata> decode_topic(std::string_view value);

}  // namespace varve::inline v0::stream
