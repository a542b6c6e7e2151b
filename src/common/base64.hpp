// Base64 (RFC 4648). Strings hold raw bytes. A decoder returns nullopt for text that it refuses.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace varve::inline v0::common {

inline constexpr std::string_view base64_digits =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

// The value of each digit of the standard and the URL-safe alphabet, and 64 for other characters.
inline constexpr auto base64_values = [] {
  std::array<std::uint8_t, 256> values{};
  values.fill(64);
  for (std::uint8_t i = 0; i < 64; ++i) values[static_cast<unsigned char>(base64_digits[i])] = i;
  values['-'] = values['+'];
  values['_'] = values['/'];
  return values;
}();

// Writes the canonical form: the standard alphabet, with padding.
inline std::string to_base64(std::string_view raw) {
  std::string out((raw.size() + 2) / 3 * 4, '=');
  std::size_t size = 0;
  std::uint32_t group = 0;
  unsigned bits = 0;
  for (const char c : raw) {
    group = group << 8 | static_cast<unsigned char>(c);
    for (bits += 8; bits >= 6; bits -= 6) out[size++] = base64_digits[group >> (bits - 6) & 0x3F];
  }
  if (bits > 0) out[size] = base64_digits[group << (6 - bits) & 0x3F];
  return out;
}

// Also accepts the URL-safe alphabet, any padding or none, and the line breaks of base64(1).
inline std::optional<std::string> from_lenient_base64(std::string_view encoded) {
  encoded = encoded.substr(0, encoded.find_last_not_of("=\r\n") + 1);
  std::string out;
  out.reserve(encoded.size() * 3 / 4);
  std::uint32_t group = 0;
  unsigned bits = 0;
  for (const char c : encoded) {
    if (c == '\r' || c == '\n') continue;
    const std::uint8_t value = base64_values[static_cast<unsigned char>(c)];
    if (value == 64) return std::nullopt;
    group = group << 6 | value;
    bits += 6;
    if (bits < 8) continue;
    bits -= 8;
    out += static_cast<char>(group >> bits & 0xFF);
  }
  if (bits == 6) return std::nullopt;
  return out;
}

// Needs the standard alphabet and exact padding, but ignores the unused bits of the last digit.
inline std::optional<std::string> from_padded_base64(std::string_view encoded) {
  if (encoded.size() % 4 != 0 || encoded.ends_with("===") ||
      encoded.find_first_of("-_\r\n") != std::string_view::npos)
    return std::nullopt;
  return from_lenient_base64(encoded);
}

// Accepts only what to_base64() writes, so that no two texts have the same value.
inline std::optional<std::string> from_canonical_base64(std::string_view encoded) {
  auto out = from_lenient_base64(encoded);
  if (out && to_base64(*out) != encoded) return std::nullopt;
  return out;
}

}  // namespace varve::inline v0::common
