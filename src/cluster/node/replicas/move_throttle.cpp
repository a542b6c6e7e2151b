#include "cluster/node/replicas/move_throttle.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "cluster/node/base/local_state.hpp"

namespace varve::inline v0::cluster {
namespace {

// A topic's list of throttled replicas: "*", or PARTITION:NODE items between commas.
class ThrottledReplicas {
 public:
  ThrottledReplicas(const TopicRecord& topic, const stream::TopicConfig& defaults,
                    std::string_view setting) {
    const stream::TopicConfig& config = topic.config.contains(setting) ? topic.config : defaults;
    const auto found = config.find(setting);
    if (found == config.end()) return;
    std::string item;
    for (const char next : found->second + ",") {
      if (next == ',') {
        items_.insert(std::exchange(item, {}));
      } else if (next > ' ') {
        item += next;
      }
    }
  }

  bool has(std::int32_t partition, NodeId node) const {
    return items_.contains("*") || items_.contains(fmt::format("{}:{}", partition, node));
  }

 private:
  std::set<std::string> items_;
};

// A throttle outlasts its reassignment, also in a backup. It must not hold back the replicas that a
// partition has lost, or those that its writes wait for.
bool is_optional_move(const Assignment& move) {
  return move.moving && move.previous.size() >= std::max(move.previous_factor, move.write_quorum);
}

}  // namespace

std::uint64_t MoveThrottle::rate(NodeId node, std::string_view setting) const {
  constexpr std::int64_t rate_min = 1024;
  const auto value = settings_.effective(node, setting);
  return value ? static_cast<std::uint64_t>(std::max(*value, rate_min)) : 0;
}

raft::CopyLimits MoveThrottle::limits(const Metadata& metadata, NodeId self,
                                      const stream::TopicConfig& defaults) const {
  if (settings_.empty()) return {};
  raft::CopyLimits all{rate(self, stream::leader_rate_setting)};
  std::map<NodeId, std::set<NodeId>> leaders;  // the preferred ones, by receiver
  for (const TopicRecord* topic : metadata.topics()) {
    const ThrottledReplicas senders(*topic, defaults, "leader.replication.throttled.replicas");
    const ThrottledReplicas receivers(*topic, defaults, "follower.replication.throttled.replicas");
    for (std::int32_t i = 0; i < topic->partitions; ++i) {
      const Assignment* const move = metadata.assignment({topic->id, i});
      if (move == nullptr || !is_optional_move(*move)) continue;
      const bool has_sender =
          std::ranges::any_of(move->hosts(), [&](NodeId id) { return senders.has(i, id); });
      for (const NodeId id : move->replicas) {
        const NodeRecord* const node = metadata.node(id);
        const raft::CopyLimits::Copy copy{senders.has(i, self), receivers.has(i, id)};
        if (node == nullptr || contains(move->previous, id) || (!has_sender && !copy.receiving))
          continue;
        if (copy.receiving) leaders[id].insert(move->previous.front());
        raft::CopyLimits::Receiver& receiver = all.receivers[node->address];
        if (receiver.logs.empty()) receiver.rate = rate(id, stream::follower_rate_setting);
        receiver.senders = leaders[id].size();
        receiver.logs[log_name(folder_of({{topic->id, i}, topic->name}), move->generation)] = copy;
      }
    }
  }
  return all;
}

void limit_automatic_moves(raft::CopyLimits& limits, const Metadata& metadata, std::uint64_t rate) {
  if (rate == 0) return;
  std::map<NodeId, std::set<NodeId>> leaders;  // an estimate, by receiver
  metadata.for_each_group([&](const GroupId& group, const Assignment& move) {
    if (move.automatic == AutoMove::none || group.is_internal()) return;
    const auto stays = std::ranges::find_first_of(move.previous, move.replicas);
    const std::string folder = folder_of({group, metadata.name_of(group).topic});
    for (const NodeId id : move.replicas) {
      const NodeRecord* const node = metadata.node(id);
      if (node == nullptr || contains(move.previous, id)) continue;
      if (stays != move.previous.end()) leaders[id].insert(*stays);
      raft::CopyLimits::Receiver& receiver = limits.receivers[node->address];
      receiver.rate = receiver.rate == 0 ? rate : std::min(receiver.rate, rate);
      receiver.senders = std::max<std::uint64_t>({receiver.senders, leaders[id].size(), 1});
      receiver.logs[log_name(folder, move.generation)].receiving = true;
    }
  });
}

}  // namespace varve::inline v0::cluster
