// Results for an asyncio loop. No thread of the library calls Python.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

#include "arguments.hpp"
#include "c/completions.hpp"
#include "interpreter.hpp"
#include "ownership.hpp"
#include "varve/watch.hpp"

namespace varve::inline v0::python {

// Only its loop's thread uses it.
using Completions = varve_completions;

inline std::uint64_t to_tag(PyObject* tag) { return to_offset(tag, "tag").value; }

// Destroying it cancels the watch.
struct PendingWatch {
  PendingWatch(Completions& completions, PyObject* tag)
      : ready(std::make_shared<WatchHandler>(completions.watch_handler(to_tag(tag)))) {}

  std::shared_ptr<WatchHandler> ready;
  Watch watch;
};

// The watches of a reader, which a seek, a stop or a close must end. Any thread with the GIL.
class Watchers {
 public:
  void add(const PendingWatch& pending);

  // Completes the watches that were added.
  void wake();

  // Also completes all later ones.
  void end();

 private:
  Owner owner_;
  std::mutex mutex_;
  std::vector<std::weak_ptr<WatchHandler>> waiting_;
  bool has_ended_ = false;
};

}  // namespace varve::inline v0::python
