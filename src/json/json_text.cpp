#include "json/json_text.hpp"

#include <algorithm>
#include <utility>

#include <nlohmann/json.hpp>

#include "common/text.hpp"

namespace varve::inline v0::json_form {
namespace {

// The position after the string whose opening quote is at `at`.
std::size_t string_end(std::string_view text, std::size_t at) {
  const char* const data = text.data();
  const std::size_t size = text.size();
  for (++at; at < size && data[at] != '"';) at += data[at] == '\\' ? 2U : 1U;
  return std::min(at + 1, size);
}

std::size_t value_end(std::string_view text) {
  if (text.starts_with('"')) return string_end(text, 0);
  if (!text.starts_with('{') && !text.starts_with('[')) return text.find_first_of(",]} \t\r\n");
  std::size_t at = 1;
  for (std::size_t depth = 1; depth > 0 && at < text.size();) {
    const char c = text[at];
    at = c == '"' ? string_end(text, at) : at + 1;
    if (c == '{' || c == '[') ++depth;
    if (c == '}' || c == ']') --depth;
  }
  return at;
}

bool has_escapes(std::string_view value) { return value.find('\\') != std::string_view::npos; }

}  // namespace

void skip_space(std::string_view& rest) {
  rest.remove_prefix(std::min(rest.find_first_not_of(" \t\r\n"), rest.size()));
}

bool take_mark(std::string_view& rest, char mark) {
  skip_space(rest);
  if (!rest.starts_with(mark)) return false;
  rest.remove_prefix(1);
  return true;
}

std::string_view take_value(std::string_view& rest) {
  skip_space(rest);
  const std::string_view value = rest.substr(0, value_end(rest));
  rest.remove_prefix(value.size());
  return value;
}

std::string_view root_value(std::string_view text) {
  return common::trimmed(common::without_mark(text));
}

std::string unquoted(std::string_view value) {
  if (value.size() < 2 || value.front() != '"') return {};
  if (!has_escapes(value)) return std::string(value.substr(1, value.size() - 2));
  auto parsed = nlohmann::json::parse(value, nullptr, false);
  if (!parsed.is_string()) return {};
  return std::move(parsed.get_ref<std::string&>());
}

std::string compact_json(std::string_view text) {
  std::string out;
  for (std::string_view rest = root_value(text); !rest.empty(); skip_space(rest)) {
    if (rest.front() != '"') {
      out += rest.front();
      rest.remove_prefix(1);
    } else if (const std::string_view value = take_value(rest); has_escapes(value)) {
      // Libraries differ in what they escape, and equal keys must have equal bytes.
      out += nlohmann::json(unquoted(value))
                 .dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
    } else {
      out += value;
    }
  }
  return out;
}

JsonItems::JsonItems(std::string_view value)
    : rest_(value),
      is_object_(take_mark(rest_, '{')),
      has_more_(is_object_ || take_mark(rest_, '[')) {}

std::optional<JsonItems::Item> JsonItems::next() {
  if (!has_more_) return std::nullopt;
  Item item;
  if (is_object_) item.name = unquoted(take_value(rest_));
  if (!is_object_ || take_mark(rest_, ':')) item.value = take_value(rest_);
  has_more_ = take_mark(rest_, ',');
  if (item.value.empty()) return std::nullopt;
  return item;
}

std::optional<std::string_view> find_field(std::string_view text, std::string_view name) {
  const std::string_view object = root_value(text);
  if (!object.starts_with('{')) return std::nullopt;
  for (JsonItems fields(object); const auto field = fields.next();)
    if (field->name == name) return field->value;
  return std::nullopt;
}

}  // namespace varve::inline v0::json_form
