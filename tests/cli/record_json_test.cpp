// The JSON form of a record, in both directions.
#include "cli/record_json.hpp"

#include <random>
#include <string>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "json_records.hpp"
#include "support/catch.hpp"

namespace cli = varve::cli;
using varve::test::record_from_json;
using varve::test::record_to_json;

TEST_CASE("cli: any record survives JSON", "[cli][json]") {
  std::mt19937 random(1);
  const auto some_bytes = [&]() -> std::optional<std::string> {
    if (random() % 5 == 0) return std::nullopt;
    std::string text(random() % 9, '\0');
    const unsigned range = random() % 2 == 0 ? 128 : 256;
    for (char& c : text) c = static_cast<char>(random() % range);
    return text;
  };
  for (int i = 0; i < 500; ++i) {
    cli::JsonRecord record{some_bytes(), some_bytes()};
    record.timestamp = varve::Timestamp(std::chrono::milliseconds(
        (static_cast<std::int64_t>(random()) - INT32_MAX) * (i % 2 == 0 ? 999 : 999'999)));
    while (random() % 2 == 0) record.headers.push_back({some_bytes().value_or(""), some_bytes()});
    std::vector<varve::Header> storage;
    const std::string text = record_to_json(record.view(storage));
    CAPTURE(text);
    const cli::JsonRecord read = record_from_json(R"({"offset":0,)" + text.substr(1)).value();
    REQUIRE((read.key == record.key && read.value == record.value));
    REQUIRE((read.timestamp == record.timestamp));
    REQUIRE(record_to_json(read.view(storage)) == text);
  }
}

TEST_CASE("cli: a JSON string has the shortest escapes wherever they fall", "[cli][json]") {
  for (const std::size_t before : {0U, 1U, 7U, 8U, 15U, 511U, 512U, 1030U}) {
    for (int byte = 0; byte < 128; ++byte) {
      for (const std::size_t repeats : {1U, 600U}) {
        std::string text(before, 'x');
        text.append(repeats, static_cast<char>(byte)).append("\xC3\xA9 and more");
        std::string written;
        varve::json_form::write_string(written, text);
        REQUIRE(written == nlohmann::json(text).dump());
      }
    }
  }
}

TEST_CASE("cli: a JSON record may be written by hand", "[cli][json]") {
  const auto record =
      record_from_json(R"({"value": {"base64": "_-8"}, "headers": {"a": "1"}})").value();
  CHECK(record.value.value() == "\xFF\xEF");
  CHECK((!record.key && !record.timestamp));
  REQUIRE(record.headers.size() == 1);
  CHECK(record.headers[0].name == "a");
  CHECK(record.headers[0].value.value() == "1");
  const auto dated = record_from_json(R"({"value":"","timestamp":"1970-01-01 01:00:00+0100"})");
  CHECK((dated.value().timestamp == varve::Timestamp()));
  const auto fine = record_from_json(R"({"value":"","timestamp":1709209800000.9})");
  CHECK(fine.value().timestamp.value().time_since_epoch().count() == 1'709'209'800'000);
  for (const std::int64_t number : std::vector<std::int64_t>{-1, 0, 123, 1'709'209'800'000}) {
    const auto read =
        record_from_json(R"({"value":"","timestamp":)" + std::to_string(number) + "}");
    CHECK(read.value().timestamp.value().time_since_epoch().count() == number);
  }
}

TEST_CASE("cli: JSON that would lose data is refused with the cause", "[cli][json]") {
  const std::vector<std::pair<std::string, std::string>> cases{
      {R"({"level": "info"})", "unknown field \"level\""},
      {R"({"key": "a"})", "\"value\" is missing"},
      {R"({"value": 1e999})", "send it as a string"},
      {R"({"value": {"a": b}})", "invalid JSON"},
      {R"({"value": {"base64": "a"}})", "invalid base64"},
      {R"({"value": {"base64": "a=b="}})", "invalid base64"},
      {R"({"value": "a", "value": "b"})", "occurs twice"},
      {R"({"value": "a", "timestamp": "2024-02-29T10:00:00"})", "RFC 3339"},
      {R"({"value": "a", "timestamp": 1709209800})", "may be in seconds"},
      {R"({"value": "a", "timestamp": -1709209800})", "may be in seconds"},
      {R"({"value": "a", "timestamp": 1709209800, "offset": 7})", "may be in seconds"},
      {R"({"value": "a", "timestamp": 1709209800000000})", "may be in microseconds"},
      {R"({"value": "a", "timestamp": 1709209800000000000})", "or nanoseconds"},
      {R"({"value": "a", "timestamp": 1709209800.25})", "may be in seconds"},
      {R"({"value": "a", "timestamp": 1.5})", "RFC 3339"},
      {R"({"value": "a", "timestamp": 9223372036854775808})", "RFC 3339"},
      {R"({"value": "a", "headers": [{"name": "a", "val": "b"}]})", "\"headers\" must be"},
      {R"({"value": "a", "headers": [{"name": null}]})", "no \"name\""},
      {R"({"value": "a"} x)", "invalid JSON"},
      {std::string("{\"value\": \"a\"}\0x", 16), "NUL"},
      {"{\"value\": \"\xE9\"}", "UTF-8"},
      {"\"text\"", "must be an object"},
      {std::string(100'000, '['), "nested"}};
  for (const auto& [text, cause] : cases) {
    const auto record = record_from_json(text);
    INFO(cause);
    REQUIRE(!record);
    CHECK(record.error() == varve::Errc::invalid_argument);
    CHECK_THAT(record.error().context(), Catch::Contains(cause));
  }
}

TEST_CASE("cli: JSON records have limits", "[cli][json]") {
  const cli::RecordJsonLimits limits{.record_bytes = 4, .headers = 1};
  CHECK(record_from_json(R"({"key":"\u0000\u0000","value":"ab"})", limits));
  CHECK(record_from_json(R"({"key":"abc","value":"ab"})", limits).error() ==
        varve::Errc::batch_too_large);
  CHECK(record_from_json(std::string(limits.text_bytes() + 1, ' '), limits).error() ==
        varve::Errc::batch_too_large);
  CHECK_THAT(
      record_from_json(R"({"value":"","headers":{"a":"","b":""}})", limits).error().context(),
      Catch::Contains("more than 1 headers"));
  std::string many = R"({"value":"","offset":[0)";
  for (int i = 0; i < 100; ++i) many += ",0";
  CHECK_THAT(record_from_json(many + "]}", limits).error().context(),
             Catch::Contains("too many values"));
}
