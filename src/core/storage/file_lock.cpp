#include "storage/file_lock.hpp"

#include <sys/mman.h>

#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "platform/platform.hpp"
#include "storage/file_access.hpp"
#include "storage/held_locks.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/store/filename.hpp"

namespace varve::inline v0::detail {
namespace {

constexpr off_t recovered_lock_bytes = 1;

struct flock whole_file(short type) noexcept {
  struct flock range {};
  range.l_type = type;
  range.l_whence = SEEK_SET;
  return range;
}

// fcntl locks, unlike flock(2), do not collide with `flock DIRECTORY COMMAND` or systemd-tmpfiles.
struct flock directory_mark(short type) noexcept {
  struct flock range = whole_file(type);
  range.l_start = 0x7661727665;  // "varve"
  range.l_len = 1;
  return range;
}

Error locked(const Directory& directory) { return {Errc::locked, directory.path_of(lock_name)}; }

Error replaced_lock(const Directory& directory) {
  return advised(
      {Errc::locked, directory.path_of(lock_name) + " was replaced while the log was open"},
      "; stop any other writer, run `varve verify`, and reopen the log");
}

Result<void> lock_file(const Directory& directory, const Descriptor& file, bool recovered) {
  struct flock whole = whole_file(F_WRLCK);
  if (recovered) whole.l_len = recovered_lock_bytes;
  if (retry([&] { return ::fcntl(file.get(), F_OFD_SETLK, &whole); }) == 0) return {};
  if (errno == EAGAIN || errno == EACCES) return locked(directory);
  return failure(directory.path_of(lock_name), "lock");
}

class FileLock final : public StorageLock, IdleDescriptors::Holder {
 public:
  explicit FileLock(std::shared_ptr<const Directory> directory) noexcept
      : directory_(std::move(directory)) {}

  // A child that was made without fork()'s handlers shares both locks. Closing the descriptors would
  // not release them, and the child's copy of this object must not release them either.
  ~FileLock() override {
    directory_->idle.remove(*this, [this] {
      if (::getpid() == process_) unlock();
      held_.reset();
    });
  }

  Result<void> acquire() {
    VARVE_TRY(choose_mark_fd());
    // A writer that is refused must not create LOCK: the running writer would take it for the
    // trace of another writer.
    if (marked_by_another()) return locked(*directory_);
    VARVE_TRY_ASSIGN(file_, open_or_create(*directory_, std::string(lock_name)));
    held_->watch(mark_fd(), file_.get());
    VARVE_TRY(lock_file(*directory_, file_, recovered_));
    // Where directories cannot be locked, LOCK and renew() remain.
    mark_directory();
    if (marked_by_another()) return locked(*directory_);
    directory_->idle.add(*this);
    return {};
  }

  bool names_changed() noexcept override {
    const auto use = directory_->try_use();
    if (!use) return true;
    using std::chrono::nanoseconds, std::chrono::seconds;
    struct stat status {};
    if (::fstat(directory_->fd.get(), &status) != 0) return true;
    const nanoseconds stamp = platform::change_time(status);
    const bool changed = stamp != stamp_ || !stamp_is_old_;
    // A second change within the file system's time resolution leaves the stamp as it is.
    stamp_is_old_ = std::chrono::system_clock::now().time_since_epoch() - stamp > seconds(2);
    stamp_ = stamp;
    return changed;
  }

  Result<void> renew() override {
    VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
    const std::string name(lock_name);
    if (is_named(*directory_, file_, name)) return {};
    // Every writer leaves a LOCK behind. If there is none, no other writer has been here.
    auto file = create_file(*directory_, name);
    if (!file && file.error().code() != std::errc::file_exists) return file.error();
    if (!file || !lock_file(*directory_, *file, recovered_)) return replaced_lock(*directory_);
    held_->watch(mark_fd(), file->get());
    file_ = *std::move(file);
    unmap();
    return {};
  }

  void mark_recovered() noexcept override {
    const auto use = directory_->try_use();
    if (!use) return;
    struct flock rest = whole_file(F_UNLCK);
    rest.l_start = recovered_lock_bytes;
    recovered_ = ::fcntl(file_.get(), F_OFD_SETLK, &rest) == 0;
  }

 private:
  void mark_directory() noexcept {
    struct flock mark = directory_mark(F_RDLCK);
    marked_ = ::fcntl(mark_fd(), F_OFD_SETLK, &mark) == 0;
  }

  void unlock() noexcept {
    struct flock mark = directory_mark(F_UNLCK);
    if (marked_) ::fcntl(mark_fd(), F_OFD_SETLK, &mark);
    struct flock nothing = whole_file(F_UNLCK);
    if (file_) ::fcntl(file_.get(), F_OFD_SETLK, &nothing);
    unmap();
    if (uses_storage_fd_) directory_->locked.store(false);
  }

  // A lock lasts as long as its open file description, and a mapping keeps that alive. Overlay file
  // systems map another file, so there the lock is taken again; the directory's mark covers the gap.
  bool move_lock_to_mapping() {
    const std::string name(lock_name);
    Descriptor other = open_at(*directory_, name, O_RDWR);
    if (!other || !is_named(*directory_, file_, name)) return false;
    mapping_ = platform::map_to_keep_locks(file_.get());
    if (mapping_ == nullptr) return false;
    held_->watch(mark_fd(), other.get());
    file_ = Descriptor(other.release());
    const auto taken = lock_file(*directory_, file_, recovered_);
    needs_descriptor_ = taken || taken.error() != Errc::locked;
    return !needs_descriptor_;
  }

  void unmap() noexcept {
    if (mapping_ != nullptr) ::munmap(std::exchange(mapping_, nullptr), 1);
  }

  bool close_idle() override {
    if (::getpid() != process_ || !marked_ || needs_descriptor_) return false;
    if (mapping_ == nullptr && !move_lock_to_mapping()) return false;
    held_.reset();
    idle_.close(*directory_, std::string(lock_name), file_);
    return true;
  }

  // The directory had no mark meanwhile, so a replaced LOCK may belong to another writer.
  Result<void> reopen() override {
    if (held_ || ::getpid() != process_) return {};
    VARVE_TRY(idle_.reopen(*directory_, std::string(lock_name), file_));
    if (!file_ && status_at(*directory_, std::string(lock_name))) return replaced_lock(*directory_);
    held_.emplace().watch(mark_fd(), file_.get());
    mark_directory();
    return {};
  }

  // The storage's own descriptor saves one per log. Locks on one descriptor do not conflict, so a
  // flag keeps out its second user, and a forked child opens its own.
  Result<void> choose_mark_fd() {
    if (process_ == directory_->process) {
      uses_storage_fd_ = !directory_->locked.exchange(true);
      return uses_storage_fd_ ? Result<void>() : locked(*directory_);
    }
    own_fd_ = open_at(*directory_, ".", O_RDONLY | O_DIRECTORY);
    return own_fd_ ? Result<void>() : failure(directory_->path, "open");
  }

  int mark_fd() const noexcept { return own_fd_ ? own_fd_.get() : directory_->fd.get(); }

  bool marked_by_another() const noexcept {
    struct flock mark = directory_mark(F_WRLCK);
    return ::fcntl(mark_fd(), F_OFD_GETLK, &mark) == 0 && mark.l_type != F_UNLCK;
  }

  std::shared_ptr<const Directory> directory_;
  pid_t process_ = ::getpid();
  Descriptor file_;
  Descriptor own_fd_;
  std::optional<HeldLock> held_{std::in_place};  // nullopt while the descriptors are closed
  IdleFile idle_;
  void* mapping_ = nullptr;  // of LOCK
  bool needs_descriptor_ = false;
  bool uses_storage_fd_ = false;
  bool marked_ = false;
  bool recovered_ = false;
  std::chrono::nanoseconds stamp_{};  // the directory's change time at the last call
  bool stamp_is_old_ = false;
};

}  // namespace

Result<std::unique_ptr<StorageLock>> lock_directory(std::shared_ptr<const Directory> directory) {
  auto lock = std::make_unique<FileLock>(std::move(directory));
  VARVE_TRY(lock->acquire());
  return std::unique_ptr<StorageLock>(std::move(lock));
}

bool is_locked_and_recovered(const Directory& directory) {
  const Descriptor file = open_at(directory, std::string(lock_name), O_RDONLY);
  struct flock held = whole_file(F_RDLCK);
  return file && ::fcntl(file.get(), F_OFD_GETLK, &held) == 0 && held.l_type == F_WRLCK &&
         held.l_start == 0 && held.l_len == recovered_lock_bytes;
}

}  // namespace varve::inline v0::detail
