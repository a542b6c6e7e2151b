// The cleanup.policy that follows when a change names compaction or a retention, but no policy. The
// command uses this too, so it needs no broker.
#pragma once

#include <string>
#include <string_view>

namespace varve::inline v0::stream {

// Whether the map `config` has an age or a size above which records are deleted.
inline bool has_retention_limit(const auto& config) {
  const auto is_limit = [&config](const char* name) {
    const auto found = config.find(name);
    return found != config.end() && found->second.find('-') == std::string::npos;
  };
  return is_limit("retention.ms") || is_limit("retention.bytes");
}

// Whether a retention has any effect under `policy`.
inline bool policy_deletes(std::string_view policy) {
  return policy.find("delete") != std::string_view::npos;
}

// Adds compaction to `policy`. A retention that applies stays if it is in `own`, the topic's own
// settings. The broker's default does not: it would delete the latest record of each key.
inline std::string with_compaction(std::string_view policy, const auto& own) {
  if (policy.find("compact") != std::string_view::npos) return std::string(policy);
  return policy_deletes(policy) && has_retention_limit(own) ? "compact,delete" : "compact";
}

}  // namespace varve::inline v0::stream
