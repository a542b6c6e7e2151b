#include "common_flags.hpp"

#include <chrono>
#include <ctime>

#include <fmt/format.h>

#include "codecs.hpp"
#include "record_json.hpp"

namespace varve::cli {
namespace {

Timestamp wall_clock_time() {
  return std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now());
}

bool local_zone_is_utc(Timestamp time) {
  const std::time_t seconds =
      std::chrono::floor<std::chrono::seconds>(time).time_since_epoch().count();
  std::tm local{};
  return ::localtime_r(&seconds, &local) == nullptr || local.tm_gmtoff == 0;
}

}  // namespace

void add_directory(Command& command, std::filesystem::path& directory) {
  command.argument("DIR", directory, "Directory of the log");
}

Flag add_json(Command& command, bool& json) {
  return command.flag("--json", json, "Print JSON, one object per line");
}

void add_input_format(Command& command, InputFormat& format) {
  const Flag separator =
      command.option("--key-separator", "SEP", format.key_separator, parse_separator,
                     "Split each line into key and value at the first SEP; '\\t' is a tab. A line "
                     "without SEP has no key. Byte order marks and the CR of CRLF are removed");
  const Flag raw = command.flag(
      "--raw", format.raw, "Keep every byte of a line, also of UTF-16, and do not warn about it");
  command
      .flag("--json", format.json,
            "Read records in the form that 'varve read --json' prints, with key, value, headers "
            "and timestamp")
      .excludes(separator)
      .excludes(raw);
  command.option("--max-record-bytes", "SIZE", format.max_record_bytes,
                 size_between(1, InputFormat::max_record_bytes_limit),
                 "Accept records up to this size, at most 1000MiB (default: 1MiB)");
}

std::pair<Flag, Flag> add_output_format(Command& command, OutputFormat& format) {
  const Flag json = command.flag("--json", format.json,
                                 "Print each record as a JSON object with all its fields. Bytes "
                                 "that are not valid UTF-8 are {\"base64\": \"...\"}");
  const Flag keys =
      command.flag("--keys", format.keys, "Print the key and a tab before each value");
  return {json, keys.excludes(json)};
}

Readings current_place_readings(std::string_view text) {
  return place_readings(text, wall_clock_time());
}

Result<Place> read_place(std::string_view text) {
  const Readings readings = current_place_readings(text);
  if (!readings.conventional) complain("warning: " + readings.explain(text));
  const Result<ParsedPlace> parsed = parse_place(readings.preferred(text), wall_clock_time());
  if (!parsed) return parsed.error();
  if (const auto* time = std::get_if<Timestamp>(&parsed->place);
      time != nullptr && parsed->assumed_utc && !local_zone_is_utc(*time))
    complain(
        fmt::format("warning: '{}' has no time zone and is read as {}; for local time, give "
                    "a time with an offset such as +01:00",
                    text, format_rfc3339(*time).value_or("UTC")));
  return parsed->place;
}

void add_key_file(Command& command, std::shared_ptr<const Cipher>& cipher) {
  command.option("--key-file", "FILE", cipher, load_cipher, "The keys of encrypted data");
}

}  // namespace varve::cli
