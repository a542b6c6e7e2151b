// Bytes, and the forms of text and binary data that the calls which store something accept.
#pragma once

#include <concepts>
#include <cstddef>
#include <optional>
#include <span>
#include <string_view>
#include <type_traits>
#include <utility>

#include "varve/export.hpp"

namespace varve::inline v0 {

// Bytes borrowed from somebody else, never owned. How long they live is said where they are handed
// over.
using Bytes = std::span<const std::byte>;

// Views text as bytes and bytes as text. Both borrow, neither checks an encoding.
inline Bytes bytes(std::string_view text VARVE_LIFETIMEBOUND) noexcept {
  return {reinterpret_cast<const std::byte*>(text.data()), text.size()};
}
inline std::string_view text(Bytes bytes VARVE_LIFETIMEBOUND) noexcept {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

namespace detail {

// The bytes of an object that ends with the statement.
#if defined(__clang__)
// clang warns of a Bytes that outlives these conversions. One to a base would call no function.
struct TemporaryBytes : std::span<std::byte> {
  explicit TemporaryBytes(Bytes from) noexcept
      : std::span<std::byte>(const_cast<std::byte*>(from.data()), from.size()) {}
  operator Bytes() && noexcept VARVE_LIFETIMEBOUND { return {data(), size()}; }
  operator std::optional<Bytes>() && noexcept VARVE_LIFETIMEBOUND { return Bytes(data(), size()); }
};
#else
struct TemporaryBytes : Bytes {
  explicit TemporaryBytes(Bytes from) noexcept : Bytes(from) {}
};
#endif

template <class T>
concept Character = std::same_as<const T, const char> || std::same_as<const T, const char8_t>;
template <class T>
concept CharArray = std::is_array_v<T> && Character<std::remove_extent_t<T>>;
template <class T>
concept ConstCharArray = CharArray<T> && std::is_const_v<T> && std::is_bounded_array_v<T>;
template <class T>
concept TextLike = !std::is_array_v<T> && !std::is_null_pointer_v<T> &&
                   std::is_convertible_v<const T&, std::string_view>;
template <class T>
concept ByteLike = sizeof(T) == 1 && (std::is_same_v<T, std::byte> || std::is_integral_v<T>);
template <class Range>
concept ByteRange =
    !CharArray<Range> &&
    ByteLike<typename decltype(std::span(std::declval<const Range&>()))::value_type>;
template <class T>
concept Storable =
    ConstCharArray<T> || TextLike<T> || ByteRange<T> || std::is_convertible_v<const T&, Bytes>;

// Whether what a forwarded argument refers to outlasts the statement: it has a name, or is a view.
template <class T, class Plain = std::remove_cvref_t<T>>
concept Lasting =
    !std::same_as<Plain, TemporaryBytes> &&
    (std::is_lvalue_reference_v<T> || std::is_pointer_v<Plain> ||
     std::ranges::enable_borrowed_range<Plain> || std::derived_from<Plain, std::string_view>);

template <class T>
concept UnclearArray = CharArray<std::remove_reference_t<T>> &&
    !(ConstCharArray<std::remove_reference_t<T>> && Lasting<T>);
template <class T>
concept TemporaryText = TextLike<T> && !Lasting<T>;
template <class T>
concept StorableArgument = Storable<std::remove_reference_t<T>>;
template <class T>
concept ByteRangeArgument = ByteRange<std::remove_reference_t<T>>;

// Whether the address lies where a program or a shared library has its literals.
VARVE_EXPORT bool is_constant(const void* address) noexcept;

// The type does not tell a literal from another array. Their bytes do, unless they end with a null
// character that is not their first.
template <class Char, std::size_t Size>
constexpr std::size_t content_size(const Char (&array)[Size]) noexcept {
  if (array[Size - 1] != 0) return Size;
  const bool is_text = std::char_traits<Char>::length(array) == Size - 1 ||
                       std::is_constant_evaluated() || is_constant(array);
  return is_text ? Size - 1 : Size;
}

template <Storable T>
Bytes bytes_of(T& from) {
  if constexpr (std::derived_from<T, Bytes>)
    return static_cast<const Bytes&>(from);
  else if constexpr (ConstCharArray<T>)
    return {reinterpret_cast<const std::byte*>(from), content_size(from)};
  else if constexpr (TextLike<T>)
    return bytes(std::string_view(std::as_const(from)));
  else if constexpr (ByteRange<T>)
    return std::as_bytes(std::span(std::as_const(from)));
  else
    return std::as_const(from);
}

}  // namespace detail

// The parameter of every call that stores text or bytes. It borrows until the end of the statement,
// so the argument may be a temporary. It takes:
//
// - a string, a string_view, a C string, or whatever else converts to std::string_view;
// - Bytes, or a vector, array or span of std::byte, char, char8_t or 8-bit integers;
// - a literal, without its terminator;
// - another array of const char: whole, but without a final null character if that is its only
//   one, or if the array is a static constant, which cannot be told from a literal.
//
// An array of char that is not const does not compile, because it may be a packet or a buffer with a
// C string. Pass std::span(array) for the first, and std::string_view(array) for the second.
struct AnyBytes : Bytes {
  AnyBytes() = default;
  template <detail::StorableArgument T>
  AnyBytes(T&& from) : Bytes(detail::bytes_of(from)) {}
  template <detail::ByteLike T>
  AnyBytes(const T* first, std::size_t count) noexcept
      : Bytes(reinterpret_cast<const std::byte*>(first), count) {}
};

// bytes() takes an array of char as AnyBytes does.
template <std::size_t Size>
Bytes bytes(const char (&array VARVE_LIFETIMEBOUND)[Size]) noexcept {
  return detail::bytes_of(array);
}
template <detail::UnclearArray Array>
void bytes(Array&&) = delete;  // pass std::span(array), or std::string_view(array) for a C string

// The bytes of a temporary string last until the end of the statement. Any call takes them, but a
// Record or Header does not.
template <detail::TemporaryText Text>
detail::TemporaryBytes bytes(Text&& temporary) {
  return detail::TemporaryBytes(detail::bytes_of(temporary));
}

// Views a vector, array or span of std::byte, char or 8-bit integers as bytes. Borrows, and treats a
// temporary as bytes() does. For a string literal use bytes(), which leaves out the terminator.
template <detail::ByteRangeArgument Range>
auto byte_view(Range&& range) noexcept {
  const Bytes view = std::as_bytes(std::span(std::as_const(range)));
  return std::conditional_t<detail::Lasting<Range>, Bytes, detail::TemporaryBytes>(view);
}

}  // namespace varve::inline v0
