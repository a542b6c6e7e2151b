// StructureLocks: the locks that order changes of a log's segments, start, end and checkpoint.
#pragma once

#include <atomic>

#include "varve/detail/base/mutex.hpp"

namespace varve::inline v0::detail {

// They are taken in this order, and the lock of CurrentVersion after them. The sync leader's role
// and the append mutex come between `removal` and `manifest`. Observers are called without any.
struct StructureLocks {
  // A compaction pass, and any change that a running pass must not see.
  Mutex compaction;
  // A snapshot links files, or a change replaces them.
  Mutex backup VARVE_ACQUIRED_AFTER(compaction);
  // One change at a time, from reading the version until its files are in place. Also the named pins.
  Mutex change VARVE_ACQUIRED_AFTER(backup);
  // Dropped files are deleted, or new segments may get their names.
  Mutex removal VARVE_ACQUIRED_AFTER(change);
  // From writing a manifest until its version is published.
  Mutex manifest VARVE_ACQUIRED_AFTER(removal);

  // Exists from before a deletion lists the pins until it has been committed.
  class Deleting {
   public:
    explicit Deleting(StructureLocks& locks) VARVE_REQUIRES(locks.change) : flag_(locks.deleting_) {
      flag_.store(true);
    }
    Deleting(const Deleting&) = delete;
    Deleting& operator=(const Deleting&) = delete;
    ~Deleting() { flag_.store(false); }

   private:
    std::atomic<bool>& flag_;
  };

  // Call this after adding a pin. The log's start then shows every deletion that has missed the
  // pin. It waits for no other kind of change.
  void await_deletion() VARVE_EXCLUDES(change) {
    if (deleting_.load()) const MutexLock finished(change);
  }

 private:
  std::atomic<bool> deleting_{false};
};

}  // namespace varve::inline v0::detail
