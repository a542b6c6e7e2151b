// ValueOrError: the storage of a Result. A std::variant would instantiate about a hundred functions
// for each value type.
#pragma once

#include <new>
#include <type_traits>
#include <utility>

#include "varve/error.hpp"

namespace varve::inline v0::detail {

// It can be copied, moved and assigned if T can. After an exception it still holds one of the two.
template <class T>
struct ValueOrError {
  using Value = std::remove_cv_t<T>;

  template <class U>
  ValueOrError(std::in_place_t /*tag*/, U&& from)
      : value(static_cast<Value>(std::forward<U>(from))), has_value(true) {}
  explicit ValueOrError(Error&& from) noexcept : error(std::move(from)) {}

  ValueOrError(const ValueOrError& other) requires std::is_copy_constructible_v<T> {
    other.has_value ? make_value(other.value) : make_error(Error(other.error));
  }
  ValueOrError(ValueOrError&& other) noexcept(
      std::is_nothrow_move_constructible_v<T>) requires std::is_move_constructible_v<T> {
    other.has_value ? make_value(std::move(other.value)) : make_error(std::move(other.error));
  }

  ValueOrError& operator=(const ValueOrError& other) requires(
      std::is_copy_constructible_v<T>&& std::is_copy_assignable_v<T>) {
    if (this != &other) other.has_value ? set_value(other.value) : set_error(other.error);
    return *this;
  }
  ValueOrError& operator=(ValueOrError&& other) noexcept(
      std::is_nothrow_move_constructible_v<T>&& std::is_nothrow_move_assignable_v<
          T>) requires(std::is_move_constructible_v<T>&& std::is_move_assignable_v<T>) {
    other.has_value ? set_value(std::move(other.value)) : set_error(std::move(other.error));
    return *this;
  }

  ~ValueOrError() noexcept { destroy(); }

  union {
    Value value;
    Error error;
  };
  bool has_value = false;

 private:
  template <class U>
  void make_value(U&& from) {
    ::new (static_cast<void*>(__builtin_addressof(value))) Value(std::forward<U>(from));
    has_value = true;
  }
  void make_error(Error&& from) noexcept {
    ::new (static_cast<void*>(&error)) Error(std::move(from));
    has_value = false;
  }
  void destroy() noexcept { has_value ? value.~Value() : error.~Error(); }

  void set_error(Error from) noexcept {
    destroy();
    make_error(std::move(from));
  }
  template <class U>
  void set_value(U&& from) {
    if (has_value) return static_cast<void>(value = std::forward<U>(from));
    struct Restorer {
      ValueOrError& self;
      Error previous;
      ~Restorer() {
        if (!self.has_value) self.make_error(std::move(previous));
      }
    } const restorer{*this, std::move(error)};
    destroy();
    make_value(std::forward<U>(from));
  }
};

}  // namespace varve::inline v0::detail
