// BrokerJournal: the journal that a broker's partitions and coordinator tables share.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <string>

#include "stream/base/finding_board.hpp"
#include "varve/export.hpp"
#include "varve/journal.hpp"

namespace varve::inline v0::stream {

struct Context;

// Any thread. All members block.
class VARVE_EXPORT BrokerJournal {
 public:
  // For Options::journal; the first call opens it. Null if there is none, it is damaged, or the disk is
  // full. A log that needs it then reads it, or reports the damage, by itself.
  Result<std::shared_ptr<Journal>> get(const Context& context);

  // Before the log in `folder` is deleted; see Journal::release. A failure only costs space.
  void release(const Context& context, const std::string& folder);

  // Releases the log in `folder`, if there is one, and deletes the folder.
  Result<void> remove_log(const Context& context, const std::string& folder);

  // See Journal::flush.
  void flush() const noexcept {
    if (is_open_) journal_->flush();
  }

  // After the logs. Each of them reports whether its records are durable.
  void close() const {
    if (is_open_) (void)journal_->close();
  }

 private:
  std::mutex mutex_;
  std::shared_ptr<Journal> journal_;
  std::atomic<bool> is_open_{false};
  bool is_damaged_ = false;
  std::shared_ptr<FindingSlot> finding_;  // shared with the journal's logger
};

}  // namespace varve::inline v0::stream
