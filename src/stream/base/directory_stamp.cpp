#include "stream/base/directory_stamp.hpp"

#include <fcntl.h>

#include <chrono>
#include <filesystem>
#include <optional>
#include <string>

#include <fmt/format.h>

#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/file_birth.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr const char* stamp_folder = "_stamp";
constexpr const char* by_creation = "1-";  // the versions
constexpr const char* by_change = "2-";
constexpr const char* stamp_draft = "new";

std::optional<detail::FileBirth> birth_of(const StorageBackend& folder, const std::string& file) {
  return detail::file_birth(AT_FDCWD, (std::filesystem::path(folder.describe()) / file).c_str());
}

std::string stamp_time(std::chrono::nanoseconds time) {
  const auto ms = std::chrono::floor<std::chrono::milliseconds>(time).count();
  return fmt::format("{}{:03}", ms / 1000, ms % 1000);
}

// The name that the file would have as a stamp; nullopt if its creation time is not known.
std::optional<std::string> creation_stamp(const StorageBackend& folder, const std::string& file) {
  const auto birth = birth_of(folder, file);
  if (!birth || !birth->created) return std::nullopt;
  return by_creation + stamp_time(*birth->created);
}

// Renaming a file sets its change time, so this stamp has the time of a second file, the witness.
std::optional<std::string> change_stamp(const StorageBackend& folder, const std::string& witness) {
  const auto birth = birth_of(folder, witness);
  if (!birth) return std::nullopt;
  return fmt::format("{}{}-{}", by_change, witness, stamp_time(birth->changed));
}

bool is_stamp(const std::string& file) {
  return file.starts_with(by_creation) || file.starts_with(by_change);
}

bool is_original(const StorageBackend& folder, const std::string& stamp) {
  if (stamp.starts_with(by_creation)) return creation_stamp(folder, stamp) == stamp;
  return change_stamp(folder, stamp.substr(2, stamp.rfind('-') - 2)) == stamp;
}

}  // namespace

// Errors are ignored: a broker must start on a full disk, and the previous stamp is still valid.
void DirectoryStamp::open(Volume& volume, bool is_new) {
  const std::lock_guard lock(mutex_);
  has_known_origin_ = is_new_ = is_new;
  std::error_code unknown;
  if (!std::filesystem::is_directory(volume.describe(), unknown)) return;
  folder_ = volume.open(stamp_folder, true).value_or(nullptr);
  if (!folder_) return;
  for (const FileEntry& file : folder_->list().value_or(std::vector<FileEntry>())) {
    if (!is_stamp(file.name)) continue;
    has_known_origin_ = true;
    if (!is_original(*folder_, file.name)) is_copy_ = was_copy_ = true;
  }
  // Each start has its own stamp, or a restore that overwrites files would reuse this file.
  if (!is_copy_) (void)renew();
}

void DirectoryStamp::confirm() {
  const std::lock_guard lock(mutex_);
  if (is_copy_.exchange(false)) (void)renew();
  is_confirmed_ = true;
}

// The syncs order the steps: after a crash there is a stamp, and no stamp lacks its witness.
Result<void> DirectoryStamp::renew() {
  (void)folder_->remove(stamp_draft);
  VARVE_TRY_ASSIGN(const auto older, folder_->list());
  VARVE_TRY(folder_->open(stamp_draft, OpenMode::create));
  auto name = creation_stamp(*folder_, stamp_draft);
  if (!name) {
    const std::string witness = fmt::format("w{:016x}", detail::random_bits(nullptr));
    VARVE_TRY(folder_->open(witness, OpenMode::create));
    VARVE_TRY(folder_->sync_names());
    name = change_stamp(*folder_, witness);
    if (!name) return folder_->remove(witness);
  }
  VARVE_TRY(folder_->rename(stamp_draft, *name));
  VARVE_TRY(folder_->sync_names());
  for (const FileEntry& file : older)
    if (is_stamp(file.name) && file.name != name) VARVE_TRY(folder_->remove(file.name));
  VARVE_TRY(folder_->sync_names());
  for (const FileEntry& file : older)
    if (file.name.starts_with('w')) VARVE_TRY(folder_->remove(file.name));
  return {};
}

}  // namespace varve::inline v0::stream
