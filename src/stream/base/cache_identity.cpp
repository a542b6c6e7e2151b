#include "stream/base/cache_identity.hpp"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/statfs.h>

#include <fmt/format.h>

namespace varve::inline v0::stream {
namespace {

constexpr unsigned statx_unique_mount_id = 0x4000;  // STATX_MNT_ID_UNIQUE, since Linux 6.8

// These drivers create a directory in sysfs when a device is first mounted, and delete it after the
// last unmount. Its inode number is not used again, and is the same in every container.
std::string superblock_id(const struct statx& file) {
  std::error_code unknown;
  const std::filesystem::path device = std::filesystem::read_symlink(
      fmt::format("/sys/dev/block/{}:{}", file.stx_dev_major, file.stx_dev_minor), unknown);
  if (unknown) return {};
  for (const char* driver : {"ext4", "xfs", "f2fs"}) {
    const std::string entry = fmt::format("/sys/fs/{}/{}", driver, device.filename().native());
    struct stat status {};
    if (::stat(entry.c_str(), &status) == 0) return fmt::format("{}-{}", driver, status.st_ino);
  }
  return {};
}

}  // namespace

std::string read_mount_id(const std::filesystem::path& path) {
  struct statx file {};
  if (::statx(AT_FDCWD, path.c_str(), 0, statx_unique_mount_id, &file) != 0) return {};
  if (std::string id = superblock_id(file); !id.empty()) return id;
#ifdef STATX_MNT_ID
  // It also changes with each new container, whose crash then counts as a power loss.
  if ((file.stx_mask & statx_unique_mount_id) != 0) return fmt::format("mount-{}", file.stx_mnt_id);
#endif
  // No file outlasts the cache there.
  struct statfs system {};
  return ::statfs(path.c_str(), &system) == 0 && system.f_type == TMPFS_MAGIC ? "tmpfs" : "";
}

}  // namespace varve::inline v0::stream
