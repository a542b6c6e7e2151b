// OneOf: a variant for the long lists of requests and replies.
//
// std::variant instantiates the copy, move and destruction of every alternative in each file that
// uses it, through a recursive union. OneOf instantiates them only where a value is constructed.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <new>
#include <type_traits>
#include <utility>
#include <variant>

namespace varve::inline v0::common {

// What a OneOf needs to know of the type that it holds.
struct ValueOperations {
  void (*copy)(void* to, const void* from);
  void (*move)(void* to, void* from) noexcept;
  void (*destroy)(void* value) noexcept;
};

template <class T>
inline constexpr ValueOperations operations_of{
    [](void* to, const void* from) { ::new (to) T(*static_cast<const T*>(from)); },
    [](void* to, void* from) noexcept { ::new (to) T(std::move(*static_cast<T*>(from))); },
    [](void* value) noexcept { static_cast<T*>(value)->~T(); }};

// Outside the class, so that its symbols do not contain the list of types.
template <class T, class Use, class Void>
decltype(auto) call_with(Use& use, Void* value) {
  return use(*std::launder(static_cast<T*>(value)));
}

// Holds one value of the types `Kinds` in place, by default the first. A type may be listed more
// than once, and then has the index of its first place.
//
// Derive a struct from it instead of naming it with an alias. Otherwise the whole list is part of
// every symbol that mentions the type.
template <class... Kinds>
class OneOf {
 public:
  static constexpr std::size_t kind_count = sizeof...(Kinds);

  // It is kind_count if T is not in the list.
  template <class T>
  static constexpr std::size_t index_of = [] {
    std::size_t index = 0;
    (void)((std::is_same_v<T, Kinds> || (++index, false)) || ...);
    return index;
  }();

  OneOf() : OneOf(decltype(first_of<Kinds...>())()) {}

  template <class Given, class T = std::remove_cvref_t<Given>>
  requires(index_of<T> < kind_count) OneOf(Given&& value)
      : operations_(&operations_of<T>), index_(index_of<T>) {
    static_assert(std::is_nothrow_move_constructible_v<T>);
    ::new (storage_.data()) T(std::forward<Given>(value));
  }

  OneOf(const OneOf& other) : operations_(other.operations_), index_(other.index_) {
    operations_->copy(storage_.data(), other.storage_.data());
  }
  OneOf(OneOf&& other) noexcept : operations_(other.operations_), index_(other.index_) {
    operations_->move(storage_.data(), other.storage_.data());
  }
  OneOf& operator=(const OneOf& other) {
    if (this != &other) *this = OneOf(other);
    return *this;
  }
  OneOf& operator=(OneOf&& other) noexcept {
    if (this == &other) return *this;
    operations_->destroy(storage_.data());
    operations_ = other.operations_;
    index_ = other.index_;
    operations_->move(storage_.data(), other.storage_.data());
    return *this;
  }
  ~OneOf() { operations_->destroy(storage_.data()); }

  std::size_t index() const noexcept { return index_; }

  // For decoders: takes the default value of the type at `index`. False if there is no such type.
  bool reset_to(std::size_t index) {
    std::size_t at = 0;
    return ((at++ == index && (*this = Kinds{}, true)) || ...);
  }

  // Whether it holds one of the types T.
  template <class... T>
  bool holds() const noexcept {
    static_assert(((index_of<T> < kind_count) && ...), "the type is not in the list");
    return ((index_ == index_of<T>) || ...);
  }

  // Null if it holds another type.
  template <class T>
  T* get_if() noexcept {
    return holds<T>() ? std::launder(reinterpret_cast<T*>(storage_.data())) : nullptr;
  }
  template <class T>
  const T* get_if() const noexcept {
    return holds<T>() ? std::launder(reinterpret_cast<const T*>(storage_.data())) : nullptr;
  }

  // Throws std::bad_variant_access if it holds another type.
  template <class T>
  T& get() {
    return *checked(get_if<T>());
  }
  template <class T>
  const T& get() const {
    return *checked(get_if<T>());
  }

  // Returns `use(value)`, which must have the same type for every alternative.
  template <class Use>
  decltype(auto) visit(Use&& use) {
    static constexpr std::array calls{&call_with<Kinds, Use, void>...};
    return calls[index_](use, storage_.data());
  }
  template <class Use>
  decltype(auto) visit(Use&& use) const {
    static constexpr std::array calls{&call_with<const Kinds, Use, const void>...};
    return calls[index_](use, storage_.data());
  }

 private:
  template <class First, class...>
  static First first_of();

  template <class T>
  static T* checked(T* value) {
    if (value == nullptr) throw std::bad_variant_access();
    return value;
  }

  const ValueOperations* operations_;
  std::size_t index_;
  alignas(Kinds...) std::array<std::byte, std::max({sizeof(Kinds)...})> storage_;
};

}  // namespace varve::inline v0::common
