// The fields of Record and Header. Each is the standard view that it derives from. It converts from
// everything that outlasts the statement, and not from a temporary that owns its contents.
#pragma once

#include <concepts>
#include <cstddef>
#include <optional>
#include <span>
#include <string_view>
#include <type_traits>
#include <utility>
#include <version>
#ifdef __cpp_lib_format
#include <format>
#endif

#include "varve/bytes.hpp"

namespace varve::inline v0 {

namespace detail {
template <class T, class Field>
concept OtherThan = !std::same_as<std::remove_cvref_t<T>, Field>;
template <class T, class Field = void>
concept LastingBytes = OtherThan<T, Field> && StorableArgument<T> && Lasting<T>;
template <class T>
void takes_optional(const std::optional<T>&);
template <class T, class Field>
concept LastingOptional = OtherThan<T, Field> && requires(T&& from) {
  detail::takes_optional(from);
  requires LastingBytes<decltype(*std::forward<T>(from))>;
};
template <class T, class Field, class Span>
concept LastingSpan = OtherThan<T, Field> && Lasting<T> && std::is_convertible_v<T, Span>;
}  // namespace detail

// A key or a value: whatever AnyBytes takes, an optional of that, or nullopt.
struct BytesField : std::optional<Bytes> {
  BytesField() = default;
  constexpr BytesField(std::nullopt_t /*absent*/) noexcept {}
  template <detail::LastingBytes<BytesField> T>
  BytesField(T&& from) : std::optional<Bytes>(std::in_place, detail::bytes_of(from)) {}
  template <detail::LastingOptional<BytesField> T>
  BytesField(T&& from) {
    if (from) emplace(*from);
  }

  template <detail::LastingBytes T = Bytes>
  Bytes& emplace(T&& from = {}) {
    return std::optional<Bytes>::emplace(detail::bytes_of(from));
  }
};

// The name of a header: whatever AnyBytes takes.
struct NameField : std::string_view {
  NameField() = default;
  constexpr NameField(const char* first, std::size_t count) noexcept
      : std::string_view(first, count) {}
  template <detail::LastingBytes<NameField> T>
  constexpr NameField(T&& from) : std::string_view(view_of(from)) {}

 private:
  template <class T>
  static constexpr std::string_view view_of(T& from) {
    if constexpr (detail::TextLike<T>)
      return std::as_const(from);
    else if constexpr (std::same_as<std::remove_extent_t<T>, const char>)
      return {from, detail::content_size(from)};
    else
      return text(detail::bytes_of(from));
  }
};

// The headers of a record: an array, a vector or a span.
template <class Item>
struct SpanField : std::span<const Item> {
  SpanField() = default;
  constexpr SpanField(const Item* first, std::size_t count) noexcept
      : std::span<const Item>(first, count) {}
  template <detail::LastingSpan<SpanField, std::span<const Item>> T>
  constexpr SpanField(T&& from) : std::span<const Item>(std::forward<T>(from)) {}
};

}  // namespace varve::inline v0

#ifdef __cpp_lib_format
template <>
struct std::formatter<varve::NameField> : std::formatter<std::string_view> {};
#endif
