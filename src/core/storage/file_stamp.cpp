#include "storage/file_stamp.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <cstdio>
#include <span>
#include <string>

#include "platform/platform.hpp"
#include "storage/file_access.hpp"
#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/file_birth.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/store/filename.hpp"

namespace varve::inline v0::detail {

std::optional<FileBirth> file_birth(int directory, const char* name) noexcept {
  struct stat status {};
  if (::fstatat(directory, name, &status, AT_SYMLINK_NOFOLLOW) != 0) return std::nullopt;
  return FileBirth{status.st_ino, platform::creation_time(directory, name),
                   platform::change_time(status)};
}

// The device's number is left out, because it can change with a reboot.
std::uint64_t read_stamp(const Directory& directory) {
  using std::chrono::nanoseconds;
  const auto file = file_birth(directory.fd.get(), std::string(stamp_name).c_str());
  if (!file) return 0;
  // A copy made of hard links has the same file in another directory.
  const nanoseconds place =
      platform::creation_time(directory.fd.get(), ".").value_or(nanoseconds());
  const std::array<std::int64_t, 3> facts{static_cast<std::int64_t>(file->inode),
                                          file->created.value_or(file->changed).count(),
                                          place.count()};
  return checksum(std::as_bytes(std::span(facts))) | 1;
}

Result<void> replace_stamp(const Directory& directory) {
  const int fd = directory.fd.get();
  const std::string draft(stamp_new_name);
  (void)::unlinkat(fd, draft.c_str(), 0);
  VARVE_TRY(create_file(directory, draft));
  if (::renameat(fd, draft.c_str(), fd, std::string(stamp_name).c_str()) == 0) return {};
  return failure(directory.path_of(draft), "rename");
}

}  // namespace varve::inline v0::detail
