// Reads a record from the JSON form that json_writer.hpp shows, for the command and the HTTP server.
#pragma once

#include <cstddef>
#include <cstdint>
#include <forward_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "json/json_parser.hpp"
#include "json/json_time.hpp"
#include "varve/record.hpp"
#include "varve/result.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::json_form {

using Json = nlohmann::ordered_json;

// Names and times for the trees of reports, in the forms that they have in a record.
Json json_of(Bytes bytes);
Json json_of(std::string_view text);
Json json_of(Timestamp time);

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

// A record that borrows from its parser, until that parses again, and from its own members.
struct JsonRecordView {
  std::optional<Bytes> key{};
  std::optional<Bytes> value{};
  std::vector<Header> headers{};
  std::optional<Timestamp> timestamp{};
  std::optional<std::int32_t> partition{};
  std::forward_list<std::string> decoded{};  // the bytes that the parser does not have
};

struct RecordJsonLimits {
  std::size_t record_bytes = std::size_t{1} << 20;  // key, value and headers, decoded
  std::size_t headers = 10'000;
  std::size_t depth = 8;             // of arrays and objects; a record needs 4
  std::size_t document_depth = 128;  // of a key or value that is JSON

  // The longest JSON text. A byte takes up to six characters, as in \u0000.
  std::size_t text_bytes() const { return 6 * record_bytes + 128 * headers + 4096; }
};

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
// values. "offset", "epoch", "append_time" and "topic" are ignored. So is "partition" beside "offset" or "epoch",
// where it says where the record was read. Any other field, and any repeated one, is an error.
// A numeric "timestamp" must pass time_of_number(), unless write_fields() has printed the record.
//
// Fails with Errc::batch_too_large beyond the size limits, otherwise with Errc::invalid_argument.
// Memory use is bounded by the limits.
Result<JsonRecord> parse_record_json(JsonParser& parser, std::string_view text,
                                     const RecordJsonLimits& limits = {},
                                     DataFormat format = DataFormat::native);

// The same without a copy. Overwrites `record`, also if it fails.
Result<void> view_record_json(JsonParser& parser, std::string_view text, JsonRecordView& record,
                              const RecordJsonLimits& limits,
                              DataFormat format = DataFormat::native);

}  // namespace varve::inline v0::json_form
