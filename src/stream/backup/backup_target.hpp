// BackupTarget: a directory that becomes a broker's in one atomic step.
#pragma once

#include <map>
#include <utility>
#include <vector>

#include "stream/backup/broker_directory.hpp"
#include "stream/partition/epoch_history.hpp"
#include "varve/stream/volume.hpp"

namespace varve::inline v0::stream {

// Until commit() the directory has `_producers` and no `_metadata`, so a broker refuses it. One
// thread at a time. All members block.
class BackupTarget {
 public:
  BackupTarget(std::filesystem::path directory, std::optional<std::uint32_t> file_mode)
      : directory_(std::move(directory)), file_mode_(file_mode) {}
  BackupTarget(const BackupTarget&) = delete;
  BackupTarget& operator=(const BackupTarget&) = delete;
  ~BackupTarget();  // empties the directory, unless it was committed, refused or kept

  void keep_if_incomplete() { keeps_ = true; }
  // Locks the directory. Of an interrupted copy, partitions and scratch folders stay until commit().
  Result<void> open();
  // Returns an empty folder.
  Result<std::shared_ptr<StorageBackend>> add(const std::string& folder);
  Result<void> add_producers(const std::string& folder, std::string_view snapshot);
  // Readers from before an earlier restore need them to see what that has replaced.
  Result<void> add_epochs(const std::string& folder, const EpochHistory& epochs);
  Result<void> remove(const std::string& folder);
  // Deletes all logs but `folders` first.
  Result<void> commit(const char* stamp, const std::set<std::string>& folders);

  // An unused name for a temporary folder with a part of the log `folder`.
  std::string new_scratch(const std::string& folder);
  std::filesystem::path path_of(const std::string& name) const { return directory_ / name; }
  // Creates the folder if it is missing.
  Result<std::shared_ptr<StorageBackend>> storage(const std::string& name) const;
  // The log's folder and its scratch folders. They need not exist.
  std::vector<std::filesystem::path> copies_of(const std::string& folder) const;
  // Replaces the log with one of its scratch folders, and deletes the others.
  Result<void> install(const std::string& scratch, const std::string& folder);

 private:
  Result<void> check_unused() const;

  const std::filesystem::path directory_;
  const std::optional<std::uint32_t> file_mode_;
  std::shared_ptr<Volume> volume_;
  std::unique_ptr<StorageLock> lock_;
  std::map<std::string, std::vector<std::string>> scratch_;  // by the stem of their names
  std::uint64_t scratch_count_ = 0;
  bool keeps_ = false;
};

}  // namespace varve::inline v0::stream
