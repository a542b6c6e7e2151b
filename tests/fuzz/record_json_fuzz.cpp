// Any text as a JSON record. The parser must agree with nlohmann JSON.
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json.hpp>

#include "cli/record_json.hpp"
#include "fuzz/fuzz.hpp"

namespace varve {
namespace {

using fuzz::must;
using json_form::DataFormat;

bool mentions(const Error& error, std::string_view words) {
  return error.context().find(words) != std::string::npos;
}

void check_value(cli::JsonParser& parser, std::string_view input) {
  const auto parsed = parser.parse(input);
  // nlohmann JSON takes a NUL byte for the end of the text.
  const bool is_json = input.find('\0') == std::string_view::npos && nlohmann::json::accept(input);
  if (!parsed) {
    must(json_form::is_utf8(parsed.error().context()), "a message is UTF-8");
    // The two differ on exponents of 20 digits.
    must(
        !is_json || !mentions(parsed.error(), "invalid JSON") || mentions(parsed.error(), "number"),
        "JSON is refused only for a limit");
    return;
  }
  must(is_json, "only JSON is accepted");
  std::string compact;
  (*parsed)->write_compact(compact);
  must(compact.size() <= input.size(), "compact JSON is not longer");
  must(nlohmann::json::parse(compact) == nlohmann::json::parse(input),
       "compact JSON means the same");
}

void check_record(cli::JsonParser& parser, std::string_view input, DataFormat format) {
  const auto record = cli::parse_record_json(parser, input, {}, format);
  if (!record) return;
  const auto tree = nlohmann::json::parse(input);
  if (format == DataFormat::json)
    must(nlohmann::json::parse(record->value.value_or("null")) == tree.at("value"),
         "the stored document is the one that was sent");
  if (format == DataFormat::text && record->value)
    must(*record->value == tree.at("value").get<std::string>(),
         "the stored text is the one that was sent");
  std::vector<Header> headers;
  std::string written = R"({"offset":0,)";
  json_form::write_fields(written, record->view(headers));
  const auto again = cli::parse_record_json(parser, written + '}');
  must(again && again->key == record->key && again->value == record->value &&
           again->timestamp == record->timestamp && again->headers.size() == headers.size(),
       "what is written reads back the same");
}

}  // namespace

std::map<std::string, fuzz::Buffer> fuzz::seeds() {
  std::map<std::string, Buffer> seeds;
  put_bytes(seeds["document"],
            bytes(R"({"key": 1.10, "value": {"\u00e9\"]": [1e2, null, {}]}, "partition": 2})"));
  put_bytes(seeds["proxy"], bytes(R"({"value":"YQ==","headers":[{"key":"a","value":"YQ=="}]})"));
  put_bytes(seeds["native"], bytes(R"({"value":{"base64":"YQ=="},"headers":{"a":1},"offset":0})"));
  put_bytes(seeds["dated"],
            bytes(R"({"value":"\ud83c\udf0a","timestamp":"2024-02-29 12:30:00.25+0100"})"));
  put_bytes(seeds["cut"], bytes(R"([true, {"a": [-0.5e-3)"));
  return seeds;
}

}  // namespace varve

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace varve;
  const std::string_view input = text(fuzz::input_bytes(data, size));
  cli::JsonParser parser;
  check_value(parser, input);
  for (const DataFormat format :
       {DataFormat::native, DataFormat::json, DataFormat::binary, DataFormat::text})
    check_record(parser, input, format);
  return 0;
}
