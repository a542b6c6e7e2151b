// Import of a single-node broker. Everything is first copied into a staging folder, which leaves the
// broker usable after a failure. Moving the staged `_node` into place commits the import, and the
// steps after that can be repeated.
#include "varve/raft/import.hpp"

#include <algorithm>
#include <utility>

#include "cluster/admin/stopped_directory.hpp"
#include "cluster/metadata/backup_metadata.hpp"
#include "cluster/metadata/record_format.hpp"
#include "cluster/node/repair/replica_files.hpp"
#include "cluster/node/start/startup.hpp"
#include "cluster/planning/planner.hpp"
#include "stream/backup/backup_messages.hpp"
#include "stream/backup/broker_directory.hpp"
#include "stream/base/missing_folder.hpp"
#include "stream/coordinator/replicated_coordinator.hpp"
#include "stream/format/wire.hpp"
#include "stream/topic/metadata_format.hpp"
#include "varve/cluster/broker.hpp"
#include "varve/cluster/restore.hpp"
#include "varve/file_storage.hpp"

namespace varve::inline v0::cluster {
namespace {

namespace fs = std::filesystem;

constexpr const char* staging_folder = "_import";
constexpr const char* plain_folder = "_plain";  // a table before its conversion

Result<void> move_folder(const fs::path& from, const fs::path& to) {
  std::error_code error;
  fs::rename(from, to, error);
  if (error) return Error(error, "renaming " + from.string());
  VARVE_TRY_ASSIGN(const auto parent, open_file_storage(to.parent_path(), false));
  return parent->sync_names();
}

enum class ImportedReplicas : std::uint8_t { one, as_saved };

// The level of the cluster that was backed up. Without one, the data may need the latest.
LevelRecord restored_level(const stream::Table& metadata) {
  LevelRecord saved;
  if (!decode_record(metadata.get(stream::saved_level_key).value_or(""), saved))
    return {stream::protocol_level_latest};
  return {std::clamp(saved.level, stream::protocol_level_floor, stream::protocol_level_latest)};
}

class Staging {
 public:
  Staging(fs::path directory, stream::Context& source, stream::Context& staged, Identity identity,
          ImportedReplicas wanted)
      : directory_(std::move(directory)),
        source_(source),
        staged_(staged),
        identity_(std::move(identity)),
        wanted_(wanted) {}

  Result<void> run(stream::Table& metadata, const std::string& rack) {
    const std::string stored = metadata.get("cluster").value_or("");
    stream::WireReader in = stream::WireReader::versioned(stored);
    identity_.cluster = in.uuid();  // Kafka clients notice a change of it
    if (!in.done()) return metadata.undecodable();

    Observations seen;
    seen.is_usable = [](NodeId) { return true; };
    seen.random = [this] { return source_.options.environment->random(); };
    const Metadata empty;
    changes_ = Planner(empty, source_.options, seen)
                   .found({{identity_.node, identity_.address, identity_.directory, rack}})
                   .changes;
    for (const std::string_view prefix : {stream::value_prefix, std::string_view("tier/")})
      for (KeyValue& entry : metadata.scan(prefix)) changes_.push_back(std::move(entry));
    if (wanted_ == ImportedReplicas::as_saved) {
      changes_.push_back(put(restored_level(metadata)));
      // Before any node has joined, because those do not know of the restore.
      changes_.push_back({stream::restore_token_key(), stream::new_restore_token(source_)});
    } else {
      changes_.push_back(put(LevelRecord{stream::protocol_level_floor}));
      changes_.push_back(new_cluster_entry());
    }
    VARVE_TRY(add_topics(metadata));
    VARVE_TRY(stage_coordinator(metadata));
    VARVE_TRY(stage_table(metadata_folder, [this](auto& table) { return write_changes(table); }));
    LocalState local(staged_);
    VARVE_TRY(local.open());
    VARVE_TRY(local.store(identity_));
    VARVE_TRY(local.store(replicas_));
    return local.close();
  }

 private:
  Result<void> write_changes(stream::Table& table) const {
    constexpr std::ptrdiff_t chunk = 16;  // a value has at most 256 KiB
    for (auto first = changes_.begin(); first != changes_.end();) {
      auto last = first + std::min(chunk, changes_.end() - first);
      // A node that joins applies one write at a time, and needs a topic's assignments with it.
      while (last != changes_.end() && last->key.starts_with("group/")) ++last;
      VARVE_TRY(table.write_now(Changes(first, last)).result());
      first = last;
    }
    return {};
  }

  Result<void> add_topics(const stream::Table& metadata) {
    for (const KeyValue& entry : metadata.scan(stream::topic_prefix)) {
      auto topic = stream::decode_topic(*entry.value);
      if (!topic) return metadata.undecodable();
      const auto count = static_cast<std::int32_t>(topic->partitions.size());
      std::optional saved = SavedReplication();
      if (const auto stored = metadata.get(SavedReplication::key(topic->id));
          stored && wanted_ == ImportedReplicas::as_saved)
        saved = stream::decode_backup<SavedReplication>(*stored);
      if (!saved) return metadata.undecodable();
      // A single broker offers no choice of replicas.
      if (KeyValue growing = growing_entry(topic->id);
          saved->factors.empty() || metadata.get(growing.key))
        changes_.push_back(std::move(growing));
      const std::uint32_t added = saved->factors.empty() ? 1 : saved->factors.back();
      saved->factors.resize(topic->partitions.size(), added);
      if (!saved->write_quorum.empty())
        topic->config[SavedReplication::quorum_setting] = saved->write_quorum;
      changes_.push_back(put(TopicRecord{topic->name, topic->id, count, topic->config}));
      for (std::int32_t i = 0; i < count; ++i)
        VARVE_TRY(add_partition(metadata, {{topic->id, i}, topic->name},
                                saved->factors[static_cast<std::size_t>(i)]));
    }
    // Deletions that a crash has interrupted.
    for (const KeyValue& entry : metadata.scan(stream::deleted_prefix)) {
      const auto topic = stream::decode_topic(*entry.value);
      if (!topic) return metadata.undecodable();
      for (std::int32_t i = 0; i < std::ssize(topic->partitions); ++i)
        replicas_.push_back({{topic->id, i}, topic->name});
      if (stream::is_tiered(topic->config)) changes_.push_back(stream::tier_erasure(*topic));
    }
    return {};
  }

  Result<void> add_partition(const stream::Table& metadata, const LocalReplica& replica,
                             std::uint32_t factor) {
    const std::string folder = folder_of(replica);
    Assignment assignment{{identity_.node}, factor, 1, 1};
    // Otherwise the only voter of a larger group would be taken for an old copy.
    if (factor > 1) assignment.survivor = identity_.node;
    if (const auto start = metadata.get("tier/start/" + folder))
      assignment.start_offset = stream::WireReader::versioned(*start).i64();
    std::error_code error;
    if (fs::exists(directory_ / folder, error) && !fs::is_empty(directory_ / folder, error)) {
      VARVE_TRY(import_replica(directory_ / folder, directory_ / staging_folder / folder));
    } else {
      // A single node creates the log with the first record, and stores a snapshot with it.
      if (fs::exists(directory_ / "_producers" / folder, error))
        VARVE_TRY(stream::require_folder(*source_.volume, folder));
      assignment.founders = {
          {source_.options.environment->random() >> 1 | 1, identity_.address, identity_.directory}};
    }
    changes_.push_back(put(replica.group, assignment));
    replicas_.push_back(replica);
    return {};
  }

  Result<void> stage_coordinator(stream::Table& metadata) {
    stream::Table groups(source_, "_groups", &metadata);
    stream::Table transactions(source_, "_transactions", &metadata);
    VARVE_TRY(groups.open(false));
    VARVE_TRY(transactions.open(false));
    replicas_.push_back({coordinator_group});
    return stage_table(stream::ReplicatedCoordinator::folder, [&](stream::Table& table) {
      return stream::ReplicatedCoordinator::import_tables(metadata, groups, transactions, table);
    });
  }

  Result<void> stage_table(const char* folder,
                           const std::function<Result<void>(stream::Table&)>& fill) {
    stream::Table table(staged_, plain_folder);
    VARVE_TRY(table.open(true));
    VARVE_TRY(fill(table));
    VARVE_TRY(table.close());
    const fs::path staging = directory_ / staging_folder;
    VARVE_TRY(
        raft::import_log(staging / plain_folder, staging / folder, {.epoch = CopyEpoch::next}));
    return staged_.volume->remove(plain_folder);
  }

  const fs::path directory_;
  stream::Context& source_;
  stream::Context& staged_;
  Identity identity_;
  const ImportedReplicas wanted_;
  Changes changes_;
  std::vector<LocalReplica> replicas_;
};

Result<void> stage_and_commit(const fs::path& directory, stream::Context& context,
                              const Options& options, ImportedReplicas wanted) {
  if (!context.volume->open(single_node_folder, false)) {
    return Error(varve::Errc::invalid_argument,
                 directory.string() + " does not belong to a single-node broker");
  }
  VARVE_TRY(stream::check_broker_directory(*context.volume));
  stream::Table metadata(context, single_node_folder);
  VARVE_TRY(metadata.open(false));  // its lock is the broker's
  VARVE_TRY_ASSIGN(std::string address, permanent_address(options));
  Identity identity{context.options.environment->random() | 1,
                    {},
                    options.name,
                    std::move(address),
                    stream::single_node_id};
  identity.importing = true;

  VARVE_TRY(context.volume->remove(staging_folder));
  VARVE_TRY(context.volume->open(staging_folder, true));
  VARVE_TRY_ASSIGN(const auto staged,
                   stopped_context(directory / staging_folder, context.options.cipher));
  Staging staging(directory, context, *staged, std::move(identity), wanted);
  if (auto copied = staging.run(metadata, options.rack); !copied) {
    (void)context.volume->remove(staging_folder);
    return copied;
  }
  return move_folder(directory / staging_folder / stream::node_folder,
                     directory / stream::node_folder);
}

Result<void> install_staged(const fs::path& directory, stream::Volume& volume) {
  if (const auto staging = volume.open(staging_folder, false)) {
    VARVE_TRY_ASSIGN(const auto entries, (*staging)->list());
    for (const FileEntry& entry : entries) {
      VARVE_TRY(volume.remove(entry.name));
      VARVE_TRY(move_folder(directory / staging_folder / entry.name, directory / entry.name));
    }
  }
  for (const char* folder : {staging_folder, "_groups", "_transactions", single_node_folder})
    VARVE_TRY(volume.remove(folder));
  return {};
}

Result<void> convert_broker(const fs::path& directory, const Options& options,
                            const std::shared_ptr<const Cipher>& cipher, ImportedReplicas wanted) {
  VARVE_TRY_ASSIGN(const auto context, stopped_context(directory, cipher));
  if (!context->volume->open(stream::node_folder, false))
    VARVE_TRY(stage_and_commit(directory, *context, options, wanted));
  LocalState local(*context);
  VARVE_TRY(local.open());
  VARVE_TRY_ASSIGN(Identity identity, local.identity());
  if (!identity.importing) {
    return Error(varve::Errc::invalid_argument,
                 directory.string() + " already belongs to a node of a cluster");
  }
  VARVE_TRY(install_staged(directory, *context->volume));
  identity.importing = false;
  VARVE_TRY(local.store(identity));
  return local.close();
}

}  // namespace

Result<void> import_broker(const fs::path& directory, const Options& options) {
  return import_encrypted_broker(directory, options, nullptr);
}

Result<void> import_encrypted_broker(const fs::path& directory, const Options& options,
                                     const std::shared_ptr<const Cipher>& cipher) {
  return convert_broker(directory, options, cipher, ImportedReplicas::one);
}

Result<stream::BackupReport> restore_cluster(const fs::path& backup, const fs::path& to,
                                             const Options& options,
                                             const std::shared_ptr<const Cipher>& cipher,
                                             const Progress& progress) {
  VARVE_TRY(check_options(options));
  VARVE_TRY_ASSIGN(const stream::BackupReport report, stream::restore_broker(backup, to, progress));
  const auto converted = convert_broker(to, options, cipher, ImportedReplicas::as_saved);
  if (converted) return report;
  if (converted.error() != varve::Errc::locked) (void)stream::erase_broker(to);
  return converted.error();
}

}  // namespace varve::inline v0::cluster
