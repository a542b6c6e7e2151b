// DiskReserve: space that is set aside so that a topic can still be deleted on a full disk.
#pragma once

#include <cstdint>
#include <mutex>

#include "varve/detail/base/try.hpp"
#include "varve/stream/volume.hpp"

namespace varve::inline v0::stream {

// Any thread. Both members block.
class DiskReserve {
 public:
  // Sets the space aside, unless that is done or the disk is full.
  void keep(Volume& volume) {
    const std::lock_guard lock(mutex_);
    if (!kept_) kept_ = allocate(volume).has_value();
  }

  // Frees the space. Returns whether there was any.
  bool release(Volume& volume) {
    const std::lock_guard lock(mutex_);
    kept_ = false;
    return volume.open(folder, false) && volume.remove(folder);
  }

 private:
  static constexpr const char* folder = "_reserve";
  static constexpr std::uint64_t size_bytes = 1u << 20;

  static Result<void> allocate(Volume& volume) {
    VARVE_TRY_ASSIGN(const auto storage, volume.open(folder, true));
    const OpenMode mode = storage->stat("space") ? OpenMode::write : OpenMode::create;
    VARVE_TRY_ASSIGN(const auto file, storage->open("space", mode));
    return file->allocate(size_bytes);
  }

  std::mutex mutex_;
  bool kept_ = false;
};

}  // namespace varve::inline v0::stream
