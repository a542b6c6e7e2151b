// Volume: a real ext4 or XFS on a loop device, which another program can fill.
#pragma once

#include <fcntl.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <string>

#include "support/comes_true.hpp"
#include "support/log_tools.hpp"
#include "support/mounts.hpp"
#include "support/temp_dir.hpp"

namespace varve::test {

// Both have their default features, so ext4 keeps 5% for root.
struct OnExt4 {
  static constexpr const char* size = "100M";
  static constexpr const char* mkfs = "mkfs.ext4 -q -F -b 4096";
  static constexpr const char* options = "loop";
};
struct OnXfs {
  static constexpr const char* size = "300M";  // the least that mkfs.xfs accepts
  static constexpr const char* mkfs = "mkfs.xfs -q";
  static constexpr const char* options = "loop";
};

inline bool run_shell(const std::string& command) {
  std::FILE* const shell = ::popen(command.c_str(), "w");
  return shell != nullptr && ::pclose(shell) == 0;
}

// The first one moves the process into its own mount namespace, which threads that already run
// would not see. So every test of this program begins with one. While it lives, the process is an
// ordinary user.
class Volume {
 public:
  static constexpr std::uint64_t free_bytes = 24u << 20;

  template <class FileSystem>
  explicit Volume(FileSystem, std::uint64_t available_bytes = free_bytes)
      : is_mounted_(mount(FileSystem::size, FileSystem::mkfs, FileSystem::options)) {
    if (!is_mounted_) {
      WARN("skipped: this needs root, a loop device and " << FileSystem::mkfs);
      return;
    }
    other_ = ::open(path("other").c_str(), O_CREAT | O_WRONLY | O_APPEND | O_CLOEXEC, 0600);
    ballast_bytes_ = static_cast<off_t>(std::filesystem::space(root_).available - available_bytes);
    REQUIRE(::fallocate(other_, 0, 0, ballast_bytes_) == 0);
    REQUIRE(::chmod(root_.c_str(), 0777) == 0);
    REQUIRE(::seteuid(nobody) == 0);
  }
  Volume(const Volume&) = delete;
  Volume& operator=(const Volume&) = delete;
  ~Volume() {
    if (::seteuid(::getuid()) != 0) return;
    if (other_ >= 0) ::close(other_);
    ::umount2(root_.c_str(), MNT_DETACH);
    ::umount2(directory_.path().c_str(), MNT_DETACH);
  }

  bool is_mounted() const noexcept { return is_mounted_; }
  std::filesystem::path path(const std::string& name) const { return root_ / name; }

  // A program of root takes every block that it can get, including its reserve.
  void fill() const {
    ::setfsuid(0);  // of this thread only
    const std::string block(4096, 'o');
    // A file system finds more free blocks after it has synced.
    for (int pass = 0; pass < 2; ++pass) {
      for (const off_t step : {1 << 20, 64 << 10})
        while (::fallocate(other_, 0, ::lseek(other_, 0, SEEK_END), step) == 0) {
        }
      while (::write(other_, block.data(), block.size()) > 0) {
      }
      ::syncfs(other_);
    }
    ::setfsuid(nobody);
  }

  // It takes or gives back space, until so much is free.
  void leave(std::uint64_t bytes) const {
    empty();
    const std::uint64_t available = std::filesystem::space(root_).available;
    REQUIRE(::fallocate(other_, 0, ballast_bytes_, static_cast<off_t>(available - bytes)) == 0);
  }

  // It gives back what it has taken.
  void empty() const {
    REQUIRE(::ftruncate(other_, ballast_bytes_) == 0);
    REQUIRE(::syncfs(other_) == 0);
  }

  // The blocks of the files in a folder.
  std::uint64_t used_bytes(const std::string& name) const {
    std::uint64_t bytes = 0;
    for (const auto& entry : std::filesystem::directory_iterator(path(name)))
      if (struct stat status{}; ::stat(entry.path().c_str(), &status) == 0)
        bytes += static_cast<std::uint64_t>(status.st_blocks) * 512;
    return bytes;
  }

 private:
  static constexpr uid_t nobody = 65534;

  // The image is in memory, where syncs take no time.
  bool mount(const std::string& size, const std::string& mkfs, const std::string& options) const {
    static const bool owns_mounts = ::getuid() == 0 && leave_mounts();
    if (!owns_mounts || ::seteuid(0) != 0 || !mount_tmpfs(directory_.path(), "mode=755"))
      return false;
    return run_shell("cd '" + directory_.path().string() +
                     "' && PATH=$PATH:/sbin && mkdir mount && truncate -s " + size + " image && " +
                     mkfs + " image && mount -o " + options + " image mount");
  }

  const TempDir directory_;
  const std::filesystem::path root_ = directory_.path() / "mount";
  const bool is_mounted_;
  int other_ = -1;
  off_t ballast_bytes_ = 0;
};

// The value of the record at an offset.
inline std::string value_at(Offset offset) {
  std::string value = std::to_string(offset.value);
  value.resize(4000, '.');
  return value;
}

inline Result<Offset> append_next(Log& log, Ack ack = Ack::os) {
  return append_text(log, value_at(log.end_offset()), {ack});
}

// Appends until the disk is full. Space that was freed earlier must be back: at least `bytes_min`
// fit.
inline void append_until_full(Log& log, std::uint64_t bytes_min = Volume::free_bytes / 2) {
  for (std::uint64_t bytes = 0;; bytes += 4000) {
    Result<Offset> appended = append_next(log);
    if (!appended && bytes < bytes_min)
      comes_true([&] { return (appended = append_next(log)).has_value(); });
    if (appended) continue;
    REQUIRE(fails_with(appended, Errc::no_space));
    REQUIRE(bytes >= bytes_min);
    return;
  }
}

inline void require_intact(const Log& log) {
  Offset next = log.start_offset();
  Reader reader = log.reader(next);
  for (const RecordView& record : reader) {
    if (record.offset != next || text(*record.value) != value_at(next))
      FAIL("wrong record at offset " << next.value);
    next = next + 1;
  }
  reader.status().value();
  REQUIRE(next == log.end_offset());
}

}  // namespace varve::test
