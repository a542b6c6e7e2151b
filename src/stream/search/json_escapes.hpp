// The escapes of JSON strings, such as \n and \u00fc. The data need not be JSON.
#pragma once

#include <array>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace varve::inline v0::stream {

struct JsonEscape {
  std::size_t size = 0;  // as it is written; a surrogate pair is one escape
  std::array<char, 4> utf8{};
  std::size_t utf8_size = 0;

  std::string_view character() const { return {utf8.data(), utf8_size}; }
};

// The escape at the front of `data`, if there is one. Half of a surrogate pair is none.
std::optional<JsonEscape> read_json_escape(std::string_view data);

// Sets `out` to `data` with each escape replaced by its character. All other bytes stay.
void replace_json_escapes(std::string_view data, std::string& out);

}  // namespace varve::inline v0::stream
