// Typed access to the JSON and the parameters of a request. Everything here throws a Failure.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "json/json_parser.hpp"
#include "stream/api/partitions.hpp"
#include "stream/api/topics.hpp"

namespace varve::inline v0::http {

// Has sorted keys, so that parsing many of them is quick.
using InputJson = nlohmann::json;

// Throws if the text has the byte order mark of UTF-16 or UTF-32.
void refuse_wide_request(std::string_view text);

// Parses one value of at most 32 levels, which may have a byte order mark.
InputJson parse_input(std::string_view text);

// The same without building a tree. The result is valid until the parser is used again.
const json_form::JsonValue& parse_input(json_form::JsonParser& parser, std::string_view text);

std::optional<std::int64_t> to_integer(std::string_view text);

// "os" or "disk", which is the default.
Ack to_ack(const std::optional<std::string>& text);

// A JSON object, which it borrows. A field that is null counts as missing.
class Fields {
 public:
  // `path` names a nested object in errors, such as "offsets[2]".
  explicit Fields(const InputJson& object, std::string path = {});

  void allow_only(std::initializer_list<std::string_view> names) const;
  std::string path_of(std::string_view name) const;

  const InputJson* find(const char* name) const;
  std::optional<std::string> text(const char* name) const;
  std::optional<std::int64_t> integer(const char* name, std::int64_t min, std::int64_t max) const;
  std::string required_text(const char* name) const;
  std::int64_t required_integer(const char* name, std::int64_t min, std::int64_t max) const;
  // Milliseconds since 1970, from a number or from RFC 3339.
  std::int64_t required_time(const char* name) const;
  // The object "config". Null resets a setting.
  std::vector<stream::ConfigChange> config_changes() const;

 private:
  const InputJson& object_;
  std::string path_;
};

// The same for a whole request that is still in its parser.
class ParsedFields {
 public:
  explicit ParsedFields(const json_form::JsonValue& object);

  void allow_only(std::initializer_list<std::string_view> names) const;

  const json_form::JsonValue* find(std::string_view name) const;
  std::optional<std::string> text(std::string_view name) const;
  std::optional<std::int64_t> integer(std::string_view name, std::int64_t min,
                                      std::int64_t max) const;
  std::string required_text(std::string_view name) const;

 private:
  const json_form::JsonValue& object_;
};

}  // namespace varve::inline v0::http
