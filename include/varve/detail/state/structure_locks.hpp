// StructureLocks: the locks that order changes of a log's segments, start, end and checkpoint.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>

#include "varve/detail/base/event_count.hpp"
#include "varve/detail/base/mutex.hpp"

namespace varve::inline v0::detail {

// They are taken in this order, and the lock of CurrentVersion after them. The sync leader's role
// and the append mutex come between `removal` and `manifest`. Observers are called without any.
struct StructureLocks {
  // A compaction pass, and any change that a running pass must not see.
  Mutex compaction;
  // One change at a time, from reading the version until its files are in place. Also the named pins.
  Mutex change VARVE_ACQUIRED_AFTER(compaction);
  // Dropped files are deleted, or new segments may get their names.
  Mutex removal VARVE_ACQUIRED_AFTER(change);
  // From writing a manifest until its version is published.
  Mutex manifest VARVE_ACQUIRED_AFTER(removal);

  // Exists from before a deletion lists the pins until it has been committed.
  class Deleting {
   public:
    explicit Deleting(StructureLocks& locks) VARVE_REQUIRES(locks.change) : locks_(locks) {
      ++locks_.deletions_;
    }
    Deleting(const Deleting&) = delete;
    Deleting& operator=(const Deleting&) = delete;
    ~Deleting() {
      ++locks_.deletions_;
      locks_.deleted_.notify_all();
    }

   private:
    StructureLocks& locks_;
  };

  // Call this after adding a pin. The log's start then shows every deletion that has missed the
  // pin. It waits for no other change.
  void await_deletion() noexcept VARVE_EXCLUDES(change) {
    const std::uint64_t seen = deletions_.load();
    while (seen % 2 == 1) {
      const std::uint32_t key = deleted_.prepare();
      if (deletions_.load() != seen) return deleted_.cancel();
      deleted_.wait(key, std::nullopt);
    }
  }

 private:
  std::atomic<std::uint64_t> deletions_{0};  // odd during one
  EventCount deleted_;
};

}  // namespace varve::inline v0::detail
