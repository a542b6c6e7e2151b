// HeldLock: keeps a forked child from holding its parent's file locks.
#pragma once

namespace varve::inline v0::detail {

// A lock belongs to an open file description, which a child shares. It would outlive the parent, and
// a daemon could not open its own log. So in a child, the descriptors are replaced by new ones of the
// directory, under the same numbers.
class HeldLock {
 public:
  HeldLock() = default;
  HeldLock(const HeldLock&) = delete;
  HeldLock& operator=(const HeldLock&) = delete;
  ~HeldLock();

  // Both must stay open until the next call, or until this is destroyed.
  void watch(int directory_fd, int file_fd) noexcept;

 private:
  static void release_in_child() noexcept;

  HeldLock* next_ = nullptr;
  HeldLock** link_ = nullptr;  // what points here; null while this is not listed
  int directory_fd_ = -1;
  int file_fd_ = -1;
};

}  // namespace varve::inline v0::detail
