// Requests about topics, their settings, and the broker as a whole.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "stream/api/common.hpp"
#include "stream/api/counters.hpp"
#include "varve/stream/options.hpp"

namespace varve::inline v0::stream {

// The id of a broker that is not part of a cluster.
inline constexpr std::int32_t single_node_id = 1;

// The copies of a new topic in a cluster that has as many nodes.
inline constexpr std::int64_t default_replicas = 3;

struct PartitionMetadata {
  std::int32_t leader = single_node_id;  // -1: none is known
  std::int32_t leader_epoch = 0;
  std::vector<std::int32_t> replicas{single_node_id};
  std::vector<std::int32_t> in_sync{single_node_id};
  // How many replicas it should have. `replicas` has more during a move, and fewer if a removed
  // node has no replacement.
  std::uint32_t factor = 1;
  bool under_replicated = false;   // too few are in sync; a move in itself does not cause that
  bool lacks_quorum = false;       // it has a leader, but too few replicas can store a write
  std::uint32_t write_quorum = 1;  // in force in a cluster; see also least_write_quorum()
};

// Immutable; a change of the topic makes a new one.
struct TopicMetadata {
  std::string name{};
  Uuid id{};
  std::vector<PartitionMetadata> partitions{};
  TopicConfig config{};  // only what the topic itself sets
};
using TopicPtr = std::shared_ptr<const TopicMetadata>;

struct TopicResult {
  Status status{};
  TopicPtr topic{};  // null after an error
};

// Errc::invalid_topic with the reason, or success.
VARVE_EXPORT Status check_topic_name(std::string_view name);

// A single node refuses more than one replica, and ignores `assignments`.
struct CreateTopicRequest {
  std::string name{};
  std::int32_t partitions = -1;  // -1: BrokerOptions::default_partitions
  TopicConfig config{};
  bool validate_only = false;
  std::int32_t replicas = -1;                            // -1: default_replicas
  std::vector<std::vector<std::int32_t>> assignments{};  // node ids by partition; empty: placed
};

// With the numbers of Kafka's DescribeConfigs and IncrementalAlterConfigs.
enum class ConfigSource : std::int8_t { topic = 1, broker = 4, built_in = 5 };
enum class ConfigType : std::int8_t {
  boolean = 1,
  string = 2,
  int32 = 3,
  int64 = 5,
  real = 6,
  list = 7
};
enum class ConfigOp : std::int8_t { set = 0, remove = 1, append = 2, subtract = 3 };

struct ConfigEntry {
  std::string name{};
  std::string value{};
  ConfigSource source = ConfigSource::built_in;
  std::string default_value{};  // the value if the topic did not set it
  ConfigType type = ConfigType::string;
  bool read_only = false;
  std::string_view help{};  // static text
};

struct ConfigChange {
  std::string name{};
  ConfigOp op = ConfigOp::set;
  std::string value{};
};

struct AlterConfigRequest {
  std::string topic{};
  std::vector<ConfigChange> changes{};
  bool replace = false;  // first remove all that the topic sets, as AlterConfigs does
  bool validate_only = false;
};

struct KeyValue {
  std::string key{};
  std::optional<std::string> value{};  // nullopt deletes the key
};

}  // namespace varve::inline v0::stream
