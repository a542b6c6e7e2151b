#include "cluster/planning/placement.hpp"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

namespace varve::inline v0::cluster {
namespace {

constexpr std::uint64_t copyset_rounds = 4;

// The same on every platform, unlike std::shuffle.
std::uint64_t shuffle_key(std::uint64_t round, NodeId node) {
  std::uint64_t bits = (round << 32 | static_cast<std::uint32_t>(node)) * 0x9E3779B97F4A7C15;
  bits = (bits ^ bits >> 31) * 0xD6E8FEB86659FD93;
  return bits ^ bits >> 32;
}

bool is_among(const NodeIds& nodes, NodeId node) {
  return std::find(nodes.begin(), nodes.end(), node) != nodes.end();
}

}  // namespace

Placement::Placement(const std::vector<Candidate>& nodes) {
  for (const Candidate& node : nodes) nodes_[node.id] = node;
}

bool Placement::is_usable(NodeId node) const {
  const auto found = nodes_.find(node);
  return found != nodes_.end() && found->second.usable;
}

std::size_t Placement::rack_conflicts(NodeId node, const NodeIds& others) const {
  const auto own = nodes_.find(node);
  if (own == nodes_.end() || own->second.rack.empty()) return 0;
  return static_cast<std::size_t>(std::count_if(others.begin(), others.end(), [&](NodeId other) {
    const auto found = nodes_.find(other);
    return other != node && found != nodes_.end() && found->second.rack == own->second.rack;
  }));
}

// A permutation of the usable nodes in which neighbours are in different racks where possible.
std::vector<Candidate> Placement::interleave_racks(std::uint64_t round) const {
  std::vector<Candidate> order;
  for (const auto& [id, node] : nodes_)
    if (node.usable) order.push_back(node);
  std::sort(order.begin(), order.end(), [round](const Candidate& a, const Candidate& b) {
    return shuffle_key(round, a.id) < shuffle_key(round, b.id);
  });
  std::map<std::string, std::size_t> seen;
  std::map<std::string, std::size_t> turn;  // shuffled too, or all rounds would cut the same sets
  std::map<NodeId, std::pair<std::size_t, std::size_t>> rank;
  for (const Candidate& node : order)
    rank[node.id] = {node.rack.empty() ? 0 : seen[node.rack]++,
                     turn.try_emplace(node.rack, turn.size()).first->second};
  std::stable_sort(order.begin(), order.end(),
                   [&](const Candidate& a, const Candidate& b) { return rank[a.id] < rank[b.id]; });
  return order;
}

// Cuts each permutation into sets. A set skips nodes whose rack it already has, if there are others.
const std::vector<NodeIds>& Placement::copysets(std::size_t factor) {
  const auto [entry, is_new] = copysets_.try_emplace(factor);
  if (!is_new) return entry->second;
  std::set<NodeIds> sets;
  for (std::uint64_t round = 0; round < copyset_rounds; ++round) {
    const std::vector<Candidate> order = interleave_racks(round);
    if (order.size() < factor) break;
    std::set<NodeId> covered;
    for (std::size_t first = 0; first < order.size(); ++first) {
      if (covered.contains(order[first].id)) continue;
      NodeIds set{order[first].id};
      while (set.size() < factor) {
        std::optional<std::tuple<std::size_t, bool, std::size_t, NodeId>> best;
        for (std::size_t step = 1; step < order.size(); ++step) {
          const NodeId id = order[(first + step) % order.size()].id;
          const std::tuple cost{rack_conflicts(id, set), covered.contains(id), step, id};
          if (!is_among(set, id) && (!best || cost < *best)) best = cost;
        }
        set.push_back(std::get<3>(*best));
      }
      covered.insert(set.begin(), set.end());
      std::sort(set.begin(), set.end());
      sets.insert(std::move(set));
    }
  }
  entry->second.assign(sets.begin(), sets.end());
  return entry->second;
}

NodeIds Placement::place(std::size_t factor) {
  NodeIds chosen;
  std::uint64_t least = 0;
  for (const NodeIds& set : copysets(factor)) {
    if (std::ranges::any_of(set, [this](NodeId id) { return nodes_[id].is_full(); })) continue;
    std::uint64_t load = 0;
    for (const NodeId id : set) load += nodes_[id].replicas;
    if (!chosen.empty() && load >= least) continue;
    chosen = set;
    least = load;
  }
  for (const NodeId id : chosen) ++nodes_[id].replicas;
  while (chosen.size() < factor) chosen.push_back(*extend(chosen));  // too few are usable
  // The first replicas are the voters, so they should differ in their racks too.
  NodeIds ordered;
  while (!chosen.empty()) {
    const auto cost = [&](NodeId id) {
      return std::tuple(!nodes_[id].usable, rack_conflicts(id, ordered), nodes_[id].leaders);
    };
    const auto next = std::min_element(chosen.begin(), chosen.end(),
                                       [&](NodeId a, NodeId b) { return cost(a) < cost(b); });
    ordered.push_back(*next);
    chosen.erase(next);
  }
  ++nodes_[ordered.front()].leaders;
  return ordered;
}

std::optional<NodeId> Placement::extend(const NodeIds& present) {
  std::optional<std::tuple<int, std::size_t, std::uint32_t, NodeId>> best;
  for (const auto& [id, node] : nodes_) {
    const int obstacle = !node.usable ? 2 : node.is_full() ? 1 : 0;
    const std::tuple cost{obstacle, rack_conflicts(id, present), node.replicas, id};
    if (!is_among(present, id) && (!best || cost < *best)) best = cost;
  }
  if (!best) return std::nullopt;
  ++nodes_[std::get<3>(*best)].replicas;
  return std::get<3>(*best);
}

void Placement::shrink(NodeIds& present) {
  const auto merit = [&](NodeId id) {
    return std::tuple(!is_usable(id), rack_conflicts(id, present), id != present.front(),
                      nodes_.contains(id) ? nodes_[id].replicas : 0);
  };
  const auto dropped = std::max_element(present.begin(), present.end(),
                                        [&](NodeId a, NodeId b) { return merit(a) < merit(b); });
  if (nodes_.contains(*dropped)) --nodes_[*dropped].replicas;
  present.erase(dropped);
}

// Every move lowers the rack conflicts, or keeps them and lowers the variance of the load.
bool Placement::move_replica(NodeIds& partition) {
  std::tuple<std::int64_t, std::int64_t> best_gain{0, 1};
  std::optional<std::pair<std::size_t, NodeId>> best;
  for (std::size_t i = 0; i < partition.size(); ++i) {
    const NodeId from = partition[i];
    if (!is_usable(from)) continue;
    NodeIds others = partition;
    std::erase(others, from);
    const auto conflicts = static_cast<std::int64_t>(rack_conflicts(from, others));
    for (const auto& [to, node] : nodes_) {
      if (!node.usable || node.is_full() || is_among(partition, to)) continue;
      const std::tuple gain{conflicts - static_cast<std::int64_t>(rack_conflicts(to, others)),
                            std::int64_t{nodes_[from].replicas} - std::int64_t{node.replicas}};
      if (gain <= best_gain) continue;
      best_gain = gain;
      best = {i, to};
    }
  }
  if (!best) return false;
  Candidate& from = nodes_[partition[best->first]];
  Candidate& to = nodes_[best->second];
  --from.replicas;
  --from.replicas_max;  // it keeps the copy until the move has ended
  ++to.replicas;
  if (best->first == 0) {
    --from.leaders;
    ++to.leaders;
  }
  partition[best->first] = to.id;
  return true;
}

bool Placement::move_leader(NodeIds& partition) {
  if (partition.empty() || !is_usable(partition.front())) return false;
  auto best = partition.begin();
  for (auto at = partition.begin(); at != partition.end(); ++at)
    if (is_usable(*at) && nodes_[*at].leaders < nodes_[*best].leaders) best = at;
  if (nodes_[partition.front()].leaders < nodes_[*best].leaders + 2) return false;
  --nodes_[partition.front()].leaders;
  ++nodes_[*best].leaders;
  std::iter_swap(partition.begin(), best);
  return true;
}

void Placement::rebalance(std::vector<NodeIds>& partitions, std::size_t steps_max) {
  // Steps through the partitions by a stride, so that the moves are spread over all topics.
  constexpr std::size_t stride = 7;
  const auto repeat = [&](const auto& improve) {
    for (bool changed = true; std::exchange(changed, false);) {
      for (std::size_t first = 0; first < stride; ++first)
        for (std::size_t i = first; i < partitions.size() && steps_max > 0; i += stride) {
          if (!improve(partitions[i])) continue;
          changed = true;
          --steps_max;
        }
    }
  };
  repeat([this](NodeIds& partition) { return move_replica(partition); });
  repeat([this](NodeIds& partition) { return move_leader(partition); });
}

}  // namespace varve::inline v0::cluster
