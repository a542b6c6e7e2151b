// What files and their directory need of the system.
#pragma once

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "storage/idle_descriptors.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

static_assert(sizeof(off_t) == 8, "build with _FILE_OFFSET_BITS=64");

template <class Call>
auto retry(Call call) {
  for (;;) {
    const auto result = call();
    if (result != -1 || errno != EINTR) return result;
  }
}

// To be called before anything else may change errno.
inline Error failure(const std::string& path, std::string_view action) {
  const int cause = errno;
  return system_error(cause, path + ": " + std::string(action));
}

class Descriptor {
 public:
  explicit Descriptor(int fd = -1) noexcept : fd_(fd) {}
  Descriptor(Descriptor&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~Descriptor() {
    if (fd_ < 0) return;
    const int cause = errno;  // of a failure that the caller has yet to report
    ::close(fd_);
    errno = cause;
  }

  explicit operator bool() const noexcept { return fd_ >= 0; }
  int get() const noexcept { return fd_; }
  int release() noexcept { return std::exchange(fd_, -1); }

 private:
  int fd_;
};

struct Directory final : IdleDescriptors::Holder {
  Directory() { idle.add(*this); }

  Descriptor fd;
  std::string path;
  std::optional<std::uint32_t> file_mode{};  // nullopt: that of the log's existing files
  bool copy_on_write = false;
  std::string quota{};                      // see platform::quota_of
  pid_t process = ::getpid();               // that opened it
  mutable std::atomic<bool> locked{false};  // the writer's lock uses `fd`
  mutable std::atomic<bool> has_fast_commit{false};
  mutable std::atomic<std::uint64_t> file_syncs{0};  // until it is known to have that
  mutable IdleDescriptors idle;
  struct stat closed_as {};

  std::string path_of(std::string_view name) const { return path + "/" + std::string(name); }

  // Null if the descriptors cannot be opened.
  IdleDescriptors::Use try_use() const noexcept {
    IdleDescriptors::Use use;
    (void)guarded([&] {
      if (auto opened = idle.use(); opened.has_value()) use = *std::move(opened);
    });
    return use;
  }

  bool close_idle() override;
  Result<void> reopen() override;
};

inline constexpr mode_t default_file_mode = 0600;

// A host that closed its standard output may print all the same: never into a log. None: see errno.
inline Descriptor above_standard(int fd) noexcept {
  Descriptor given(fd);
  if (!given || fd > STDERR_FILENO) return given;
  return Descriptor(::fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1));
}

// Does not wait for what a FIFO would have it wait for, but for a file server (NFS, Samba) to take
// back what it leased to a client. None: see errno.
inline Descriptor open_at(const Directory& directory, const std::string& name, int flags) {
  const auto open = [&](int waiting) {
    const int how = flags | waiting | O_NOFOLLOW | O_CLOEXEC | O_NOCTTY;
    return retry(
        [&] { return ::openat(directory.fd.get(), name.c_str(), how, default_file_mode); });
  };
  int fd = open(O_NONBLOCK);
  struct stat status {};
  if (fd < 0 && errno == EAGAIN &&
      ::fstatat(directory.fd.get(), name.c_str(), &status, AT_SYMLINK_NOFOLLOW) == 0) {
    errno = EAGAIN;  // a successful call may change it
    if (S_ISREG(status.st_mode)) fd = open(0);
  }
  return above_standard(fd);
}

inline Result<struct stat> status_of(const Descriptor& fd, const std::string& path) {
  struct stat status {};
  if (::fstat(fd.get(), &status) != 0) return failure(path, "stat");
  return status;
}

// Does not follow symbolic links. Nullopt: see errno.
inline std::optional<struct stat> status_at(const Directory& directory, const std::string& name) {
  struct stat status {};
  if (::fstatat(directory.fd.get(), name.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0)
    return std::nullopt;
  return status;
}

inline bool same_file(const struct stat& one, const struct stat& other) noexcept {
  return one.st_dev == other.st_dev && one.st_ino == other.st_ino;
}

// False only if `name` is known to be missing or to be another file than `fd`.
inline bool is_named(const Directory& directory, const Descriptor& fd, const std::string& name) {
  if (!fd) return false;
  const auto named = status_at(directory, name);
  if (!named) return errno != ENOENT;
  struct stat open {};
  return ::fstat(fd.get(), &open) != 0 || same_file(open, *named);
}

// A directory that was moved stays open.
inline bool Directory::close_idle() {
  struct stat named {};
  if (::fstat(fd.get(), &closed_as) == 0 && ::stat(path.c_str(), &named) == 0 &&
      same_file(closed_as, named))
    fd = Descriptor();
  return true;
}

inline Result<void> Directory::reopen() {
  if (fd) return {};
  Descriptor opened = above_standard(
      retry([&] { return ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC); }));
  if (!opened && errno != ENOENT && errno != ENOTDIR) return failure(path, "open");
  struct stat status {};
  if (!opened || ::fstat(opened.get(), &status) != 0 || !same_file(status, closed_as))
    return Error(Errc::corrupt, path +
                                    " was moved, deleted or replaced while the log was open; "
                                    "restore it and open the log again");
  fd = std::move(opened);
  return {};
}

// Closes a file and opens it again by name. Something else, such as a mapping, must keep the file
// in use meanwhile, so that no other file gets its number.
class IdleFile {
 public:
  // Leaves it open if it does not have that name.
  void close(const Directory& directory, const std::string& name, Descriptor& fd) {
    const auto named = status_at(directory, name);
    if (!named || ::fstat(fd.get(), &closed_as_) != 0 || !same_file(closed_as_, *named)) return;
    fd = Descriptor();
    closed_ = true;
  }

  // Leaves `fd` invalid if the file was deleted or replaced.
  Result<void> reopen(const Directory& directory, const std::string& name, Descriptor& fd) {
    if (!closed_) return {};
    Descriptor opened = open_at(directory, name, O_RDWR);
    if (!opened && errno != ENOENT) return failure(directory.path_of(name), "open");
    struct stat status {};
    if (opened && ::fstat(opened.get(), &status) == 0 && same_file(status, closed_as_))
      fd = std::move(opened);
    closed_ = false;
    return {};
  }

 private:
  struct stat closed_as_ {};
  bool closed_ = false;
};

}  // namespace varve::inline v0::detail
