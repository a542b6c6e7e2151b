// Appends records and their parts to a string as JSON, without optional white space:
//
//   {"offset":0,"timestamp":"2024-02-29T12:30:00.250Z","epoch":1,"key":"a",
//    "value":{"base64":"/w=="},"headers":[{"name":"type","value":null}]}
#pragma once

#include <concepts>
#include <optional>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "varve/batch.hpp"
#include "varve/record.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::json_form {

// `text` must be valid UTF-8. Only quotes, backslashes and the characters below U+0020 are escaped.
void write_string(std::string& out, std::string_view text);

// A string, or {"base64":"..."} for bytes that are not valid UTF-8; null for nullopt.
void write_data(std::string& out, const std::optional<Bytes>& data);

// `before` is the JSON up to the number, such as `,"offset":`.
void write_integer(std::string& out, std::string_view before, std::integral auto number) {
  const fmt::format_int digits(number);
  out.append(before).append(digits.data(), digits.size());
}

// The fields offset, timestamp, epoch, key, value and headers. The caller writes the braces, and so
// can add fields. A timestamp is RFC 3339, or milliseconds since 1970 outside its range.
void write_fields(std::string& out, const RecordView& record);
void write_fields(std::string& out, const OwnedRecord& record);

// The same for timestamp, key, value and headers.
void write_fields(std::string& out, const Record& record);

}  // namespace varve::inline v0::json_form
