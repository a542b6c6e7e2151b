#include "http/record_body.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "http/failure.hpp"
#include "http/fields.hpp"

namespace varve::inline v0::http {
namespace {

void skip_space(std::string_view& rest) {
  rest.remove_prefix(std::min(rest.find_first_not_of(" \t\r\n"), rest.size()));
}

bool take_mark(std::string_view& rest, char mark) {
  skip_space(rest);
  if (!rest.starts_with(mark)) return false;
  rest.remove_prefix(1);
  return true;
}

// Finds where the leading object ends, or returns everything. parse_record_json() validates it.
std::string_view take_object(std::string_view& rest) {
  const char* const begin = rest.data();
  std::size_t size = 0;
  std::size_t depth = 0;
  for (bool in_string = false; size < rest.size();) {
    const char c = begin[size++];
    if (c == '"') in_string = !in_string;
    if (in_string) {
      size += c == '\\' ? 1U : 0U;
    } else if (c == '{') {
      ++depth;
    } else if (c == '}' && --depth == 0) {
      break;
    }
  }
  const std::string_view object = rest.substr(0, size);
  rest.remove_prefix(object.size());
  return object;
}

Failure bad_record(std::size_t index, const std::string& why) {
  std::string field = fmt::format("records[{}]", index);
  if (why.starts_with('"')) field += "." + why.substr(1, why.find('"', 1) - 1);
  return {400, "invalid_record", fmt::format("record {}: {}", index, why), std::move(field)};
}

void take_record(std::string_view& rest, std::vector<json_form::JsonRecord>& records) {
  if (records.size() == request_records_max)
    throw Failure(413, "request_too_large",
                  fmt::format("a request may have {} records; send several", request_records_max));
  skip_space(rest);
  if (!rest.starts_with('{'))
    throw bad_record(records.size(), R"(a record must be an object such as {"value": "a"})");
  const std::string_view object = take_object(rest);
  // The topic limits the size.
  auto record = json_form::parse_record_json(object, {.record_bytes = object.size()});
  if (!record) throw bad_record(records.size(), record.error().context());
  records.push_back(*std::move(record));
}

}  // namespace

std::vector<json_form::JsonRecord> parse_record_body(std::string_view body) {
  std::string_view rest = without_bom(body);
  std::vector<json_form::JsonRecord> records;
  if (!take_mark(rest, '[')) {
    do {
      take_record(rest, records);
      skip_space(rest);
    } while (!rest.empty());
    return records;
  }
  if (!take_mark(rest, ']')) {
    do {
      take_record(rest, records);
    } while (take_mark(rest, ','));
    if (!take_mark(rest, ']')) throw bad_record(records.size() - 1, "',' or ']' must follow it");
  }
  skip_space(rest);
  if (!rest.empty()) throw Failure(400, "invalid_json", "the body continues after the array");
  return records;
}

}  // namespace varve::inline v0::http
