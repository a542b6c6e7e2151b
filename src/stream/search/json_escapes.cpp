#include "stream/search/json_escapes.hpp"

#include <charconv>
#include <cstdint>

#include "common/utf8.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::size_t unit_escape_bytes = 6;

// The UTF-16 code unit of a \uXXXX at the front of `data`.
std::optional<std::uint32_t> read_escaped_unit(std::string_view data) {
  if (data.size() < unit_escape_bytes || !data.starts_with("\\u")) return std::nullopt;
  std::uint32_t unit = 0;
  const char* const end = data.data() + unit_escape_bytes;
  if (std::from_chars(data.data() + 2, end, unit, 16).ptr != end) return std::nullopt;
  return unit;
}

JsonEscape escape_of_code_point(std::uint32_t code, std::size_t size) {
  JsonEscape escape{size};
  const char* const end = varve_utf8::unchecked::append(code, escape.utf8.data());
  escape.utf8_size = static_cast<std::size_t>(end - escape.utf8.data());
  return escape;
}

}  // namespace

std::optional<JsonEscape> read_json_escape(std::string_view data) {
  constexpr std::string_view letters = "\"\\/bfnrt";
  constexpr std::string_view characters = "\"\\/\b\f\n\r\t";
  if (data.size() < 2 || data[0] != '\\') return std::nullopt;
  if (const std::size_t at = letters.find(data[1]); at != std::string_view::npos)
    return JsonEscape{2, {characters[at]}, 1};
  const auto first = read_escaped_unit(data);
  if (!first) return std::nullopt;
  if ((*first & 0xF800) != 0xD800) return escape_of_code_point(*first, unit_escape_bytes);
  const auto second = read_escaped_unit(data.substr(unit_escape_bytes));
  if (*first >= 0xDC00 || !second || (*second & 0xFC00) != 0xDC00) return std::nullopt;
  return escape_of_code_point(0x10000 + ((*first & 0x3FF) << 10 | (*second & 0x3FF)),
                              2 * unit_escape_bytes);
}

void replace_json_escapes(std::string_view data, std::string& out) {
  out.clear();
  for (std::size_t at = data.find('\\'); at != std::string_view::npos; at = data.find('\\')) {
    const JsonEscape escape = read_json_escape(data.substr(at)).value_or(JsonEscape{1, {'\\'}, 1});
    out.append(data.substr(0, at)).append(escape.character());
    data.remove_prefix(at + escape.size);
  }
  out.append(data);
}

}  // namespace varve::inline v0::stream
