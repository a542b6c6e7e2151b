// WriteOut: writes a log's active segment to the disk in small pieces, where no append waits for
// its sync. Otherwise a roll or a write-back would send all of it at once, and the syncs of the
// journal and of other logs would wait behind that.
#pragma once

#include <cstdint>
#include <list>

#include "append/appender.hpp"

namespace varve::inline v0::detail {

// The logs of a process take turns, and together write for at most a quarter of the time. So a busy
// disk gets fewer pieces, and leaves the rest to the next sync. Nothing becomes durable by this.
class WriteOut {
 public:
  // Runs as Work::write_out until it is destroyed. It calls no observer. All references outlive it.
  WriteOut(LogCore& core, Appender& appender);
  WriteOut(const WriteOut&) = delete;
  WriteOut& operator=(const WriteOut&) = delete;
  ~WriteOut();

 private:
  struct Line;

  Deadline run();
  void write(const Unwritten& piece);
  void leave_line() noexcept;

  LogCore& core_;
  Appender& appender_;
  Line& line_;

  // Under the line's mutex.
  std::list<WriteOut*> unused_{this};  // its node, while that is not in the line
  const std::list<WriteOut*>::iterator node_ = unused_.begin();
};

}  // namespace varve::inline v0::detail
