// Reads and writes the settings of a topic.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "admin_client.hpp"
#include "cli/command_line.hpp"
#include "kafka/wire/reports.hpp"

namespace varve::cli {

using TopicConfigs = std::map<std::string, std::string>;

using ReportedTopic = wire::VarveTopicsResponse::Entry;

struct DescribedConfigs {
  TopicConfigs all{};
  TopicConfigs own{};        // set on the topic, not inherited
  TopicConfigs inherited{};  // what applies without `own`
};

// Stores a value from the command line. Times and sizes may have units.
Result<void> set_config(TopicConfigs& configs, const std::string& key, const std::string& text);

// --reset KEY, for a command that alters settings.
void add_reset_option(Command& alter, std::vector<std::string>& keys);

// With its settings, and without its partitions.
Result<ReportedTopic> find_topic(AdminClient& client, const std::string& name);

// Fails if the caller may not see them.
Result<DescribedConfigs> configs_of(const ReportedTopic& topic);

// Sets `configs` and returns `resets` to their defaults, in one atomic change that leaves the other
// settings alone. `what` starts errors.
Result<void> change_configs(AdminClient& client, const std::string& name,
                            const TopicConfigs& configs, const std::set<std::string>& resets,
                            const std::string& what, bool dry_run);

}  // namespace varve::cli
