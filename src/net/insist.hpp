// insist: for what must be done, also where memory runs out.
#pragma once

#include <thread>

#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::net {

// Does what must be done. There will be memory for so little.
void insist(const auto& call) noexcept {
  while (!detail::guarded(call)) std::this_thread::yield();
}

}  // namespace varve::inline v0::net
