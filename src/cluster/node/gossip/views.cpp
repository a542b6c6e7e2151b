#include "cluster/node/gossip/views.hpp"

#include <utility>

namespace varve::inline v0::cluster {

void Views::touch(const Uuid& topic) {
  touched_.insert(topic);
  schedule_flush();
}

void Views::touch_partition(const GroupId& group) {
  touched_partitions_[group.topic].insert(group.partition);
  schedule_flush();
}

void Views::schedule_flush() {
  if (std::exchange(flush_posted_, true)) return;
  // A topic is copied as a whole. The pause keeps a stream of reports about a large one from taking
  // more than a tenth of the strand's time.
  const auto flush_and_rest = [this] {
    const Clock::time_point begun = Clock::now();
    flush_posted_ = false;
    flush();
    rested_at_ = begun + std::min<Clock::duration>(10 * (Clock::now() - begun), core_.tick());
  };
  const auto pause = std::chrono::duration_cast<Millis>(rested_at_ - Clock::now());
  pause > Millis(0) ? core_.post_after(pause, flush_and_rest) : core_.post(flush_and_rest);
}

void Views::touch_all() {
  touch({});
  for (const auto& [id, topic] : by_id_) touched_.insert(id);
}

stream::ClusterViewPtr Views::make_view() const {
  const auto leader = [this](const GroupId& group) {
    const Gossip::Hint* const hint = gossip_.leader(group);
    return hint != nullptr ? hint->node : -1;
  };
  stream::ClusterView view{core_.ready, core_.self(), leader(metadata_group),
                           leader(coordinator_group)};
  for (const auto& [id, node] : core_.metadata->nodes()) {
    view.nodes.push_back({id, node.address, node.rack, gossip_.endpoints(id), node.state,
                          gossip_.is_alive(id), gossip_.kept_copies(id).size(),
                          gossip_.condition(id), gossip_.release(id), gossip_.boot(id)});
  }
  view.elections = core_.elections;
  view.protocol_level = core_.metadata->level();
  for (const GroupId& group : {coordinator_group, metadata_group})
    if (core_.metadata->assignment(group) != nullptr)
      view.own_logs.push_back({core_.metadata->name_of(group).topic, {}, {make_partition(group)}});
  return std::make_shared<const stream::ClusterView>(std::move(view));
}

stream::TopicPtr Views::make_topic(const TopicRecord& record) const {
  stream::TopicMetadata topic{record.name, record.id, {}, record.config};
  topic.partitions.reserve(static_cast<std::size_t>(record.partitions));
  for (GroupId group{record.id, 0}; group.partition < record.partitions; ++group.partition)
    topic.partitions.push_back(make_partition(group));
  return std::make_shared<const stream::TopicMetadata>(std::move(topic));
}

stream::PartitionMetadata Views::make_partition(const GroupId& group) const {
  const Assignment& assignment = *core_.metadata->assignment(group);
  const Gossip::Hint* const hint = gossip_.hint(group);
  stream::PartitionMetadata partition{
      gossip_.leader(group) != nullptr ? hint->node : -1,
      hint != nullptr ? static_cast<std::int32_t>(hint->report.epoch) : 0, assignment.hosts(),
      in_sync_nodes(gossip_, group, assignment), assignment.factor};
  const std::uint32_t wanted = assignment.moving
                                   ? std::min(assignment.factor, assignment.previous_factor)
                                   : assignment.factor;
  partition.under_replicated = partition.in_sync.size() < wanted;
  partition.write_quorum = core_.write_quorum(group);
  partition.lacks_quorum = lacks_quorum(core_, gossip_, group, partition.in_sync);
  return partition;
}

void Views::flush() {
  if (touched_.empty() && touched_partitions_.empty() && metadata_ == core_.metadata) return;
  std::map<Uuid, stream::TopicPtr> changed;
  for (const Uuid& id : std::exchange(touched_, {})) {
    const TopicRecord* const record = core_.metadata->topic(id);
    changed[id] = record != nullptr ? make_topic(*record) : nullptr;
  }
  for (const auto& [id, partitions] : std::exchange(touched_partitions_, {})) {
    const auto old = by_id_.find(id);
    if (old == by_id_.end() || changed.contains(id)) continue;
    auto topic = std::make_shared<stream::TopicMetadata>(*old->second);
    // A report can arrive before its partition.
    for (const std::int32_t partition : partitions)
      if (const auto index = static_cast<std::size_t>(partition); index < topic->partitions.size())
        topic->partitions[index] = make_partition({id, partition});
    changed[id] = std::move(topic);
  }
  stream::ClusterViewPtr view = make_view();
  log_changes(*view_, *view);

  const std::lock_guard lock(mutex_);
  for (const auto& [id, topic] : changed) {
    const auto old = by_id_.extract(id);
    if (old) by_name_.erase(old.mapped()->name);
    if (old && !topic) lags_.erase(id);
  }
  for (const auto& [id, topic] : changed)
    if (topic) by_name_[topic->name] = by_id_[id] = topic;
  metadata_ = core_.metadata;
  view_ = std::move(view);
  status_.ready = core_.ready;
  status_.id = core_.self();
  status_.address = core_.address();
  if (core_.identity.is_member()) status_.cluster_id = stream::to_text(core_.identity.cluster);
  if (core_.ready) status_.waiting_for.clear();
  status_changed_.notify_all();
}

void Views::log_changes(const stream::ClusterView& old, const stream::ClusterView& now) const {
  if (!now.ready) return;
  for (const stream::NodeInfo& node : now.nodes) {
    const stream::NodeInfo* const before = old.ready ? old.find(node.id) : nullptr;
    if (node.id == now.self || node.alive == (before != nullptr && before->alive)) continue;
    core_.broker.log(node.alive ? LogLevel::info : LogLevel::warn,
                     node.alive ? "node_up" : "node_down",
                     {{"node", std::int64_t{node.id}}, {"address", node.address}});
  }
  if (now.controller >= 0 && now.controller != old.controller)
    core_.broker.log(LogLevel::info, "controller_changed",
                     {{"node", std::int64_t{now.controller}}});
}

void Views::set_lags(const GroupReport& report) {
  if (report.group.is_internal()) return;
  const std::lock_guard lock(mutex_);
  if (report.leads) {
    lags_[report.group.topic][report.group.partition] = report.lags;
  } else if (const auto found = lags_.find(report.group.topic); found != lags_.end()) {
    found->second.erase(report.group.partition);
    if (found->second.empty()) lags_.erase(found);
  }
}

void Views::set_waiting(std::string reason) {
  const std::lock_guard lock(mutex_);
  status_.waiting_for = std::move(reason);
}

void Views::set_failure(const Error& error) {
  const std::lock_guard lock(mutex_);
  if (!status_.failure) status_.failure = error;
  status_.ready = false;
  status_.waiting_for.clear();
  status_changed_.notify_all();
}

MetadataPtr Views::metadata() const {
  const std::lock_guard lock(mutex_);
  return metadata_;
}

stream::ClusterViewPtr Views::cluster() const {
  const std::lock_guard lock(mutex_);
  return view_;
}

std::vector<stream::TopicPtr> Views::topics() const {
  std::vector<stream::TopicPtr> all;
  const std::lock_guard lock(mutex_);
  all.reserve(by_name_.size());
  for (const auto& [name, topic] : by_name_) all.push_back(topic);
  return all;
}

stream::TopicPtr Views::topic(std::string_view name) const {
  const std::lock_guard lock(mutex_);
  const auto found = by_name_.find(name);
  return found == by_name_.end() ? nullptr : found->second;
}

stream::TopicPtr Views::topic(const Uuid& id) const {
  const std::lock_guard lock(mutex_);
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : found->second;
}

std::vector<stream::ReplicaLag> Views::lags(const stream::TopicMetadata& topic) const {
  std::vector<stream::ReplicaLag> all;
  const std::lock_guard lock(mutex_);
  const auto known = lags_.find(topic.id);
  for (std::int32_t i = 0; i < std::ssize(topic.partitions); ++i) {
    const stream::PartitionMetadata& partition = topic.partitions[static_cast<std::size_t>(i)];
    for (const NodeId node : partition.replicas) {
      stream::ReplicaLag& lag = all.emplace_back(stream::ReplicaLag{i, node});
      if (partition.leader < 0 || known == lags_.end() || !known->second.contains(i)) continue;
      for (const ReplicaLag& one : known->second.at(i))
        if (one.node == node) lag.records = one.records;
    }
  }
  return all;
}

NodeStatus Views::status() const {
  const std::lock_guard lock(mutex_);
  return status_;
}

NodeStatus Views::await_status(Millis timeout) const {
  std::unique_lock lock(mutex_);
  status_changed_.wait_for(lock, std::min<Millis>(timeout, std::chrono::hours(24 * 365)),
                           [this] { return status_.ready || status_.failure; });
  return status_;
}

}  // namespace varve::inline v0::cluster
