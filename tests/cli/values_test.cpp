// Sizes, durations, times and positions as people type them.
#include <chrono>
#include <cstdint>
#include <string>

#include "cli/parse.hpp"
#include "cli/terminal.hpp"
#include "cli/words.hpp"
#include "support/catch.hpp"

using namespace std::chrono_literals;
namespace cli = varve::cli;

namespace {

constexpr varve::Timestamp leap_day = std::chrono::sys_days(std::chrono::year(2024) / 2 / 29);
constexpr varve::Timestamp typed_at = leap_day + 15h;

varve::Timestamp typed_time(const std::string& text) {
  const auto parsed = cli::parse_time(text, typed_at);
  INFO((parsed ? text : parsed.error().message()));
  REQUIRE(parsed);
  return parsed->time;
}

cli::Place typed_place(const std::string& text) {
  return cli::parse_place(text, typed_at).value().place;
}

}  // namespace

TEST_CASE("cli: sizes take units", "[cli][parse]") {
  for (const char* text : {"67108864", "64MiB", "64m", "64M", "64Mi", " 64 mib ", "65,536K"})
    CHECK(cli::parse_size(text).value() == 64u << 20);
  CHECK(cli::parse_size("64MB").value() == 64'000'000);
  CHECK(cli::parse_size("1.5g").value() == 3u << 29);
  CHECK(cli::parse_size(".5k").value() == 512);
  CHECK(cli::parse_size("100 bytes").value() == 100);
  CHECK(cli::parse_size("16383P").value() == std::uint64_t{16383} << 50);
  for (const char* text : {"", "M", "-1M", "1,5g", "0,500g", "1.5", "1.", "1MM", "1 2", "16384P"}) {
    CAPTURE(text);
    CHECK(!cli::parse_size(text));
  }
  CHECK(!cli::parse_size("2k", 0, 2047));
}

TEST_CASE("cli: counts take separators and multipliers", "[cli][parse]") {
  for (const char* text : {"1500000", "1,500,000", "1_500_000", "1500k", "1.5M", " 1500000 "})
    CHECK(cli::parse_count(text, 0, UINT64_MAX).value() == 1'500'000);
}

TEST_CASE("cli: durations take units", "[cli][parse]") {
  for (const char* text : {"5400", "5400s", "90m", "90 Min", "1.5h", "1H30M", "1 hour 30 minutes"})
    CHECK(cli::parse_duration(text).value() == 90min);
  CHECK(cli::parse_duration("0.25").value() == 250ms);
  CHECK(cli::parse_duration("2w").value() == 14 * 24h);
  for (const char* text : {"6mo", "6 Months", "5 month 30d"})
    CHECK(cli::parse_duration(text).value() == 180 * 24h);
  CHECK(cli::parse_duration("250", 1ms).value() == 250ms);
  CHECK(cli::parse_duration("0", {}).value() == 0ms);
  CHECK(!cli::parse_duration("5", {}));
  for (const char* text : {"", "h", "-1h", "1h30", "1 moon", "1001y", "99999999999999999999s"}) {
    CAPTURE(text);
    CHECK(!cli::parse_duration(text));
  }
}

TEST_CASE("cli: an m that may mean months is refused", "[cli][parse]") {
  for (const std::string text : {"6M", " 1.5 M ", "1440M", "1y6m", "6M15D", "6m 5h"}) {
    CAPTURE(text);
    CHECK_THAT(cli::parse_duration(text).error().context(), Catch::Contains("mo for months"));
    for (const std::string& time : {text + " AGO", "@-" + text})
      CHECK_THAT(cli::parse_place(time, typed_at).error().context(),
                 Catch::Contains("mo for months"));
  }
  for (const char* text : {"6m", "6MO", "6MIN", "6MS", "1d5M", "5M30S", "1y6mo"}) {
    CAPTURE(text);
    CHECK(cli::parse_duration(text));
  }
}

TEST_CASE("cli: a duration in words is exact", "[cli][parse]") {
  CHECK(cli::in_words(0ms) == "0 seconds");
  CHECK(cli::in_words(6min) == "6 minutes");
  CHECK(cli::in_words(49h + 1001ms) == "2 days 1 hour 1 second 1 millisecond");
}

TEST_CASE("cli: times take the forms that other tools print", "[cli][parse]") {
  for (const char* text : {"2024-02-29T13:30:00Z",
                           "@2024-02-29 13:30",
                           "2024-2-29 13:30:00",
                           "2024/02/29 1:30 PM",
                           "2024-02-29T14:30:00+0100",
                           "2024-02-29 14:30+01",
                           "2024-02-29 08:30 -05:00",
                           "2024-02-29 13:30:00 utc",
                           "2024-02-29 14:30 GMT+1",
                           "20240229T133000Z",
                           "29.02.2024 13:30",
                           "29 FEB 2024 13:30",
                           "February 29, 2024 1:30pm",
                           "Thu, 29 Feb 2024 13:30:00 +0000",
                           "Thu Feb 29 13:30:00 UTC 2024",
                           "Thu 2024-02-29 13:30:00 UTC",
                           "29/Feb/2024:14:30:00 +0100",
                           "2024-02-29 14:30:00 +0100 CET",
                           "@1709213400",
                           "@1709213400000",
                           "90m ago",
                           "-1h30m"})
    CHECK(typed_time(text) == leap_day + 13h + 30min);
  for (const char* text : {"2024-02-29", "@20240229", "today", "2024-02-29 12:00 am"})
    CHECK(typed_time(text) == leap_day);
  CHECK(typed_time("2024-02-29 00:00:01,25") == leap_day + 1250ms);
  CHECK(typed_time("Yesterday") == leap_day - 24h);
  CHECK(typed_time("now") == typed_at);
  CHECK(cli::parse_time("2024-02-29 13:30", typed_at)->assumed_utc);
  CHECK(!cli::parse_time("2024-02-29 13:30Z", typed_at)->assumed_utc);
}

TEST_CASE("cli: a time with no reading or with two is refused", "[cli][parse]") {
  for (const char* text :
       {"", "@", "@42", "sat", "2024-02", "24-02-29", "29.02.24", "2023-02-29", "2024-02-291",
        "01-02-2024", "2024-02-29 25:00", "2024-02-29 13:30 pm", "2024-02-29 12:3", "5 ago",
        "2024-02-29 13:30 EST", "2024-02-29 13:30 +1000000"}) {
    CAPTURE(text);
    CHECK(!cli::parse_time(text, typed_at));
  }
  CHECK_THAT(cli::parse_place("01/02/2024", typed_at).error().context(),
             Catch::Contains("YYYY-MM-DD"));
}

TEST_CASE("cli: a position is a name, an offset, a count or a time", "[cli][parse]") {
  CHECK(std::holds_alternative<cli::Start>(typed_place("Start")));
  CHECK(std::holds_alternative<cli::End>(typed_place("END")));
  CHECK(std::get<varve::Offset>(typed_place("20240229")).value == 20'240'229);
  CHECK(std::get<varve::Offset>(typed_place("1,000")).value == 1000);
  CHECK(std::get<cli::Last>(typed_place("-10")).records == 10);
  for (const char* text : {"-1M", "-1000k", "-0.001g"})
    CHECK(std::get<cli::Last>(typed_place(text)).records == 1'000'000);
  CHECK(std::get<varve::Timestamp>(typed_place("-10m")) == typed_at - 10min);
  CHECK(std::get<varve::Timestamp>(typed_place("@2024-02-29")) == leap_day);
  for (const char* text : {"", "-", "42x", "@42", "@2024-02-30"})
    CHECK(!cli::parse_place(text, typed_at));
  CHECK_THAT(cli::parse_place("9999999999999999999", typed_at).error().context(),
             Catch::Contains("between"));
}

TEST_CASE("cli: separators, modes and words are read as typed", "[cli][parse]") {
  for (const char* text : {"\t", "\\t", "TAB", "\\x09"})
    CHECK(cli::parse_separator(text).value() == "\t");
  for (const char* text : {"\\", " A ", "\\d", "\\xZZ"})
    CHECK(cli::parse_separator(text).value() == text);
  CHECK(cli::parse_separator("\\\\t").value() == "\\t");
  CHECK(!cli::parse_separator("\\n"));
  CHECK(cli::parse_file_mode("640").value() == 0640);
  CHECK(cli::parse_file_mode("0660").value() == 0660);
  for (const char* text : {"", "440", "755", "680", "2660", "rw"})
    CHECK(!cli::parse_file_mode(text));
  CHECK(cli::parse_ack("DISK").value() == varve::Ack::disk);
  CHECK(cli::parse_bool("Yes").value());
  CHECK(!cli::parse_bool("off").value());
}

TEST_CASE("cli: nothing that a terminal interprets stays in visible text", "[cli]") {
  std::string shown;
  cli::append_visible(shown, "a\tb\x1b[2J\r\n\x7f\xC2\x9B\x9B\xC3\xA9\xE2\x80\xAE\xE2\x80\xAC\xE2");
  CHECK(shown == "a\tb\\x1b[2J\\r\\n\\u007f\\u009b\\x9b\xC3\xA9\\u202e\\u202c\\xe2");
}
