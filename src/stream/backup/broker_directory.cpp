#include "stream/backup/broker_directory.hpp"

#include <algorithm>

#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/log_file.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/file_storage.hpp"
#include "varve/record.hpp"

namespace varve::inline v0::stream {

bool path_exists(const std::filesystem::path& path) {
  std::error_code ignored;  // opening it reports the cause
  return std::filesystem::exists(path, ignored);
}

Result<std::set<std::string>> names_in(const std::filesystem::path& directory) {
  VARVE_TRY_ASSIGN(const auto storage, open_file_storage(directory, false));
  VARVE_TRY_ASSIGN(const auto entries, storage->list());
  std::set<std::string> names;
  for (const FileEntry& entry : entries) names.insert(entry.name);
  return names;
}

DirectoryKind directory_kind(const std::filesystem::path& directory) {
  const auto has = [&](const char* name) { return path_exists(directory / name); };
  if (directory.empty() || has("MANIFEST") || has("MANIFEST.2")) return DirectoryKind::other;
  if (has("_node") || has("_cluster")) return DirectoryKind::node;
  if (has(metadata_table)) return DirectoryKind::broker;
  if (has(incomplete_marker)) return DirectoryKind::incomplete;
  return has(producer_files) || has(groups_table) ? DirectoryKind::broker : DirectoryKind::other;
}

Result<std::set<std::string>> log_folders(const std::filesystem::path& directory) {
  const DirectoryKind kind = directory_kind(directory);
  if (kind == DirectoryKind::other)
    return Error(varve::Errc::invalid_argument,
                 directory.string() + " does not belong to a broker");
  if (kind == DirectoryKind::incomplete) {
    return detail::advised({varve::Errc::corrupt, directory.string() + " is incomplete"},
                           "; repeat the 'varve backup' or 'varve restore' that wrote it");
  }
  const bool is_node = kind == DirectoryKind::node;
  VARVE_TRY_ASSIGN(auto folders, names_in(directory));
  if (!is_node && folders.contains(producer_files)) {
    VARVE_TRY_ASSIGN(auto known, names_in(directory / producer_files));
    folders.merge(known);
  }
  const std::set<std::string_view> tables{groups_table, transactions_table, shared_journal,
                                          "_cluster", "_coordinator"};
  std::erase_if(folders, [&](const std::string& name) {
    if (is_node && (name.starts_with("_kept.") || name.starts_with("_retired.") ||
                    name.starts_with("_salvaged.")))
      return true;
    return !tables.contains(name) && !is_partition_folder(name);
  });
  folders.insert(is_node ? "_node" : metadata_table);
  if (!is_node && path_exists(directory / backup_stamp))
    for (const char* table : {groups_table, transactions_table}) folders.insert(table);
  return folders;
}

bool is_blank_folder(const std::filesystem::path& directory, const std::string& folder) {
  const auto names = names_in(directory / folder);
  return names && names->size() == names->count("LOCK");
}

bool counts_as_empty_log(const std::filesystem::path& directory, const std::string& folder) {
  return folder != metadata_table && is_blank_folder(directory, folder) &&
         !path_exists(directory / backup_stamp);
}

Result<void> check_broker_directory(Volume& volume) {
  const std::filesystem::path directory = volume.describe();
  // A start replaces the stamps, so the backup's own is alone only until then.
  if ((path_exists(directory / backup_stamp) || path_exists(directory / stopped_backup_stamp)) &&
      names_in((directory / backup_stamp).parent_path()).value_or(std::set<std::string>()).size() ==
          1) {
    return Error(varve::Errc::invalid_argument,
                 directory.string() +
                     " is a backup, which a broker would change; make a copy to start on with "
                     "'varve restore' (stream::restore_broker)");
  }
  const auto metadata = volume.open(metadata_table, false);
  if (metadata ? detail::may_hold_log(**metadata) : !detail::is_missing(metadata.error()))
    return {};
  // These are created after the metadata, so the directory is not a new one.
  for (const char* folder : {groups_table, transactions_table, producer_files, "_reserve"}) {
    if (!volume.open(folder, false)) continue;
    return detail::advised({varve::Errc::corrupt,
                            "the log in " + (directory / metadata_table).string() + " is missing"},
                           "; restore a backup, or run `varve salvage " + directory.string() +
                               "` to continue without the topics and users that it had",
                           detail::Advice::restore);
  }
  return {};
}

Result<std::unique_ptr<StorageLock>> lock_broker(const std::filesystem::path& directory) {
  const bool is_node = directory_kind(directory) == DirectoryKind::node;
  VARVE_TRY_ASSIGN(const auto table,
                   open_file_storage(directory / (is_node ? "_node" : metadata_table), false));
  return table->lock();
}

bool is_broker_running(const std::filesystem::path& directory) {
  const auto lock = lock_broker(directory);
  return !lock.has_value() && lock.error() == varve::Errc::locked;
}

Result<void> store_small_file(const std::filesystem::path& file, std::string_view contents,
                              std::optional<std::uint32_t> mode) {
  VARVE_TRY_ASSIGN(const auto folder, open_restore_target(file.parent_path(), mode));
  VARVE_TRY_ASSIGN(const auto opened, folder->open(file.filename().string(), OpenMode::create));
  VARVE_TRY(opened->write_at({0}, bytes(contents)));
  VARVE_TRY(opened->sync());
  return folder->sync_names();
}

Result<void> erase_broker(const std::filesystem::path& directory, std::string_view keep) {
  VARVE_TRY_ASSIGN(const auto volume, open_file_volume(directory));
  VARVE_TRY_ASSIGN(const auto names, names_in(directory));
  for (const std::string& name : names) {
    if (name != keep && (name.starts_with('_') || is_partition_folder(name)))
      VARVE_TRY(volume->remove(name));
  }
  return {};
}

}  // namespace varve::inline v0::stream
