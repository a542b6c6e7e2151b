// What a change of a topic's settings means, for the plans of topic create and topic alter.
#pragma once

#include <string>

#include "topic_configs.hpp"

namespace varve::cli {

// Prints each setting that differs, with its times in words.
void announce_changes(bool dry_run, const std::string& topic, const TopicConfigs& before,
                      const TopicConfigs& after);

// Prints each way in which `after` deletes records that `before` keeps.
void announce_deletions(bool dry_run, const DescribedConfigs& before,
                        const DescribedConfigs& after);

}  // namespace varve::cli
