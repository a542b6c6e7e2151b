#include "http/fields.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "common/text.hpp"
#include "http/failure.hpp"

namespace varve::inline v0::http {
namespace {

InputJson to_tree(const json_form::JsonValue& value) {
  using Kind = json_form::JsonValue::Kind;
  if (value.kind == Kind::null) return nullptr;
  if (value.kind == Kind::boolean) return value.text == "true";
  if (value.kind == Kind::string) return std::string(value.text);
  if (const auto number = value.integer())
    return value.text.starts_with('-') ? InputJson(*number)
                                       : InputJson(static_cast<std::uint64_t>(*number));
  if (value.kind == Kind::number) return InputJson::parse(value.text, nullptr, false);
  InputJson tree(value.kind == Kind::array ? InputJson::value_t::array
                                           : InputJson::value_t::object);
  for (const json_form::JsonValue& item : value) {
    if (value.kind == Kind::array)
      tree.push_back(to_tree(item));
    else
      tree[std::string(item.name)] = to_tree(item);
  }
  return tree;
}

Failure not_an_object() { return {400, "invalid_request", "the request must be a JSON object"}; }

Failure unknown_field(std::string_view path, std::initializer_list<std::string_view> names) {
  return invalid_field(path, fmt::format("is unknown; the fields are {}",
                                         fmt::join(names.begin(), names.end(), ", ")));
}

Failure not_in_range(std::string_view path, std::int64_t min, std::int64_t max) {
  return invalid_field(path, fmt::format("must be a whole number from {} to {}", min, max));
}

}  // namespace

void refuse_wide_request(std::string_view text) {
  if (common::has_wide_mark(text))
    throw Failure(415, "unsupported_encoding", "the request is UTF-16 or UTF-32; send it as UTF-8");
}

InputJson parse_input(std::string_view text) {
  json_form::JsonParser parser;
  return to_tree(parse_input(parser, text));
}

const json_form::JsonValue& parse_input(json_form::JsonParser& parser, std::string_view text) {
  refuse_wide_request(text);
  const auto parsed = parser.parse(text);
  if (!parsed) throw Failure(400, "invalid_json", parsed.error().context());
  return **parsed;
}

std::optional<std::int64_t> to_integer(std::string_view text) {
  std::int64_t number = 0;
  const char* const end = text.data() + text.size();
  const auto read = std::from_chars(text.data(), end, number);
  if (read.ec != std::errc() || read.ptr != end) return std::nullopt;
  return number;
}

Ack to_ack(const std::optional<std::string>& text) {
  if (!text || *text == "disk") return Ack::disk;
  if (*text == "os") return Ack::os;
  throw invalid_field("ack", "must be os or disk");
}

Fields::Fields(const InputJson& object, std::string path)
    : object_(object), path_(std::move(path)) {
  if (object.is_object()) return;
  if (path_.empty()) throw not_an_object();
  throw invalid_field(path_, "must be an object");
}

void Fields::allow_only(std::initializer_list<std::string_view> names) const {
  for (const auto& item : object_.items())
    if (std::find(names.begin(), names.end(), item.key()) == names.end())
      throw unknown_field(path_of(item.key()), names);
}

std::string Fields::path_of(std::string_view name) const {
  return path_.empty() ? std::string(name) : fmt::format("{}.{}", path_, name);
}

const InputJson* Fields::find(const char* name) const {
  const auto found = object_.find(name);
  return found == object_.end() || found->is_null() ? nullptr : &*found;
}

std::optional<std::string> Fields::text(const char* name) const {
  const InputJson* const value = find(name);
  if (value == nullptr) return std::nullopt;
  if (!value->is_string()) throw invalid_field(path_of(name), "must be a string");
  return value->get<std::string>();
}

std::optional<std::int64_t> Fields::integer(const char* name, std::int64_t min,
                                            std::int64_t max) const {
  const InputJson* const value = find(name);
  if (value == nullptr) return std::nullopt;
  if (value->is_number_integer() &&
      (!value->is_number_unsigned() || value->get<std::uint64_t>() <= INT64_MAX)) {
    const auto number = value->get<std::int64_t>();
    if (number >= min && number <= max) return number;
  }
  throw not_in_range(path_of(name), min, max);
}

std::string Fields::required_text(const char* name) const {
  if (auto value = text(name)) return *std::move(value);
  throw invalid_field(path_of(name), "is missing");
}

std::int64_t Fields::required_integer(const char* name, std::int64_t min, std::int64_t max) const {
  if (const auto value = integer(name, min, max)) return *value;
  throw invalid_field(path_of(name), "is missing");
}

std::int64_t Fields::required_time(const char* name) const {
  const InputJson* const given = find(name);
  if (given == nullptr || !given->is_string()) {
    const auto time = json_form::time_of_number(required_integer(name, 0, INT64_MAX));
    if (!time) throw invalid_field(path_of(name), time.error().context());
    return time->time_since_epoch().count();
  }
  if (const auto parsed = json_form::parse_rfc3339(given->get<std::string>()))
    return parsed->time_since_epoch().count();
  throw invalid_field(path_of(name),
                      "must be a number of milliseconds, or such as 2024-02-29T12:30:00Z");
}

std::vector<stream::ConfigChange> Fields::config_changes() const {
  const InputJson* const given = find("config");
  if (given == nullptr || !given->is_object() || given->empty())
    throw invalid_field("config", "must be an object with at least one setting");
  std::vector<stream::ConfigChange> changes;
  for (const auto& item : given->items()) {
    const InputJson& value = item.value();
    if (value.is_structured())
      throw invalid_field("config." + item.key(), "must be a string, a number, a boolean or null");
    if (value.is_null())
      changes.push_back({item.key(), stream::ConfigOp::remove});
    else
      changes.push_back({item.key(), stream::ConfigOp::set,
                         value.is_string() ? value.get<std::string>() : value.dump()});
  }
  return changes;
}

ParsedFields::ParsedFields(const json_form::JsonValue& object) : object_(object) {
  if (object.kind != json_form::JsonValue::Kind::object) throw not_an_object();
}

// The error does not depend on the order of the fields.
void ParsedFields::allow_only(std::initializer_list<std::string_view> names) const {
  std::optional<std::string_view> least;
  for (const json_form::JsonValue& field : object_)
    if (std::ranges::find(names, field.name) == names.end())
      least = std::min(field.name, least.value_or(field.name));
  if (least) throw unknown_field(*least, names);
}

const json_form::JsonValue* ParsedFields::find(std::string_view name) const {
  const json_form::JsonValue* const value = object_.find(name);
  return value == nullptr || value->kind == json_form::JsonValue::Kind::null ? nullptr : value;
}

std::optional<std::string> ParsedFields::text(std::string_view name) const {
  const json_form::JsonValue* const value = find(name);
  if (value == nullptr) return std::nullopt;
  if (value->kind == json_form::JsonValue::Kind::string) return std::string(value->text);
  throw invalid_field(name, "must be a string");
}

std::optional<std::int64_t> ParsedFields::integer(std::string_view name, std::int64_t min,
                                                  std::int64_t max) const {
  const json_form::JsonValue* const value = find(name);
  if (value == nullptr) return std::nullopt;
  const std::optional<std::int64_t> number = value->integer();
  if (number && *number >= min && *number <= max) return number;
  throw not_in_range(name, min, max);
}

std::string ParsedFields::required_text(std::string_view name) const {
  if (auto value = text(name)) return *std::move(value);
  throw invalid_field(name, "is missing");
}

}  // namespace varve::inline v0::http
