// Small operations on text. They look only at ASCII characters and byte order marks.
#pragma once

#include <algorithm>
#include <charconv>
#include <string>
#include <string_view>
#include <vector>

namespace varve::inline v0::common {

inline constexpr std::string_view utf8_mark = "\xEF\xBB\xBF";

inline std::string_view without_mark(std::string_view text) {
  return text.substr(text.starts_with(utf8_mark) ? utf8_mark.size() : 0);
}

// Whether `bytes` begin with the byte order mark of UTF-16 or UTF-32.
inline bool has_wide_mark(std::string_view bytes) {
  return bytes.starts_with("\xFF\xFE") || bytes.starts_with("\xFE\xFF") ||
         bytes.starts_with(std::string_view("\0\0\xFE\xFF", 4));
}

inline std::string_view trimmed(std::string_view text, std::string_view unwanted = " \t\r\n") {
  text.remove_prefix(std::min(text.size(), text.find_first_not_of(unwanted)));
  return text.substr(0, text.find_last_not_of(unwanted) + 1);
}

inline std::string lower_case(std::string_view text) {
  std::string lower(text);
  for (char& c : lower)
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  return lower;
}

// Keeps empty parts, so there is at least one.
inline std::vector<std::string_view> split_at(std::string_view text, char separator) {
  std::vector<std::string_view> parts;
  for (;;) {
    const std::size_t end = text.find(separator);
    parts.push_back(text.substr(0, end));
    if (end == std::string_view::npos) return parts;
    text.remove_prefix(end + 1);
  }
}

struct PercentDecoded {
  std::string text{};
  bool is_valid = true;  // false if a '%' lacks its two digits; it is then kept
};

// Decodes %XX, and replaces an unescaped '+' with `plus`.
inline PercentDecoded percent_decoded(std::string_view text, char plus = '+') {
  PercentDecoded decoded;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char* const digits = text.data() + i + 1;
    unsigned char byte = 0;
    if (text[i] == '%' && i + 2 < text.size() &&
        std::from_chars(digits, digits + 2, byte, 16).ptr == digits + 2) {
      decoded.text += static_cast<char>(byte);
      i += 2;
    } else {
      decoded.text += text[i] == '+' ? plus : text[i];
      if (text[i] == '%') decoded.is_valid = false;
    }
  }
  return decoded;
}

}  // namespace varve::inline v0::common
