// Topic settings: Kafka's names, their validation, and what they mean for a partition.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

#include "stream/api/cluster.hpp"
#include "stream/api/topics.hpp"
#include "stream/format/stored_batch.hpp"
#include "varve/options.hpp"

namespace varve::inline v0::stream {

// When the records of a topic with write.caching are synced.
struct FlushLimits {
  std::uint64_t bytes = 0;
  Millis delay{0};  // zero: no limit
  friend bool operator==(const FlushLimits&, const FlushLimits&) = default;
};

struct TopicSettings {
  // Room in a segment for its header and for the frames around a batch.
  static constexpr std::uint32_t segment_overhead_bytes = 8192;

  BatchRules rules{};
  bool deletes = true;  // cleanup.policy has "delete"
  Retention retention{};
  std::optional<Retention> own_retention{};  // the limits of `retention` that the topic itself sets
  bool deletes_finished = false;             // delete.finished.jobs is in effect
  std::optional<Compaction> compaction{};
  std::uint32_t segment_bytes = 0;
  Millis segment_age{0};
  bool tiered = false;  // then `retention` is the total, with the archive
  Retention local_retention{};
  std::uint32_t replicas = 1;
  // The replicas that store a batch before it is acknowledged. It can exceed `replicas`, as in a
  // cluster's topic on a single node. The topic then takes no records.
  std::uint32_t write_quorum = 1;
  std::uint32_t voters = 1;  // the other replicas are standbys
  std::optional<FlushLimits> write_caching{};

  // The largest batch that fits a segment, whatever max.message.bytes says.
  std::size_t batch_bytes_limit() const {
    return std::min(segment_bytes - segment_overhead_bytes - BatchHeader::bytes,
                    records_bytes_limit);
  }
};

// The effective settings of a topic that sets `config` and keeps `replicas` copies. `overrides`
// replace the broker's defaults; see DeletionRules. Errors: Errc::invalid_config.
VARVE_EXPORT Result<TopicSettings> resolve_settings(const TopicConfig& config,
                                                    const BrokerOptions& broker,
                                                    std::uint32_t replicas = 1,
                                                    const TopicConfig& overrides = {});

inline constexpr const char* finished_jobs_setting = "delete.finished.jobs";

// The settings that ask for a write quorum.
inline constexpr const char* quorum_settings[] = {"write.quorum", "min.insync.replicas"};

// The write quorum that the user has set, in the topic or as the broker's default; otherwise 1.
// No write is acknowledged by fewer replicas, however many the topic has.
VARVE_EXPORT std::uint32_t least_write_quorum(const TopicConfig& config,
                                              const BrokerOptions& broker);

// `config` after `request`. The result is not validated. Errors: Errc::invalid_config,
// Errc::invalid_request.
VARVE_EXPORT Result<TopicConfig> apply_changes(TopicConfig config,
                                               const AlterConfigRequest& request,
                                               const BrokerOptions& broker);

// Whether a stored topic is tiered. Its own settings say so, whatever the defaults are.
VARVE_EXPORT bool is_tiered(const TopicConfig& config);

TopicConfig to_config(const TopicOptions& options);

std::vector<ConfigEntry> describe_settings(const TopicConfig& config, const BrokerOptions& broker,
                                           const TopicConfig& overrides = {});
// The broker's default of a known setting, or else the built-in one.
VARVE_EXPORT std::string topic_default(std::string_view name, const BrokerOptions& broker);
// The value in effect of a known integer setting.
std::int64_t number_setting(std::string_view name, const TopicConfig& config,
                            const BrokerOptions& broker);
// Kafka's name for the broker's default of a topic setting; empty if it has none.
std::string_view broker_name_of(std::string_view setting);

}  // namespace varve::inline v0::stream
