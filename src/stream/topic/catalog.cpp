#include "stream/api/catalog.hpp"

#include <algorithm>
#include <utility>

#include "stream/base/log_event.hpp"
#include "stream/topic/broker_settings.hpp"
#include "stream/topic/metadata_format.hpp"
#include "stream/topic/topic_rules.hpp"

namespace varve::inline v0::stream {

// A single node has no replicated metadata log, so its offsets stay at zero.
void Catalog::describe_quorum(const Done<Result<MetadataQuorum>>& done) {
  const std::int64_t now_ms = options_.environment->now().time_since_epoch().count();
  done(MetadataQuorum{.leader = single_node_id, .replicas = {{single_node_id, true, 0, now_ms}}});
}

void Catalog::resolve_topic(const std::string& name, bool create, Done<TopicResult> done) {
  if (TopicPtr found = topic(name)) return done({{}, std::move(found)});
  if (Status status = check_topic_name(name); !status.ok()) return done({std::move(status)});
  if (!create || !options_.auto_create_topics) return done({unknown_topic(name)});
  if (is_declaring()) return done({still_declaring()});
  create_topic({name}, [this, name, done = std::move(done)](TopicResult result) {
    if (result.status.code != Errc::topic_already_exists) return done(std::move(result));
    resolve_topic(name, false, done);
  });
}

// As at a start, the declared number of partitions is a minimum.
void Catalog::apply_declaration(CreateTopicRequest& request) const {
  const auto declared = std::ranges::find(declared_, request.name, &CreateTopicRequest::name);
  if (declared == declared_.end()) return;
  const auto note = [&](std::string_view setting, const std::string& kept,
                        const std::string& asked) {
    if (request.validate_only) return;
    log_to(
        options_, LogLevel::warn, "declared_topic_enforced",
        {{"topic", request.name}, {"setting", setting}, {"declared", kept}, {"requested", asked}});
  };
  const auto set_count = [&](std::string_view setting, std::int32_t& count, std::int32_t kept) {
    if (kept <= 0 || count == kept) return;
    if (count > 0) note(setting, std::to_string(kept), std::to_string(count));
    count = kept;
    request.assignments.clear();
  };
  if (!request.assignments.empty() && declared->replicas > 0)
    request.replicas = static_cast<std::int32_t>(request.assignments.front().size());
  if (request.partitions < declared->partitions)
    set_count("partitions", request.partitions, declared->partitions);
  set_count("replicas", request.replicas, declared->replicas);
  for (const auto& [name, value] : declared->config) {
    std::string& actual = request.config.try_emplace(name, value).first->second;
    if (actual != value) note(name, value, std::exchange(actual, value));
  }
}

std::vector<ConfigEntry> Catalog::describe_config(const TopicMetadata& topic) const {
  return describe_settings(topic.config, options_, topic_overrides());
}

std::vector<ConfigEntry> Catalog::describe_broker_config() const {
  return describe_broker_settings(*this);
}

std::optional<std::string> Catalog::value(std::string_view space, std::string_view key) const {
  return get(value_key(space, key));
}

std::vector<KeyValue> Catalog::values(std::string_view space, std::string_view prefix) const {
  const std::string first = value_key(space, prefix);
  std::vector<KeyValue> found = scan(first);
  for (KeyValue& one : found) one.key.erase(0, first.size() - prefix.size());
  return found;
}

}  // namespace varve::inline v0::stream
