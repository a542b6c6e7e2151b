// ThinVolume: a real file system whose blocks come from a pool. While the pool is exhausted, writing
// a block that a file has only reserved fails, although the file system has room.
#pragma once

#include <fcntl.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

#include "support/catch.hpp"
#include "support/mounts.hpp"
#include "support/temp_dir.hpp"

namespace varve::test {

// Like Volume, it must be made before the process has threads.
class ThinVolume {
 public:
  // The pool is a tmpfs that holds the image.
  explicit ThinVolume(const std::string& mkfs)
      : is_mounted_(::getuid() == 0 && leave_mounts() &&
                    mount_tmpfs(pool_.path(), "size=301m,mode=755") &&
                    run("mkdir mount && truncate -s 300M image && " + mkfs +
                        " image && fallocate -l 300M image && mount -o loop image mount")) {
    if (!is_mounted_) WARN("skipped: this needs root, a loop device and " << mkfs);
  }
  ThinVolume(const ThinVolume&) = delete;
  ThinVolume& operator=(const ThinVolume&) = delete;
  ~ThinVolume() {
    ::umount2(path("").c_str(), MNT_DETACH);
    ::umount2(pool_.path().c_str(), MNT_DETACH);
  }

  bool is_mounted() const noexcept { return is_mounted_; }
  std::filesystem::path path(const std::string& name) const {
    return pool_.path() / "mount" / name;
  }

  // Takes the reserved blocks of the files whose names contain `part` from the image, and exhausts
  // the pool. No file may be written meanwhile.
  void exhaust_pool(std::string_view part) const {
    const int image = ::open((pool_.path() / "image").c_str(), O_WRONLY | O_CLOEXEC);
    for (const auto& entry : std::filesystem::recursive_directory_iterator(path(""))) {
      if (entry.path().filename().string().find(part) == std::string::npos) continue;
      for (const fiemap_extent& extent : unwritten_extents(entry.path()))
        REQUIRE(::fallocate(image, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                            static_cast<off_t>(extent.fe_physical),
                            static_cast<off_t>(extent.fe_length)) == 0);
    }
    ::close(image);
    REQUIRE_FALSE(run("cat /dev/zero >> other 2> /dev/null"));
  }

  void enlarge_pool() const { REQUIRE(run("rm other && fallocate -l 300M image")); }

  // Empties the page cache. No file may be open.
  void remount() const { REQUIRE(run("umount mount && mount -o loop image mount")); }

 private:
  static std::vector<fiemap_extent> unwritten_extents(const std::filesystem::path& file) {
    constexpr std::uint32_t count_max = 256;
    std::vector<std::uint64_t> memory((sizeof(fiemap) + count_max * sizeof(fiemap_extent)) / 8);
    auto* const map = reinterpret_cast<fiemap*>(memory.data());
    map->fm_length = FIEMAP_MAX_OFFSET;
    map->fm_extent_count = count_max;
    const int fd = ::open(file.c_str(), O_RDONLY | O_CLOEXEC);
    REQUIRE(::ioctl(fd, FS_IOC_FIEMAP, map) == 0);
    ::close(fd);
    std::vector<fiemap_extent> found(map->fm_extents, map->fm_extents + map->fm_mapped_extents);
    std::erase_if(found, [](const fiemap_extent& extent) {
      return (extent.fe_flags & FIEMAP_EXTENT_UNWRITTEN) == 0;
    });
    return found;
  }

  bool run(const std::string& line) const {
    const std::string command = "cd '" + pool_.path().string() + "' && PATH=$PATH:/sbin && " + line;
    std::FILE* const shell = ::popen(command.c_str(), "w");
    return shell != nullptr && ::pclose(shell) == 0;
  }

  const TempDir pool_;
  const bool is_mounted_;
};

}  // namespace varve::test
