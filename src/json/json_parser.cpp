#include "json/json_parser.hpp"

#include <simdjson.h>

#include <algorithm>
#include <charconv>
#include <cstring>
#include <new>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "common/text.hpp"
#include "common/utf8.hpp"
#include "json/json_writer.hpp"

namespace varve::inline v0::json_form {
namespace {

namespace ondemand = simdjson::ondemand;
using Kind = JsonValue::Kind;

bool is_container(const JsonValue& value) {
  return value.kind == Kind::array || value.kind == Kind::object;
}

// simdjson does not say where it found one.
const char* control_character_in_string(std::string_view text) {
  bool in_string = false;
  bool escaped = false;
  for (const char& c : text) {
    if (in_string && static_cast<unsigned char>(c) < ' ') return &c;
    if (c == '"' && !escaped) in_string = !in_string;
    escaped = !escaped && c == '\\';
  }
  return text.data();
}

// True only if no name occurs twice. The lengths and first bytes of a few names usually show that.
bool differ_at_a_glance(const JsonValue& object) {
  std::uint64_t seen = 0;
  for (const JsonValue& field : object) {
    const std::string_view name = field.name;
    const std::size_t mark =
        name.empty() ? 0 : 8 * name.size() + static_cast<unsigned char>(name[0]);
    const std::uint64_t bit = std::uint64_t{1} << (mark % 64);
    if ((seen & bit) != 0) return false;
    seen |= bit;
  }
  return true;
}

// simdjson's check has a fixed cost that exceeds this one for a short text.
bool is_short_ascii(std::string_view text) {
  if (text.size() > 256) return false;
  std::uint64_t all = 0;
  for (; text.size() >= 8; text.remove_prefix(8)) {
    std::uint64_t word = 0;
    std::memcpy(&word, text.data(), 8);
    all |= word;
  }
  for (const char c : text) all |= static_cast<unsigned char>(c);
  return (all & 0x8080'8080'8080'8080) == 0;
}

// A token includes the white space after it.
std::string_view token_of(ondemand::value& value) {
  std::string_view token = value.raw_json_token();
  while (!token.empty() && static_cast<unsigned char>(token.back()) <= ' ') token.remove_suffix(1);
  return token;
}

}  // namespace

// simdjson's On Demand interface checks only what is read, so this reads everything. Its tree would
// round numbers, and refuse integers of more than 64 bits.
class JsonParser::Impl {
 public:
  Result<const JsonValue*> parse(std::string_view text, const JsonLimits& limits) {
    limits_ = limits;
    values_left_ = limits.values;
    values_.clear();
    load(text);
    if (!read_text()) return Error(Errc::invalid_argument, std::move(problem_));
    return values_.data();
  }

 private:
  // The text becomes the only element of an array, because simdjson has other rules for a number, a
  // literal or a string that stands alone.
  void load(std::string_view text) {
    const std::string_view unmarked = common::without_mark(text);
    padded_.reserve(text.size() + 2 + simdjson::SIMDJSON_PADDING);
    padded_.assign(1 + text.size() - unmarked.size(), ' ').front() = '[';
    padded_.append(unmarked).append(1 + simdjson::SIMDJSON_PADDING, ' ')[text.size() + 1] = ']';
    text_ = std::string_view(padded_).substr(1, text.size());
    // A compact form is never longer than its source, so views of it stay valid.
    documents_.clear();
    if (limits_.document_depth > 0) documents_.reserve(text.size());
  }

  bool read_text() {
    if (const std::size_t nul = text_.find('\0'); nul != std::string_view::npos)
      return invalid(&text_[nul], "a NUL byte");
    const auto error =
        parser_.iterate(padded_.data(), text_.size() + 2, padded_.size()).get(input_);
    if (error != simdjson::SUCCESS) return refuse_text(error);
    for (auto root : input_.get_array()) {
      if (root.error() != simdjson::SUCCESS) break;
      if (!read_value(root.value_unsafe(), {}, 0)) return false;
      return location() == text_end() || unexpected(location(), "the end of the text");
    }
    return unexpected(text_.data() + std::min(text_.find(']'), text_.size()), "a value");
  }

  // `depth` counts the arrays and objects around the value.
  bool read_value(ondemand::value& from, std::string_view name, std::size_t depth) {
    const std::size_t index = values_.size();
    JsonValue& value = values_.emplace_back();
    value.name = name;
    if (!read_token(from, value)) return false;
    const bool is_nested = is_container(value);
    if (limits_.document_depth > 0 && depth == 1 && (name == "key" || name == "value"))
      return !is_nested || read_document(from, index);
    if (is_nested && depth == limits_.depth) return too_deep(limits_.depth);
    if (values_left_-- == 0) return refuse("the JSON has too many values for a record");
    if (!is_nested) return true;
    const auto read_item = [&](std::string_view item_name, ondemand::value& item) {
      return read_value(item, item_name, depth + 1);
    };
    if (!read_items(from, value.kind, read_item)) return false;
    values_[index].descendants = static_cast<std::uint32_t>(values_.size() - index - 1);
    return values_[index].kind == Kind::array || check_names(values_[index]);
  }

  bool read_document(ondemand::value& from, std::size_t index) {
    const std::size_t begin = documents_.size();
    const Kind kind = values_[index].kind;
    copied_count_ = 0;
    if (!copy_items(from, kind, 1)) return false;
    values_[index].kind = Kind::document;
    values_[index].text = std::string_view(documents_).substr(begin);
    if (kind == Kind::object && copied_count_ == 1 && !is_container(last_copied_)) {
      values_[index].descendants = 1;
      values_.push_back(last_copied_);
    }
    return true;
  }

  bool copy_items(ondemand::value& from, Kind kind, std::size_t depth) {
    if (depth > limits_.document_depth) return too_deep(limits_.document_depth);
    documents_ += kind == Kind::object ? '{' : '[';
    bool is_first = true;
    const auto copy_item = [&](std::string_view name, ondemand::value& item) {
      if (!std::exchange(is_first, false)) documents_ += ',';
      if (kind == Kind::object) {
        write_string(documents_, name);
        documents_ += ':';
      }
      ++copied_count_;
      last_copied_.name = name;
      if (!read_token(item, last_copied_)) return false;
      if (is_container(last_copied_)) return copy_items(item, last_copied_.kind, depth + 1);
      last_copied_.write_compact(documents_);
      return true;
    };
    if (!read_items(from, kind, copy_item)) return false;
    documents_ += kind == Kind::object ? '}' : ']';
    return true;
  }

  // Calls `each` with the name and the value of each item, until it returns false.
  template <class Each>
  bool read_items(ondemand::value& from, Kind kind, const Each& each) {
    if (kind == Kind::array) {
      for (auto element : from.get_array()) {
        if (element.error() != simdjson::SUCCESS) return unexpected(location(), "',' or ']'");
        if (!each({}, element.value_unsafe())) return false;
      }
      return true;
    }
    for (auto found : from.get_object()) {
      if (found.error() != simdjson::SUCCESS) return unexpected_in_object(location());
      ondemand::field& field = found.value_unsafe();
      const char* const quote = field.key().raw() - 1;
      const char* end = quote + 1;
      while (*end != '"' && *end != '\\') ++end;
      std::string_view name(quote + 1, end);
      if (*end != '"' && field.unescaped_key().get(name) != simdjson::SUCCESS)
        return bad_escape(quote);
      if (!each(name, field.value())) return false;
    }
    return true;
  }

  // Sets the kind. Also consumes the value and sets its text, unless it is an array or an object.
  bool read_token(ondemand::value& from, JsonValue& into) {
    const char* const begin = from.raw_json_token().data();
    if (*begin == '"') {
      into.kind = Kind::string;
      return from.get_string().get(into.text) == simdjson::SUCCESS || bad_escape(begin);
    }
    if (*begin == '{' || *begin == '[') {
      into.kind = *begin == '{' ? Kind::object : Kind::array;
      return true;
    }
    into.text = token_of(from);
    if (*begin == '-' || (*begin >= '0' && *begin <= '9')) {
      into.kind = Kind::number;
      return from.get_double().error() == simdjson::SUCCESS || bad_number(into.text);
    }
    into.kind = *begin == 'n' ? Kind::null : Kind::boolean;
    const auto error = into.kind == Kind::null ? from.is_null().error() : from.get_bool().error();
    const bool is_literal = into.text == "null" || into.text == "true" || into.text == "false";
    return (is_literal && error == simdjson::SUCCESS) || unexpected(begin, "a value");
  }

  bool check_names(const JsonValue& object) {
    if (differ_at_a_glance(object)) return true;
    names_.clear();
    for (const JsonValue& field : object) names_.push_back(field.name);
    std::sort(names_.begin(), names_.end(), [](std::string_view a, std::string_view b) {
      return a.size() != b.size() ? a.size() < b.size() : a < b;
    });
    const auto twice = std::adjacent_find(names_.begin(), names_.end());
    return twice == names_.end() ||
           refuse(fmt::format("the field {} occurs twice", quoted_name(*twice)));
  }

  const char* text_end() const { return text_.data() + text_.size(); }

  // The next token, or the one at fault after an error.
  const char* location() {
    const char* at = nullptr;
    return input_.current_location().get(at) == simdjson::SUCCESS ? at : text_end() + 1;
  }

  // The following functions describe a problem and return false.

  bool refuse(std::string problem) {
    problem_ = std::move(problem);
    return false;
  }
  bool too_deep(std::size_t limit) {
    return refuse(fmt::format("the JSON is nested more than {} levels deep", limit));
  }
  bool invalid(const char* at, std::string_view why) {
    const auto byte = std::min(at, text_end()) - text_.data() + 1;
    return refuse(fmt::format("invalid JSON at byte {}: {}", byte, why));
  }
  bool bad_escape(const char* quote) {
    return invalid(quote, "the string has an invalid escape, or half of a surrogate pair");
  }

  bool unexpected(const char* at, std::string_view expected) {
    if (at > text_end()) return invalid(at, "unexpected end of input; expected ']'");
    const auto byte = static_cast<unsigned char>(*at);
    const std::string found = at == text_end()           ? "end of input"
                              : byte < ' ' || byte > '~' ? fmt::format("byte 0x{:02x}", byte)
                                                         : fmt::format("'{}'", *at);
    return invalid(at, fmt::format("unexpected {}; expected {}", found, expected));
  }

  bool unexpected_in_object(const char* at) {
    const auto before = common::trimmed(std::string_view(text_.data(), std::min(at, text_end())));
    const bool of_name = before.ends_with('{') || before.ends_with(',');
    return unexpected(at, of_name ? "a field name in double quotes" : "':', ',' or '}'");
  }

  bool bad_number(std::string_view token) {
    double number = 0;
    const char* const end = token.data() + token.size();
    const auto read = std::from_chars(token.data(), end, number);
    if (read.ptr != end || read.ec != std::errc::result_out_of_range)
      return invalid(token.data(), "the number is malformed");
    return refuse(fmt::format("the number at byte {} exceeds 1.7e308; send it as a string",
                              token.data() - text_.data() + 1));
  }

  bool refuse_text(simdjson::error_code error) {
    switch (error) {
      case simdjson::MEMALLOC:
        throw std::bad_alloc();
      case simdjson::CAPACITY:
        return refuse("the JSON is longer than 4 GiB");
      case simdjson::UTF8_ERROR:
        return invalid(varve_utf8::find_invalid(text_.data(), text_end()), "invalid UTF-8");
      case simdjson::UNESCAPED_CHARS:
        return invalid(control_character_in_string(text_),
                       "a control character in a string must be escaped");
      case simdjson::UNCLOSED_STRING:
        return invalid(text_end(), "a string has no closing quote");
      default:
        return refuse(fmt::format("invalid JSON: {}", simdjson::error_message(error)));
    }
  }

  ondemand::parser parser_;
  ondemand::document input_;
  std::string padded_;
  std::string_view text_;  // in `padded_`
  JsonLimits limits_;
  std::size_t values_left_ = 0;
  std::vector<JsonValue> values_;
  std::vector<std::string_view> names_;
  std::string documents_;
  std::size_t copied_count_ = 0;  // of the values inside the current document
  JsonValue last_copied_;
  std::string problem_;
};

JsonParser::JsonParser() : impl_(std::make_unique<Impl>()) {}
JsonParser::~JsonParser() = default;

Result<const JsonValue*> JsonParser::parse(std::string_view text, const JsonLimits& limits) {
  return impl_->parse(text, limits);
}

const JsonValue* JsonValue::find(std::string_view field) const {
  for (const JsonValue& item : *this)
    if (item.name == field) return &item;
  return nullptr;
}

std::optional<std::int64_t> JsonValue::integer() const {
  if (kind != Kind::number) return std::nullopt;
  std::int64_t number = 0;
  const char* const last = text.data() + text.size();
  const auto read = std::from_chars(text.data(), last, number);
  if (read.ec != std::errc() || read.ptr != last) return std::nullopt;
  return number;
}

void JsonValue::write_compact(std::string& out) const {
  if (kind == Kind::string) return write_string(out, text);
  if (!is_container(*this)) {
    out += text;
    return;
  }
  out += kind == Kind::object ? '{' : '[';
  for (const JsonValue& item : *this) {
    if (&item != this + 1) out += ',';
    if (kind == Kind::object) {
      write_string(out, item.name);
      out += ':';
    }
    item.write_compact(out);
  }
  out += kind == Kind::object ? '}' : ']';
}

bool is_utf8(std::string_view text) noexcept {
  return is_short_ascii(text) || simdjson::validate_utf8(text.data(), text.size());
}

std::string quoted_name(std::string_view name) {
  name = name.substr(0, 40);
  while (!is_utf8(name)) name.remove_suffix(1);
  std::string quoted;
  write_string(quoted, name);
  return quoted;
}

}  // namespace varve::inline v0::json_form
