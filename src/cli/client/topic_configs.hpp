// Reads and writes the settings of a topic.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "cli/command_line.hpp"
#include "client.hpp"

namespace varve::cli {

using TopicConfigs = std::map<std::string, std::string>;

struct DescribedConfigs {
  TopicConfigs all{};
  TopicConfigs own{};        // set on the topic, not inherited
  TopicConfigs inherited{};  // what applies without `own`
};

// Stores a value from the command line. Times and sizes may have units.
Result<void> set_config(TopicConfigs& configs, const std::string& key, const std::string& text);

// --reset KEY, for a command that alters settings.
void add_reset_option(Command& alter, std::vector<std::string>& keys);

Result<DescribedConfigs> configs_of(const Client& client, const std::string& name);

// Sets `configs` and returns `resets` to their defaults, in one atomic change that leaves the other
// settings alone. `what` starts errors.
Result<void> change_configs(const Client& client, const std::string& name,
                            const TopicConfigs& configs, const std::set<std::string>& resets,
                            const std::string& what, bool dry_run);

}  // namespace varve::cli
