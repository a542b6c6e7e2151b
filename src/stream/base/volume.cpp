#include "varve/stream/volume.hpp"

#include <sys/stat.h>

#include <map>
#include <mutex>
#include <set>
#include <utility>

#include "stream/base/cache_identity.hpp"
#include "stream/base/own_files.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/file_storage.hpp"
#include "varve/memory_storage.hpp"

namespace varve::inline v0::stream {
namespace {

// Adds up the broker's files. They may disappear meanwhile.
class SpaceTally {
 public:
  // Without `files` it is the broker's directory. Returns false if a folder cannot be listed.
  bool add_folder(const std::filesystem::path& path, FileFilter files = nullptr) {
    namespace fs = std::filesystem;
    std::error_code error;
    for (fs::directory_iterator next(path, fs::directory_options::skip_permission_denied, error);
         !error && next != fs::directory_iterator(); next.increment(error)) {
      const std::string name = next->path().filename().native();
      if (files != nullptr) {
        if (files(name)) add_entry(next->path(), S_IFREG);
      } else if (const FileFilter inside = budgeted_files(name)) {
        if (add_entry(next->path(), S_IFDIR) && !add_folder(next->path(), inside)) return false;
      }
    }
    return !error || error == std::errc::no_such_file_or_directory;
  }

  std::uint64_t total() const { return total_; }

 private:
  // Also a file with one link can be met twice, if it is renamed or linked meanwhile.
  bool add_entry(const std::filesystem::path& path, mode_t type) {
    constexpr std::uint64_t block_bytes = 512;
    struct stat status {};
    if (::lstat(path.c_str(), &status) != 0 || (status.st_mode & S_IFMT) != type) return false;
    if (seen_.emplace(status.st_dev, status.st_ino).second)
      total_ += static_cast<std::uint64_t>(status.st_blocks) * block_bytes;
    return true;
  }

  std::set<std::pair<dev_t, ino_t>> seen_;
  std::uint64_t total_ = 0;
};

// What root creates in a broker's directory belongs to the owner of that.
Result<std::shared_ptr<StorageBackend>> open_owned_folder(const std::filesystem::path& path,
                                                          bool create) {
  return create ? open_restore_target(path) : open_file_storage(path, false);
}

// Keeps a folder open that all partitions write to, because each new handle syncs the folder's
// parent once. The handle also keeps the inode number from being reused.
class SharedFolder {
 public:
  Result<std::shared_ptr<StorageBackend>> open(const std::filesystem::path& path, bool create) {
    struct stat status {};
    if (::stat(path.c_str(), &status) != 0) return open_owned_folder(path, create);
    const std::pair identity(status.st_dev, status.st_ino);
    const std::lock_guard lock(mutex_);
    if (!folder_ || identity != identity_) {
      VARVE_TRY_ASSIGN(folder_, open_file_storage(path, create));
      identity_ = identity;
    }
    return folder_;
  }

 private:
  std::mutex mutex_;
  std::shared_ptr<StorageBackend> folder_;
  std::pair<dev_t, ino_t> identity_{};
};

class FileVolume final : public Volume {
 public:
  explicit FileVolume(std::shared_ptr<StorageBackend> root)
      : root_(std::move(root)), path_(root_->describe()) {}

  std::string describe() const override { return path_.string(); }

  // Folders are opened by their paths, so the mount can change while the broker runs.
  std::string boot_id() const override {
    const std::string mount = read_mount_id(path_);
    return boot_id_.empty() || mount.empty() ? std::string() : boot_id_ + "/" + mount;
  }

  Result<std::shared_ptr<StorageBackend>> open(std::string_view folder, bool create) override {
    VARVE_TRY(check(folder));
    if (folder == "_producers") return snapshots_.open(path_ / folder, create);
    return open_owned_folder(path_ / folder, create);
  }

  Result<void> remove(std::string_view folder) override {
    VARVE_TRY(check(folder));
    std::error_code error;
    if (std::filesystem::remove_all(path_ / folder, error) == 0) return {};
    if (error) return Error(error, "deleting " + (path_ / folder).string());
    return root_->sync_names();
  }

  Result<void> rename(std::string_view folder, std::string_view to) override {
    VARVE_TRY(check(folder));
    VARVE_TRY(check(to));
    std::error_code error;
    std::filesystem::rename(path_ / folder, path_ / to, error);
    if (error) return Error(error, "renaming " + (path_ / folder).string());
    return root_->sync_names();
  }

  std::optional<std::filesystem::space_info> disk_space() const override {
    std::error_code error;
    const auto space = std::filesystem::space(path_, error);
    return error ? std::nullopt : std::optional(space);
  }

  std::optional<std::uint64_t> used_bytes() const override {
    SpaceTally tally;
    return tally.add_folder(path_) ? std::optional(tally.total()) : std::nullopt;
  }

 private:
  static Result<void> check(std::string_view folder) {
    if (folder.empty() || folder == "." || folder == ".." ||
        folder.find_first_of(std::string_view("/\0", 2)) != std::string_view::npos)
      return Error(varve::Errc::invalid_argument, "not a folder name: " + std::string(folder));
    return {};
  }

  std::shared_ptr<StorageBackend> root_;
  std::filesystem::path path_;
  SharedFolder snapshots_;
  const std::string boot_id_ = detail::read_boot_id();
};

class MemoryVolume final : public Volume {
 public:
  std::string describe() const override { return "memory"; }

  Result<std::shared_ptr<StorageBackend>> open(std::string_view folder, bool create) override {
    const std::lock_guard lock(mutex_);
    const auto found = folders_.find(std::string(folder));
    if (found != folders_.end()) return found->second;
    if (!create) return detail::system_error(ENOENT, std::string(folder));
    return folders_[std::string(folder)] = make_memory_storage();
  }

  Result<void> remove(std::string_view folder) override {
    const std::lock_guard lock(mutex_);
    folders_.erase(std::string(folder));
    return {};
  }

  Result<void> rename(std::string_view folder, std::string_view to) override {
    const std::lock_guard lock(mutex_);
    auto entry = folders_.extract(std::string(folder));
    if (!entry) return detail::system_error(ENOENT, std::string(folder));
    entry.key() = to;
    folders_.insert(std::move(entry));
    return {};
  }

  std::optional<std::uint64_t> used_bytes() const override {
    const std::lock_guard lock(mutex_);
    std::uint64_t total = 0;
    for (const auto& [name, folder] : folders_) {
      const FileFilter counts = budgeted_files(name);
      if (counts == nullptr) continue;
      const auto files = folder->list();
      if (!files) return std::nullopt;
      for (const FileEntry& file : *files)
        if (counts(file.name)) total += folder->stat(file.name).value_or(FileStatus()).size;
    }
    return total;
  }

 private:
  mutable std::mutex mutex_;
  std::map<std::string, std::shared_ptr<StorageBackend>> folders_;
};

}  // namespace

Result<std::shared_ptr<Volume>> open_file_volume(const std::filesystem::path& directory) {
  VARVE_TRY_ASSIGN(auto root, open_file_storage(directory, true));
  if (root->stat("MANIFEST") || root->stat("MANIFEST.2")) {
    return Error(varve::Errc::invalid_argument,
                 root->describe() + " holds a single log; a broker needs a directory of its own");
  }
  return std::shared_ptr<Volume>(std::make_shared<FileVolume>(std::move(root)));
}

std::shared_ptr<Volume> make_memory_volume() { return std::make_shared<MemoryVolume>(); }

}  // namespace varve::inline v0::stream
