// NeverDestroyed: a static object that the destructors of the application's globals can still use.
#pragma once

#include <cstddef>
#include <new>
#include <utility>

namespace varve::inline v0::detail {

template <class T>
class NeverDestroyed {
 public:
  template <class... Args>
  explicit NeverDestroyed(Args&&... args)
      : value_(::new (static_cast<void*>(storage_)) T(std::forward<Args>(args)...)) {}
  NeverDestroyed(const NeverDestroyed&) = delete;
  NeverDestroyed& operator=(const NeverDestroyed&) = delete;

  T& operator*() noexcept { return *value_; }

 private:
  alignas(T) std::byte storage_[sizeof(T)];
  T* const value_;
};

template <class T>
NeverDestroyed(T) -> NeverDestroyed<T>;

}  // namespace varve::inline v0::detail
