// How the parts of a broker supply findings to its diagnosis.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "stream/api/finding.hpp"
#include "varve/export.hpp"

namespace varve::inline v0::stream {

// The sources of one broker. Any thread.
class VARVE_EXPORT FindingBoard {
 public:
  // What the sources report now, in the order of their construction.
  Findings collect() const;

 private:
  friend class FindingSource;
  struct Entry;

  mutable std::mutex mutex_;
  std::vector<std::weak_ptr<Entry>> entries_;
};

// While it lives, each diagnosis calls `report`, which appends what is wrong at that moment. It may
// outlive the board.
//
// `report` runs on any thread. It reads memory only, and takes no lock that is held during I/O. The
// destructor waits for a running call, so declare the source after all that `report` reads, and do
// not destroy it under a lock that `report` takes.
class VARVE_EXPORT FindingSource {
 public:
  FindingSource(FindingBoard& board, std::function<void(Findings&)> report);
  FindingSource(const FindingSource&) = delete;
  FindingSource& operator=(const FindingSource&) = delete;
  ~FindingSource();

 private:
  const std::shared_ptr<FindingBoard::Entry> entry_;
};

// A source for an owner whose state other threads cannot read: it reports what was last set. Any
// thread, under any lock.
class FindingSlot {
 public:
  explicit FindingSlot(FindingBoard& board)
      : source_(board, [this](Findings& all) {
          const std::lock_guard lock(mutex_);
          all.insert(all.end(), findings_.begin(), findings_.end());
        }) {}

  void set(Findings findings) {
    const std::lock_guard lock(mutex_);
    findings_ = std::move(findings);
  }
  void clear() { set({}); }

 private:
  std::mutex mutex_;
  Findings findings_;
  FindingSource source_;
};

}  // namespace varve::inline v0::stream
