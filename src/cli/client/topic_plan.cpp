#include "topic_plan.hpp"

#include <fmt/format.h>

#include "cli/deletion.hpp"
#include "stream/topic/deletion_warnings.hpp"

namespace varve::cli {
namespace {

// Other settings are left out, because the broker may have some that this build refuses.
Result<stream::TopicSettings> deletion_settings(const DescribedConfigs& configs) {
  stream::TopicConfig own;
  stream::BrokerOptions broker;
  for (const char* key :
       {"cleanup.policy", "retention.ms", "retention.bytes", "retention.timestamp.type",
        "delete.retention.ms", "min.compaction.lag.ms"})
    if (const auto found = configs.all.find(key); found != configs.all.end())
      (configs.own.contains(key) ? own : broker.topic_defaults).insert(*found);
  const bool tiered = stream::is_tiered({configs.all.begin(), configs.all.end()});
  if (const auto found = configs.own.find(stream::finished_jobs_setting);
      found != configs.own.end() && !tiered)
    own.insert(*found);
  auto settings = stream::resolve_settings(own, broker);
  if (settings) settings->tiered = tiered;
  return settings;
}

std::string setting_in_words(const TopicConfigs& configs, const std::string& key) {
  const auto found = configs.find(key);
  if (found == configs.end()) return "the default";
  const std::string& value = found->second;
  if (value == "-1" && key.find("retention.") != std::string::npos) return "-1 (no limit)";
  const auto duration = parse_duration(value, std::chrono::milliseconds(1));
  if (key.ends_with(".ms") && duration) return fmt::format("{} ({})", value, in_words(*duration));
  return value.empty() ? "''" : value;
}

}  // namespace

void announce_changes(bool dry_run, const std::string& topic, const TopicConfigs& before,
                      const TopicConfigs& after) {
  TopicConfigs both = before;
  both.insert(after.begin(), after.end());
  for (const auto& entry : both) {
    const std::string from = setting_in_words(before, entry.first);
    const std::string to = setting_in_words(after, entry.first);
    if (from != to)
      announce(dry_run,
               fmt::format("change {} of topic '{}' from {} to {}", entry.first, topic, from, to));
  }
}

void announce_deletions(bool dry_run, const DescribedConfigs& before,
                        const DescribedConfigs& after) {
  const auto old_settings = deletion_settings(before);
  const auto new_settings = deletion_settings(after);
  if (!old_settings || !new_settings) return;  // the broker reports an invalid value
  for (const std::string& warning : stream::deletion_warnings(*old_settings, *new_settings))
    announce(dry_run, warning);
}

}  // namespace varve::cli
