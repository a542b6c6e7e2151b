// JSON as the key or value of a record, and a record's partition.
#include <string>
#include <utility>
#include <vector>

#include "json_records.hpp"
#include "support/catch.hpp"

namespace varve::test {
namespace {

TEST_CASE("json input: a document keeps its numbers and its order", "[cli][json]") {
  const std::vector<std::pair<std::string, std::string>> cases{
      {"123456789012345678901234567890", "123456789012345678901234567890"},
      {"[ 1.10, -0,\r\n\t1E+2, 1e-999, true, null ]", "[1.10,-0,1E+2,1e-999,true,null]"},
      {R"({"z": " ]} \" \\", "a": {"value": []}})", R"({"z":" ]} \" \\","a":{"value":[]}})"},
      {R"({"\u00e9": "\/\n"})", "{\"\xC3\xA9\":\"/\\n\"}"},
      {R"({"base64": "YQ==", "name": "a"})", R"({"base64":"YQ==","name":"a"})"},
      {R"({"name": "a", "base64": "YQ=="})", R"({"name":"a","base64":"YQ=="})"},
      {R"({"base64": {}})", R"({"base64":{}})"},
      {R"({"base64": "YQ=="})", "a"},
      {"{ }", "{}"}};
  for (const auto& [sent, stored] : cases) {
    std::string json = R"({"k\u0065y":)";
    json.append(sent).append(R"(,"headers":{"h":)").append(sent);
    json.append(R"(},"value":)").append(sent).append("}");
    CAPTURE(json);
    const auto record = record_from_json(json).value();
    CHECK(record.key.value() == stored);
    CHECK(record.value.value() == stored);
    CHECK(record.headers.at(0).value.value() == stored);
  }
}

TEST_CASE("json input: a document is limited by its size and depth only", "[cli][json]") {
  const auto nested = [](std::size_t depth) {
    return R"({"value":)" + std::string(depth, '[') + std::string(depth, ']') + "}";
  };
  CHECK(record_from_json(nested(128)));
  CHECK_THAT(record_from_json(nested(129)).error().context(), Catch::Contains("128 levels"));
  CHECK(record_from_json(nested(3), {.record_bytes = 5}).error() == Errc::batch_too_large);
  std::string many = R"({"value":[0)";
  for (int i = 0; i < 100; ++i) many += ",0";
  CHECK(record_from_json(many + "]}", {.headers = 1}));
  CHECK_THAT(record_from_json(many + R"(],"value":1})").error().context(),
             Catch::Contains("twice"));
}

TEST_CASE("json input: a partition counts unless the record was read from it", "[cli][json]") {
  const auto parse = [](const std::string& rest) {
    return record_from_json(R"({"value":"","partition":)" + rest + "}");
  };
  for (const char* rest : {"2", R"(2,"topic":"t")", R"(2,"offset":null)"})
    CHECK(parse(rest).value().partition.value_or(-1) == 2);
  for (const char* rest : {"null", "-1", R"(2,"offset":0)", R"(2,"epoch":0)"})
    CHECK_FALSE(parse(rest).value().partition.has_value());
  for (const char* rest : {"-2", "1.5", "4294967296", "\"2\"", "[]"})
    CHECK_THAT(parse(rest).error().context(), Catch::Contains("\"partition\" must be"));
}

TEST_CASE("json input: a field's name may have escapes", "[cli][json]") {
  CHECK(record_from_json(R"({"v\u0061lue":"a"})").value().value.value() == "a");
  CHECK_THAT(record_from_json(R"({"value":1,"\u0076alue":2})").error().context(),
             Catch::Contains(R"("value" occurs twice)"));
  const auto alike =
      record_from_json(R"({"value":1,"headers":{"a\"":"1","ab":"2","":"3"}})").value();
  REQUIRE(alike.headers.size() == 3);
  CHECK(alike.headers[1].name == "a\"");
}

TEST_CASE("json input: a syntax error names its byte and its cause", "[cli][json]") {
  const std::vector<std::pair<std::string, std::string>> cases{
      {"", "1: unexpected end of input; expected a value"},
      {"]", "1: unexpected ']'; expected a value"},
      {"[1", "3: unexpected end of input; expected ']'"},
      {"{}]", "3: unexpected ']'; expected the end of the text"},
      {"{},{}", "3: unexpected ','; expected the end of the text"},
      {"\xEF\xBB\xBF{'value':1}", "5: unexpected '''; expected a field name in double quotes"},
      {R"({"value":1,})", "12: unexpected '}'; expected a field name"},
      {R"({"value" 1})", "10: unexpected '1'; expected ':'"},
      {R"({"value":1)", "11: unexpected end of input"},
      {R"({"value":[1 2]})", "13: unexpected '2'; expected ',' or ']'"},
      {R"({"value":NaN})", "10: unexpected 'N'; expected a value"},
      {R"({"value":nulls})", "10: unexpected 'n'; expected a value"},
      {R"({"value":01})", "10: the number is malformed"},
      {R"({"value":"a)", "12: a string has no closing quote"},
      {R"({"value":"C:\dir"})", "10: the string has an invalid escape"},
      {R"({"value":"\ud83d"})", "10: the string has an invalid escape, or half of a surrogate"},
      {R"({"value":"\ude00"})", "10: the string has an invalid escape, or half of a surrogate"},
      {"{\t\"value\":\"\\\"\t\"}", "14: a control character in a string must be escaped"},
      {"{\"value\":\"a\xE9\"}", "12: invalid UTF-8"}};
  cli::JsonParser parser;  // which works again after each error
  for (const auto& [json, problem] : cases) {
    CAPTURE(json);
    const auto record = cli::parse_record_json(parser, json);
    REQUIRE(!record);
    CHECK_THAT(record.error().context(), Catch::StartsWith("invalid JSON at byte " + problem));
    CHECK(cli::parse_record_json(parser, R"({"value":[1]})").value().value.value() == "[1]");
  }
}

}  // namespace
}  // namespace varve::test
