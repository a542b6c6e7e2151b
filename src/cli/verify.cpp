// varve verify: reads every byte of a log and says whether it is intact.
#include <cstdint>
#include <string>

#include <fmt/format.h>

#include "broker_tools.hpp"
#include "commands.hpp"
#include "json.hpp"
#include "terminal.hpp"
#include "varve/inspect.hpp"

namespace varve::cli {
namespace {

Result<VerifyReport> verify_directory(const std::filesystem::path& directory) {
  ProgressLine progress("verifying");
  return verify(directory,
                [&](std::uint64_t done, std::uint64_t total) { progress.update(done, total); });
}

void print_text(const VerifyReport& report, Output& output) {
  for (const Damage& damage : report.damage) output.line("damaged   " + to_text(damage));
  for (const Damage& torn : report.torn) output.line("torn      " + to_text(torn));
  for (const Damage& one : report.repairable)
    output.line("repair    " + to_text(one) + "; the next writer repairs it");
  for (const std::string& file : report.stale_indexes) output.line("stale     " + file);
  for (const std::string& file : report.unknown_files) output.line("unknown   " + file);
  output.line(
      fmt::format("verified  {} records, {} frames, {} bytes in {} segments, offsets [{}, {})",
                  report.records, report.frames, report.bytes, report.segments,
                  report.offsets.begin.value, report.offsets.end.value));
  if (report.frames_compressed != 0) {
    output.line(fmt::format("packed    {} frames, {} bytes to {} ({:.2f} to 1)",
                            report.frames_compressed, report.bytes_before_compression,
                            report.bytes_after_compression,
                            static_cast<double>(report.bytes_before_compression) /
                                static_cast<double>(report.bytes_after_compression)));
  }
  if (report.checkpoint) output.line("state     " + to_text(*report.checkpoint));
  output.line(report.intact() ? "intact" : "not intact");
}

}  // namespace

Exit print_verify_report(const VerifyReport& report, bool json) {
  Output output;
  if (json)
    output.line(json_of(report).dump());
  else
    print_text(report, output);
  return output.finish(Exit::ok);
}

Exit run_verify(const LookCommand& command) {
  if (const auto exit = verify_if_broker(command)) return *exit;
  const Result<VerifyReport> report = verify_directory(command.directory);
  if (!report) return fail(report.error());
  const Exit printed = print_verify_report(*report, command.json);
  if (report->intact()) return printed;
  complain(
      fmt::format("{0} is damaged in {1} place(s); restore a backup, or run 'varve salvage {0}' "
                  "to continue without the damaged records",
                  command.directory.string(), report->damage.size()));
  return worse(printed, Exit::corrupt);
}

}  // namespace varve::cli
