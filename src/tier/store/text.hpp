// Small conversions that the stores share.
#pragma once

#include <charconv>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "common/text.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/error.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::tier {

// With permission_denied, the store's credentials are at fault, not the mode of a local file.
inline Error failure(std::errc code, std::string context) {
  const bool is_denied = code == std::errc::permission_denied;
  return detail::make_error(
      std::make_error_code(code), std::move(context),
      {.cause = is_denied ? detail::Cause::rejected : detail::Cause::unspecified});
}
inline Error cancelled() { return failure(std::errc::operation_canceled, "stopped"); }

// All of `digits` as a number.
template <class T>
std::optional<T> to_number(std::string_view digits, int base = 10) {
  T value{};
  const char* const last = digits.data() + digits.size();
  const auto [end, error] = std::from_chars(digits.data(), last, value, base);
  if (error != std::errc() || end != last) return std::nullopt;
  return value;
}

using common::lower_case;
using common::split_at;
using common::trimmed;

// Whether `value` has only ASCII letters, digits and `others`.
bool has_only(std::string_view value, std::string_view others);

// At most 300 bytes of foreign text, without control characters.
std::string printable(std::string_view value);

// Escapes all but RFC 3986's unreserved characters and `kept`, in capitals as signatures require.
std::string percent_encoded(std::string_view value, std::string_view kept = "");

// "2024-02-29T12:30:00Z". Fractions of a second are ignored.
std::optional<std::chrono::system_clock::time_point> parse_utc(std::string_view value);

// Not for secrets.
std::uint64_t random_number();

}  // namespace varve::inline v0::tier
