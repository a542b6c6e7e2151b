// IdleTurn: lets a thread that would only wait for a strand take the strand's turn itself.
#pragma once

#include <functional>
#include <utility>

#include "varve/export.hpp"

namespace varve::inline v0::stream {

// While it lives, the next task that this thread posts to a strand is not queued. If the strand is
// idle, the task runs inside Strand::post(), and otherwise it is dropped. Tasks that arrive
// meanwhile run on the workers, so the thread never does the work of another.
//
// Only for threads of the application, because a strand's tasks may wait for the disk.
class VARVE_EXPORT IdleTurn {
 public:
  IdleTurn() noexcept;
  IdleTurn(const IdleTurn&) = delete;
  IdleTurn& operator=(const IdleTurn&) = delete;
  ~IdleTurn();

  // For the task. A worker continues the turn with `rest`, before any other task of the strand.
  void hand_over(std::function<void()> rest) noexcept { rest_ = std::move(rest); }

 private:
  friend class Strand;
  std::function<void()> rest_;
};

}  // namespace varve::inline v0::stream
