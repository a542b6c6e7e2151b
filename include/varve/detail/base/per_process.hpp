// per_process: one object for each process, for state that owns threads.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "varve/detail/base/process.hpp"

namespace varve::inline v0::detail {

// Returns this process's T, which the first call creates. It is never destroyed. A forked child gets
// a new one, because the parent's has lost its threads and may be locked.
template <class T>
T& per_process() {
  struct Instance {
    const std::uint32_t process = process_generation();
    Instance* inherited = nullptr;  // keeps it reachable for leak checkers
    T value{};
  };
  static constinit std::atomic<Instance*> current{nullptr};
  for (Instance* known = current.load();;) {
    // Only a simulation, whose processes share their memory, finds one beyond the first.
    for (Instance* one = known; one != nullptr; one = one->inherited)
      if (one->process == process_generation()) return one->value;
    auto own = std::make_unique<Instance>();
    own->inherited = known;
    if (current.compare_exchange_strong(known, own.get())) return own.release()->value;
  }
}

}  // namespace varve::inline v0::detail
