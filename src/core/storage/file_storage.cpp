#include "varve/file_storage.hpp"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "platform/platform.hpp"
#include "storage/file_access.hpp"
#include "storage/file_lock.hpp"
#include "storage/file_stamp.hpp"
#include "storage/free_space.hpp"
#include "storage/name_room.hpp"
#include "storage/posix_file.hpp"
#include "storage/reader_lock.hpp"
#include "storage/storage_name.hpp"
#include "storage/writer_queue.hpp"
#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/store/filename.hpp"

namespace varve::inline v0 {
namespace detail {
namespace {

// Makes the directory's own name durable.
Result<void> sync_own_name(const Directory& directory) {
  const Descriptor parent(retry(
      [&] { return ::openat(directory.fd.get(), "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC); }));
  if (!parent) return failure(directory.path, "open the parent directory to sync it");
  if (retry([&] { return platform::sync_directory(parent.get()); }) != 0)
    return failure(directory.path, "sync the parent directory");
  return {};
}

struct CloseDirectory {
  void operator()(DIR* stream) const noexcept { ::closedir(stream); }
};

FileStatus to_status(const struct stat& status) {
  if (S_ISREG(status.st_mode)) return {.size = static_cast<std::uint64_t>(status.st_size)};
  if (S_ISDIR(status.st_mode)) return {.kind = FileKind::directory};
  return {.kind = S_ISLNK(status.st_mode) ? FileKind::symlink : FileKind::other};
}

// What the listing of a folder says of it. Not all file systems do.
std::optional<FileKind> listed_kind(const dirent& item) {
  switch (item.d_type) {
    case DT_REG:
      return FileKind::file;
    case DT_DIR:
      return FileKind::directory;
    case DT_LNK:
      return FileKind::symlink;
    case DT_UNKNOWN:
      return std::nullopt;
    default:
      return FileKind::other;
  }
}

class FileStorage final : public StorageBackend {
 public:
  // `own_name_synced`: or the first sync_names() sees to it.
  FileStorage(std::shared_ptr<const Directory> directory, bool own_name_synced)
      : directory_(std::move(directory)), own_name_synced_(own_name_synced) {}

  std::string describe() const override { return directory_->path; }

  Result<std::vector<FileEntry>> list() const override;

  Result<FileStatus> stat(std::string_view name) const override {
    VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
    if (auto valid = check_name(name); !valid) return valid.error();
    struct stat status {};
    if (::fstatat(fd(), std::string(name).c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0) {
      return failure(directory_->path_of(name), "stat");
    }
    return to_status(status);
  }

  Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode) override {
    VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
    if (auto valid = check_name(name); !valid) return valid.error();
    // Now rather than when names are synced: then it would be too late to fail for want of a
    // descriptor.
    if (mode == OpenMode::create)
      if (auto synced = sync_own_name_once(); !synced) return synced.error();
    std::string owned(name);
    auto fd = mode == OpenMode::create
                  ? open_or_create(*directory_, owned)
                  : open_existing(*directory_, owned, mode == OpenMode::read ? O_RDONLY : O_RDWR);
    if (!fd) return fd.error();
    // The manifest is overwritten in place, which must not change a copy made of hard links.
    if (mode == OpenMode::write && name.starts_with(manifest_name)) {
      VARVE_TRY_ASSIGN(const auto status, status_of(*fd, directory_->path_of(name)));
      if (status.st_nlink > 1)
        return system_error(EMLINK, directory_->path_of(name) + ": open for writing");
    }
    if (mode == OpenMode::create && retry([&] { return ::ftruncate(fd->get(), 0); }) != 0) {
      return failure(directory_->path_of(name), "empty");
    }
    if (mode != OpenMode::read && name == checkpoint_spare_name) keep_name_room(*directory_);
    return std::make_unique<PosixFile>(directory_, std::move(owned), *std::move(fd),
                                       mode != OpenMode::read);
  }

  Result<void> rename(std::string_view from, std::string_view to) override {
    VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
    if (auto valid = check_name(from); !valid) return valid;
    if (auto valid = check_name(to); !valid) return valid;
    const bool has_room = from == checkpoint_spare_name || to == checkpoint_spare_name;
    while (::renameat(fd(), std::string(from).c_str(), fd(), std::string(to).c_str()) != 0) {
      auto failed = failure(directory_->path_of(from), "rename to " + std::string(to));
      if (failed != Errc::no_space || !has_room || !use_name_room(*directory_)) return failed;
    }
    (void)guarded([&] { directory_->idle.on_renamed(from, to); });  // else the file stays open
    return {};
  }

  const void* kind() const noexcept override { return &storage_kind<FileStorage>; }

  Result<void> share(std::string_view name, StorageBackend& to) override {
    VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
    if (auto valid = check_name(name); !valid) return valid;
    if (to.kind() != kind()) return StorageBackend::share(name, to);
    const auto& other = static_cast<const FileStorage&>(to);
    VARVE_TRY_ASSIGN(const auto other_use, other.directory_->idle.use());
    const std::string owned(name);
    if (::linkat(fd(), owned.c_str(), other.fd(), owned.c_str(), 0) != 0)
      return failure(directory_->path_of(name), "link into " + other.directory_->path);
    return {};
  }

  Result<void> remove(std::string_view name) override {
    VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
    if (auto valid = check_name(name); !valid) return valid;
    if (::unlinkat(fd(), std::string(name).c_str(), 0) != 0) {
      return failure(directory_->path_of(name), "remove");
    }
    return {};
  }

  std::optional<std::uint64_t> available_bytes() const noexcept override {
    const auto use = directory_->try_use();
    if (!use) return std::nullopt;
    return free_bytes(*directory_);
  }

  Result<void> sync_names() override {
    VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
    if (auto synced = sync_own_name_once(); !synced) return synced;
    if (retry([&] { return platform::sync_directory(fd()); }) != 0)
      return failure(directory_->path, "sync names");
    return {};
  }

  Result<std::unique_ptr<StorageLock>> lock() override {
    VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
    VARVE_TRY_ASSIGN(auto lock, lock_directory(directory_));
    if (directory_->file_mode) VARVE_TRY(apply_mode());
    return lock;
  }

  Result<std::unique_ptr<WriterTurn>> queue_for_lock() override {
    VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
    return join_writer_queue(*directory_);
  }

  Result<std::unique_ptr<StorageLock>> lock_reader(std::string_view name) override {
    VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
    return lock_reader_in(*directory_, name);
  }

  bool was_replaced() const override {
    const auto use = directory_->try_use();
    if (!use) return false;
    struct stat open {};
    struct stat named {};
    // A path without a log is no replacement: the log was only moved, or the process changed root.
    return ::fstat(fd(), &open) == 0 && ::stat(directory_->path.c_str(), &named) == 0 &&
           !same_file(open, named) &&
           ::stat(directory_->path_of(manifest_name).c_str(), &named) == 0;
  }

  bool has_running_writer() const override {
    const auto use = directory_->try_use();
    return use && is_locked_and_recovered(*directory_);
  }

  std::uint64_t stamp() const override {
    const auto use = directory_->try_use();
    return use ? read_stamp(*directory_) : 0;
  }

  // A log must work on a full disk. Its next writer then takes it for a copy.
  std::uint64_t renew_stamp() override {
    constexpr std::uint64_t unmatched = 2;  // stamps are odd
    const auto use = directory_->try_use();
    return use && replace_stamp(*directory_) ? read_stamp(*directory_) : unmatched;
  }

  void close_descriptors() noexcept override {
    (void)guarded([&] { directory_->idle.close(); });
  }

 private:
  Result<void> apply_mode() const {
    apply_directory_mode(*directory_);
    VARVE_TRY_ASSIGN(const auto entries, list());
    for (const FileEntry& entry : entries)
      if (is_varve_name(entry.name)) VARVE_TRY(apply_file_mode(*directory_, entry.name));
    return {};
  }

  // It was found, not made: an earlier crash may have left it unsynced, but hardly where even
  // looking at the parent is forbidden, or where names do not change: a volume may be mounted on a
  // directory of a read-only image, which cannot be synced either.
  Result<void> sync_own_name_once() {
    if (own_name_synced_.load()) return {};
    auto synced = sync_own_name(*directory_);
    const std::error_code refused = synced ? std::error_code() : synced.error().code();
    if (!synced && refused != std::errc::permission_denied &&
        refused != std::errc::invalid_argument && refused != std::errc::read_only_file_system)
      return synced;
    own_name_synced_.store(true);
    return {};
  }

  int fd() const noexcept { return directory_->fd.get(); }
  Result<void> check_name(std::string_view name) const {
    return check_storage_name(directory_->path, name);
  }

  std::shared_ptr<const Directory> directory_;
  std::atomic<bool> own_name_synced_;
};

Result<std::vector<FileEntry>> FileStorage::list() const {
  VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
  // A descriptor of its own, for the place in the listing belongs to it.
  Descriptor own(retry([&] { return ::openat(fd(), ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC); }));
  if (!own) return failure(directory_->path, "list");
  const std::unique_ptr<DIR, CloseDirectory> stream(::fdopendir(own.get()));
  if (!stream) return failure(directory_->path, "list");
  own.release();

  std::vector<FileEntry> entries;
  for (;;) {
    errno = 0;
    const dirent* const item = ::readdir(stream.get());
    if (item == nullptr && errno != 0) return failure(directory_->path, "list");
    if (item == nullptr) return entries;
    std::string name(item->d_name);
    if (name == "." || name == ".." || is_name_room(name)) continue;
    std::optional<FileKind> kind = listed_kind(*item);
    if (!kind) {
      const auto status = stat(name);
      if (!status && is_missing(status.error())) continue;  // removed since it was listed
      if (!status) return status.error();
      kind = status->kind;
    }
    entries.push_back({std::move(name), *kind});
  }
}

// Whether it was made: false if it was there.
Result<bool> make_directory(const std::string& path, mode_t directory_mode) {
  if (::mkdir(path.c_str(), directory_mode) != 0) {
    if (errno == EEXIST) return false;
    const bool no_parent = errno == ENOENT && !path.empty();
    return failure(
        path, no_parent ? "create: its parent directory is missing; create that first" : "create");
  }
  // Keeps the set-group-ID bit that the directory inherits from its parent.
  struct stat status {};
  if (::stat(path.c_str(), &status) == 0) directory_mode |= status.st_mode & S_ISGID;
  if (::chmod(path.c_str(), directory_mode) != 0 && errno != EPERM) return failure(path, "chmod");
  return true;
}

enum class Missing : std::uint8_t { fail, make, make_for_parent_owner };

Result<std::shared_ptr<StorageBackend>> open_directory_storage(
    const std::filesystem::path& directory, Missing missing,
    std::optional<std::uint32_t> file_mode) {
  VARVE_TRY(check_file_mode(file_mode));
  if (directory.native().find('\0') != std::string::npos) {
    return Error(Errc::invalid_argument, "the path contains a zero byte");
  }
  bool made = false;
  if (missing != Missing::fail) {
    VARVE_TRY_ASSIGN(made, make_directory(directory.native(), directory_mode_for(file_mode)));
  }
  Descriptor fd = above_standard(
      retry([&] { return ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC); }));
  if (!fd) return failure(directory.native(), "open");

  // Messages stay right when the host changes its working directory.
  std::error_code unknown;
  std::filesystem::path full = std::filesystem::absolute(directory, unknown);
  if (unknown) full = directory;
  if (!full.has_filename() && full.has_parent_path() && full != full.root_path()) {
    full = full.parent_path();
  }
  auto opened = new_shared<Directory>();
  opened->copy_on_write = platform::is_copy_on_write(fd.get());
  if (opened->copy_on_write) opened->quota = platform::quota_of(fd.get());
  opened->fd = std::move(fd);
  opened->path = full.native();
  opened->file_mode = file_mode;
  if (made) {
    if (missing == Missing::make_for_parent_owner) give_to_parent_owner(*opened);
    auto synced = sync_own_name(*opened);
    // Of a parent that may be written but not read, all of the file system will do.
    if (!synced && synced.error().code() == std::errc::permission_denied &&
        platform::sync_file_system(opened->fd.get()) == 0)
      synced = {};
    if (!synced) return synced.error();
  }
  return std::shared_ptr<StorageBackend>(new_shared<FileStorage>(std::move(opened), made));
}

}  // namespace
}  // namespace detail

Result<std::shared_ptr<StorageBackend>> open_file_storage(const std::filesystem::path& directory,
                                                          bool create) {
  return open_file_storage(directory, create, std::nullopt);
}

Result<std::shared_ptr<StorageBackend>> open_file_storage(const std::filesystem::path& directory,
                                                          bool create,
                                                          std::optional<std::uint32_t> file_mode) {
  return detail::open_directory_storage(
      directory, create ? detail::Missing::make : detail::Missing::fail, file_mode);
}

Result<std::shared_ptr<StorageBackend>> open_restore_target(
    const std::filesystem::path& directory, std::optional<std::uint32_t> file_mode) {
  return detail::open_directory_storage(directory, detail::Missing::make_for_parent_owner,
                                        file_mode);
}

std::string file_system_risk(const std::filesystem::path& directory) {
  const detail::Descriptor fd(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (fd && detail::platform::is_on_network(fd.get()))
    return "a network file system may neither exclude other writers nor keep synced records";
  if (fd && detail::platform::lacks_journal(fd.get()))
    return "ext4 without a journal can lose synced files when the power fails";
  return {};
}

}  // namespace varve::inline v0
