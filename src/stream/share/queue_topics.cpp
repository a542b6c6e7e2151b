#include "stream/share/queue_topics.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "stream/api/request.hpp"
#include "stream/topic/topic_settings.hpp"

namespace varve::inline v0::stream {
namespace {

// The key is a topic, and the value names the queue that has resent to it; empty if several have.
constexpr const char* resends_space = "resends";

std::string resender_value(std::string_view queue) {
  return WireWriter::versioned().string(queue).take();
}

}  // namespace

bool has_foreign_resends(const Catalog& catalog, const std::string& topic,
                         const std::string& queue) {
  const auto stored = catalog.value(resends_space, topic);
  return stored && *stored != resender_value(queue);
}

void store_resends(Catalog& catalog, const std::string& queue,
                   const std::vector<std::string>& topics, Done<Status> done) {
  std::vector<KeyValue> changes;
  for (const std::string& topic : topics) {
    std::string value = resender_value(has_foreign_resends(catalog, topic, queue) ? "" : queue);
    if (catalog.topic(topic) && catalog.value(resends_space, topic) != value)
      changes.push_back({topic, std::move(value)});
  }
  if (changes.empty()) return done({});
  for (const KeyValue& one : catalog.values(resends_space))
    if (!catalog.topic(one.key)) changes.push_back({one.key});
  catalog.write_values(resends_space, std::move(changes), std::move(done));
}

Status check_queue_level(const Catalog& catalog, std::string_view what) {
  const ClusterViewPtr view = catalog.cluster();
  if (!view || view->protocol_level >= protocol_level_queues) return {};
  return {Errc::unsupported_version,
          fmt::format("{} needs the cluster's protocol level {}; upgrade all nodes, and finish the "
                      "upgrade if it is held",
                      what, int{protocol_level_queues})};
}

CreateTopicRequest queue_topic_request(const Catalog& catalog, std::string name) {
  CreateTopicRequest request{std::move(name)};
  if (check_queue_level(catalog, finished_jobs_setting).ok())
    request.config[finished_jobs_setting] = "true";
  return request;
}

}  // namespace varve::inline v0::stream
