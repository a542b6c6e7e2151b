#include "json/record_json.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "common/base64.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::json_form {
namespace {

using Kind = JsonValue::Kind;

// `field` is the record's field at fault, if `why` is about one.
Error malformed(std::string why, std::string field = {}) {
  return detail::make_error(Errc::invalid_argument, std::move(why), {.field = std::move(field)});
}

// The string in {"base64": "..."}, if the value has exactly that form.
const JsonValue* wrapped_base64(const JsonValue& json) {
  const JsonValue* const field = json.descendants == 1 ? json.find("base64") : nullptr;
  return field != nullptr && field->kind == Kind::string ? field : nullptr;
}

Result<void> read_json_data(JsonRecordView& record, std::optional<Bytes>& data,
                            const JsonValue& given, DataFormat format, std::string_view subject,
                            const char* field = "") {
  if (given.kind == Kind::null) return {};
  const JsonValue* json = &given;
  if (format == DataFormat::native) {
    format = given.kind == Kind::string ? DataFormat::text : DataFormat::json;
    if (const JsonValue* const wrapped = wrapped_base64(given)) {
      format = DataFormat::binary;
      json = wrapped;
    }
  }
  if (format == DataFormat::json) {
    if (json->kind != Kind::document) json->write_compact(record.decoded.emplace_front());
    data = bytes(json->kind == Kind::document ? json->text : record.decoded.front());
    return {};
  }
  if (json->kind != Kind::string)
    return malformed(fmt::format("{} must be a string or null with this content type", subject),
                     field);
  if (format != DataFormat::binary) {
    data.emplace(bytes(json->text));
    return {};
  }
  std::optional<std::string> decoded = common::from_lenient_base64(json->text);
  if (!decoded) return malformed(fmt::format("{} has invalid base64", subject), field);
  data = bytes(record.decoded.emplace_front(*std::move(decoded)));
  return {};
}

Error wrong_headers() {
  return malformed(R"("headers" must be an array of {"name": ..., "value": ...})", "headers");
}

// One element of the array. A REST proxy's header has "key" for "name", and a value in base64.
Result<void> read_json_header(JsonRecordView& record, Header& header, const JsonValue& json,
                              DataFormat format) {
  const bool of_proxy = format != DataFormat::native && json.find("key") != nullptr;
  const std::string_view name_field = of_proxy ? "key" : "name";
  const JsonValue* name_json = nullptr;
  const JsonValue* value_json = nullptr;
  for (const JsonValue& field : json) {
    if (field.name != "value" && field.name != name_field) return wrong_headers();
    (field.name == "value" ? value_json : name_json) = &field;
  }
  if (name_json == nullptr || (name_json->kind != Kind::null && name_json->kind != Kind::string &&
                               wrapped_base64(*name_json) == nullptr))
    return wrong_headers();
  std::optional<Bytes> name;
  VARVE_TRY(read_json_data(record, name, *name_json, DataFormat::native, "a header name"));
  if (!name) return malformed(R"(a header has no "name")");
  header.name = text(*name);
  if (value_json == nullptr) return {};
  return read_json_data(record, header.value, *value_json,
                        of_proxy ? DataFormat::binary : DataFormat::native, "a header value");
}

Result<void> read_json_headers(JsonRecordView& record, const JsonValue& json, DataFormat format) {
  const bool is_map = json.kind == Kind::object;
  if (!is_map && json.kind != Kind::array && json.kind != Kind::null) return wrong_headers();
  for (const JsonValue& item : json) {
    Header& header = record.headers.emplace_back();
    if (is_map) header.name = item.name;
    VARVE_TRY(is_map
                  ? read_json_data(record, header.value, item, DataFormat::native, "a header value")
                  : read_json_header(record, header, item, format));
  }
  // The fields of an object have no order.
  if (is_map)
    std::sort(record.headers.begin(), record.headers.end(),
              [](const auto& a, const auto& b) { return a.name < b.name; });
  return {};
}

// Kafka's clients write -1 for no partition.
Result<void> read_json_partition(JsonRecordView& record, const JsonValue& json) {
  const std::optional<std::int64_t> number = json.integer();
  if (json.kind == Kind::null || number == -1) return {};
  if (!number || *number < 0 || *number > INT32_MAX)
    return malformed(R"("partition" must be null or a whole number from 0 to 2147483647)",
                     "partition");
  record.partition = static_cast<std::int32_t>(*number);
  return {};
}

// SQL databases write a space for the T, strftime a zone without a colon, and PostgreSQL one
// without minutes.
Result<Timestamp> parse_lenient_time(std::string_view given) {
  if (Result<Timestamp> time = parse_rfc3339(given)) return time;
  std::string text(given);
  if (text.size() > 10 && text[10] == ' ') text[10] = 'T';
  if (const std::size_t zone = text.find_first_of("+-", 19); zone != std::string::npos) {
    if (text.size() - zone == 3) text += "00";
    if (text.size() - zone == 5) text.insert(zone + 3, ":");
  }
  return parse_rfc3339(text);
}

// A fraction is cut off if the number has enough digits to tell its unit.
std::optional<std::int64_t> whole_part(const JsonValue& json) {
  const std::size_t point = json.text.find('.');
  if (point == std::string_view::npos || point < 8 ||
      json.text.find_first_of("-eE") != std::string_view::npos)
    return json.integer();
  return JsonValue{.kind = json.kind, .text = json.text.substr(0, point)}.integer();
}

// `was_read`: the record is an export, which has a number for a time that RFC 3339 lacks.
Result<void> read_json_timestamp(JsonRecordView& record, const JsonValue& json, bool was_read) {
  if (json.kind == Kind::null) return {};
  if (json.kind == Kind::string && json.text.size() <= 64) {
    if (const Result<Timestamp> time = parse_lenient_time(json.text)) record.timestamp = *time;
  } else if (const std::optional<std::int64_t> number = whole_part(json)) {
    record.timestamp = Timestamp(std::chrono::milliseconds(*number));
    if (was_read && !fits_rfc3339(*record.timestamp)) return {};
    if (const auto time = time_of_number(*number); !time)
      return malformed(fmt::format(R"("timestamp" {}, or RFC 3339 such as "2024-02-29T12:30:00Z")",
                                   time.error().context()),
                       "timestamp");
  }
  if (record.timestamp) return {};
  return malformed(R"("timestamp" must be RFC 3339, such as "2024-02-29T12:30:00Z", )"
                   "or a number of milliseconds since 1970",
                   "timestamp");
}

Result<void> read_json_fields(JsonRecordView& record, const JsonValue& object, DataFormat format) {
  bool has_value = false;
  bool was_read = false;
  const JsonValue* partition = nullptr;
  const JsonValue* timestamp = nullptr;
  for (const JsonValue& field : object) {
    const std::string_view name = field.name;
    if (name == "value") {
      has_value = true;
      VARVE_TRY(read_json_data(record, record.value, field, format, R"("value")", "value"));
    } else if (name == "key") {
      VARVE_TRY(read_json_data(record, record.key, field, format, R"("key")", "key"));
    } else if (name == "headers") {
      VARVE_TRY(read_json_headers(record, field, format));
    } else if (name == "timestamp") {
      timestamp = &field;
    } else if (name == "partition") {
      partition = &field;
    } else if (name == "offset" || name == "epoch") {
      was_read = was_read || field.kind != Kind::null;
    } else if (name != "topic" && name != "append_time") {
      return malformed(
          fmt::format("unknown field {}; a record has key, value, headers, timestamp and partition",
                      quoted_name(name)));
    }
  }
  if (timestamp != nullptr) VARVE_TRY(read_json_timestamp(record, *timestamp, was_read));
  if (!has_value)
    return malformed(R"(the field "value" is missing; use "value": null for a tombstone)");
  // A copy must also work if the new topic has another number of partitions.
  if (was_read) return {};
  return partition == nullptr ? Result<void>() : read_json_partition(record, *partition);
}

std::size_t decoded_bytes(const JsonRecordView& record) {
  const auto size = [](const std::optional<Bytes>& data) { return data ? data->size() : 0; };
  std::size_t total = size(record.key) + size(record.value);
  for (const auto& header : record.headers) total += header.name.size() + size(header.value);
  return total;
}

}  // namespace

Json json_of(Bytes bytes) {
  if (is_utf8(text(bytes))) return std::string(text(bytes));
  return {{"base64", common::to_base64(text(bytes))}};
}

Json json_of(std::string_view text) { return json_of(bytes(text)); }

Json json_of(Timestamp time) {
  if (auto rfc3339 = format_rfc3339(time)) return *std::move(rfc3339);
  return time.time_since_epoch().count();
}

Record JsonRecord::view(std::vector<Header>& storage) const {
  const auto borrow = [](const std::optional<std::string>& text) {
    return text ? std::optional(bytes(*text)) : std::nullopt;
  };
  storage.clear();
  storage.reserve(headers.size());
  for (const OwnedHeader& header : headers) storage.push_back({header.name, borrow(header.value)});
  return {borrow(key), borrow(value), storage, timestamp};
}

Result<void> view_record_json(JsonParser& parser, std::string_view text, JsonRecordView& record,
                              const RecordJsonLimits& limits, DataFormat format) {
  const auto too_large = [&] {
    return Error(Errc::batch_too_large,
                 fmt::format("the record is larger than {} bytes", limits.record_bytes));
  };
  if (text.size() > limits.text_bytes()) return too_large();
  VARVE_TRY_ASSIGN(const JsonValue* const object,
                   parser.parse(text, {.depth = limits.depth,
                                       .values = 8 * limits.headers + 64,
                                       .document_depth = limits.document_depth}));
  if (object->kind != Kind::object)
    return malformed(R"(a record must be an object such as {"value": "a"})");
  record.key.reset();
  record.value.reset();
  record.headers.clear();
  record.timestamp.reset();
  record.partition.reset();
  record.decoded.clear();
  VARVE_TRY(read_json_fields(record, *object, format));
  if (record.headers.size() > limits.headers)
    return malformed(fmt::format("the record has more than {} headers", limits.headers));
  if (decoded_bytes(record) > limits.record_bytes) return too_large();
  return {};
}

Result<JsonRecord> parse_record_json(JsonParser& parser, std::string_view text,
                                     const RecordJsonLimits& limits, DataFormat format) {
  JsonRecordView view;
  VARVE_TRY(view_record_json(parser, text, view, limits, format));
  const auto own = [](const std::optional<Bytes>& data) {
    return data ? std::optional<std::string>(varve::text(*data)) : std::nullopt;
  };
  JsonRecord record{own(view.key), own(view.value), {}, view.timestamp, view.partition};
  record.headers.reserve(view.headers.size());
  for (const Header& header : view.headers)
    record.headers.push_back({std::string(header.name), own(header.value)});
  return record;
}

}  // namespace varve::inline v0::json_form
