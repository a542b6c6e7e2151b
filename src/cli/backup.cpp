// varve backup and restore: copies of a log that are logs themselves.
#include <fmt/format.h>

#include "broker_tools.hpp"
#include "commands.hpp"
#include "json.hpp"
#include "terminal.hpp"
#include "varve/snapshot.hpp"

namespace varve::cli {
namespace {

Exit print(const Result<SnapshotReport>& report, const CopyCommand& command) {
  if (!report) return fail(report.error());
  Output output;
  if (command.json) {
    output.line(json_of(*report).dump());
  } else {
    output.line(fmt::format("{} offsets [{}, {}), {} segments ({} shared), {} bytes ({} copied)",
                            command.to.string(), report->offsets.begin.value,
                            report->offsets.end.value, report->segments, report->shared,
                            report->bytes, report->bytes_copied));
  }
  return output.finish(Exit::ok);
}

template <class Work>
Exit run(const CopyCommand& command, const char* doing, Work work) {
  const auto report = [&] {
    ProgressLine progress(doing);
    return work([&](std::uint64_t done, std::uint64_t total) { progress.update(done, total); });
  }();
  return print(report, command);
}

}  // namespace

Exit run_backup(const CopyCommand& command) {
  if (command.to.empty()) {
    complain("TO is required; give DIR and TO, or --broker and TO. See 'varve backup --help'");
    return Exit::usage;
  }
  if (const auto exit = copy_if_broker(command)) return *exit;
  return run(command, "backing up", [&](const Progress& progress) {
    SnapshotOptions options{.progress = progress};
    options.file_mode = command.file_mode;
    if (command.full_speed) options.time_percent = 100;
    return snapshot(command.from, command.to, options);
  });
}

Exit run_restore(const CopyCommand& command) {
  if (const auto exit = copy_if_broker(command)) return *exit;
  return run(command, "restoring", [&](const Progress& progress) {
    return restore(command.from, command.to,
                   {.progress = progress, .file_mode = command.file_mode});
  });
}

}  // namespace varve::cli
