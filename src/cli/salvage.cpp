// varve salvage: makes a damaged log usable again, keeping copies of what was damaged.
#include "varve/salvage.hpp"

#include <chrono>
#include <cstdint>
#include <string>

#include <fmt/format.h>

#include "broker_tools.hpp"
#include "commands.hpp"
#include "deletion.hpp"
#include "json.hpp"
#include "terminal.hpp"

namespace varve::cli {
namespace {

void print(const SalvageReport& report, Output& output) {
  if (!report.needed) {
    output.line("nothing was wrong, nothing was changed");
    return;
  }
  for (const Damage& lost : report.lost) output.line("lost      " + to_text(lost));
  for (const Damage& one : report.uncertain) output.line("uncertain " + to_text(one));
  for (const std::string& file : report.copies) output.line("copied    " + file);
  output.line(fmt::format("salvaged  {} records kept", report.records_kept));
}

}  // namespace

void announce_salvage(const SalvageCommand& command) {
  announce(command.dry_run,
           fmt::format("drop what is damaged in {}, and keep copies of the damaged files",
                       command.directory.string()));
}

Exit run(const SalvageCommand& command) {
  if (const auto exit = salvage_if_broker(command)) return *exit;
  announce_salvage(command);
  if (command.dry_run) return run_verify({command.directory});
  Output output;
  Result<SalvageReport> report = [&] {
    ProgressLine progress("salvaging");
    return salvage(
        command.directory,
        [&](std::uint64_t done, std::uint64_t total) { progress.update(done, total); },
        command.open_timeout.value_or(std::chrono::milliseconds(0)));
  }();
  if (!report) return output.finish(fail(report.error()));
  print(*report, output);
  return output.finish(Exit::ok);
}

}  // namespace varve::cli
