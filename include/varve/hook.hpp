// Hook: an optional callback that keeps the struct around it usable in constant expressions.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <new>
#include <type_traits>
#include <utility>

#include "varve/export.hpp"

namespace varve::inline v0 {

template <class Signature, auto Neutral>
class Hook;

// Not for new code: assign a callable to the hooks of Compaction, and do not name this type.
//
// Holds a copy of a callable, as std::function does, but an empty Hook can be constexpr. Calling an
// empty Hook returns `Neutral`, the result that has no effect. Copying may throw what the callable's
// copy throws. Calls are as thread-safe as the callable.
template <class Return, class... Args, auto Neutral>
class Hook<Return(Args...), Neutral> {
  using Function = std::function<Return(Args...)>;

 public:
  constexpr Hook() noexcept = default;
  constexpr Hook(std::nullptr_t) noexcept {}

  template <class Callable>
  requires(!std::is_same_v<std::remove_cvref_t<Callable>, Hook> &&
           std::is_invocable_r_v<Return, std::decay_t<Callable>&, Args...>) Hook(Callable&& call) {
    hold(Function(std::forward<Callable>(call)));
  }

  constexpr Hook(const Hook& other) {
    if (other.held_) hold(other.function());
  }
  constexpr Hook(Hook&& other) noexcept { take(other); }
  constexpr Hook& operator=(Hook other) noexcept {
    reset();
    take(other);
    return *this;
  }
  constexpr ~Hook() { reset(); }

  constexpr explicit operator bool() const noexcept { return held_; }
  friend constexpr bool operator==(const Hook& hook, std::nullptr_t) noexcept { return !hook; }

  Return operator()(Args... args) const {
    return held_ ? function()(std::forward<Args>(args)...) : Neutral;
  }

 private:
  void hold(Function callable) noexcept {
    if (!callable) return;
    ::new (static_cast<void*>(storage_)) Function(std::move(callable));
    held_ = true;
  }

  constexpr void take(Hook& other) noexcept {
    if (other.held_) hold(std::move(other.function()));
    other.reset();
  }

  constexpr void reset() noexcept {
    if (!held_) return;
    held_ = false;
    std::destroy_at(&function());
  }

  // Only if held_.
  Function& function() noexcept { return *std::launder(reinterpret_cast<Function*>(storage_)); }
  const Function& function() const noexcept {
    return *std::launder(reinterpret_cast<const Function*>(storage_));
  }

  // Not a union, which clang 14 would not accept as a literal type.
  alignas(Function) std::byte storage_[sizeof(Function)]{};
  bool held_ = false;
};

}  // namespace varve::inline v0
