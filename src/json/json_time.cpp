#include "json/json_time.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstring>

#include <fmt/format.h>

namespace varve::inline v0::json_form {
namespace {

namespace chrono = std::chrono;

bool is_decimal_digit(char c) { return c >= '0' && c <= '9'; }

// Takes text that has exactly the given shape, in which 0 stands for any digit. Returns the number
// that all its digits make together. Inlined and unrolled, it has no branch on the shape.
[[gnu::always_inline]] inline std::optional<unsigned> take_digits(std::string_view& rest,
                                                                  std::string_view shape) {
  if (rest.size() < shape.size()) return std::nullopt;
  unsigned number = 0;
#pragma GCC unroll 10
  for (std::size_t i = 0; i < shape.size(); ++i) {
    if (shape[i] == '0' ? !is_decimal_digit(rest[i]) : rest[i] != shape[i]) return std::nullopt;
    if (shape[i] == '0') number = 10 * number + static_cast<unsigned>(rest[i] - '0');
  }
  rest.remove_prefix(shape.size());
  return number;
}

std::optional<chrono::sys_days> take_date(std::string_view& rest) {
  const unsigned digits = take_digits(rest, "0000-00-00").value_or(0);
  const chrono::year_month_day day(chrono::year(static_cast<int>(digits / 10'000)),
                                   chrono::month(digits / 100 % 100), chrono::day(digits % 100));
  if (!day.ok()) return std::nullopt;
  return chrono::sys_days(day);
}

// "12:30", at most "23:59".
std::optional<chrono::seconds> take_hour_and_minute(std::string_view& rest) {
  const auto digits = take_digits(rest, "00:00");
  if (!digits || *digits / 100 > 23 || *digits % 100 > 59) return std::nullopt;
  return chrono::hours(*digits / 100) + chrono::minutes(*digits % 100);
}

bool take_one_of(std::string_view& rest, std::string_view characters) {
  if (rest.empty() || std::ranges::count(characters, rest.front()) == 0) return false;
  rest.remove_prefix(1);
  return true;
}

// ".250", or nothing. Further digits are cut off.
std::optional<chrono::milliseconds> take_fraction(std::string_view& rest) {
  if (!take_one_of(rest, ".")) return chrono::milliseconds(0);
  const std::string_view digits(rest.begin(), std::ranges::find_if_not(rest, is_decimal_digit));
  if (digits.empty()) return std::nullopt;
  rest.remove_prefix(digits.size());
  int milliseconds = 0;
  for (std::size_t i = 0; i < 3; ++i)
    milliseconds = 10 * milliseconds + (i < digits.size() ? digits[i] - '0' : 0);
  return chrono::milliseconds(milliseconds);
}

// How far local time is ahead of UTC.
std::optional<chrono::seconds> take_zone(std::string_view& rest) {
  if (take_one_of(rest, "Zz")) return chrono::seconds(0);
  const bool ahead = rest.starts_with('+');
  if (!take_one_of(rest, "+-")) return std::nullopt;
  const auto zone = take_hour_and_minute(rest);
  if (!zone) return std::nullopt;
  return ahead ? *zone : -*zone;
}

// A leap second runs into the first day of a month in UTC.
bool starts_a_month(chrono::sys_seconds time) {
  const auto day = chrono::floor<chrono::days>(time);
  return time == day && chrono::year_month_day(day).day() == chrono::day(1);
}

// Writes a number from 0 to 99.
void put_two_digits(char* to, auto number) {
  static constexpr auto pairs = [] {
    std::array<std::array<char, 2>, 100> all{};
    for (unsigned i = 0; i < all.size(); ++i)
      all[i] = {static_cast<char>('0' + i / 10), static_cast<char>('0' + i % 10)};
    return all;
  }();
  std::memcpy(to, &pairs[static_cast<unsigned>(number)], 2);
}

}  // namespace

Result<Timestamp> parse_rfc3339(std::string_view text) {
  const auto bad = [&](std::string_view why) {
    return Error(Errc::invalid_argument, fmt::format("'{}' {}", text, why));
  };
  std::string_view rest = text;
  const auto midnight = take_date(rest);
  if (!midnight) return bad("does not begin with a date such as 2024-02-29");
  if (rest.empty()) return Timestamp(*midnight);
  if (!take_one_of(rest, "Tt")) return bad("has no T between date and time");
  const auto minute = take_hour_and_minute(rest);
  const auto second = take_digits(rest, ":00");
  const auto fraction = take_fraction(rest);
  if (!minute || !second || *second > 60 || !fraction)
    return bad("has no time such as 12:30:00.250 after its date");
  const auto zone = take_zone(rest);
  if (!zone) return bad("has no zone such as Z or +01:00 after its time");
  if (!rest.empty()) return bad("goes on after its zone");
  const chrono::sys_seconds time = *midnight + *minute + chrono::seconds(*second) - *zone;
  if (*second == 60 && !starts_a_month(time))
    return bad("has a 61st second in a minute without one");
  return Timestamp(time + *fraction);
}

Result<Timestamp> time_of_number(std::int64_t milliseconds) {
  const auto is_below = [=](std::int64_t limit) {
    return -limit < milliseconds && milliseconds < limit;
  };
  // A small number is no recent time in any unit, so it is taken as it is.
  if (is_below(10'000'000) || (is_below(10'000'000'000'000) && !is_below(100'000'000'000)))
    return Timestamp(chrono::milliseconds(milliseconds));
  return Error(Errc::invalid_argument,
               fmt::format("is {}, which may be in {}; give milliseconds since 1970", milliseconds,
                           is_below(100'000'000'000) ? "seconds" : "microseconds or nanoseconds"));
}

bool fits_rfc3339(Timestamp time) {
  constexpr Timestamp begin = chrono::sys_days(chrono::year(0) / 1 / 1);
  constexpr Timestamp end = chrono::sys_days(chrono::year(10000) / 1 / 1);
  return time >= begin && time < end;
}

void write_rfc3339(std::string& out, Timestamp time) {
  const auto midnight = chrono::floor<chrono::days>(time);
  const chrono::year_month_day day(midnight);
  const auto year = static_cast<unsigned>(static_cast<int>(day.year()));
  const auto milliseconds = static_cast<unsigned>((time - midnight).count());
  constexpr std::string_view shape = "0000-00-00T00:00:00.000Z";
  out += shape;
  char* const text = out.data() + out.size() - shape.size();
  put_two_digits(text, year / 100);
  put_two_digits(text + 2, year % 100);
  put_two_digits(text + 5, day.month());
  put_two_digits(text + 8, day.day());
  put_two_digits(text + 11, milliseconds / 3'600'000);
  put_two_digits(text + 14, milliseconds / 60'000 % 60);
  put_two_digits(text + 17, milliseconds / 1000 % 60);
  put_two_digits(text + 20, milliseconds / 10 % 100);
  text[22] = static_cast<char>('0' + milliseconds % 10);
}

std::optional<std::string> format_rfc3339(Timestamp time) {
  if (!fits_rfc3339(time)) return std::nullopt;
  std::string text;
  write_rfc3339(text, time);
  return text;
}

}  // namespace varve::inline v0::json_form
