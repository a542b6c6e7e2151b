#include "parse.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstddef>
#include <initializer_list>
#include <span>
#include <vector>

#include <fmt/format.h>

#include "varve/detail/base/error_facts.hpp"

namespace varve::cli {
namespace {

constexpr std::string_view decimal_digits = "0123456789";

// A decimal number. `whole` is empty if it exceeds 64 bits.
struct Decimal {
  std::optional<std::uint64_t> whole{};
  std::string fraction{};

  // The product, without its fraction; nullopt if it exceeds 64 bits.
  std::optional<std::uint64_t> times(std::uint64_t factor) const {
    std::uint64_t part = 0;
    for (std::size_t i = fraction.size(); i-- > 0;)
      part = (part + static_cast<std::uint64_t>(fraction[i] - '0') * factor) / 10;
    if (!whole || *whole > (UINT64_MAX - part) / factor) return std::nullopt;
    return *whole * factor + part;
  }
};

std::string_view take_any_of(std::string_view& rest, std::string_view characters) {
  const std::string_view taken = rest.substr(0, rest.find_first_not_of(characters));
  rest.remove_prefix(taken.size());
  return taken;
}

std::optional<Decimal> take_decimal(std::string_view& rest) {
  std::string digits(take_any_of(rest, decimal_digits));
  // Separators count only between groups of three, so that the decimal comma of 1,5 is refused.
  const bool grouped = !digits.empty() && digits.size() <= 3 && digits.front() != '0';
  while (grouped && (rest.starts_with(',') || rest.starts_with('_'))) {
    rest.remove_prefix(1);
    const std::string_view group = take_any_of(rest, decimal_digits);
    if (group.size() != 3) return std::nullopt;
    digits += group;
  }
  Decimal number;
  if (rest.starts_with('.')) {
    rest.remove_prefix(1);
    number.fraction = take_any_of(rest, decimal_digits);
    if (number.fraction.empty()) return std::nullopt;
    digits.insert(0, "0");
  }
  if (digits.empty()) return std::nullopt;
  std::uint64_t whole = 0;
  if (std::from_chars(digits.data(), digits.data() + digits.size(), whole).ec == std::errc())
    number.whole = whole;
  take_any_of(rest, " ");
  return number;
}

bool is_one_of(std::string_view word, std::initializer_list<std::string_view> words) {
  return std::find(words.begin(), words.end(), word) != words.end();
}

// These three return 0 for an unknown unit.
std::uint64_t count_unit(std::string_view unit) {
  if (unit.empty()) return 1;
  if (unit == "k") return 1000;
  if (unit == "m") return 1'000'000;
  return unit == "g" ? 1'000'000'000 : 0;
}

std::uint64_t size_unit(std::string_view unit) {
  if (is_one_of(unit, {"", "b", "byte", "bytes"})) return 1;
  const std::size_t power = std::string_view("kmgtp").find(unit.front());
  unit.remove_prefix(1);
  if (power == std::string_view::npos || !is_one_of(unit, {"", "i", "ib", "b"})) return 0;
  std::uint64_t factor = 1;
  for (std::size_t i = 0; i <= power; ++i) factor *= unit == "b" ? 1000u : 1024u;
  return factor;
}

std::uint64_t duration_unit(std::string_view unit) {
  if (is_one_of(unit, {"ms", "msec", "millis", "millisecond", "milliseconds"})) return 1;
  if (is_one_of(unit, {"s", "sec", "secs", "second", "seconds"})) return 1000;
  if (is_one_of(unit, {"m", "min", "mins", "minute", "minutes"})) return 60'000;
  if (is_one_of(unit, {"h", "hr", "hrs", "hour", "hours"})) return 3'600'000;
  if (is_one_of(unit, {"d", "day", "days"})) return 86'400'000;
  if (is_one_of(unit, {"w", "week", "weeks"})) return 604'800'000;
  if (is_one_of(unit, {"mo", "mos", "mon", "month", "months"})) return 2'592'000'000;
  return is_one_of(unit, {"y", "year", "years"}) ? 31'536'000'000 : 0;
}

// Nobody adds minutes to years, or writes them before a longer unit.
bool may_mean_months(std::span<const std::string_view> units, bool has_capital_m) {
  const auto m = std::ranges::find(units, "m");
  if (m == units.end()) return false;
  if (units.size() == 1) return has_capital_m;
  return (m != units.begin() && duration_unit(m[-1]) == duration_unit("y")) ||
         (m + 1 != units.end() && duration_unit(m[1]) > duration_unit("m"));
}

Error not_a_duration(std::string_view text, bool is_number) {
  const std::string why =
      is_number
          ? fmt::format("needs a unit; write {0}ms, {0}s, {0}min, {0}h or {0}d", normalized(text))
          : "is not a duration such as 500ms, 90s, 1h30m, 7d or 6mo";
  return detail::with_cause(bad_value(text, why), detail::Cause::unrecognized);
}

Result<std::uint64_t> parse_scaled(std::string_view text, std::uint64_t min, std::uint64_t max,
                                   std::uint64_t (*unit_of)(std::string_view),
                                   std::string_view expected) {
  const std::string lower = normalized(text);
  std::string_view rest = lower;
  const std::optional<Decimal> number = take_decimal(rest);
  const std::uint64_t unit = unit_of(rest);
  if (!number || unit == 0 || (unit == 1 && !number->fraction.empty()))
    return bad_value(text, fmt::format("is not {}", expected));
  const std::optional<std::uint64_t> value = number->times(unit);
  if (value && *value < min && max == UINT64_MAX)
    return bad_value(text, fmt::format("is less than {}", min));
  if (!value || *value < min || *value > max)
    return bad_value(text, fmt::format("is not between {} and {}", min, max));
  return *value;
}

// Takes one character, or one escape sequence, from a non-empty text.
char take_unescaped(std::string_view& rest) {
  constexpr std::array<std::pair<std::string_view, char>, 4> escapes{
      {{"\\t", '\t'}, {"\\0", '\0'}, {"\\n", '\n'}, {"\\\\", '\\'}}};
  std::size_t length = 1;
  char character = rest.front();
  for (const auto& [escape, meaning] : escapes) {
    if (!rest.starts_with(escape)) continue;
    length = escape.size();
    character = meaning;
  }
  if (unsigned code = 0;
      rest.starts_with("\\x") && rest.size() >= 4 &&
      std::from_chars(rest.data() + 2, rest.data() + 4, code, 16).ptr == rest.data() + 4) {
    length = 4;
    character = static_cast<char>(code);
  }
  rest.remove_prefix(length);
  return character;
}

}  // namespace

std::string normalized(std::string_view text) {
  constexpr std::string_view space = " \t\r\n";
  take_any_of(text, space);
  std::string lower(text.substr(0, text.find_last_not_of(space) + 1));
  for (char& c : lower)
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  return lower;
}

Error bad_value(std::string_view text, std::string_view why) {
  return {Errc::invalid_argument, fmt::format("'{}' {}", text, why)};
}

Result<std::uint64_t> parse_count(std::string_view text, std::uint64_t min, std::uint64_t max) {
  return parse_scaled(text, min, max, count_unit, "a whole number such as 4711 or 10k");
}

Result<std::uint64_t> parse_size(std::string_view text, std::uint64_t min, std::uint64_t max) {
  return parse_scaled(text, min, max, size_unit, "a size such as 4096, 64MiB or 1.5GB");
}

Result<Offset> parse_offset(std::string_view text) {
  const auto no_unit = [](std::string_view unit) -> std::uint64_t { return unit.empty() ? 1 : 0; };
  return parse_scaled(text, 0, offset_max.value, no_unit, "an offset such as 4711")
      .transform([](std::uint64_t value) { return Offset{value}; });
}

Result<std::chrono::milliseconds> parse_duration(std::string_view text,
                                                 std::chrono::milliseconds bare_unit) {
  const std::uint64_t longest = 1000 * duration_unit("y");
  const std::string lower = normalized(text);
  if (lower == "0") return std::chrono::milliseconds(0);
  std::string_view rest = lower;
  std::uint64_t total = 0;
  std::vector<std::string_view> units;
  while (units.empty() || !rest.empty()) {
    const std::optional<Decimal> number = take_decimal(rest);
    const bool bare = units.empty() && rest.empty();
    units.push_back(take_any_of(rest, "abcdefghijklmnopqrstuvwxyz"));
    const std::uint64_t unit =
        bare ? static_cast<std::uint64_t>(bare_unit.count()) : duration_unit(units.back());
    if (!number || unit == 0) return not_a_duration(text, number && bare);
    const std::optional<std::uint64_t> part = number->times(unit);
    if (!part || *part > longest - total) return bad_value(text, "is longer than 1000 years");
    total += *part;
    take_any_of(rest, " ");
  }
  if (may_mean_months(units, text.find('M') != std::string_view::npos))
    return bad_value(text, "is ambiguous; write the unit as mo for months, or as min for minutes");
  return std::chrono::milliseconds(static_cast<std::int64_t>(total));
}

Result<bool> parse_bool(std::string_view text) {
  const std::string word = normalized(text);
  if (is_one_of(word, {"true", "yes", "on", "1"})) return true;
  if (is_one_of(word, {"false", "no", "off", "0"})) return false;
  return bad_value(text, "is not true or false");
}

Result<std::uint32_t> parse_file_mode(std::string_view text) {
  std::string digits = normalized(text);
  if (digits.starts_with("0o")) digits.erase(0, 2);
  std::uint32_t mode = 0;
  const char* const end = digits.data() + digits.size();
  const auto parsed = std::from_chars(digits.c_str(), end, mode, 8);
  if (parsed.ec != std::errc() || parsed.ptr != end || mode > 0777)
    return bad_value(text, "is not an octal file mode such as 640");
  if ((mode & 0600u) != 0600u)
    return bad_value(text, "does not let the owner read and write; use a mode such as 640");
  if ((mode & 0111u) != 0) return bad_value(text, "has execute bits; use a mode such as 640");
  return mode;
}

Result<std::string> parse_separator(std::string_view text) {
  if (text.size() == 3 && normalized(text) == "tab") return std::string("\t");
  std::string separator;
  for (std::string_view rest = text; !rest.empty();) separator += take_unescaped(rest);
  if (separator.empty()) return bad_value(text, "is empty; give a separator such as = or '\\t'");
  if (separator.find('\n') != std::string::npos)
    return Error(Errc::invalid_argument, "a separator cannot contain a line break");
  return separator;
}

Result<Ack> parse_ack(std::string_view text) {
  const std::string word = normalized(text);
  if (word == "os") return Ack::os;
  if (word == "disk") return Ack::disk;
  return bad_value(text, "is not os or disk");
}

}  // namespace varve::cli
