// insist: for what must be done, also where memory runs out.
#pragma once

#include <thread>

namespace varve::inline v0::raft {

// Whether it was done. What throws, which can only be for want of memory, may be half done.
bool completes(const auto& call) noexcept {
  try {
    call();
    return true;
  } catch (...) {
    return false;
  }
}

// Does what must be done. There will be memory for so little.
void insist(const auto& call) noexcept {
  while (!completes(call)) std::this_thread::yield();
}

}  // namespace varve::inline v0::raft
