// Parsers for values as people type them. All ignore surrounding spaces, and letter case
// except in the unit "M". They are pure functions that fail with Errc::invalid_argument and a
// context that quotes the text.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "varve/options.hpp"
#include "varve/result.hpp"
#include "varve/types.hpp"

namespace varve::cli {

// `text` in lower case (ASCII only) without surrounding white space.
std::string normalized(std::string_view text);

// The error of all parsers: "'TEXT' WHY".
Error bad_value(std::string_view text, std::string_view why);

// A whole number from `min` to `max`: "4711", "1,000", "1_000", "10k", "1.5M" (powers of 1000).
Result<std::uint64_t> parse_count(std::string_view text, std::uint64_t min, std::uint64_t max);

// Bytes from `min` to `max`: "4096", "64MiB", "1.5 g". As in GNU coreutils, K, Ki and KiB are 1024
// and KB is 1000; likewise M, G, T and P.
Result<std::uint64_t> parse_size(std::string_view text, std::uint64_t min = 0,
                                 std::uint64_t max = UINT64_MAX);

// "500ms", "90s", "1.5h", "1h30m", "7 days", "2w", "6mo" (of 30 days); at most 1,000 years. A number
// alone counts `bare_unit`s. If that is zero, only "0" may lack a unit. An "m" that may mean
// months is refused: "6M", "1y6m", "6m2d". It is minutes in "6m" and "1H30M".
Result<std::chrono::milliseconds> parse_duration(
    std::string_view text, std::chrono::milliseconds bare_unit = std::chrono::seconds(1));

// For a flag whose number might be meant in days or milliseconds.
inline Result<std::chrono::milliseconds> parse_duration_with_unit(std::string_view text) {
  return parse_duration(text, {});
}

// true, yes, on, 1, or false, no, off, 0.
Result<bool> parse_bool(std::string_view text);

// Octal permissions, "640" or "0640", that let the owner read and write and nobody execute.
Result<std::uint32_t> parse_file_mode(std::string_view text);

// A non-empty separator. Understands \t, \0, \xNN, \\ and the word "tab". Keeps case and spaces.
Result<std::string> parse_separator(std::string_view text);

// "os" or "disk".
Result<Ack> parse_ack(std::string_view text);

// Digits, optionally grouped in threes; at most `offset_max`.
Result<Offset> parse_offset(std::string_view text);

// Parsers with bounds, for Command::option.
inline auto count_between(std::uint64_t min, std::uint64_t max) {
  return [=](std::string_view text) { return parse_count(text, min, max); };
}
inline auto size_between(std::uint64_t min, std::uint64_t max) {
  return [=](std::string_view text) { return parse_size(text, min, max); };
}
inline auto duration_between(std::chrono::milliseconds min, std::chrono::milliseconds max,
                             std::chrono::milliseconds bare_unit = std::chrono::seconds(1)) {
  return [=](std::string_view text) -> Result<std::chrono::milliseconds> {
    auto duration = parse_duration(text, bare_unit);
    if (!duration || (*duration >= min && *duration <= max)) return duration;
    return bad_value(text, "is not between " + std::to_string(min.count()) + "ms and " +
                               std::to_string(max.count() / 1000) + "s");
  };
}

struct ParsedTime {
  Timestamp time{};
  bool assumed_utc = false;  // the text has no zone, and the time depends on one
  bool is_date = false;      // a calendar date without a time of day
};

// RFC 3339 and other common forms: "2024-02-29 12:30", "29 Feb 2024 1:30 pm +0100", the output of
// date(1), Unix seconds or milliseconds, "now", "today", "yesterday", "2h ago", "-2h". A time
// without a zone is UTC. Refuses dates such as 01/02/2024, which have two readings.
Result<ParsedTime> parse_time(std::string_view text, Timestamp now);

// Where to begin or to stop reading.
struct Start {};
struct End {};
struct Last {
  std::uint64_t records = 0;  // before the end
};
using Place = std::variant<Start, End, Offset, Timestamp, Last>;

// Which time of a record a Timestamp in a Place refers to.
enum class TimeKind { timestamp, append_time };

struct ParsedPlace {
  Place place{};
  bool assumed_utc = false;  // as in ParsedTime
  bool is_date = false;
};

// "start", "end", an offset, "-N", or a time. A time that is only digits needs a leading "@".
// Letter case matters in one form: "-1M" is a million records, and "-1m" a minute ago.
Result<ParsedPlace> parse_place(std::string_view text, Timestamp now);

}  // namespace varve::cli
