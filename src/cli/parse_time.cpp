// Times and positions in the forms that people type or paste.
#include <date/date.h>

#include <algorithm>
#include <array>
#include <locale>
#include <sstream>

#include <fmt/format.h>

#include "parse.hpp"
#include "record_json.hpp"
#include "varve/detail/base/error_facts.hpp"

namespace varve::cli {
namespace {

constexpr std::string_view time_examples =
    "a time such as 2024-02-29, '2024-02-29 12:30 +0100' or '2h ago'";

bool only_digits(std::string_view text) {
  return !text.empty() && text.find_first_not_of("0123456789") == std::string_view::npos;
}

bool take_prefix(std::string_view& rest, std::string_view prefix) {
  if (!rest.starts_with(prefix)) return false;
  rest.remove_prefix(prefix.size());
  return true;
}

void skip_any_of(std::string_view& rest, std::string_view characters) {
  rest.remove_prefix(std::min(rest.find_first_not_of(characters), rest.size()));
}

std::string_view take_digits(std::string_view& rest, std::size_t most) {
  const std::string_view digits =
      rest.substr(0, std::min(most, rest.find_first_not_of("0123456789")));
  rest.remove_prefix(digits.size());
  return digits;
}

// Removes a leading weekday, moves the trailing year of date(1) to the front, and capitalizes
// words for the date library.
std::string with_date_first(std::string text) {
  for (const char* day : {"mon", "tue", "wed", "thu", "fri", "sat", "sun"})
    if (text.starts_with(day)) text.erase(0, text.find_first_not_of(", ", text.find(' ')));
  const std::size_t last = text.rfind(' ');
  if (last != std::string::npos && text.find(':') < last && text.size() == last + 5 &&
      only_digits(text.substr(last + 1)))
    text = text.substr(last + 1) + ' ' + text.substr(0, last);
  bool in_word = false;
  for (char& c : text) {
    const bool letter = c >= 'a' && c <= 'z';
    if (letter && !in_word) c = static_cast<char>(c - 'a' + 'A');
    in_word = letter;
  }
  return text;
}

// The library also reads years of fewer digits, and fields without a separator.
bool has_full_year(std::string_view text, std::string_view format, int year) {
  if (format == "%Y%m%d") return text.size() == 8 && only_digits(text);
  const std::string digits = fmt::format("{:04}", year);
  return format.starts_with("%Y") ? text.starts_with(digits) : text.ends_with(digits);
}

// Returns the date as "2024-02-29".
std::optional<std::string> take_calendar_date(std::string_view& rest) {
  constexpr std::array formats{"%Y-%m-%d",  "%Y/%m/%d", "%Y.%m.%d", "%Y%m%d",
                               "%d.%m.%Y",  "%d %b %Y", "%d-%b-%Y", "%d/%b/%Y",
                               "%b %d, %Y", "%b %d %Y", "%Y %b %d"};
  for (const char* format : formats) {
    std::istringstream in(std::string(rest) + '\n');
    in.imbue(std::locale::classic());
    date::year_month_day day{};
    if (!date::from_stream(in, format, day) || !day.ok()) continue;
    const auto length = static_cast<std::size_t>(in.tellg());
    const int year = static_cast<int>(day.year());
    if (length > rest.size() || !has_full_year(rest.substr(0, length), format, year)) continue;
    rest.remove_prefix(length);
    return fmt::format("{:04}-{:02}-{:02}", year, static_cast<unsigned>(day.month()),
                       static_cast<unsigned>(day.day()));
  }
  return std::nullopt;
}

// Returns the time of day as "13:30:00.25". parse_rfc3339() checks the ranges.
std::optional<std::string> take_time_of_day(std::string_view& rest) {
  const std::string_view hour_digits = take_digits(rest, 2);
  if (hour_digits.empty()) return std::nullopt;
  int hour = std::stoi(std::string(hour_digits));
  std::array<std::string_view, 2> fields{"00", "00"};
  std::size_t given = 0;
  for (; given < fields.size(); ++given) {
    const bool colon = take_prefix(rest, ":");
    if (!colon && !only_digits(rest.substr(0, 1))) break;
    fields.at(given) = take_digits(rest, 2);
  }
  std::string fraction;
  if (given == 2 && (take_prefix(rest, ".") || take_prefix(rest, ",")))
    fraction = fmt::format(".{}", take_digits(rest, rest.size()));
  skip_any_of(rest, " ");
  if (const bool pm = take_prefix(rest, "Pm"); pm || take_prefix(rest, "Am")) {
    if (hour < 1 || hour > 12) return std::nullopt;
    hour = hour % 12 + (pm ? 12 : 0);
  }
  return fmt::format("{:02}:{}:{}{}", hour, fields[0], fields[1], fraction);
}

// Returns the zone as "Z" or "+01:00".
std::optional<std::string> zone_of(std::string_view rest) {
  if (take_prefix(rest, "Z") || take_prefix(rest, "Utc") || take_prefix(rest, "Gmt"))
    skip_any_of(rest, " ");
  if (rest.empty()) return "Z";
  const char sign = rest.front();
  rest.remove_prefix(1);
  const std::string_view hours = take_digits(rest, 2);
  take_prefix(rest, ":");
  const std::string_view minutes = take_digits(rest, 2);
  // Go prints the name of the zone after its offset.
  if (rest.starts_with(' ') && rest.find_first_of("0123456789") == std::string_view::npos)
    rest = {};
  if ((sign != '+' && sign != '-') || hours.empty() || !rest.empty()) return std::nullopt;
  return fmt::format("{}{:0>2}:{}", sign, hours, minutes.empty() ? "00" : minutes);
}

Error not_a_time(std::string_view text) {
  return detail::with_cause(bad_value(text, fmt::format("is not {}", time_examples)),
                            detail::Cause::unrecognized);
}

Result<ParsedTime> parse_calendar_time(std::string_view text, const std::string& lower) {
  const std::string prepared = with_date_first(lower);
  std::string_view rest = prepared;
  const std::optional<std::string> day = take_calendar_date(rest);
  if (!day && lower.find('/') <= 2)
    return bad_value(text, "may have the day or the month first; write the date as YYYY-MM-DD");
  if (!day) return not_a_time(text);
  const std::size_t after_date = rest.size();
  skip_any_of(rest, " ,T_:");
  const bool has_time = only_digits(rest.substr(0, 1));
  const std::optional<std::string> clock = has_time ? take_time_of_day(rest) : "00:00:00";
  skip_any_of(rest, " ");
  const std::optional<std::string> zone = zone_of(rest);
  if (!zone)
    return bad_value(text, "has an unknown time zone; use UTC or an offset such as +01:00");
  const Result<Timestamp> time = parse_rfc3339(*day + 'T' + clock.value_or("") + *zone);
  const bool separated =
      !has_time || !only_digits(prepared.substr(prepared.size() - after_date, 1));
  if (!time || !separated) return bad_value(text, "has an invalid time of day or zone offset");
  return ParsedTime{*time, rest.empty(), !has_time};
}

Result<ParsedTime> parse_unix_time(std::string_view text, const std::string& digits) {
  const bool seconds = digits.size() == 9 || digits.size() == 10;
  if (!seconds && digits.size() != 12 && digits.size() != 13)
    return bad_value(text, "is not a Unix time in seconds (10 digits) or milliseconds (13 digits)");
  return ParsedTime{
      Timestamp(std::chrono::milliseconds(std::stoll(digits) * (seconds ? 1000 : 1)))};
}

}  // namespace

Result<ParsedTime> parse_time(std::string_view text, Timestamp now) {
  std::string lower = normalized(text);
  if (lower.starts_with('@')) lower = normalized(lower.substr(1));
  const Timestamp today = std::chrono::floor<std::chrono::days>(now);
  if (lower == "now") return ParsedTime{now};
  if (lower == "today") return ParsedTime{today, true};
  if (lower == "yesterday") return ParsedTime{today - std::chrono::days(1), true};
  if (only_digits(lower) && lower.size() != 8) return parse_unix_time(text, lower);
  const bool minus = lower.starts_with('-');
  if (!minus && !lower.ends_with("ago")) return parse_calendar_time(text, lower);
  // The duration keeps its letter case.
  const auto ago = parse_duration_with_unit(
      minus ? text.substr(text.find('-') + 1)
            : text.substr(text.find_first_not_of("@ \t\r\n")).substr(0, lower.size() - 3));
  if (!ago)
    return detail::cause_of(ago.error()) == detail::Cause::unrecognized ? not_a_time(text)
                                                                        : ago.error();
  return ParsedTime{now - *ago};
}

Result<ParsedPlace> parse_place(std::string_view text, Timestamp now) {
  const std::string word = normalized(text);
  if (word == "start" || word == "beginning" || word == "earliest") return ParsedPlace{Start{}};
  if (word == "end" || word == "latest") return ParsedPlace{End{}};
  const bool last = word.starts_with('-');
  const std::string number = word.substr(last ? 1 : 0);
  if (!number.empty() && number.find_first_not_of("0123456789,_") == std::string::npos) {
    const Result<Offset> offset = parse_offset(number);
    if (!offset) return offset.error();
    return last ? ParsedPlace{Last{offset->value}} : ParsedPlace{*offset};
  }
  if (last && text.find('m') == std::string_view::npos &&
      number.find_first_of("kmg") != std::string::npos)
    if (const auto count = parse_count(number, 0, offset_max.value); count.has_value())
      return ParsedPlace{Last{*count}};
  const Result<ParsedTime> time = parse_time(text, now);
  if (time) return ParsedPlace{time->time, time->assumed_utc, time->is_date};
  if (detail::cause_of(time.error()) != detail::Cause::unrecognized) return time.error();
  return bad_value(text, fmt::format("is not an offset, start, end, -N, or {}", time_examples));
}

}  // namespace varve::cli
