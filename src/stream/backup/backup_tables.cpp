#include "stream/backup/backup_tables.hpp"

#include <algorithm>
#include <utility>

#include "stream/backup/broker_directory.hpp"
#include "stream/group/packed_offsets.hpp"
#include "stream/topic/metadata_format.hpp"
#include "stream/transaction/producer_ids.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

std::optional<TopicMetadata> topic_in(const KeyValue& entry) {
  return entry.key.starts_with(topic_prefix) ? decode_topic(*entry.value) : std::nullopt;
}

// A restored partition may have a lower epoch, and a client would wait for the stored one.
void clear_leader_epoch(KeyValue& entry) {
  const auto key = GroupKey::decode(entry.key);
  if (key && key->kind == GroupKey::Kind::packed_offsets) {
    std::map<TopicPartition, StoredOffset> all;
    const auto add = [&](const TopicPartition& partition, const StoredOffset& stored) {
      all.emplace_hint(all.end(), partition, stored)->second.leader_epoch = -1;
      return true;
    };
    if (visit_packed_offsets(*entry.value, add)) entry.value = pack_offsets(all);
  }
  auto offset = key && key->is_offset() ? StoredOffset::decode(*entry.value) : std::nullopt;
  if (!offset) return;
  offset->leader_epoch = -1;
  entry.value = offset->encode();
}

}  // namespace

BackupTables make_backup_tables(Store::Changes metadata, const Store& producer_ids,
                                Store::Changes groups, Store::Changes transactions) {
  for (KeyValue& entry : producer_ids.scan(ProducerIds::key)) metadata.push_back(std::move(entry));
  for (const char* folder : {groups_table, transactions_table})
    metadata.push_back({std::string("folder/") + folder, WireWriter::versioned().take()});
  std::ranges::for_each(groups, clear_leader_epoch);
  BackupTables tables;
  tables[metadata_table] = std::move(metadata);
  tables[groups_table] = std::move(groups);
  tables[transactions_table] = std::move(transactions);
  return tables;
}

std::vector<BackupPartition> partitions_in(const Store::Changes& metadata) {
  std::vector<BackupPartition> first;
  std::vector<BackupPartition> rest;
  for (const KeyValue& entry : metadata) {
    auto topic = topic_in(entry);
    if (!topic) continue;
    const bool compacted = topic->config["cleanup.policy"].find("compact") != std::string::npos;
    for (std::int32_t i = 0; i < std::ssize(topic->partitions); ++i)
      (compacted ? first : rest).push_back({{topic->name, i}, topic->id});
  }
  first.insert(first.end(), rest.begin(), rest.end());
  return first;
}

std::size_t erase_topics(Store::Changes& metadata, const std::vector<Uuid>& ids) {
  return std::erase_if(metadata, [&](const KeyValue& entry) {
    const auto topic = topic_in(entry);
    return topic && std::ranges::find(ids, topic->id) != ids.end();
  });
}

Result<void> write_table(const Context& context, const Store::Changes& entries,
                         const std::shared_ptr<StorageBackend>& to) {
  Options options = table_log_options(context);
  options.logger = nullptr;
  VARVE_TRY_ASSIGN(Log log, Log::open(to, std::move(options)));
  for (const KeyValue& entry : entries)
    VARVE_TRY(log.append(to_records({&entry, 1}).front(), {.ack = Ack::os}));
  return log.close();
}

}  // namespace varve::inline v0::stream
