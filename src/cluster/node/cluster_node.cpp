#include "cluster/node/cluster_node.hpp"

#include <functional>
#include <utility>

#include "cluster/metadata/backup_metadata.hpp"
#include "cluster/node/replicas/note_ports.hpp"
#include "cluster/node/replicas/partition_cache.hpp"
#include "stream/node/disk_keeper.hpp"
#include "stream/share/group_settings.hpp"
#include "stream/topic/topic_rules.hpp"
#include "stream/transaction/restores.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::cluster {

ClusterNode::ClusterNode(std::shared_ptr<stream::Volume> volume, stream::BrokerOptions broker,
                         Options options)
    : BrokerNode(std::move(volume), std::move(broker)),
      snapshot_spread_(options.snapshot_spread),
      coordinator_(context_, coordinator_ports()),
      agent_(context_, std::move(options), partition_ports_, coordinator_),
      catalog_(context_, agent_),
      peers_(context_, direct_, coordinator_, peer_ports()) {
  connect_partitions();
  agent_.collector().connect({[this](const auto& done) { catalog_.submit(command::Sync{}, done); },
                              std::bind_front(&Peers::find_local_start, &peers_),
                              std::bind_front(&Peers::find_epoch_end, &peers_)});
}

stream::ReplicatedCoordinator::Ports ClusterNode::coordinator_ports() {
  stream::ReplicatedCoordinator::Ports ports;
  ports.replicate = [this] { return agent_.replicas().replicate(coordinator_group); };
  ports.on_replication = [this](const Replication& state) {
    agent_.on_replication(coordinator_group, state);
  };
  ports.topic_id = [this](const TopicPartition& id) {
    const auto group = views().metadata()->find(id);
    return group ? std::optional(group->topic) : std::nullopt;
  };
  ports.retry_rules = [this](const std::string& group) {
    return stream::group_settings(catalog_, group).retry_rules();
  };
  ports.may_pack = [this] {
    return views().metadata()->level() >= stream::protocol_level_idle_groups;
  };
  ports.find_start = std::bind_front(&Peers::find_start, &peers_);
  ports.metadata_position = [this] { return views().metadata()->position(); };
  ports.sync_metadata = [this](Done<Status> done) {
    catalog_.submit(command::Sync{}, std::move(done));
  };
  ports.write_marker = std::bind_front(&Peers::write_marker, &peers_);
  ports.backup = [this](auto& sent, const auto& stores) { backups().serve(sent, stores); };
  ports.recoveries = [this] { return recoveries(coordinator_group); };
  ports.disown_store = [this](const Done<Status>& done) {
    // This node may have been started without the store.
    if (!context_.options.tier.store && catalog_.scan("tier/").empty()) return done({});
    catalog_.write_values(stream::restore_token_space,
                          {{stream::restore_token_name, stream::new_restore_token(context_)}},
                          done);
  };
  ports.was_restored = [this] { return !catalog_.scan(stream::restore_prefix).empty(); };
  ports.restored_ends = [this] {
    const MetadataPtr metadata = views().metadata();
    std::vector<stream::RewindOffsets> all;
    metadata->for_each_group([&](const GroupId& group, const Assignment& assignment) {
      if (group.is_internal() || assignment.restored_end < 0) return;
      all.push_back({metadata->name_of(group), group.topic, assignment.restored_end,
                     stream::RewindOffsets::Loss::none, assignment.generation});
    });
    return all;
  };
  ports.marks.partitions = [this] {
    const MetadataPtr metadata = views().metadata();
    std::vector<TopicPartition> all;
    for (const TopicRecord* topic : metadata->topics())
      for (std::int32_t i = 0; i < topic->partitions; ++i) all.push_back({topic->name, i});
    return all;
  };
  ports.marks.identify = [this](const TopicPartition& id) -> std::optional<stream::EndMark> {
    const auto group = views().metadata()->find(id);
    if (!group) return std::nullopt;
    return stream::EndMark{group->topic, group->partition, recoveries(*group)};
  };
  ports.marks.snapshot_spread = snapshot_spread_;
  ports.marks.find_end = std::bind_front(&Peers::find_end, &peers_);
  return ports;
}

Peers::Ports ClusterNode::peer_ports() {
  Peers::Ports ports;
  ports.call = [this](std::string address, stream::Buffer request, Millis timeout,
                      Transport::Callback<stream::Buffer> done) {
    agent_.relay().call(std::move(address), std::move(request), timeout, std::move(done));
  };
  ports.write_marker = [this](const stream::MarkerRequest& marker, Done<Status> done) {
    const auto partition = find_partition(marker.to);
    if (!partition) return done({stream::Errc::not_leader_or_follower, missing(marker.to).message});
    partition->write_marker(marker, std::move(done));
  };
  ports.lead = [this](const TopicPartition& id, std::int64_t producer) -> Peers::Lead {
    const auto partition = find_partition(id);
    if (!partition) return {missing(id)};
    const stream::PartitionView view = partition->view();
    return {view.status, view.leader_epoch, partition->coordinator_epoch(producer)};
  };
  return ports;
}

void ClusterNode::connect_partitions() {
  stream::PartitionPorts& ports = partition_ports_;
  ports.replicate = [this](const TopicPartition& id, const Uuid& topic) {
    return agent_.replicas().replicate({topic, id.partition});
  };
  ports.share_cache = [](Replicator& log, std::shared_ptr<stream::WriteCache> cache,
                         PartitionCache::OnCaughtUp on_caught_up) {
    raft::NodeControl::set_cache_owner(
        log, std::make_shared<PartitionCache>(std::move(cache), std::move(on_caught_up)));
  };
  connect_notes(ports);
  ports.set_aside = [this](const TopicPartition& id, const Uuid& topic, Offset end) {
    return agent_.replicas().set_aside({topic, id.partition}, end);
  };
  ports.confirm_transaction = std::bind_front(&Peers::check_transaction, &peers_);
  ports.snapshot_spread = snapshot_spread_;
  ports.join_transaction = std::bind_front(&Peers::join_transaction, &peers_);
  ports.fence_transaction = std::bind_front(&Peers::fence_transaction, &peers_);
  ports.confirm_marker_owed = std::bind_front(&Peers::owes_marker, &peers_);
  ports.rewind_offsets = [this](stream::RewindOffsets request, Done<Status> done) {
    request.recoveries = recoveries({request.topic_id, request.partition.partition});
    peers_.rewind_offsets(request, std::move(done));
  };
  ports.store_start_offset = [this](const TopicPartition& id, const Uuid& topic,
                                    std::int64_t offset, Done<Status> done) {
    catalog_.submit(command::SetStartOffset{{topic, id.partition}, offset}, std::move(done));
  };
  ports.fetch_producers = [this](const std::string& member, const TopicPartition& id,
                                 const Uuid& topic, Done<Result<std::string>> done) {
    agent_.fetch_producers(member, {topic, id.partition}, std::move(done));
  };
  ports.on_replica_change = [this](const TopicPartition& id, const Uuid& topic,
                                   const stream::ReplicaStatus& status) {
    agent_.on_replication({topic, id.partition}, status.replication);
  };
}

Result<void> ClusterNode::open_tiering() {
  stream::ClusterTierPorts ports;
  ports.scan = [this](std::string_view prefix) { return catalog_.scan(prefix); };
  ports.write = [this](std::vector<KeyValue> changes, Done<Status> done) {
    const auto table = agent_.table();
    const auto leadership = table ? table->leadership() : std::nullopt;
    if (leadership) return table->write(*leadership, std::move(changes), std::move(done));
    constexpr std::string_view values = "value/tier/";
    for (KeyValue& change : changes) {
      if (!change.key.starts_with(values))
        return done({stream::Errc::not_controller, "this node is not the controller"});
      change.key.erase(0, values.size());
    }
    catalog_.write_values("tier", std::move(changes), std::move(done));
  };
  ports.is_controller = [this] {
    const auto table = agent_.table();
    return table && table->leadership() && views().cluster()->ready;
  };
  ports.sync = [this](Done<Status> done) { catalog_.submit(command::Sync{}, std::move(done)); };
  ports.mark_tiered = [this](std::string topic, Done<Status> done) {
    const stream::ConfigChange change{"remote.storage.enable", stream::ConfigOp::set, "true"};
    catalog_.submit(command::AlterConfig{std::move(topic), {change}}, std::move(done));
  };
  ports.cluster = [this] { return views().cluster(); };
  ports.is_member = context_.volume->open(metadata_folder, false).has_value();
  VARVE_TRY_ASSIGN(partition_ports_.tiering,
                   stream::open_cluster_tiering(context_, std::move(ports)));
  return {};
}

Result<void> ClusterNode::open() {
  context_.capacity.open(true);
  VARVE_TRY(agent_.open());
  VARVE_TRY(open_tiering());
  VARVE_TRY(context_.executor.start(context_.options.threads));
  const auto metadata = [this] {
    return backup_metadata(*views().metadata(), catalog_.scan(""), catalog_.cluster_id());
  };
  backups().start({metadata, [this](const auto& done) { catalog_.submit(command::Sync{}, done); }});
  const auto evictable = [this] {
    auto partitions = agent_.replicas().partitions();
    if (!views().cluster()->ready) partitions.clear();  // a topic may be compacted by now
    return partitions;
  };
  VARVE_TRY(stream::start_disk_keeper(
      context_, {evictable, [this] { return holds(); }, partition_ports_.review_holds}));
  schedule_maintenance();
  return agent_.start([this](const std::string& from, stream::Buffer request, raft::Reply reply) {
    if (!from.empty() && !request.empty() && request.front() == Peers::tag)
      return peers_.receive(std::move(request), std::move(reply));
    agent_.receive(from, std::move(request), std::move(reply));
  });
}

Result<void> ClusterNode::close() {
  const std::lock_guard lock(closing_);
  if (context_.closed) return closed_;
  agent_.hand_over();
  context_.closed = true;
  peers_.close();
  if (partition_ports_.tiering) partition_ports_.tiering->stop();
  closed_ = agent_.close_replicas();
  context_.executor.stop();
  if (auto closed = agent_.close(); closed_) closed_ = std::move(closed);
  context_.journal.close();
  return closed_;
}

void ClusterNode::coordinate(stream::CoordinatorRequest sent) {
  if (const auto* commit = sent.get_if<stream::Sent<stream::CommitOffsets>>()) {
    peers_.supersede(commit->request.subject());
  } else if (auto* init = sent.get_if<stream::Sent<stream::InitProducer>>()) {
    if (!init->request.transactional_id) return peers_.new_producer_id(std::move(init->done));
    peers_.supersede(init->request.subject());
  }
  coordinator_.dispatch(std::move(sent));
}

void ClusterNode::count(stream::BrokerCounters& counters) const {
  const MetadataPtr metadata = views().metadata();
  counters.topics = metadata->topics().size();
  counters.partitions = metadata->partition_count();
  coordinator_.count(counters);
}

stream::Holds ClusterNode::holds() {
  stream::Holds all = holds_in(agent_.replicas().partitions());
  agent_.collector().list_holds(all);
  return all;
}

std::uint32_t ClusterNode::recoveries(const GroupId& group) const {
  const MetadataPtr metadata = views().metadata();
  const Assignment* const assignment = metadata->assignment(group);
  return assignment != nullptr ? assignment->generation : 0;
}

std::shared_ptr<stream::Partition> ClusterNode::find_partition(const TopicPartition& id) const {
  const auto group = views().metadata()->find(id);
  return group ? agent_.replicas().find(*group) : nullptr;
}

Status ClusterNode::missing(const TopicPartition& id) const {
  if (context_.closed) return stream::closed_status();
  if (views().cluster()->ready && !views().metadata()->find(id))
    return stream::unknown_partition(id);
  return {stream::Errc::not_leader_or_follower, "this node does not have the partition open"};
}

void ClusterNode::expire() {
  for (const auto& partition : agent_.replicas().partitions()) partition->expire_producers();
}

void ClusterNode::close_idle_files() {
  for (const auto& partition : agent_.replicas().partitions()) partition->close_idle_files();
}

}  // namespace varve::inline v0::cluster
