#include "http/record_body.hpp"

#include <utility>

#include <fmt/format.h>

#include "common/text.hpp"
#include "http/failure.hpp"
#include "http/fields.hpp"
#include "http/message.hpp"
#include "json/json_text.hpp"
#include "varve/detail/base/error_facts.hpp"

namespace varve::inline v0::http {
namespace {

using json_form::DataFormat;
using json_form::skip_space;
using json_form::take_mark;
using json_form::take_value;

// The types of Kafka's REST proxies are application/vnd.kafka[.FORMAT][.VERSION]+json.
DataFormat data_format_of(std::string_view content_type) {
  const std::string type = lower_case(content_type.substr(0, content_type.find_first_of("+; \t")));
  const std::vector<std::string_view> parts = split_at(type, '.');
  if (parts.size() < 2 || parts[0] != "application/vnd" || parts[1] != "kafka")
    return DataFormat::native;
  const std::string_view name = parts.size() > 2 ? parts[2] : "binary";
  if (name == "binary" || name == "v1" || name == "v2") return DataFormat::binary;
  if (name == "json") return DataFormat::json;
  if (name == "text") return DataFormat::text;
  throw Failure(415, "unsupported_encoding",
                fmt::format("the format {} is not json, binary or text; serialize the records "
                            "and send them as application/vnd.kafka.binary.v2+json",
                            in_quotes(name)),
                "Content-Type");
}

Failure bad_record(std::size_t index, const std::string& why, const std::string& member = {}) {
  std::string field = fmt::format("records[{}]", index);
  if (!member.empty()) field += "." + member;
  return {400, "invalid_record", fmt::format("record {}: {}", index, why), std::move(field)};
}

void take_record(std::string_view& rest, DataFormat format,
                 std::vector<json_form::JsonRecord>& records) {
  if (records.size() == request_records_max)
    throw Failure(413, "request_too_large",
                  fmt::format("a request may have {} records; send several", request_records_max));
  skip_space(rest);
  if (!rest.starts_with('{'))
    throw bad_record(records.size(), R"(a record must be an object such as {"value": "a"})");
  const std::string_view object = take_value(rest);
  // The topic limits the size.
  auto record = json_form::parse_record_json(object, {.record_bytes = object.size()}, format);
  if (!record)
    throw bad_record(records.size(), record.error().context(),
                     detail::facts_of(record.error()).field);
  records.push_back(*std::move(record));
}

// `rest` begins after the opening bracket.
void take_array(std::string_view& rest, DataFormat format,
                std::vector<json_form::JsonRecord>& records) {
  if (take_mark(rest, ']')) return;
  do {
    take_record(rest, format, records);
  } while (take_mark(rest, ','));
  if (!take_mark(rest, ']')) throw bad_record(records.size() - 1, "',' or ']' must follow it");
}

// `rest` begins after the opening brace. A page that was read is an envelope too.
void take_envelope(std::string_view& rest, DataFormat format,
                   std::vector<json_form::JsonRecord>& records) {
  const auto expect = [&rest](char mark) {
    if (!take_mark(rest, mark))
      throw Failure(400, "invalid_json", R"(the body must have the form {"records": [...]})");
  };
  bool has_records = false;
  do {
    const std::string name = json_form::unquoted(take_value(rest));
    expect(':');
    if (name == "records") {
      if (std::exchange(has_records, true)) throw invalid_field(name, "occurs twice");
      if (!take_mark(rest, '[')) throw invalid_field(name, "must be an array");
      take_array(rest, format, records);
    } else if (name == "next_offset" || name == "start_offset" || name == "end_offset") {
      if (!to_integer(take_value(rest))) throw invalid_field(name, "must be a whole number");
    } else {
      throw invalid_field(name, R"(is unknown; send only {"records": [...]})");
    }
  } while (take_mark(rest, ','));
  expect('}');
}

}  // namespace

std::vector<json_form::JsonRecord> parse_record_body(std::string_view body,
                                                     std::string_view content_type) {
  refuse_wide_request(body);
  std::string_view rest = common::without_mark(body);
  std::vector<json_form::JsonRecord> records;
  if (take_mark(rest, '[')) {
    take_array(rest, DataFormat::native, records);
  } else if (json_form::find_field(rest, "records") && take_mark(rest, '{')) {
    take_envelope(rest, data_format_of(content_type), records);
  } else {
    do {
      take_record(rest, DataFormat::native, records);
      skip_space(rest);
    } while (!rest.empty());
  }
  skip_space(rest);
  if (!rest.empty()) throw Failure(400, "invalid_json", "the body continues after the records");
  return records;
}

}  // namespace varve::inline v0::http
