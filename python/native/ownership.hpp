// Who frees the library's objects, and when.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <utility>

#include "errors.hpp"
#include "interpreter.hpp"
#include "varve/detail/base/process.hpp"

namespace varve::inline v0::python {

// The process that made an object. A forked child neither uses nor frees it, because a thread that
// the child lacks may have been changing it.
class Owner {
 public:
  bool is_here() const noexcept { return process_ == detail::process_generation(); }

 private:
  std::uint32_t process_ = detail::process_generation();
};

// Destroying the value may wait for the disk, so that releases the GIL. Hold the GIL to drop a copy.
template <class T>
std::shared_ptr<T> make_shared_value(T value) {
  return {new T(std::move(value)), [](T* last) { without_gil([&] { delete last; }); }};
}

// A value that any thread may close. The last call that uses it then destroys it.
template <class T>
class Closable {
 public:
  Closable(T value, Closed closed) : value_(make_shared_value(std::move(value))), closed_(closed) {}

  // Null once it is closed.
  std::shared_ptr<T> find() {
    const std::lock_guard lock(mutex_);
    return owner_.is_here() ? value_ : nullptr;
  }

  std::shared_ptr<T> get() {
    auto value = find();
    if (!value) throw Closed(closed_);
    return value;
  }

  // Returns the value to the first caller.
  std::shared_ptr<T> close() {
    const std::lock_guard lock(mutex_);
    return owner_.is_here() ? std::move(value_) : nullptr;
  }

 private:
  Owner owner_;
  std::mutex mutex_;  // never held without the GIL, so that no fork or exit leaves it locked
  std::shared_ptr<T> value_;
  Closed closed_;
};

}  // namespace varve::inline v0::python
