#include "stream/backup/backup_target.hpp"

#include "stream/partition/producer_snapshots.hpp"
#include "stream/partition/write_cache.hpp"
#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/file_storage.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr const char* staged_metadata = "_metadata.new";
constexpr const char* scratch_prefix = "_part.";

// The log's own name could make it too long.
std::string scratch_stem(const std::string& folder) {
  return scratch_prefix + std::to_string(detail::checksum(bytes(folder))) + ".";
}

}  // namespace

BackupTarget::~BackupTarget() {
  if (!lock_ || keeps_) return;
  (void)detail::guarded([this] {
    if (erase_broker(directory_, incomplete_marker)) (void)volume_->remove(incomplete_marker);
  });
}

Result<void> BackupTarget::check_unused() const {
  if (directory_kind(directory_) == DirectoryKind::incomplete) return {};
  VARVE_TRY_ASSIGN(const auto names, names_in(directory_));
  for (const std::string& name : names) {
    if ((name.starts_with('.') && !is_partition_folder(name)) || name == "lost+found") continue;
    return Error(std::make_error_code(std::errc::directory_not_empty),
                 directory_.string() + " contains '" + name + "'");
  }
  return {};
}

Result<void> BackupTarget::open() {
  VARVE_TRY(open_file_storage(directory_, true, file_mode_));
  VARVE_TRY(check_unused());
  VARVE_TRY_ASSIGN(volume_, open_file_volume(directory_));
  VARVE_TRY_ASSIGN(const auto marker, volume_->open(incomplete_marker, true));
  VARVE_TRY_ASSIGN(auto lock, marker->lock());
  VARVE_TRY(check_unused());  // the lock's previous owner may have committed
  lock_ = std::move(lock);
  VARVE_TRY_ASSIGN(const auto names, names_in(directory_));
  for (const std::string& name : names) {
    if (name == incomplete_marker || is_partition_folder(name)) continue;
    if (name.starts_with(scratch_prefix))
      scratch_[name.substr(0, name.rfind('.') + 1)].push_back(name);
    else if (name.starts_with('_'))
      VARVE_TRY(volume_->remove(name));
  }
  VARVE_TRY(add(producer_files));
  return {};
}

Result<std::shared_ptr<StorageBackend>> BackupTarget::add(const std::string& folder) {
  const std::string name = folder == metadata_table ? staged_metadata : folder;
  VARVE_TRY(volume_->remove(name));  // also refuses a name that would leave the directory
  return storage(name);
}

Result<std::shared_ptr<StorageBackend>> BackupTarget::storage(const std::string& name) const {
  return open_restore_target(path_of(name), file_mode_);
}

std::string BackupTarget::new_scratch(const std::string& folder) {
  const std::string stem = scratch_stem(folder);
  for (;;) {
    const std::string name = stem + std::to_string(++scratch_count_);
    if (!path_exists(path_of(name))) return scratch_[stem].emplace_back(name);
  }
}

std::vector<std::filesystem::path> BackupTarget::copies_of(const std::string& folder) const {
  std::vector<std::filesystem::path> copies{path_of(folder)};
  if (const auto found = scratch_.find(scratch_stem(folder)); found != scratch_.end())
    for (const std::string& name : found->second) copies.push_back(path_of(name));
  return copies;
}

Result<void> BackupTarget::install(const std::string& scratch, const std::string& folder) {
  const std::string name = folder == metadata_table ? staged_metadata : folder;
  VARVE_TRY(volume_->remove(name));
  VARVE_TRY(volume_->rename(scratch, name));
  for (const std::string& other : scratch_[scratch_stem(folder)])
    if (path_exists(path_of(other))) VARVE_TRY(volume_->remove(other));
  scratch_.erase(scratch_stem(folder));
  return {};
}

Result<void> BackupTarget::add_producers(const std::string& folder, std::string_view snapshot) {
  return store_small_file(directory_ / producer_files / folder, snapshot, file_mode_);
}

Result<void> BackupTarget::add_epochs(const std::string& folder, const EpochHistory& epochs) {
  if (epochs.starts.empty()) return {};
  return store_small_file(directory_ / cache_mark_files / folder,
                          CacheMark{.epochs = epochs}.encode(), file_mode_);
}

Result<void> BackupTarget::remove(const std::string& folder) {
  VARVE_TRY(volume_->remove(folder));
  VARVE_TRY(remove_cache_mark(*volume_, folder));
  return remove_producer_snapshot(*volume_, folder);
}

Result<void> BackupTarget::commit(const char* stamp, const std::set<std::string>& folders) {
  VARVE_TRY_ASSIGN(const auto names, names_in(directory_));
  for (const std::string& name : names) {
    if (!folders.contains(name) && (is_partition_folder(name) || name.starts_with(scratch_prefix)))
      VARVE_TRY(remove(name));
  }
  VARVE_TRY(store_small_file(directory_ / stamp, "", file_mode_));
  VARVE_TRY(volume_->rename(staged_metadata, metadata_table));
  VARVE_TRY(volume_->remove(incomplete_marker));
  lock_.reset();
  return {};
}

}  // namespace varve::inline v0::stream
