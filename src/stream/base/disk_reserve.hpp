// DiskReserve: a file that gives up its space when another program has filled the disk, so that
// transactions can still be ended, offsets committed and topics deleted.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>

#include "varve/detail/base/try.hpp"
#include "varve/stream/volume.hpp"

namespace varve::inline v0::stream {

// A node establishes it, and a table that lacks space releases it. All else is up to the node's
// DiskKeeper. Any thread. All members block.
class DiskReserve {
 public:
  // For a directory that has got something to protect.
  void establish(Volume& volume) {
    is_needed_ = true;
    renew(volume);
  }

  // Sets the space aside, unless the disk is full. Returns false if it is needed and missing.
  bool renew(Volume& volume) {
    const std::lock_guard lock(mutex_);
    if (kept_ || !is_needed_) return true;
    const auto space = volume.disk_space();
    const bool is_known = space && space->capacity != 0;
    const std::uint64_t size_bytes =
        is_known && space->capacity >= 256u << 20 ? 4u << 20 : 2 * last_bytes;
    if (is_known && space->available < size_bytes + free_bytes_min) return false;
    return kept_ = allocate(volume, size_bytes).has_value();
  }

  // Frees all but the last part, which waits for a write that needs it: the other program may take
  // whatever is free. Returns whether it freed any.
  bool shrink(Volume& volume) {
    const std::lock_guard lock(mutex_);
    kept_ = false;
    const auto storage = volume.open(folder, false);
    if (!storage || (*storage)->stat(name).value_or(FileStatus()).size <= last_bytes) return false;
    const auto file = (*storage)->open(name, OpenMode::write);
    return file && (*file)->resize(last_bytes);
  }

  // Frees all of the space. Returns whether there was any.
  bool release(Volume& volume) {
    const std::lock_guard lock(mutex_);
    kept_ = false;
    return volume.open(folder, false) && volume.remove(folder);
  }

 private:
  static constexpr const char* folder = "_reserve";
  static constexpr const char* name = "space";
  static constexpr std::uint64_t last_bytes = 1u << 20;
  static constexpr std::uint64_t free_bytes_min = 6u << 20;  // or it would be released again

  static Result<void> allocate(Volume& volume, std::uint64_t size_bytes) {
    VARVE_TRY_ASSIGN(const auto storage, volume.open(folder, true));
    const OpenMode mode = storage->stat(name) ? OpenMode::write : OpenMode::create;
    VARVE_TRY_ASSIGN(const auto file, storage->open(name, mode));
    return file->allocate(size_bytes);
  }

  std::mutex mutex_;
  bool kept_ = false;
  std::atomic<bool> is_needed_{false};
};

}  // namespace varve::inline v0::stream
