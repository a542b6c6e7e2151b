// PrometheusText: writes metrics in Prometheus's text format, version 0.0.4.
#pragma once

#include <algorithm>
#include <array>
#include <charconv>
#include <concepts>
#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

namespace varve::inline v0::detail {

std::string prometheus_number(std::integral auto value) { return std::to_string(value); }

// The shortest that is read back as the same number, with an exponent only if that is far from 1.
inline std::string prometheus_number(double value) {
  const bool plain = value == 0 || (value >= 1e-4 && value < 1e16);
  std::array<char, 32> digits{};
  const auto end = std::to_chars(digits.data(), digits.data() + digits.size(), value,
                                 plain ? std::chars_format::fixed : std::chars_format::scientific);
  return {digits.data(), end.ptr};
}

// Names get the prefix "varve_". `labels` are results of prometheus_label(), joined by commas.
class PrometheusText {
 public:
  void head(std::string_view name, std::string_view help, std::string_view type) {
    add("# HELP varve_", name, " ", help, "\n# TYPE varve_", name, " ", type, "\n");
  }

  template <class Value>
  void sample(std::string_view name, std::string_view suffix, const std::string& labels,
              Value value) {
    add("varve_", name, suffix);
    if (!labels.empty()) add("{", labels, "}");
    add(" ", prometheus_number(value), "\n");
  }

  // A whole metric without labels: a counter if its name ends in _total, otherwise a gauge.
  template <class Value>
  void single(std::string_view name, std::string_view help, Value value) {
    head(name, help, name.ends_with("_total") ? "counter" : "gauge");
    sample(name, "", {}, value);
  }

  void append(std::string_view metrics) { add(metrics); }

  std::string take() { return std::move(text_); }

 private:
  void add(const auto&... parts) { (text_.append(parts), ...); }

  std::string text_;
};

// The size of the UTF-8 sequence at the start of `text` (RFC 3629), or 0 if it is not valid.
inline std::size_t utf8_sequence_size(std::string_view text) noexcept {
  const auto byte = [&](std::size_t i) { return static_cast<unsigned char>(text[i]); };
  const unsigned lead = byte(0);
  if (lead < 0x80) return 1;
  const std::size_t size = lead < 0xE0 ? 2 : lead < 0xF0 ? 3 : 4;
  if (lead < 0xC2 || lead > 0xF4 || text.size() < size) return 0;
  // The second byte rules out overlong forms, surrogates and code points above U+10FFFF.
  const unsigned least = lead == 0xE0 ? 0xA0 : lead == 0xF0 ? 0x90 : 0x80;
  const unsigned most = lead == 0xED ? 0x9F : lead == 0xF4 ? 0x8F : 0xBF;
  if (byte(1) < least || byte(1) > most) return 0;
  for (std::size_t i = 2; i < size; ++i)
    if (byte(i) < 0x80 || byte(i) > 0xBF) return 0;
  return size;
}

// One invalid byte would make Prometheus reject the whole page. It is written as the text \xNN,
// which keeps different names apart.
inline std::string prometheus_label(std::string_view name, std::string_view value) {
  std::string label(name);
  label += "=\"";
  while (!value.empty()) {
    const std::size_t size = utf8_sequence_size(value);
    const char c = value.front();
    if (size == 0) {
      constexpr std::string_view digits = "0123456789abcdef";
      const std::size_t byte = static_cast<unsigned char>(c);
      label += {'\\', '\\', 'x', digits[byte / 16], digits[byte % 16]};
    } else if (c == '\n') {
      label += "\\n";
    } else {
      if (c == '"' || c == '\\') label += '\\';
      label += value.substr(0, size);
    }
    value.remove_prefix(std::max<std::size_t>(size, 1));
  }
  return label + '"';
}

}  // namespace varve::inline v0::detail
