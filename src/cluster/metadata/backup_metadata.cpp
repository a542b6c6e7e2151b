#include "cluster/metadata/backup_metadata.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

#include "common/base64.hpp"
#include "stream/backup/backup_messages.hpp"
#include "stream/partition/partition.hpp"
#include "stream/topic/metadata_format.hpp"

namespace varve::inline v0::cluster {
namespace {

// The inverse of stream::to_text().
Uuid cluster_id_from(std::string_view text) {
  const std::string decoded = common::from_lenient_base64(text).value_or("");
  Uuid id{};
  std::memcpy(id.data(), decoded.data(), std::min(decoded.size(), id.size()));
  return id;
}

void add_backup_topic(const Metadata& metadata, const TopicRecord& record,
                      std::vector<KeyValue>& entries) {
  stream::TopicMetadata topic{record.name, record.id, {}, record.config};
  topic.partitions.resize(static_cast<std::size_t>(record.partitions));
  SavedReplication saved;
  for (std::int32_t i = 0; i < record.partitions; ++i) {
    const Assignment& assignment = *metadata.assignment({record.id, i});
    saved.factors.push_back(assignment.factor);
    if (!stream::is_tiered(topic.config)) continue;
    entries.push_back({"tier/start/" + stream::Partition::folder_name({topic.name, i}, topic.id),
                       stream::WireWriter::versioned().i64(assignment.start_offset).take()});
  }
  entries.push_back({stream::topic_key(topic), stream::encode_topic(topic)});
  entries.push_back({SavedReplication::key(topic.id), stream::encode_backup(std::move(saved))});
  if (metadata.is_growing(topic.id)) entries.push_back(growing_entry(topic.id));
}

}  // namespace

Result<std::vector<KeyValue>> backup_metadata(const Metadata& metadata, std::vector<KeyValue> table,
                                              std::string_view cluster_id) {
  if (table.empty() || !metadata.cluster() || cluster_id.empty())
    return Error(stream::Errc::coordinator_load_in_progress, "the node is loading the metadata");
  std::erase_if(table, [](const KeyValue& entry) {
    return !entry.key.starts_with(stream::value_prefix) && !entry.key.starts_with("tier/");
  });
  table.push_back(
      {"cluster", stream::WireWriter::versioned().uuid(cluster_id_from(cluster_id)).take()});
  table.push_back({std::string(stream::saved_level_key), put(LevelRecord{metadata.level()}).value});
  for (const TopicRecord* topic : metadata.topics()) add_backup_topic(metadata, *topic, table);
  return table;
}

}  // namespace varve::inline v0::cluster
