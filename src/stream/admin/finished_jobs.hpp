// Turns delete.finished.jobs off where a queue's progress would pass records that nobody has finished.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "stream/api/catalog.hpp"
#include "stream/base/executor.hpp"
#include "stream/topic/topic_settings.hpp"

namespace varve::inline v0::stream {

// `done` gets the first failure. A topic that does not exist or lacks the setting needs no change.
inline void keep_finished_jobs(Catalog& catalog, std::vector<std::string> topics,
                               Done<Status> done) {
  std::erase_if(topics, [&](const std::string& name) {
    const TopicPtr topic = catalog.topic(name);
    return !topic || !topic->config.contains(finished_jobs_setting);
  });
  const Gather<Status> all(topics.size(), [done = std::move(done)](const auto& results) {
    done(first_failure(results));
  });
  for (std::size_t i = 0; i < topics.size(); ++i)
    catalog.alter_config({topics[i], {{finished_jobs_setting, ConfigOp::remove}}}, all.slot(i));
}

}  // namespace varve::inline v0::stream
