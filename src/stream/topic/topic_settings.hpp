// Topic settings: Kafka's names, their validation, and what they mean for a partition.
#pragma once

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
  std::optional<Compaction> compaction{};
  std::uint32_t segment_bytes = 0;
  Millis segment_age{0};
  bool tiered = false;  // then `retention` is the total, with the archive
  Retention local_retention{};
  std::uint32_t write_quorum = 1;  // replicas that store a batch before it is acknowledged
  std::uint32_t voters = 1;        // the other replicas are standbys
  std::uint32_t min_insync = 1;    // above the number of replicas only if there is one
  std::optional<FlushLimits> write_caching{};
};

// The effective settings of a topic that sets `config` and keeps `replicas` copies. `overrides`
// replace the broker's defaults; see DeletionRules. Errors: Errc::invalid_config.
VARVE_EXPORT Result<TopicSettings> resolve_settings(const TopicConfig& config,
                                                    const BrokerOptions& broker,
                                                    std::uint32_t replicas = 1,
                                                    const TopicConfig& overrides = {});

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
// Kafka's name for the broker's default of a topic setting; empty if it has none.
std::string_view broker_name_of(std::string_view setting);

}  // namespace varve::inline v0::stream
