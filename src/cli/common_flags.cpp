#include "common_flags.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <ctime>

#include <fmt/format.h>

#include "codecs.hpp"

namespace varve::cli {
namespace {

Timestamp wall_clock_time() {
  return std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now());
}

// `time` is `text`, which has no zone, read as UTC.
Result<Place> unless_local_time_differs(std::string_view text, Timestamp time) {
  const std::time_t seconds =
      std::chrono::floor<std::chrono::seconds>(time).time_since_epoch().count();
  std::tm local{};
  if (::localtime_r(&seconds, &local) == nullptr || local.tm_gmtoff == 0) return Place(time);
  std::array<char, 8> zone{};
  std::strftime(zone.data(), zone.size(), "%z", &local);
  return bad_value(
      text, fmt::format("has no time zone, and this machine is not in UTC; write a date with "
                        "{} after it for local time, or with UTC",
                        zone.data()));
}

Result<TimeKind> parse_time_kind(std::string_view text) {
  const std::string word = normalized(text);
  if (word == "timestamp") return TimeKind::timestamp;
  if (word == "append-time") return TimeKind::append_time;
  return bad_value(text, "is not append-time or timestamp");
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
                     "without SEP has no key");
  const Flag raw = command.flag("--raw", format.raw,
                                "Keep every byte of a line, such as the CR of CRLF, a byte order "
                                "mark or UTF-16, and do not warn about keys");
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

Result<std::uint32_t> parse_segment_bytes(std::string_view text) {
  constexpr std::uint64_t page = 4096;
  const Result<std::uint64_t> size = parse_size(text);
  if (!size) return size.error();
  if (*size < 16'000 || *size > 1u << 30) return bad_value(text, "is not between 16KiB and 1GiB");
  return static_cast<std::uint32_t>((*size + page - 1) / page * page);
}

Result<Place> read_place(std::string_view text) {
  const Result<ParsedPlace> parsed = parse_place(text, wall_clock_time());
  if (!parsed) return parsed.error();
  if (!parsed->assumed_utc || parsed->is_date) return parsed->place;
  return unless_local_time_differs(text, std::get<Timestamp>(parsed->place));
}

Result<Place> read_place_to_delete(std::string_view text) {
  const Result<ParsedPlace> parsed = parse_place(text, wall_clock_time());
  if (!parsed) return parsed.error();
  if (const auto* last = std::get_if<Last>(&parsed->place); last && normalized(text).ends_with('m'))
    return bad_value(
        text, fmt::format("is ambiguous; write -{} for the last records, or the unit as mo for "
                          "months or min for minutes",
                          last->records));
  if (!parsed->assumed_utc) return parsed->place;
  return unless_local_time_differs(text, std::get<Timestamp>(parsed->place));
}

Result<Place> read_place_after(std::string_view text) {
  const Result<Place> place = read_place_to_delete(text);
  if (!place) return place.error();
  if (const auto* offset = std::get_if<Offset>(&*place))
    return Place(std::min(*offset, offset_max) + 1);
  const auto* const time = std::get_if<Timestamp>(&*place);
  if (time == nullptr)
    return bad_value(text, "is not accepted here; give an offset or a time, or use --from");
  const std::string word = normalized(text);
  if (word.ends_with("today") || word.ends_with("yesterday") ||
      parse_time(text, *time).value_or(ParsedTime{}).is_date)
    return bad_value(
        text, "is a whole day; add a time of day, or give --from with the first day to delete");
  return Place(std::min(*time, Timestamp::max() - Timestamp::duration(1)) + Timestamp::duration(1));
}

Flag add_time_kind(Command& command, TimeKind& kind) {
  return command.option(
      "--by", "append-time|timestamp", kind, parse_time_kind,
      fmt::format("Whether a time is when a record was appended, or its timestamp, which the "
                  "application can set (default: {})",
                  kind == TimeKind::timestamp ? "timestamp" : "append-time"));
}

Flag add_key_file(Command& command, std::shared_ptr<const Cipher>& cipher) {
  return command.option("--key-file", "FILE", cipher, load_cipher, "The keys of encrypted data");
}

}  // namespace varve::cli
