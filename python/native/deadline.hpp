// Deadline: the end of a timeout.
#pragma once

#include <chrono>
#include <optional>

#include "interpreter.hpp"

namespace varve::inline v0::python {

class Deadline {
 public:
  // Takes seconds, or None for no limit.
  explicit Deadline(PyObject* timeout);

  // Nullopt: there is no limit.
  std::optional<double> seconds_left() const;

  // The same, but at most a century.
  std::chrono::milliseconds left() const;

  // How long the next call may wait, which is zero once the time is over. Python runs signal
  // handlers only between calls, so it is at most 50 ms.
  std::chrono::milliseconds slice() const;

 private:
  using Seconds = std::chrono::duration<double>;

  static Seconds now() { return std::chrono::steady_clock::now().time_since_epoch(); }

  Seconds end_{0};  // zero for a timeout of zero, which needs no clock; may be infinite
};

}  // namespace varve::inline v0::python
