#include "cluster_sim/world.hpp"

namespace varve::cluster_sim {

fs::path World::folder_of(const fs::path& directory, PartitionId partition) const {
  const std::string name = ledger.partitions()[partition].name();
  for (const auto& entry : fs::directory_iterator(directory))
    if (entry.path().stem() == name) return entry.path();
  return {};
}

void World::lose_cache(Node& one) {
  if (!features.write_caching) return;
  one.note_syncing();
  for (PartitionId id = 0; id < ledger.partitions().size(); ++id)
    if (!folder_of(one.disk.root(), id).empty() &&
        ledger.lose_cache(id, one.host.id, one.synced_until))
      ++era;
  // With a replica that must be rebuilt, too few intact ones may remain.
  if (!repairs.has_lost_disk) return;
  ++era;
  if (one.membership) repairs.needs_recovery = true;
}

// Three or more replicas rebuild the failed one by themselves, and lose nothing.
void World::see_failed_log(const Node& one, std::string_view folder) {
  if (repairs.lost_node != one.host.id) return;
  for (PartitionId id = 0; id < ledger.partitions().size(); ++id) {
    const Ledger::Partition& partition = ledger.partitions()[id];
    if (partition.topic.flush_ms == 0 || partition.topic.replicas >= 3 ||
        !folder.starts_with(partition.name() + "."))
      continue;
    if (ledger.lose_cache(id, one.host.id, one.synced_until)) ++era;
    if (one.membership) repairs.needs_recovery = true;
  }
}

stream::TopicOptions options_of(const Topic& topic) {
  stream::TopicOptions options{.partitions = static_cast<std::uint32_t>(topic.partitions),
                               .write_quorum = static_cast<std::uint32_t>(topic.write_quorum)};
  options.config = {{"segment.bytes", std::to_string(topic.segment_bytes)},
                    {"retention.bytes", std::to_string(topic.retention_bytes)},
                    {"retention.ms", std::to_string(topic.retention_ms)}};
  // No run lasts a day, so only a wrong clock gets there.
  if (topic.retention_ms < 0 && !topic.is_compacted) options.config["retention.ms"] = "86400000";
  if (topic.is_compacted) {
    options.compaction = Compaction{.min_dirty_ratio = 0.1};
    options.config["delete.retention.ms"] = std::to_string(topic.tombstone_ms);
  }
  options.config.insert(topic.other_config.begin(), topic.other_config.end());
  if (topic.has_append_times) options.config["message.timestamp.type"] = "LogAppendTime";
  if (topic.flush_ms > 0) {
    options.config["write.caching"] = topic.caches_writes ? "true" : "false";
    options.config["flush.ms"] = std::to_string(topic.flush_ms);
  }
  if (topic.is_tiered) {
    options.config["remote.storage.enable"] = "true";
    options.config["local.retention.bytes"] = std::to_string(topic.local_bytes);
  }
  return options;
}

}  // namespace varve::cluster_sim
