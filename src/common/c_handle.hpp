// CHandle: owns an object of a C library.
#pragma once

#include <memory>

namespace varve::inline v0::common {

template <auto Free>
struct CallFree {
  void operator()(auto* pointer) const noexcept { Free(pointer); }
};

template <class T, auto Free>
using CHandle = std::unique_ptr<T, CallFree<Free>>;

}  // namespace varve::inline v0::common
