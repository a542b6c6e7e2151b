// Who may see and change queues, for every gateway. `caller` has allows(operation, type, name).
#pragma once

#include <string>
#include <vector>

#include "stream/admin/queue_changes.hpp"
#include "stream/admin/queue_status.hpp"
#include "varve/auth/acl.hpp"

namespace varve::inline v0::auth {

struct NeededAcl {
  Operation operation{};
  ResourceType type{};
  std::string name{};
};

// Those of the Kafka requests that would have the same effect. Creating a topic is not included.
inline std::vector<NeededAcl> acls_to_change(const stream::QueueChange& change) {
  using Kind = stream::QueueChange::Kind;
  std::vector<NeededAcl> all{{Operation::alter_configs, ResourceType::group, change.name}};
  if (change.kind != Kind::alter)
    all.push_back({change.kind == Kind::create ? Operation::read : Operation::remove,
                   ResourceType::group, change.name});
  for (const std::string& topic : change.topics)
    all.push_back({Operation::read, ResourceType::topic, topic});
  if (const std::string topic = change.dead_letter_topic(); !topic.empty())
    all.push_back({Operation::write, ResourceType::topic, topic});
  return all;
}

// In addition to Read on the group, which is checked before the queue is described.
inline std::vector<NeededAcl> acls_to_resend(const stream::QueueDescription& queue) {
  std::vector<NeededAcl> all;
  if (queue.dead_letter_topic.empty()) return all;
  all.push_back({Operation::read, ResourceType::topic, queue.dead_letter_topic});
  for (const std::string& topic : queue.resend_topics())
    all.push_back({Operation::write, ResourceType::topic, topic});
  return all;
}

// Keeps the first `limit` queues that the caller may see. Returns whether there are more.
bool keep_visible_queues(const auto& caller, std::vector<std::string>& names, std::size_t limit) {
  std::erase_if(names, [&](const std::string& name) {
    return !caller.allows(Operation::describe, ResourceType::group, name);
  });
  if (names.size() <= limit) return false;
  names.resize(limit);
  return true;
}

void hide_denied_parts(const auto& caller, stream::QueueDescription& queue) {
  const auto hides = [&](const std::string& topic) {
    return !caller.allows(Operation::describe, ResourceType::topic, topic);
  };
  std::erase_if(queue.own_topics, hides);
  queue.has_hidden_topics =
      std::erase_if(queue.partitions, [&](const auto& one) { return hides(one.id.topic); }) != 0;
  if (!queue.dead_letter_topic.empty() && hides(queue.dead_letter_topic)) {
    queue.dead_letter_topic.clear();
    queue.dead_letters = -1;
  }
  if (!caller.allows(Operation::describe_configs, ResourceType::group, queue.name))
    queue.settings.clear();
}

}  // namespace varve::inline v0::auth
