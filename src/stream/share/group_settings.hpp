// The settings of single groups. They are stored in the catalog, also for groups that do not exist.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "stream/api/catalog.hpp"
#include "stream/api/partitions.hpp"
#include "stream/api/shares.hpp"

namespace varve::inline v0::stream {

inline constexpr ConfigSource group_config_source{8};
inline constexpr std::string_view dead_letter_setting = "errors.deadletterqueue.topic.name";

struct GroupSettings {
  Millis consumer_heartbeat_interval{5000};
  Millis consumer_session_timeout{45'000};

  // Of share groups.
  std::int64_t start = ListOffset::latest;  // or earliest, or an age in milliseconds
  Isolation isolation = Isolation::read_uncommitted;
  Millis heartbeat_interval{5000};
  Millis session_timeout{45'000};
  Millis lock_duration{30'000};
  std::int64_t deliveries_max = 5;
  std::int64_t locks_max = 2000;
  std::int64_t waiting_max = ShareRetryRules().waiting_max;
  bool may_renew = true;
  Millis backoff = ShareRetryRules().backoff;
  Millis backoff_max = ShareRetryRules().backoff_max;
  std::string dead_letter_topic{};
  bool copies_dead_letters = true;
  bool holds_retention = false;

  ShareRetryRules retry_rules() const {
    return {backoff, backoff_max, dead_letter_topic, waiting_max};
  }
};

// A queue has defaults of its own; see queue_topics.hpp. Returns changes that store those which it
// does not set, so that they do not depend on the release that a node runs.
std::vector<ConfigChange> missing_queue_settings(const Catalog& catalog, const std::string& queue);

// NAME-dead, with '_' for what a topic's name cannot have.
std::string default_dead_letter_topic(const std::string& queue);

// `defaults`, with those of a queue if the group is one, and with what the group sets.
VARVE_EXPORT GroupSettings group_settings(const Catalog& catalog, const std::string& group,
                                          GroupSettings defaults = {});

// Completes when this node has all changes that any node had acknowledged at the call.
void await_group_settings(Catalog& catalog, Done<Status> done);

// Both ordered by name.
VARVE_EXPORT std::vector<std::string> configured_groups(const Catalog& catalog);
VARVE_EXPORT std::vector<ConfigEntry> describe_group_config(const Catalog& catalog,
                                                            const std::string& group);

// Those of them that affect a share group.
std::vector<ConfigEntry> describe_share_config(const Catalog& catalog, const std::string& group);
// Whether it sets one of those, which shows what a name is meant for before its group exists.
VARVE_EXPORT bool has_share_settings(const Catalog& catalog, const std::string& group);

// By group, the dead-letter topics that were deleted after they were set.
VARVE_EXPORT std::map<std::string, std::string> missing_dead_letter_topics(const Catalog& catalog);

// `request.topic` names the group.
VARVE_EXPORT void alter_group_config(Catalog& catalog, const AlterConfigRequest& request,
                                     Done<Status> done);

}  // namespace varve::inline v0::stream
