#include "stream/share/queue_topics.hpp"

#include <fmt/format.h>

#include "stream/api/request.hpp"
#include "stream/topic/topic_settings.hpp"

namespace varve::inline v0::stream {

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
