#include "stream/partition/replica_selector.hpp"

#include <algorithm>
#include <vector>

namespace varve::inline v0::stream {
namespace {

constexpr std::chrono::seconds stay_at_leader{30};
constexpr std::chrono::seconds stay_at_follower{1};
constexpr std::chrono::seconds selection_review_interval{2};

}  // namespace

std::int32_t ReplicaSelector::follower_for(const FetchPartition& wanted,
                                           const PartitionView& view) {
  if (!context_.options.fetch_from_followers || wanted.offset < view.local_start ||
      wanted.offset > view.high_watermark)
    return -1;
  const ClusterViewPtr cluster = catalog_.cluster();
  const auto partition = find(wanted.from);
  if (!partition || is_near(*cluster, cluster->self)) return -1;
  std::vector<std::int32_t> near = partition->in_sync;
  std::erase_if(near, [&](std::int32_t node) { return !is_near(*cluster, node); });
  History* const history = near.empty() ? nullptr : history_of(wanted.from);
  if (history == nullptr) return -1;
  if (std::exchange(history->left_at, std::nullopt) == wanted.offset)
    history->stays_until = Clock::now() + stay_at_leader;
  if (Clock::now() < history->stays_until) return -1;
  history->left_at = wanted.offset;
  ++context_.counters.fetch_redirects;
  return near[static_cast<std::size_t>(wanted.from.partition) % near.size()];
}

bool ReplicaSelector::may_follow(const TopicPartition& id) {
  const ClusterViewPtr cluster = catalog_.cluster();
  const auto partition = find(id);
  if (!partition || partition->leader < 0 || !is_near(*cluster, cluster->self)) return false;
  if (History* const history = history_of(id)) history->leader = partition->leader;
  return std::ranges::count(partition->in_sync, cluster->self) != 0;
}

// After an error, older librdkafka versions stay with a follower for minutes. A client that does
// not take the hint gets the error, and reloads its metadata.
std::int32_t ReplicaSelector::leader_for(const TopicPartition& id) {
  const ClusterViewPtr cluster = catalog_.cluster();
  const auto partition = find(id);
  History* const history = partition && is_near(*cluster, cluster->self) ? history_of(id) : nullptr;
  if (history == nullptr || Clock::now() < history->stays_until) return -1;
  if (partition->leader >= 0) history->leader = partition->leader;
  history->stays_until = Clock::now() + stay_at_follower;
  return history->leader == cluster->self ? -1 : history->leader;
}

bool ReplicaSelector::is_review_due() {
  if (Clock::now() < review_at_) return false;
  ClusterViewPtr cluster = catalog_.cluster();
  if (cluster == reviewed_) return false;
  reviewed_ = std::move(cluster);
  review_at_ = Clock::now() + selection_review_interval;
  return true;
}

std::shared_ptr<const PartitionMetadata> ReplicaSelector::find(const TopicPartition& id) const {
  const TopicPtr topic = catalog_.topic(id.topic);
  if (!topic || id.partition < 0 || id.partition >= std::ssize(topic->partitions)) return nullptr;
  return {topic, &topic->partitions[static_cast<std::size_t>(id.partition)]};
}

bool ReplicaSelector::is_near(const ClusterView& cluster, std::int32_t node) const {
  const NodeInfo* const info = cluster.find(node);
  return info != nullptr && info->rack == rack_;
}

ReplicaSelector::History* ReplicaSelector::history_of(const TopicPartition& id) {
  if (const auto found = histories_.find(id); found != histories_.end()) return &found->second;
  return lease_.resize(histories_.size() + 1) ? &histories_[id] : nullptr;
}

}  // namespace varve::inline v0::stream
