// The replicas, quorums, offsets and settings of topics, as every tool shows them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "stream/admin/report_terms.hpp"
#include "stream/api/service.hpp"
#include "varve/stream/types.hpp"

namespace varve::inline v0::stream {

struct MeasuredTopic {
  TopicPtr metadata{};  // from after the leaders have replied
  std::vector<PartitionDescription> partitions{};
  std::vector<Reassignment> moves{};  // ordered by partition
  bool kept_leaders = true;           // no election overlapped the measurement
};

// The numbers are -1 while the partition is offline.
struct PartitionReport {
  std::int32_t index = 0;
  Status status{};  // why it is offline
  PartitionReplicas placement{};
  std::optional<Reassignment> move{};
  std::int64_t start_offset = -1;
  std::int64_t end_offset = -1;
  std::int64_t held_back = -1;  // offsets behind an open transaction
  std::int64_t size_bytes = -1;
  std::int64_t archived_bytes = -1;
  std::string damage{};  // a line for each range that cannot be read
};

struct TopicReport {
  std::string name{};
  Uuid id{};
  // In force; see TopicReplication.
  std::uint32_t replicas = 1;
  std::uint32_t write_quorum = 1;
  std::uint32_t read_quorum = 1;
  std::vector<PartitionReport> partitions{};

  // Numbers of partitions.
  std::int64_t offline = 0;
  std::int64_t under_replicated = 0;
  std::int64_t damaged = 0;
  std::int64_t moving = 0;

  Total offsets{};
  Total held_back{};
  Total size_bytes{};
  Total archived_bytes{};
  // Sums of the leaders' counters. Those of two reports can be subtracted only if `counted_by` is
  // set and equal.
  Total records_in{};
  Total bytes_in{};
  Total bytes_out{};
  std::optional<std::string> counted_by{};

  bool is_compacted = false;
  std::optional<Retention> retention{};  // unset if it deletes nothing, or its settings are hidden
};

// Ordered by name.
VARVE_EXPORT std::vector<TopicPtr> visible_topics(const Catalog& catalog, const Viewer& viewer);

// DescribePartitions for those within `reach`. `done` is called as by Service, which must live
// until then; it gets one result for each partition, in their order.
void measure_partitions(Service& service, const std::vector<TopicPartition>& partitions,
                        Reach reach, Done<std::vector<PartitionDescription>> done);

// The same with one result for each topic.
VARVE_EXPORT void measure_topics(Service& service, std::vector<TopicPtr> topics, Reach reach,
                                 Done<std::vector<MeasuredTopic>> done);

// The viewer must be allowed to see the topic.
VARVE_EXPORT TopicReport report_topic(const Service& service, const MeasuredTopic& topic,
                                      const Viewer& viewer);

// All settings in force, ordered by name. Nullopt if they are hidden.
VARVE_EXPORT std::optional<std::vector<ConfigEntry>> report_settings(const Catalog& catalog,
                                                                     const TopicMetadata& topic,
                                                                     const Viewer& viewer);

}  // namespace varve::inline v0::stream
