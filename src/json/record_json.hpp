// The JSON form of a record, as the command and the HTTP server read and write it:
//
//   {"offset":0,"timestamp":"2024-02-29T12:30:00.250Z","epoch":1,"key":"a",
//    "value":{"base64":"/w=="},"headers":[{"name":"type","value":null}]}
//
// All functions are pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "varve/record.hpp"
#include "varve/result.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::json_form {

using Json = nlohmann::ordered_json;

// Strict RFC 3339, "2024-02-29T12:30:00.250+01:00", or a date alone, which is its midnight in UTC.
// Fractions of a millisecond are rounded up, so `time >= parsed` is exact for record timestamps.
Result<Timestamp> parse_rfc3339(std::string_view text);

// "2024-02-29T11:30:00.250Z"; nullopt outside the years 0 to 9999.
std::optional<std::string> format_rfc3339(Timestamp time);

// A number of milliseconds since 1970. Fails with Errc::invalid_argument if its size suggests
// another unit: it must have 12 or 13 digits, or at most 7. The context follows a field's name.
Result<Timestamp> time_of_number(std::int64_t milliseconds);

// A string, or {"base64": "..."} for bytes that are not valid UTF-8; null for nullopt.
Json json_of(Bytes bytes);
Json json_of(std::string_view text);
Json json_of(const std::optional<Bytes>& bytes);

// RFC 3339, or milliseconds since 1970 as a number outside its range.
Json json_of(Timestamp time);

// offset, timestamp, epoch, key, value and headers.
Json json_of(const RecordView& record);

// timestamp, key, value and headers.
Json json_of(const Record& record);

// A record that owns its bytes.
struct JsonRecord {
  struct OwnedHeader {
    std::string name{};
    std::optional<std::string> value{};
  };

  std::optional<std::string> key{};
  std::optional<std::string> value{};
  std::vector<OwnedHeader> headers{};
  std::optional<Timestamp> timestamp{};
  std::optional<std::int32_t> partition{};  // that the sender asks for

  // The result borrows from this object and from `storage`, which is overwritten.
  Record view(std::vector<Header>& storage) const;
};

struct RecordJsonLimits {
  std::size_t record_bytes = std::size_t{1} << 20;  // key, value and headers, decoded
  std::size_t headers = 10'000;
  std::size_t depth = 8;             // of arrays and objects; a record needs 4
  std::size_t document_depth = 128;  // of a key or value that is JSON

  // The longest JSON text. A byte takes up to six characters, as in \u0000.
  std::size_t text_bytes() const { return 6 * record_bytes + 128 * headers + 4096; }
};

// Checks that `text` is one JSON value without repeated fields, within the depth and the number of
// values that `limits` allow a record. Builds nothing. Fails with Errc::invalid_argument.
Result<void> check_json(std::string_view text, const RecordJsonLimits& limits);

// How a key or a value is written. All but `native` are the embedded formats of Kafka's REST
// proxies. In each of them, null stands for no data.
enum class DataFormat : std::uint8_t {
  native,  // a string is text, {"base64": "..."} is bytes, and other JSON is stored as JSON
  json,    // all is stored as JSON, so a string keeps its quotes
  binary,  // a string in base64
  text,    // a string
};

// Parses one JSON object. "value" is required, and null makes a tombstone. "key", "headers",
// "timestamp" and "partition" are optional; "headers" may also be an object that maps names to
// values. "offset", "epoch" and "topic" are ignored. So is "partition" beside "offset" or "epoch",
// where it says where the record was read. Any other field, and any repeated one, is an error.
// A numeric "timestamp" must pass time_of_number(), unless json_of() has printed the record.
//
// Fails with Errc::batch_too_large beyond the size limits, otherwise with Errc::invalid_argument.
// Memory use is bounded by the limits.
Result<JsonRecord> parse_record_json(std::string_view text, const RecordJsonLimits& limits = {},
                                     DataFormat format = DataFormat::native);

}  // namespace varve::inline v0::json_form
