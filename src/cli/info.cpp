// varve info: what a log holds and what its last opening would find, without changing it.
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "codecs.hpp"
#include "commands.hpp"
#include "json.hpp"
#include "pin.hpp"
#include "segments.hpp"
#include "setting_table.hpp"
#include "terminal.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/file_storage.hpp"
#include "varve/log.hpp"
#include "varve/values.hpp"

namespace varve::cli {
namespace {

// A checkpoint that does not open is in the recovery report.
std::optional<CheckpointInfo> checkpoint_of(const Log& log) {
  const auto checkpoint = log.last_checkpoint().value_or(std::nullopt);
  return checkpoint ? std::optional(checkpoint->info()) : std::nullopt;
}

// Names and sizes only, because the output of this command ends up in reports. Null if unreadable.
Json json_of_values(const Result<ValueMap>& values) {
  if (!values) return nullptr;
  Json json = Json::array();
  for (const auto& [name, value] : *values)
    json.push_back({{"name", json_of(name)}, {"bytes", value.size()}});
  return json;
}

bool lacks_key(const Result<ValueMap>& values) {
  return !values && values.error() == Errc::unsupported_format &&
         detail::cause_of(values.error()) == detail::Cause::key;
}

void print_json(const Log& log, const std::vector<NamedPin>& pins, const Result<ValueMap>& values,
                const std::vector<CipherKeyName>& keys, const std::string& directory,
                Output& output) {
  Json pins_json = Json::array();
  for (const NamedPin& pin : pins) pins_json.push_back(json_of(pin, log));
  const std::vector<SegmentInfo> segments = log.segments();
  const std::string risk = file_system_risk(directory);
  const Json json = {{"directory", json_of(directory)},
                     {"start_offset", log.start_offset().value},
                     {"end_offset", log.end_offset().value},
                     {"durable_offset", log.durable_offset().value},
                     {"high_watermark", log.high_watermark().value},
                     {"offset_count", log.end_offset() - log.start_offset()},
                     {"bytes", bytes_of(segments)},
                     {"epoch", log.epoch().value},
                     {"settings", json_of(detail::stored_settings(log))},
                     {"segments", json_of(segments)},
                     {"recovery", json_of(log.recovery())},
                     {"pins", pins_json},
                     {"values", json_of_values(values)},
                     {"keys", json_of(keys)},
                     {"file_system_risk", risk.empty() ? Json() : Json(risk)},
                     {"checkpoint", json_of(checkpoint_of(log))}};
  output.line(json.dump());
}

void print_recovery(const RecoveryReport& report, Output& output) {
  if (report.clean) {
    output.line("closed    properly");
  } else {
    output.line(fmt::format("closed    no: scanned {} records, {} bytes, {} segments in {} us",
                            report.records_scanned, report.bytes_scanned, report.segments_scanned,
                            report.took.count()));
  }
  if (report.frames_dropped + report.bytes_dropped != 0)
    output.line(fmt::format("dropped   {} frames, {} bytes that are not known to have been durable",
                            report.frames_dropped, report.bytes_dropped));
  for (const Damage& torn : report.torn) output.line("torn      " + to_text(torn));
  for (const Damage& lost : report.lost) output.line("damaged   " + to_text(lost));
  for (const std::string& file : report.unknown_files) output.line("unknown   " + file);
}

void print_text(const Log& log, const std::vector<NamedPin>& pins, const Result<ValueMap>& values,
                const std::vector<CipherKeyName>& keys, Output& output) {
  const std::vector<SegmentInfo> segments = log.segments();
  // Of which some may have no record: compaction and salvage leave gaps. Verifying counts records.
  output.line(fmt::format("offsets   [{}, {}), {} of them", log.start_offset().value,
                          log.end_offset().value, log.end_offset() - log.start_offset()));
  output.line(fmt::format("durable   {}", log.durable_offset().value));
  if (log.high_watermark() < log.end_offset())
    output.line(fmt::format("committed {}", log.high_watermark().value));
  output.line(fmt::format("bytes     {}", bytes_of(segments)));
  output.line(fmt::format("epoch     {}", log.epoch().value));
  print_recovery(log.recovery(), output);
  for (const std::string& line : lines_of(detail::stored_settings(log)))
    output.line("setting   " + line);
  if (const auto checkpoint = checkpoint_of(log)) output.line("state     " + to_text(*checkpoint));
  for (const CipherKeyName key : keys) output.line("key       " + to_text(key));
  for (const NamedPin& pin : pins) output.line("pin       " + to_text(pin, log));
  if (lacks_key(values)) output.line("values    encrypted; --key-file lists them");
  if (values)
    for (const auto& [name, value] : *values)
      output.line(fmt::format("value     {}, {} bytes", name, value.size()));
  for (const SegmentInfo& segment : segments)
    output.line(fmt::format("segment   {} [{}, {}) {} bytes, newest {}, {}", segment.file,
                            segment.offsets.begin.value, segment.offsets.end.value, segment.bytes,
                            segment.newest ? to_text(*segment.newest) : "none",
                            segment.sealed ? "sealed" : "active"));
}

}  // namespace

Exit run_info(const LookCommand& command) {
  const Result<Log> log = Log::open(command.directory, looking(command.cipher));
  if (!log) return fail(log.error());
  const auto keys = log->key_names();
  if (!keys) return fail(keys.error());
  const auto pins = log->pins();
  const std::vector<NamedPin> shown = pins.value_or(std::vector<NamedPin>());
  const auto values = load_values(*log);
  Output output;
  if (command.json)
    print_json(*log, shown, values, *keys, command.directory.string(), output);
  else
    print_text(*log, shown, values, *keys, output);
  if (const std::string risk = file_system_risk(command.directory); !command.json && !risk.empty())
    output.line("unsafe    " + risk);
  if (!pins) return output.finish(fail(pins.error()));
  if (!values && (command.cipher || !lacks_key(values))) return output.finish(fail(values.error()));
  return output.finish(log->recovery().lost.empty() ? Exit::ok : Exit::corrupt);
}

}  // namespace varve::cli
