#include "http/record_body.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <cstring>
#include <utility>

#include <fmt/format.h>

#include "common/text.hpp"
#include "http/failure.hpp"
#include "http/fields.hpp"
#include "http/message.hpp"
#include "json/record_json.hpp"
#include "varve/detail/base/error_facts.hpp"

namespace varve::inline v0::http {
namespace {

using json_form::DataFormat;

// These functions find where the parts of a body end, so that an error can name its record. They do not
// validate: any text is safe, and a value that is cut short takes all of it.

void skip_space(std::string_view& rest) {
  const auto is_space = [](char c) { return c == ' ' || c == '\n' || c == '\r' || c == '\t'; };
  while (!rest.empty() && is_space(rest.front())) rest.remove_prefix(1);
}

bool take_mark(std::string_view& rest, char mark) {
  skip_space(rest);
  if (!rest.starts_with(mark)) return false;
  rest.remove_prefix(1);
  return true;
}

// The next quote from `at` on, or npos. It may pass those that follow exactly one backslash: strings
// often hold JSON, which has too many to stop at each.
std::size_t find_quote(std::string_view text, std::size_t at) {
  using Block [[gnu::vector_size(16)]] = char;
  const auto block_at = [text](std::size_t position) {
    Block block;
    std::memcpy(&block, &text[position], sizeof block);
    return block;
  };
  const auto first_byte_in = [](std::uint64_t word) {
    constexpr bool is_little = std::endian::native == std::endian::little;
    return static_cast<std::size_t>(is_little ? std::countr_zero(word) : std::countl_zero(word)) /
           8;
  };
  for (; at >= 2 && at + sizeof(Block) <= text.size(); at += sizeof(Block)) {
    const auto stops =
        (block_at(at) == '"') & ((block_at(at - 1) != '\\') | (block_at(at - 2) == '\\'));
    const auto halves = std::bit_cast<std::array<std::uint64_t, 2>>(stops);
    if (halves[0] != 0) return at + first_byte_in(halves[0]);
    if (halves[1] != 0) return at + 8 + first_byte_in(halves[1]);
  }
  return text.find('"', at);
}

// The position after the string whose opening quote is at `at`.
std::size_t string_end(std::string_view text, std::size_t at) {
  for (;;) {
    at = find_quote(text, at + 1);
    if (at == std::string_view::npos) return text.size();
    const std::size_t backslashes = at - 1 - text.find_last_not_of('\\', at - 1);
    if (backslashes % 2 == 0) return at + 1;
  }
}

std::string_view take_value(std::string_view& rest) {
  skip_space(rest);
  std::size_t end = 1;
  if (rest.starts_with('"')) {
    end = string_end(rest, 0);
  } else if (!rest.starts_with('{') && !rest.starts_with('[')) {
    end = rest.find_first_of(",]} \t\r\n");
  } else {
    for (std::size_t depth = 1; depth > 0 && end < rest.size();) {
      const char c = rest[end];
      end = c == '"' ? string_end(rest, end) : end + 1;
      if (c == '{' || c == '[') ++depth;
      if (c == '}' || c == ']') --depth;
    }
  }
  const std::string_view value = rest.substr(0, end);
  rest.remove_prefix(value.size());
  return value;
}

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

class BodyReader {
 public:
  BodyReader(std::string_view body, const gateway::RecordAppend::Add& add)
      : rest_(common::without_mark(body)), add_(add) {}

  void read(std::string_view content_type) {
    if (take_mark(rest_, '[')) {
      take_array(DataFormat::native);
    } else if (is_envelope(rest_) && take_mark(rest_, '{')) {
      take_envelope(data_format_of(content_type));
    } else {
      do {
        take_record(DataFormat::native);
        skip_space(rest_);
      } while (!rest_.empty());
    }
    skip_space(rest_);
    if (!rest_.empty()) throw Failure(400, "invalid_json", "the body continues after the records");
  }

 private:
  // Empty unless a valid string comes next.
  std::string take_name(std::string_view& rest) {
    const std::string_view quoted = take_value(rest);
    if (!quoted.starts_with('"')) return {};
    const auto name = parser_.parse(quoted);
    return name ? std::string((*name)->text) : std::string();
  }

  bool is_envelope(std::string_view rest) {
    for (bool more = take_mark(rest, '{'); more; more = take_mark(rest, ',')) {
      const std::string name = take_name(rest);
      if (!take_mark(rest, ':')) return false;
      if (name == "records") return true;
      take_value(rest);
    }
    return false;
  }

  void take_record(DataFormat format) {
    if (count_ == request_records_max)
      throw Failure(
          413, "request_too_large",
          fmt::format("a request may have {} records; send several", request_records_max));
    skip_space(rest_);
    if (!rest_.starts_with('{'))
      throw bad_record(count_, R"(a record must be an object such as {"value": "a"})");
    const std::string_view object = take_value(rest_);
    // The topic limits the size.
    const auto read =
        view_record_json(parser_, object, record_, {.record_bytes = object.size()}, format);
    if (!read)
      throw bad_record(count_, read.error().context(), detail::facts_of(read.error()).field);
    add_({record_.key, record_.value, record_.headers, record_.timestamp}, record_.partition);
    ++count_;
  }

  // After the opening bracket.
  void take_array(DataFormat format) {
    if (take_mark(rest_, ']')) return;
    do {
      take_record(format);
    } while (take_mark(rest_, ','));
    if (!take_mark(rest_, ']')) throw bad_record(count_ - 1, "',' or ']' must follow it");
  }

  // After the opening brace. A page that was read is an envelope too.
  void take_envelope(DataFormat format) {
    const auto expect = [this](char mark) {
      if (!take_mark(rest_, mark))
        throw Failure(400, "invalid_json", R"(the body must have the form {"records": [...]})");
    };
    bool has_records = false;
    do {
      const std::string name = take_name(rest_);
      expect(':');
      if (name == "records") {
        if (std::exchange(has_records, true)) throw invalid_field(name, "occurs twice");
        if (!take_mark(rest_, '[')) throw invalid_field(name, "must be an array");
        take_array(format);
      } else if (name == "next_offset" || name == "start_offset" || name == "end_offset") {
        if (!to_integer(take_value(rest_))) throw invalid_field(name, "must be a whole number");
      } else if (name == "cursor") {
        if (!take_value(rest_).starts_with('"')) throw invalid_field(name, "must be a string");
      } else {
        throw invalid_field(name, R"(is unknown; send only {"records": [...]})");
      }
    } while (take_mark(rest_, ','));
    expect('}');
  }

  std::string_view rest_;
  const gateway::RecordAppend::Add& add_;
  json_form::JsonParser parser_;
  json_form::JsonRecordView record_;
  std::size_t count_ = 0;
};

}  // namespace

void read_record_body(std::string_view body, std::string_view content_type,
                      const gateway::RecordAppend::Add& add) {
  refuse_wide_request(body);
  BodyReader(body, add).read(content_type);
}

}  // namespace varve::inline v0::http
