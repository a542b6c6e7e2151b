// Free space on copy-on-write file systems.
//
// They need new blocks whenever a page is written again, even if fallocate has reserved it. A store
// into a mapping cannot return an error: on a full btrfs it raises SIGBUS or waits in the page
// fault. So varve leaves some space free there and returns Errc::no_space early.
#pragma once

#include <sys/statvfs.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "platform/platform.hpp"
#include "storage/posix.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

// Must be free before anything is stored into a mapping.
inline constexpr std::uint64_t rewrite_reserve_bytes = 1U << 20U;

// Must stay free after a file has grown. The difference lets a full log be truncated and rolled.
inline constexpr std::uint64_t growth_reserve_bytes = 4U << 20U;

// Within the directory's quota, if it has one. The caller keeps its descriptor open.
inline std::optional<std::uint64_t> free_bytes(const Directory& directory) noexcept {
  struct statvfs status {};
  // A tmpfs without a limit reports no blocks at all.
  if (::fstatvfs(directory.fd.get(), &status) != 0 || status.f_blocks == 0) return std::nullopt;
  const std::uint64_t on_disk = std::uint64_t{status.f_bavail} * status.f_frsize;
  return directory.quota.empty() ? on_disk
                                 : std::min(on_disk, platform::room_in_quota(directory.quota));
}

// Returns Errc::no_space if `directory` is on a copy-on-write file system with less than `bytes`
// free. `path` names the file in the error.
inline Result<void> require_free(const Directory& directory, std::uint64_t bytes,
                                 const std::string& path) {
  if (!directory.copy_on_write) return {};
  VARVE_TRY_ASSIGN(const auto use, directory.idle.use());
  std::uint64_t available = free_bytes(directory).value_or(bytes);
  // A quota counts unwritten pages twice, and deleted files until the next commit.
  if (available < bytes && !directory.quota.empty() &&
      platform::sync_file_system(directory.fd.get()) == 0)
    available = free_bytes(directory).value_or(bytes);
  if (available >= bytes) return {};
  return advised(
      {Errc::no_space, path + ": the copy-on-write file system has " + std::to_string(available) +
                           " bytes free and " + std::to_string(bytes) + " are needed"},
      "; free disk space or run `varve trim`");
}

// After a file has grown. btrfs counts new blocks only at its next commit, and near the end of the
// space require_free() needs the true figure.
inline void count_growth(const Directory& directory, const std::string& path) {
  constexpr std::uint64_t nearly_full_bytes = 64U << 20U;
  if (!require_free(directory, nearly_full_bytes, path))
    (void)platform::sync_file_system(directory.fd.get());
}

// Returns Errc::no_space if the file clearly cannot get the blocks for `size` bytes. fallocate would
// take all free space, from every other program too, before it found that out.
inline Result<void> require_blocks(const Descriptor& fd, std::uint64_t size,
                                   const std::string& path) {
  constexpr std::uint64_t harmless_bytes = 256U << 10U;
  struct statvfs disk {};
  if (size <= harmless_bytes || ::fstatvfs(fd.get(), &disk) != 0 || disk.f_blocks == 0) return {};
  const std::uint64_t room =
      std::uint64_t{::geteuid() == 0 ? disk.f_bfree : disk.f_bavail} * disk.f_frsize +
      harmless_bytes;
  if (size <= room) return {};
  VARVE_TRY_ASSIGN(const auto file, status_of(fd, path));
  if (size <= room + static_cast<std::uint64_t>(file.st_blocks) * 512) return {};
  return system_error(ENOSPC, path + ": allocate");
}

}  // namespace varve::inline v0::detail
