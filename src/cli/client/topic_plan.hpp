// What a change of a topic's settings means, for the plans of topic create and topic alter.
#pragma once

#include <string>
#include <string_view>

#include "cli/readings.hpp"
#include "topic_configs.hpp"

namespace varve::cli {

// The readings of the values of --retention, --retention-bytes and --config.
Readings topic_retention_readings(std::string_view text);
Readings topic_bytes_readings(std::string_view text);
Readings topic_config_readings(std::string_view pair);

// Prints each setting that differs, with its times in words.
void announce_changes(bool dry_run, const std::string& topic, const TopicConfigs& before,
                      const TopicConfigs& after);

// Prints each way in which `after` deletes records that `before` keeps.
void announce_deletions(bool dry_run, const TopicConfigs& before, const TopicConfigs& after);

bool is_compacted(const TopicConfigs& configs);

}  // namespace varve::cli
