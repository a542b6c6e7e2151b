// How the parts of a broker supply findings to its diagnosis.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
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

// For the parts of this process that belong to no broker. Each of its brokers reports them.
VARVE_EXPORT FindingBoard& process_findings();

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
// thread, under any lock. It costs a diagnosis nothing until it has had a finding, and the board
// must be alive whenever it gets one.
class FindingSlot {
 public:
  explicit FindingSlot(FindingBoard& board) : board_(board) {}

  void set(Findings findings) {
    const std::lock_guard lock(mutex_);
    findings_ = std::move(findings);
    if (!source_ && !findings_.empty())
      source_.emplace(board_, [this](Findings& all) { report(all); });
  }
  void clear() { set({}); }

 private:
  void report(Findings& all) {
    const std::lock_guard lock(mutex_);
    all.insert(all.end(), findings_.begin(), findings_.end());
  }

  FindingBoard& board_;
  std::mutex mutex_;
  Findings findings_;
  std::optional<FindingSource> source_;
};

}  // namespace varve::inline v0::stream
