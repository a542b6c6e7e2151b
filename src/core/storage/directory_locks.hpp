// DirectoryLocks: locks on bytes of a directory, by which processes see each other without a file.
#pragma once

#include <optional>
#include <utility>

#include "storage/posix.hpp"

namespace varve::inline v0::detail {

// A directory takes only shared locks. They belong to the descriptor, and end with its last copy.
class DirectoryLocks {
 public:
  explicit DirectoryLocks(Descriptor directory) noexcept : fd_(std::move(directory)) {}

  int fd() const noexcept { return fd_.get(); }

  // False: see errno.
  bool share(off_t start, off_t count) const noexcept { return set(F_RDLCK, start, count); }
  bool release(off_t start, off_t count) const noexcept { return set(F_UNLCK, start, count); }

  // Returns where a lock of another descriptor starts, if any overlaps the range.
  std::optional<off_t> held_by_another(off_t start, off_t count) const noexcept {
    struct flock found = range(F_WRLCK, start, count);
    if (::fcntl(fd(), F_OFD_GETLK, &found) != 0 || found.l_type == F_UNLCK) return std::nullopt;
    return found.l_start;
  }

 private:
  static struct flock range(short type, off_t start, off_t count) noexcept {
    struct flock described {};
    described.l_type = type;
    described.l_whence = SEEK_SET;
    described.l_start = start;
    described.l_len = count;
    return described;
  }

  bool set(short type, off_t start, off_t count) const noexcept {
    struct flock wanted = range(type, start, count);
    return retry([&] { return ::fcntl(fd(), F_OFD_SETLK, &wanted); }) == 0;
  }

  Descriptor fd_;
};

}  // namespace varve::inline v0::detail
