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
  char* to = out.data();
  const auto byte = [&raw](std::size_t i) -> std::uint32_t {
    return static_cast<unsigned char>(raw[i]);
  };
  for (; raw.size() >= 3; raw.remove_prefix(3), to += 4) {
    const std::uint32_t group = byte(0) << 16 | byte(1) << 8 | byte(2);
    to[0] = base64_digits[group >> 18];
    to[1] = base64_digits[group >> 12 & 0x3F];
    to[2] = base64_digits[group >> 6 & 0x3F];
    to[3] = base64_digits[group & 0x3F];
  }
  if (raw.empty()) return out;
  const std::uint32_t group = byte(0) << 16 | (raw.size() == 2 ? byte(1) << 8 : 0);
  for (std::size_t i = 0; i <= raw.size(); ++i) to[i] = base64_digits[group >> (18 - 6 * i) & 0x3F];
  return out;
}

// Also accepts the URL-safe alphabet, any padding or none, and the line breaks of base64(1).
inline std::optional<std::string> from_lenient_base64(std::string_view encoded) {
  encoded = encoded.substr(0, encoded.find_last_not_of("=\r\n") + 1);
  std::string out(encoded.size() * 3 / 4, '\0');
  char* to = out.data();
  const auto digit = [&encoded](std::size_t i) -> std::uint32_t {
    return base64_values[static_cast<unsigned char>(encoded[i])];
  };
  // Four digits at a time, up to the first other character.
  for (; encoded.size() >= 4 && (digit(0) | digit(1) | digit(2) | digit(3)) < 64; to += 3) {
    const std::uint32_t four = digit(0) << 18 | digit(1) << 12 | digit(2) << 6 | digit(3);
    encoded.remove_prefix(4);
    to[0] = static_cast<char>(four >> 16);
    to[1] = static_cast<char>(four >> 8 & 0xFF);
    to[2] = static_cast<char>(four & 0xFF);
  }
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
    *to++ = static_cast<char>(group >> bits & 0xFF);
  }
  if (bits == 6) return std::nullopt;
  out.resize(static_cast<std::size_t>(to - out.data()));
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
