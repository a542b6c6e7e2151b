// Creates, alters and deletes queues. A change has several steps, and can be repeated after a failure.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "stream/admin/offset_reset.hpp"
#include "stream/api/service.hpp"

namespace varve::inline v0::stream {

struct VARVE_EXPORT QueueChange {
  enum class Kind : std::uint8_t { create, alter, remove };

  Kind kind = Kind::create;
  std::string name{};
  std::vector<ConfigChange> settings{};
  std::vector<std::string> topics{};      // to add
  ResetTarget start{};                    // only to create
  std::vector<std::string> new_topics{};  // the only topics that it may create
  std::vector<std::string> defaulted{};   // the settings that add_defaults() has named

  // Names what a new queue gets by default, and the dead-letter topic that a reset returns to. Call
  // it before authorizing the change.
  void add_defaults(const Catalog& catalog);
  std::string dead_letter_topic() const;  // empty unless it sets one
  // Those of `topics` and the dead-letter topic that this node does not know.
  std::vector<std::string> missing_topics(const Catalog& catalog) const;
};

struct QueueChanged {
  Status status{};
  bool existed = false;  // the reason why a creation has failed
  std::vector<std::string> created_topics{};
};

using TopicCreator = std::function<void(CreateTopicRequest, Done<TopicResult>)>;

// A new queue keeps the settings that its name has, and reads committed records by default.
// `done` is called as by Service, which must live until then.
VARVE_EXPORT void change_queue(Service& service, QueueChange change, TopicCreator create_topic,
                               Done<QueueChanged> done);

// As DeleteGroup, for every gateway. Errc::group_subscribed_to_topic: it belongs to a queue, whose
// jobs would all run again, and be held until then.
VARVE_EXPORT void delete_group(Service& service, const std::string& name, Done<Errc> done);

}  // namespace varve::inline v0::stream
