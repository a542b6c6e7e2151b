#include "json/record_json.hpp"

// See cmake/VarveRenames.cmake.
#define date varve_date  // NOLINT(readability-identifier-naming): it replaces a namespace

#include <date/date.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <locale>
#include <set>
#include <sstream>
#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "common/base64.hpp"
#include "common/utf8.hpp"
#include "json/json_text.hpp"
#include "varve/detail/base/error_facts.hpp"

namespace varve::inline v0::json_form {
namespace {

namespace chrono = std::chrono;

// `field` is the record's field at fault, if `why` is about one.
Error malformed(std::string why, std::string field = {}) {
  return detail::make_error(Errc::invalid_argument, std::move(why), {.field = std::move(field)});
}

using DateFields = date::fields<chrono::seconds>;

// Takes text that has exactly the given shape, in which 0 stands for any digit. The library alone
// would also accept signs and missing digits.
std::optional<DateFields> take_fields(std::string_view& rest, std::string_view shape,
                                      const char* format) {
  const auto fits = [](char wanted, char c) {
    return wanted == '0' ? c >= '0' && c <= '9' : c == wanted;
  };
  const std::string_view text = rest.substr(0, shape.size());
  if (!std::equal(shape.begin(), shape.end(), text.begin(), text.end(), fits)) return std::nullopt;
  std::istringstream in{std::string(text)};
  in.imbue(std::locale::classic());
  DateFields fields{};
  if (!date::from_stream(in, format, fields) || fields.tod.hours().count() > 23 ||
      fields.tod.minutes().count() > 59 || fields.tod.seconds().count() > 60)
    return std::nullopt;
  rest.remove_prefix(shape.size());
  return fields;
}

bool take_one_of(std::string_view& rest, std::string_view characters) {
  if (rest.empty() || characters.find(rest.front()) == std::string_view::npos) return false;
  rest.remove_prefix(1);
  return true;
}

// ".250", rounded up, or nothing.
std::optional<chrono::milliseconds> take_fraction(std::string_view& rest) {
  if (!take_one_of(rest, ".")) return chrono::milliseconds(0);
  const std::string_view digits = rest.substr(0, rest.find_first_not_of("0123456789"));
  if (digits.empty()) return std::nullopt;
  rest.remove_prefix(digits.size());
  const int milliseconds = std::stoi(fmt::format("{:0<3}", digits.substr(0, 3)));
  const bool more = digits.find_first_not_of('0', 3) != std::string_view::npos;
  return chrono::milliseconds(milliseconds + (more ? 1 : 0));
}

// How far local time is ahead of UTC.
std::optional<chrono::seconds> take_zone(std::string_view& rest) {
  if (take_one_of(rest, "Zz")) return chrono::seconds(0);
  const bool ahead = rest.starts_with('+');
  if (!take_one_of(rest, "+-")) return std::nullopt;
  const auto zone = take_fields(rest, "00:00", "%H:%M");
  if (!zone) return std::nullopt;
  return ahead ? zone->tod.to_duration() : -zone->tod.to_duration();
}

// A leap second runs into the first day of a month in UTC.
bool starts_a_month(chrono::sys_seconds time) {
  const auto day = chrono::floor<chrono::days>(time);
  return time == day && chrono::year_month_day(day).day() == chrono::day(1);
}

template <class Headers>
Json json_of_headers(const Headers& headers) {
  Json array = Json::array();
  for (const Header& header : headers)
    array.push_back({{"name", json_of(header.name)}, {"value", json_of(header.value)}});
  return array;
}

// Has sorted keys. Parsing into Json would take quadratic time in the number of keys.
using ParsedJson = nlohmann::json;

// The first pass over a text. It builds nothing, so the limits hold before memory is spent.
class ShapeCheck final : public nlohmann::json_sax<ParsedJson> {
 public:
  // The key and the value of a record are documents: they stay text, so only their depth is limited.
  ShapeCheck(const RecordJsonLimits& limits, bool is_record)
      : limits_(limits), is_record_(is_record), values_left_(8 * limits.headers + 64) {}

  Result<void> run(std::string_view text) {
    // The parser takes a NUL byte for the end of its input.
    if (const std::size_t nul = text.find('\0'); nul != std::string_view::npos)
      return malformed(fmt::format("invalid JSON at byte {}: a NUL byte", nul + 1));
    if (!ParsedJson::sax_parse(text, this)) return malformed(problem_);
    return {};
  }

  bool null() override { return count(); }
  bool boolean(bool) override { return count(); }
  bool number_integer(number_integer_t) override { return count(); }
  bool number_unsigned(number_unsigned_t) override { return count(); }
  bool number_float(number_float_t, const string_t&) override { return count(); }
  bool string(string_t&) override { return count(); }
  bool binary(binary_t&) override { return count(); }
  bool start_object(std::size_t) override { return enter(); }
  bool start_array(std::size_t) override { return enter(); }
  bool end_object() override { return leave(); }
  bool end_array() override { return leave(); }

  bool key(string_t& name) override {
    if (document_depth_ > 0) return true;
    in_document_ = is_record_ && open_.size() == 1 && (name == "key" || name == "value");
    return open_.back().insert(name).second ||
           refuse(fmt::format("the field \"{}\" occurs twice", shortened(name)));
  }

  bool parse_error(std::size_t position, const std::string&,
                   const ParsedJson::exception& error) override {
    constexpr int number_overflow = 406;
    if (error.id == number_overflow)
      return refuse(
          fmt::format("the number at byte {} exceeds 1.7e308; send it as a string", position));
    std::string_view why = error.what();
    if (const std::size_t dash = why.find(" - "); dash != std::string_view::npos)
      why.remove_prefix(dash + 3);
    why = why.substr(0, std::min<std::size_t>(why.find("; last read"), 100));
    return refuse(fmt::format("invalid JSON at byte {}: {}", position, why));
  }

  // The start of a name, for messages: one line of valid UTF-8.
  static std::string shortened(const std::string& name) {
    const std::string quoted =
        ParsedJson(name.substr(0, 40)).dump(-1, ' ', false, ParsedJson::error_handler_t::ignore);
    return quoted.substr(1, quoted.size() - 2);
  }

 private:
  bool refuse(std::string problem) {
    problem_ = std::move(problem);
    return false;
  }
  bool count() {
    return in_document_ || values_left_-- > 0 ||
           refuse("the JSON has too many values for a record");
  }
  bool enter() {
    if (in_document_)
      return ++document_depth_ <= limits_.document_depth || too_deep(limits_.document_depth);
    open_.emplace_back();
    return open_.size() <= limits_.depth ? count() : too_deep(limits_.depth);
  }
  bool too_deep(std::size_t limit) {
    return refuse(fmt::format("the JSON is nested more than {} levels deep", limit));
  }
  bool leave() {
    if (document_depth_ > 0) {
      --document_depth_;
    } else {
      open_.pop_back();
    }
    return true;
  }

  RecordJsonLimits limits_;
  bool is_record_;
  bool in_document_ = false;
  std::size_t document_depth_ = 0;
  std::size_t values_left_;
  std::vector<std::set<std::string>> open_;  // the keys of each enclosing object
  std::string problem_;
};

// The string in {"base64": "..."}, if the value has exactly that form.
std::optional<std::string_view> wrapped_base64(std::string_view json) {
  JsonItems fields(json);
  const auto first = fields.next();
  if (!first || first->name != "base64" || !first->value.starts_with('"') || fields.next())
    return std::nullopt;
  return first->value;
}

Result<void> read_json_data(std::optional<std::string>& data, std::string_view json,
                            DataFormat format, std::string_view subject, const char* field = "") {
  if (json == "null") return {};
  if (format == DataFormat::native) {
    const auto wrapped = wrapped_base64(json);
    format = json.starts_with('"') ? DataFormat::text : DataFormat::json;
    if (wrapped) format = DataFormat::binary;
    json = wrapped.value_or(json);
  }
  if (format == DataFormat::json) {
    data = compact_json(json);
    return {};
  }
  if (!json.starts_with('"'))
    return malformed(fmt::format("{} must be a string or null with this content type", subject),
                     field);
  data = unquoted(json);
  if (format == DataFormat::binary) data = common::from_lenient_base64(*data);
  if (!data) return malformed(fmt::format("{} has invalid base64", subject), field);
  return {};
}

Error wrong_headers() {
  return malformed(R"("headers" must be an array of {"name": ..., "value": ...})", "headers");
}

// One element of the array. A REST proxy's header has "key" for "name", and a value in base64.
Result<void> read_json_header(JsonRecord::OwnedHeader& header, std::string_view json,
                              DataFormat format) {
  const bool of_proxy = format != DataFormat::native && find_field(json, "key");
  std::string_view name_json;
  std::string_view value_json = "null";
  for (JsonItems fields(json); const auto field = fields.next();) {
    if (field->name != "value" && field->name != (of_proxy ? "key" : "name"))
      return wrong_headers();
    (field->name == "value" ? value_json : name_json) = field->value;
  }
  if (name_json != "null" && !name_json.starts_with('"') && !wrapped_base64(name_json))
    return wrong_headers();
  std::optional<std::string> name;
  if (auto read = read_json_data(name, name_json, DataFormat::native, "a header name"); !read)
    return read;
  if (!name) return malformed(R"(a header has no "name")");
  header.name = *std::move(name);
  return read_json_data(header.value, value_json,
                        of_proxy ? DataFormat::binary : DataFormat::native, "a header value");
}

Result<void> read_json_headers(JsonRecord& record, std::string_view json, DataFormat format) {
  const bool is_map = json.starts_with('{');
  if (!is_map && !json.starts_with('[') && json != "null") return wrong_headers();
  for (JsonItems items(json); auto item = items.next();) {
    JsonRecord::OwnedHeader& header = record.headers.emplace_back();
    header.name = std::move(item->name);
    auto read =
        is_map ? read_json_data(header.value, item->value, DataFormat::native, "a header value")
               : read_json_header(header, item->value, format);
    if (!read) return read;
  }
  // The fields of an object have no order.
  if (is_map)
    std::sort(record.headers.begin(), record.headers.end(),
              [](const auto& a, const auto& b) { return a.name < b.name; });
  return {};
}

// Kafka's clients write -1 for no partition.
Result<void> read_json_partition(JsonRecord& record, std::string_view json) {
  if (json == "null" || json == "-1") return {};
  std::int32_t number = -1;
  const char* const end = json.data() + json.size();
  if (std::from_chars(json.data(), end, number).ptr != end || number < 0)
    return malformed(R"("partition" must be null or a whole number from 0 to 2147483647)",
                     "partition");
  record.partition = number;
  return {};
}

// `was_read`: the record is an export, which has a number for a time that RFC 3339 lacks.
Result<void> read_json_timestamp(JsonRecord& record, const ParsedJson& json, bool was_read) {
  if (json.is_null()) return {};
  if (json.is_string() && json.get_ref<const std::string&>().size() <= 64) {
    // SQL databases write a space for the T, and strftime writes a zone without a colon.
    auto text = json.get<std::string>();
    if (text.size() > 10 && text[10] == ' ') text[10] = 'T';
    if (text.size() > 19 && text.find_last_of("+-") == text.size() - 5)
      text.insert(text.size() - 2, ":");
    const Result<Timestamp> time = parse_rfc3339(text);
    if (time) record.timestamp = *time;
  } else if (json.is_number_integer() &&
             (!json.is_number_unsigned() || json.get<std::uint64_t>() <= INT64_MAX)) {
    record.timestamp = Timestamp(chrono::milliseconds(json.get<std::int64_t>()));
    if (was_read && !format_rfc3339(*record.timestamp)) return {};
    if (const auto time = time_of_number(json.get<std::int64_t>()); !time)
      return malformed(fmt::format(R"("timestamp" {}, or RFC 3339 such as "2024-02-29T12:30:00Z")",
                                   time.error().context()),
                       "timestamp");
  }
  if (record.timestamp) return {};
  return malformed(R"("timestamp" must be RFC 3339, such as "2024-02-29T12:30:00Z", )"
                   "or a whole number of milliseconds since 1970",
                   "timestamp");
}

Result<void> read_json_fields(JsonRecord& record, std::string_view object, DataFormat format) {
  bool has_value = false;
  bool was_read = false;
  std::string_view partition = "null";
  std::optional<std::string_view> timestamp;
  for (JsonItems fields(object); const auto field = fields.next();) {
    const auto& [name, json] = *field;
    Result<void> read;
    if (name == "value") {
      has_value = true;
      read = read_json_data(record.value, json, format, R"("value")", "value");
    } else if (name == "key") {
      read = read_json_data(record.key, json, format, R"("key")", "key");
    } else if (name == "headers") {
      read = read_json_headers(record, json, format);
    } else if (name == "timestamp") {
      timestamp = json;
    } else if (name == "partition") {
      partition = json;
    } else if (name == "offset" || name == "epoch") {
      was_read = was_read || json != "null";
    } else if (name != "topic") {
      return malformed(fmt::format(
          "unknown field \"{}\"; a record has key, value, headers, timestamp and partition",
          ShapeCheck::shortened(name)));
    }
    if (!read) return read;
  }
  if (timestamp) {
    const ParsedJson time = ParsedJson::parse(*timestamp, nullptr, false);
    if (auto read = read_json_timestamp(record, time, was_read); !read) return read;
  }
  if (!has_value)
    return malformed(R"(the field "value" is missing; use "value": null for a tombstone)");
  // A copy must also work if the new topic has another number of partitions.
  if (was_read) return {};
  return read_json_partition(record, partition);
}

std::size_t decoded_bytes(const JsonRecord& record) {
  const auto size = [](const std::optional<std::string>& text) { return text ? text->size() : 0; };
  std::size_t total = size(record.key) + size(record.value);
  for (const auto& header : record.headers) total += header.name.size() + size(header.value);
  return total;
}

}  // namespace

Result<Timestamp> parse_rfc3339(std::string_view text) {
  const auto bad = [&](std::string_view why) {
    return malformed(fmt::format("'{}' {}", text, why));
  };
  std::string_view rest = text;
  const auto day = take_fields(rest, "0000-00-00", "%Y-%m-%d");
  if (!day || !day->ymd.ok()) return bad("does not begin with a date such as 2024-02-29");
  const chrono::sys_seconds midnight = date::sys_days(day->ymd);
  if (rest.empty()) return Timestamp(midnight);
  if (!take_one_of(rest, "Tt")) return bad("has no T between date and time");
  const auto clock = take_fields(rest, "00:00:00", "%H:%M:%S");
  const auto fraction = take_fraction(rest);
  if (!clock || !fraction) return bad("has no time such as 12:30:00.250 after its date");
  const auto zone = take_zone(rest);
  if (!zone) return bad("has no zone such as Z or +01:00 after its time");
  if (!rest.empty()) return bad("goes on after its zone");
  const chrono::sys_seconds time = midnight + clock->tod.to_duration() - *zone;
  if (clock->tod.seconds().count() == 60 && !starts_a_month(time))
    return bad("has a 61st second in a minute without one");
  return Timestamp(time + *fraction);
}

Result<Timestamp> time_of_number(std::int64_t milliseconds) {
  const auto is_below = [=](std::int64_t limit) {
    return -limit < milliseconds && milliseconds < limit;
  };
  // A small number is no recent time in any unit, so it is taken as it is.
  if (is_below(10'000'000) || (is_below(10'000'000'000'000) && !is_below(100'000'000'000)))
    return Timestamp(chrono::milliseconds(milliseconds));
  return malformed(
      fmt::format("is {}, which may be in {}; give milliseconds since 1970", milliseconds,
                  is_below(100'000'000'000) ? "seconds" : "microseconds or nanoseconds"));
}

std::optional<std::string> format_rfc3339(Timestamp time) {
  constexpr Timestamp begin = chrono::sys_days(chrono::year(0) / 1 / 1);
  constexpr Timestamp end = chrono::sys_days(chrono::year(10000) / 1 / 1);
  if (time < begin || time >= end) return std::nullopt;
  const auto midnight = chrono::floor<chrono::days>(time);
  const chrono::year_month_day day(midnight);
  const chrono::hh_mm_ss clock(time - midnight);
  return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}Z", static_cast<int>(day.year()),
                     static_cast<unsigned>(day.month()), static_cast<unsigned>(day.day()),
                     clock.hours().count(), clock.minutes().count(), clock.seconds().count(),
                     clock.subseconds().count());
}

Json json_of(Bytes bytes) {
  const std::string_view characters = text(bytes);
  if (varve_utf8::is_valid(characters.begin(), characters.end())) return std::string(characters);
  return {{"base64", common::to_base64(text(bytes))}};
}

Json json_of(std::string_view text) { return json_of(bytes(text)); }

Json json_of(const std::optional<Bytes>& bytes) { return bytes ? json_of(*bytes) : Json(); }

Json json_of(Timestamp time) {
  if (auto rfc3339 = format_rfc3339(time)) return *std::move(rfc3339);
  return time.time_since_epoch().count();
}

Json json_of(const RecordView& record) {
  return {{"offset", record.offset.value},  {"timestamp", json_of(record.timestamp)},
          {"epoch", record.epoch.value},    {"key", json_of(record.key)},
          {"value", json_of(record.value)}, {"headers", json_of_headers(record.headers)}};
}

Json json_of(const Record& record) {
  return {{"timestamp", record.timestamp ? json_of(*record.timestamp) : Json()},
          {"key", json_of(record.key)},
          {"value", json_of(record.value)},
          {"headers", json_of_headers(record.headers)}};
}

Record JsonRecord::view(std::vector<Header>& storage) const {
  const auto borrow = [](const std::optional<std::string>& text) {
    return text ? std::optional(bytes(*text)) : std::nullopt;
  };
  storage.clear();
  for (const OwnedHeader& header : headers) storage.push_back({header.name, borrow(header.value)});
  return {borrow(key), borrow(value), storage, timestamp};
}

Result<void> check_json(std::string_view text, const RecordJsonLimits& limits) {
  return ShapeCheck(limits, false).run(text);
}

Result<JsonRecord> parse_record_json(std::string_view text, const RecordJsonLimits& limits,
                                     DataFormat format) {
  const auto too_large = [&] {
    return Error(Errc::batch_too_large,
                 fmt::format("the record is larger than {} bytes", limits.record_bytes));
  };
  if (text.size() > limits.text_bytes()) return too_large();
  if (auto checked = ShapeCheck(limits, true).run(text); !checked) return checked.error();
  const std::string_view object = root_value(text);
  if (!object.starts_with('{'))
    return malformed(R"(a record must be an object such as {"value": "a"})");
  JsonRecord record;
  if (auto read = read_json_fields(record, object, format); !read) return read.error();
  if (record.headers.size() > limits.headers)
    return malformed(fmt::format("the record has more than {} headers", limits.headers));
  if (decoded_bytes(record) > limits.record_bytes) return too_large();
  return record;
}

}  // namespace varve::inline v0::json_form
