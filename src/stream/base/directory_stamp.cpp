#include "stream/base/directory_stamp.hpp"

#include <fcntl.h>
#include <sys/stat.h>

#include <filesystem>
#include <optional>
#include <string>

#include <fmt/format.h>

#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr const char* stamp_folder = "_stamp";
constexpr const char* stamp_prefix = "1-";  // the version
constexpr const char* stamp_draft = "new";

// The name that the file would have as a stamp; nullopt if its creation time is not known.
std::optional<std::string> stamp_name_of(const StorageBackend& folder, const std::string& file) {
  const std::filesystem::path path = std::filesystem::path(folder.describe()) / file;
  struct statx status {};
  if (::statx(AT_FDCWD, path.c_str(), 0, STATX_BTIME, &status) != 0 ||
      (status.stx_mask & STATX_BTIME) == 0)
    return std::nullopt;
  return fmt::format("{}{}{:03}", stamp_prefix, status.stx_btime.tv_sec,
                     status.stx_btime.tv_nsec / 1'000'000);
}

}  // namespace

// Errors are ignored: a broker must start on a full disk, and the previous stamp is still valid.
void DirectoryStamp::open(Volume& volume) {
  const std::lock_guard lock(mutex_);
  std::error_code unknown;
  if (!std::filesystem::is_directory(volume.describe(), unknown)) return;
  folder_ = volume.open(stamp_folder, true).value_or(nullptr);
  if (!folder_) return;
  for (const FileEntry& file : folder_->list().value_or(std::vector<FileEntry>())) {
    if (file.name.starts_with(stamp_prefix) &&
        stamp_name_of(*folder_, file.name).value_or(file.name) != file.name)
      is_copy_ = true;
  }
  // Each start has its own stamp, or a restore that overwrites files would reuse this file.
  if (!is_copy_) (void)renew();
}

void DirectoryStamp::confirm() {
  const std::lock_guard lock(mutex_);
  if (is_copy_.exchange(false)) (void)renew();
  is_confirmed_ = true;
}

Result<void> DirectoryStamp::renew() {
  (void)folder_->remove(stamp_draft);
  VARVE_TRY_ASSIGN(const auto older, folder_->list());
  VARVE_TRY(folder_->open(stamp_draft, OpenMode::create));
  const auto name = stamp_name_of(*folder_, stamp_draft);
  VARVE_TRY(name ? folder_->rename(stamp_draft, *name) : folder_->remove(stamp_draft));
  for (const FileEntry& file : older)
    if (file.name.starts_with(stamp_prefix) && file.name != name)
      VARVE_TRY(folder_->remove(file.name));
  return folder_->sync_names();
}

}  // namespace varve::inline v0::stream
