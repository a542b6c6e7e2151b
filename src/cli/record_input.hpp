// Reads records from standard input for append and produce: lines, keyed lines or JSON.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory_resource>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "record_json.hpp"
#include "terminal.hpp"
#include "varve/record.hpp"
#include "varve/result.hpp"

namespace varve::cli {

struct InputFormat {
  static constexpr std::size_t max_record_bytes_default = std::size_t{1} << 20;
  static constexpr std::size_t max_record_bytes_limit = std::size_t{1000} << 20;

  std::string key_separator{};  // empty: records have no key
  bool raw = false;
  bool json = false;
  std::optional<std::size_t> max_record_bytes{};

  std::size_t record_limit() const { return max_record_bytes.value_or(max_record_bytes_default); }
};

// Where a record stood in the input.
struct RecordSource {
  std::uint64_t line = 0;  // where it starts, from 1
  std::size_t bytes = 0;   // of its text; at least those of its key, value and headers
  std::optional<std::int32_t> partition{};  // that a JSON record asks for
};

class RecordInput {
 public:
  enum class State { open, ended, stopped };

  explicit RecordInput(const InputFormat& format);

  // Waits for input or a signal and reads what is there. Invalidates all records returned so far.
  // A negative timeout is unlimited.
  Result<State> fill(const StopSignals& stop, int timeout_ms = -1);

  // Whether fill() would return without waiting.
  static bool is_ready();

  // Whether the input is a regular file, which is always ready.
  static bool is_file();

  // Fills the empty `record` with the next complete one. False if fill() must be called first. The
  // context of an error is a complete message that names the line. Nothing can be read after an error.
  // The caller provides the record, because returning it took longer than finding a short line.
  Result<bool> next(Record& record);

  // Of the last record from next().
  const RecordSource& source() const { return source_; }

 private:
  // Finds the end of a JSON object that may span lines and reads.
  struct JsonScan {
    std::size_t depth = 0;
    bool in_string = false;
    bool escaped = false;
    char last = 0;  // that is not white space
  };

  Result<bool> next_line(Record& record);
  Result<bool> next_json(Record& record);
  bool take_json_line(Record& record);
  void keep_parsed(Record& record, std::size_t text_bytes);
  Bytes keep(Bytes data);
  void split_key(std::string_view line, Record& record);
  bool skip_to_json_record();
  std::optional<std::size_t> find_json_end();
  std::string_view rest() const { return {buffer_.data() + consumed_, filled_ - consumed_}; }
  void consume(std::size_t bytes);
  void warn_once(bool& warned, std::string_view what) const;
  Error error_here(Errc code, std::string_view what) const;
  Error too_large() const;

  const InputFormat format_;
  const RecordJsonLimits limits_;
  std::string buffer_;
  std::size_t filled_ = 0;    // bytes of buffer_
  std::size_t consumed_ = 0;  // of those
  std::size_t scanned_ = 0;   // bytes of rest() known not to end a record
  std::uint64_t line_ = 1;    // of rest()
  bool ended_ = false;
  RecordSource source_;
  JsonParser parser_;
  std::uint64_t tried_line_ = 0;  // the last that take_json_line() has looked at
  JsonScan scan_;
  bool in_array_ = false;
  json_form::JsonRecordView parsed_;
  std::pmr::monotonic_buffer_resource kept_;  // what the JSON records since fill() borrow
  bool warned_no_key_ = false;
  bool warned_odd_key_ = false;
};

}  // namespace varve::cli
