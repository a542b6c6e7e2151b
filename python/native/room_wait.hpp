// The wait of an append for room, during which Python handles signals.
#pragma once

#include "binding.hpp"
#include "deadline.hpp"
#include "varve/log.hpp"

namespace varve::inline v0::python {

// Calls `append(options)` without the GIL, for up to `timeout` while the log or its disk is full.
template <class Append>
auto append_within(PyObject* timeout, AppendOptions options, const Append& append) {
  for (const Deadline deadline(timeout);; check_signals()) {
    options.room_timeout = deadline.slice();
    auto appended = without_gil([&] { return append(options); });
    const bool lacks_room =
        !appended && (appended.error() == Errc::full || appended.error() == Errc::no_space);
    if (!lacks_room || options.room_timeout.count() == 0) return appended;
  }
}

}  // namespace varve::inline v0::python
