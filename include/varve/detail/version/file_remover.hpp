// FileRemover: deletes the files of the segments that the current version has dropped.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "varve/detail/version/version_set.hpp"

namespace varve::inline v0::detail {

// Thread-safe. A file that cannot be deleted is tried again after the next trim, or the next open.
class FileRemover {
 public:
  explicit FileRemover(VersionSet& versions) : versions_(versions) {}

  // How many files wait to be deleted.
  std::size_t pending() {
    const MutexLock lock(versions_.locks.removal);
    return queue().size();
  }

  // Deletes the oldest few, and returns how many are left. The log remembers a failure.
  std::size_t remove_some() {
    const MutexLock lock(versions_.locks.removal);
    std::vector<DroppedSegment>& waiting = queue();
    // Small segments come by the thousand, and each call takes a sync.
    const std::size_t count = std::min(waiting.size(), std::max(removals_max, waiting.size() / 8));
    if (count == 0) return 0;
    const auto end = waiting.begin() + static_cast<std::ptrdiff_t>(count);
    const std::vector<DroppedSegment> some(waiting.begin(), end);
    waiting.erase(waiting.begin(), end);
    (void)versions_.remove_files(some);
    return queue().size();
  }

  // Returns whether there were any, also if another thread was deleting the last ones.
  bool remove_all() {
    const bool any = versions_.locks.removal.is_locked() || pending() != 0;
    while (remove_some() != 0) {
    }
    return any;
  }

 private:
  // Only files below the start. Another name may pass to a new or compacted segment between
  // looking at the file and deleting it, so the change that drops such a file deletes it itself.
  std::vector<DroppedSegment>& queue() VARVE_REQUIRES(versions_.locks.removal) {
    const std::uint64_t drops = versions_.drop_count();
    if (drops == drops_seen_) return queue_;
    Manifest manifest = versions_.current()->manifest();
    queue_ = std::move(manifest.dropped);
    std::erase_if(queue_, [&](const DroppedSegment& one) {
      return one.base_offset >= manifest.start_offset || manifest.lists(one.base_offset);
    });
    drops_seen_ = drops;
    return queue_;
  }

  VersionSet& versions_;
  std::vector<DroppedSegment> queue_ VARVE_GUARDED_BY(versions_.locks.removal);
  std::uint64_t drops_seen_ VARVE_GUARDED_BY(versions_.locks.removal) = 0;
};

}  // namespace varve::inline v0::detail
