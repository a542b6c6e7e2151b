// Result<T>: a value or an Error. What it has is named as in std::expected of C++23, but an Error
// or Errc becomes a Result by itself, and value() throws varve::Exception.
#pragma once

#include <functional>
#include <optional>
#include <type_traits>
#include <utility>

#include "varve/detail/base/value_or_error.hpp"
#include "varve/error.hpp"
#include "varve/export.hpp"

namespace varve::inline v0 {
namespace detail {

// Throws Exception. In the library, so that programs with parts that know no exceptions have one
// definition of value(), too.
[[noreturn]] VARVE_EXPORT void throw_error(const Error& error);

// Types that are tested themselves.
template <class T>
constexpr bool tests_as_bool = std::is_same_v<T, bool>;
template <class T>
constexpr bool tests_as_bool<std::optional<T>> = true;

}  // namespace detail

// Either a T or the Error that took its place.
//
// Test it, then use `*result`; or call value(), which throws varve::Exception when there is none
// (or aborts, if the library was built with -fno-exceptions). Reading `*result` of an error, or
// error() of a value, is undefined, as for std::expected.
//
// A temporary Result hands over its value or error itself, not a reference to it, so
// `for (auto& pin : log.pins().value())` is safe.
//
// A Result<bool> or Result<std::optional<T>> is not tested as such: `if (result)` would take "no",
// or "nothing", for an answer. Ask has_value() or value().
template <class T>
class [[nodiscard]] Result {
 public:
  using value_type = T;
  using error_type = Error;

  template <class U = T>
  requires(std::is_constructible_v<T, U&&> && !std::is_same_v<std::remove_cvref_t<U>, Result> &&
           !std::is_same_v<std::remove_cvref_t<U>, Error> &&
           !std::is_same_v<std::remove_cvref_t<U>, Errc>) explicit(!std::is_convertible_v<U&&, T>)
      Result(U&& value)
      : state_(std::in_place, std::forward<U>(value)) {}
  Result(Error error) : state_(std::move(error)) {}
  Result(Errc code) : state_(Error(code)) {}

  bool has_value() const noexcept { return state_.has_value; }
  explicit operator bool() const noexcept requires(!detail::tests_as_bool<T>) {
    return has_value();
  }

  T& operator*() & noexcept { return state_.value; }
  const T& operator*() const& noexcept { return state_.value; }
  T operator*() && noexcept(std::is_nothrow_move_constructible_v<T>) {
    return std::move(state_.value);
  }
  T* operator->() noexcept { return __builtin_addressof(state_.value); }
  const T* operator->() const noexcept { return __builtin_addressof(state_.value); }

  T& value() & { return check(), **this; }
  const T& value() const& { return check(), **this; }
  T value() && { return check(), std::move(**this); }

  const Error& error() const& noexcept { return state_.error; }
  Error error() && noexcept { return std::move(state_.error); }

  template <class U>
  T value_or(U&& fallback) const& {
    return has_value() ? **this : static_cast<T>(std::forward<U>(fallback));
  }
  template <class U>
  T value_or(U&& fallback) && {
    return has_value() ? std::move(**this) : static_cast<T>(std::forward<U>(fallback));
  }

  // f(T) -> Result<U>; called with the value, skipped for an error.
  template <class F>
  auto and_then(F&& f) && -> std::invoke_result_t<F, T&&> {
    if (has_value()) return std::invoke(std::forward<F>(f), std::move(**this));
    return error();
  }
  // f(Error) -> Result<T>; called with the error, skipped for a value.
  template <class F>
  Result or_else(F&& f) && {
    if (has_value()) return std::move(*this);
    return std::invoke(std::forward<F>(f), error());
  }
  // f(T) -> U, which is not void, wrapped into Result<U>.
  template <class F>
  auto transform(F&& f) && -> Result<std::invoke_result_t<F, T&&>> {
    if (has_value()) return std::invoke(std::forward<F>(f), std::move(**this));
    return error();
  }

 private:
  void check() const {
    if (!has_value()) detail::throw_error(error());
  }

  detail::ValueOrError<T> state_;
};

template <>
class [[nodiscard]] Result<void> {
 public:
  using value_type = void;
  using error_type = Error;

  Result() = default;
  Result(Error error) : error_(std::move(error)) {}
  Result(Errc code) : error_(code) {}

  bool has_value() const noexcept { return !error_; }
  explicit operator bool() const noexcept { return has_value(); }
  void operator*() const noexcept {}
  void value() const {
    if (error_) detail::throw_error(*error_);
  }
  const Error& error() const& noexcept { return *error_; }
  Error error() && noexcept { return std::move(*error_); }

  template <class F>
  auto and_then(F&& f) const -> std::invoke_result_t<F> {
    if (has_value()) return std::invoke(std::forward<F>(f));
    return error();
  }

 private:
  std::optional<Error> error_;
};

}  // namespace varve::inline v0
