// Volume: where a broker keeps its logs.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "varve/export.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::stream {

// A flat set of named folders, each a StorageBackend. Implement it to run a broker on storage of
// your own, or on FaultyStorage in tests. All members may be called from any thread.
class Volume {
 public:
  Volume() = default;
  Volume(const Volume&) = delete;
  Volume& operator=(const Volume&) = delete;
  virtual ~Volume() = default;

  // The name of this place in messages, usually a path.
  virtual std::string describe() const = 0;

  // Opens a folder. A missing one is created durably if `create` is set; otherwise the error is
  // std::errc::no_such_file_or_directory.
  virtual Result<std::shared_ptr<StorageBackend>> open(std::string_view folder, bool create) = 0;

  // Durably deletes a folder and its files. Succeeds if it does not exist.
  virtual Result<void> remove(std::string_view folder) = 0;

  // Atomically and durably renames a folder that is not in use. `to` does not exist. A node of a
  // cluster sets aside replicas this way; without it they stay offline until they are moved by hand.
  virtual Result<void> rename(std::string_view /*folder*/, std::string_view /*to*/) {
    return Error(std::make_error_code(std::errc::not_supported), "this Volume cannot rename");
  }

  // The size and the free space of the device, in bytes; nullopt if they are unknown. May block.
  virtual std::optional<std::filesystem::space_info> disk_space() const { return std::nullopt; }

  // The bytes that the broker's files occupy, including preallocated space; nullopt if that is
  // unknown. Count hard links once. Leave out other programs' files, and the folders `_backup.N`.
  // DiskLimits::bytes_max needs it. May block.
  virtual std::optional<std::uint64_t> used_bytes() const { return std::nullopt; }

  // One line of text that changes whenever unsynced writes may have been lost: with each boot, and
  // when the device is mounted again. If it is empty, a topic with write.caching takes every crash
  // for a power loss.
  virtual std::string boot_id() const { return {}; }
};

// Folders are subdirectories of `directory`, which is created if it is missing (its parents are
// not). Errors: the system's.
VARVE_EXPORT Result<std::shared_ptr<Volume>> open_file_volume(
    const std::filesystem::path& directory);

// Folders in memory. They live as long as the returned object.
VARVE_EXPORT std::shared_ptr<Volume> make_memory_volume();

}  // namespace varve::inline v0::stream
