#include "kafka/handlers/offsets_topic.hpp"

#include "kafka/handlers/brokers.hpp"

namespace varve::inline v0::kafka {

bool is_offsets_topic(const Call& call, std::string_view name) {
  return name == offsets_topic_name && !call.catalog().topic(name);
}

stream::TopicPtr find_readable_topic(const Call& call, std::string_view name) {
  if (!is_offsets_topic(call, name)) return call.catalog().topic(name);
  const std::int32_t leader = Brokers(call).coordinator();
  const std::vector<std::int32_t> replicas(leader < 0 ? 0 : 1, leader);
  // Without a leader epoch, clients do not look for a truncation after a fail-over.
  return std::make_shared<stream::TopicMetadata>(
      stream::TopicMetadata{std::string(name),
                            offsets_topic_id,
                            {{leader, -1, replicas, replicas}},
                            {{"cleanup.policy", "compact"}}});
}

stream::TopicPtr find_readable_topic(const Call& call, const stream::Uuid& id) {
  if (id == offsets_topic_id && is_offsets_topic(call, offsets_topic_name))
    return find_readable_topic(call, offsets_topic_name);
  return call.catalog().topic(id);
}

wire::Code offsets_topic_error(wire::Code code) {
  using enum stream::Errc;
  const bool has_moved = code == not_coordinator || code == coordinator_load_in_progress ||
                         code == coordinator_not_available;
  return has_moved ? not_leader_or_follower : code;
}

}  // namespace varve::inline v0::kafka
