// DirectoryStamp: tells a copy of a broker's directory from the directory that it last ran on.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>

#include "varve/stream/volume.hpp"

namespace varve::inline v0::stream {

// The stamp is an empty file whose name is its own creation time, which no copying tool preserves.
// Without creation times it has the change time of a second file. A snapshot of the file system
// preserves both, so it is not detected. Any thread.
class VARVE_EXPORT DirectoryStamp {
 public:
  // Call it once, with the broker's lock held. It blocks. A directory that `is_new` has no history.
  void open(Volume& volume, bool is_new = false);

  // Whether the directory is a copy, and confirm() has not been called for it.
  bool is_copy() const { return is_copy_; }

  // As open() found it.
  bool was_copy() const { return was_copy_; }
  bool is_new() const { return is_new_; }

  // False if open() found no stamp, so that nothing is known, and confirm() has not been called.
  bool is_known() const { return has_known_origin_ || is_confirmed_; }

  // Call it when no producer can continue a transaction that the directory has lost: they are
  // fenced, or nothing was lost. It blocks if is_copy().
  void confirm();
  bool is_confirmed() const { return is_confirmed_; }

 private:
  Result<void> renew();

  std::mutex mutex_;
  std::shared_ptr<StorageBackend> folder_;
  std::atomic<bool> has_known_origin_{false};
  std::atomic<bool> is_copy_{false};
  std::atomic<bool> was_copy_{false};
  std::atomic<bool> is_new_{false};
  std::atomic<bool> is_confirmed_{false};
};

}  // namespace varve::inline v0::stream
