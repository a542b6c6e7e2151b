// Values that have more than one reading.
#include "cli/readings.hpp"

#include <chrono>
#include <string>

#include "cli/parse.hpp"
#include "support/catch.hpp"

using namespace std::chrono_literals;
namespace cli = varve::cli;

namespace {

// The spellings in order, after a "!" if the first needs a warning.
std::string spellings_of(const cli::Readings& readings) {
  std::string all;
  for (const cli::Reading& one : readings.all) all += (all.empty() ? "" : "|") + one.spelling;
  return (readings.conventional ? "" : "!") + all;
}

}  // namespace

TEST_CASE("cli: a retention with M is first read as months", "[cli][parse]") {
  const auto read = [](const char* text) { return spellings_of(cli::retention_readings(text)); };
  CHECK(read("6M") == "!6mo|6min");
  CHECK(read(" 1.5 M ") == "!1.5 mo|1.5 min");
  CHECK(read("1y6m") == "!1y6mo|1y6min");
  CHECK(read("6M15D") == "!6mo15d|6min15d");
  CHECK(read("120M") == "!120mo|120min");
  CHECK(read("180M") == "!180min|180mo");
  CHECK(read("180m").empty());
  CHECK(read("6m") == "6min|6mo");
  CHECK(read("7") == "7s|7d");
  CHECK(read("604800000") == "604800000s|604800000ms");
  for (const char* text :
       {"6mo", "6MIN", "6MS", "1H30M", "1d5M", "5M30S", "1440M", "0M", "0", "7d", "M", "-1", ""}) {
    CAPTURE(text);
    CHECK(read(text).empty());
  }
  CHECK(spellings_of(cli::duration_readings("6M", cli::DurationUse::other)) == "!6min|6mo");
}

TEST_CASE("cli: a local retention with M is first read as minutes", "[cli][parse]") {
  const auto read = [](const char* name) {
    return spellings_of(cli::duration_readings("30M", cli::use_of_topic_setting(name)));
  };
  CHECK(read("local.retention.ms") == "!30min|30mo");
  CHECK(read("min.compaction.lag.ms") == "!30min|30mo");
  CHECK(read("retention.ms") == "!30mo|30min");
}

TEST_CASE("cli: a position with M is first read as a count", "[cli][parse]") {
  const auto read = [](const char* text) {
    return spellings_of(cli::place_readings(text, std::chrono::sys_days(2024y / 3 / 1)));
  };
  CHECK(read("-1M") == "!-1000000|-1mo|-1min");
  CHECK(read(" -1.5M") == "!-1500000|-1.5mo|-1.5min");
  CHECK(read("-500M") == "!-500000000|-500min");
  CHECK(read("-1m") == "-1min|-1mo|-1000000");
  CHECK(read("6M AGO") == "!-6mo|-6min");
  CHECK(read("@-6M") == "!-6mo|-6min");
  CHECK(read("20240229") == "20240229|@20240229");
  CHECK(read("1709209800") == "1709209800|@1709209800");
  for (const char* text : {"-10k", "-10", "-1min", "-1mo", "2h ago", "42", "20000000", "1000000000",
                           "end", "-M", ""}) {
    CAPTURE(text);
    CHECK(read(text).empty());
  }
}

TEST_CASE("cli: a duration in words is exact", "[cli][parse]") {
  CHECK(cli::in_words(0ms) == "0 seconds");
  CHECK(cli::in_words(6min) == "6 minutes");
  CHECK(cli::in_words(49h + 1001ms) == "2 days 1 hour 1 second 1 millisecond");
}
