// varve backup and restore: copies of a log that are logs themselves.
#include <filesystem>
#include <functional>
#include <system_error>
#include <vector>

#include <fmt/format.h>

#include "broker_tools.hpp"
#include "codecs.hpp"
#include "commands.hpp"
#include "json.hpp"
#include "terminal.hpp"
#include "truncate.hpp"
#include "varve/detail/base/dry_run.hpp"
#include "varve/file_storage.hpp"
#include "varve/log_store.hpp"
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

Result<void> restore_and_truncate(const std::filesystem::path& to, Offset end,
                                  const CopyCommand& command, const Progress& progress) {
  const auto copied =
      restore(command.from, to, {.progress = progress, .file_mode = command.file_mode});
  if (!copied) return copied.error();
  Result<Log> log = open_to_change(to, truncating(command.cipher), std::nullopt);
  if (!log) return log.error();
  const Result<bool> erased = truncate_and_erase(*log, end);
  if (!erased.has_value()) return erased.error();
  const std::vector<SegmentInfo> segments = log->segments();
  if (auto closed = log->close(); !closed || *erased) return closed;
  // The file system cannot tell the log that nobody else has these files, but nobody has.
  std::error_code error;
  for (const SegmentInfo& segment : segments) {
    if (segment.sealed) std::filesystem::resize_file(to / segment.file, segment.bytes, error);
    if (error) return Error(error, (to / segment.file).string() + ": resize");
  }
  return {};
}

// Makes `folder` in TO, which must be empty. Of two commands at once, only one succeeds.
Result<void> make_only_entry(const std::filesystem::path& folder, const CopyCommand& command) {
  const auto target = open_restore_target(command.to, command.file_mode);
  if (!target) return target.error();
  const auto lock = (*target)->lock();
  if (!lock.has_value()) return lock.error();
  if (auto empty = detail::check_empty(**target); !empty) return empty;
  const auto made = open_restore_target(folder, command.file_mode);
  return made ? Result<void>() : made.error();
}

// The whole backup is restored to a folder in TO, which keeps writers from creating a log in TO, and
// is truncated there. TO then gets links to the result, and its manifest last. So an interrupted run
// never leaves a log with the unwanted records.
Result<SnapshotReport> restore_before(Offset end, const CopyCommand& command,
                                      const Progress& progress) {
  std::filesystem::path whole = command.to / "restoring";
  if (const auto made = make_only_entry(whole, command); !made) return made.error();
  std::error_code error;
  const auto link = [&]() -> Result<SnapshotReport> {
    const std::filesystem::path hidden = command.to / ".restoring";  // so that TO counts as empty
    std::filesystem::rename(whole, hidden, error);
    if (error) return Error(error, hidden.string() + ": create");
    whole = hidden;
    return snapshot(whole, command.to,
                    {.share = true, .progress = progress, .file_mode = command.file_mode});
  };
  auto report = restore_and_truncate(whole, end, command, progress).and_then(link);
  if (report) {  // nothing is shared with the backup
    report->shared = 0;
    report->bytes_copied = report->bytes;
  }
  std::filesystem::remove_all(whole, error);
  if (error)
    complain(fmt::format("warning: cannot delete {}: {}", whole.string(), error.message()));
  return report;
}

Exit run_restore_until(const CopyCommand& command) {
  const Result<Log> backup = Log::open(command.from, looking(command.cipher));
  if (!backup) return fail(backup.error());
  const Result<OffsetRange> left_out = plan_truncation(*backup, *command.until, command.by);
  if (!left_out) return fail(left_out.error());
  if (const auto target = open_file_storage(command.to, /*create=*/false))
    if (const auto empty = detail::check_empty(**target); !empty) return fail(empty.error());
  const auto announced =
      announce_truncation(*backup, *left_out,
                          fmt::format("restore {} to {} without the records", command.from.string(),
                                      command.to.string()),
                          command.dry_run);
  if (!announced) return fail(announced.error());
  if (!command.dry_run)
    return run(command, "restoring", std::bind_front(restore_before, left_out->begin, command));
  const OffsetRange kept{backup->start_offset(), left_out->begin};
  Output output;
  output.line(command.json ? Json{{"dry_run", true}, {"offsets", json_of(kept)}}.dump()
                           : fmt::format("would restore offsets [{}, {})", kept.begin.value,
                                         kept.end.value));
  return output.finish(Exit::ok);
}

}  // namespace

Exit run_backup(const CopyCommand& command) {
  if (command.to.empty()) {
    complain("TO is required; give DIR and TO, or --broker and TO. See 'varve backup --help'");
    return Exit::usage;
  }
  if (const auto exit = copy_if_broker(command, CopyPurpose::backup)) return *exit;
  return run(command, "backing up", [&](const Progress& progress) {
    SnapshotOptions options{.progress = progress};
    options.file_mode = command.file_mode;
    if (command.full_speed) options.time_percent = 100;
    return snapshot(command.from, command.to, options);
  });
}

Exit run_restore(const CopyCommand& command) {
  if (const auto exit = copy_if_broker(command, CopyPurpose::restore)) return *exit;
  if (command.until) return run_restore_until(command);
  return run(command, "restoring", [&](const Progress& progress) {
    return restore(command.from, command.to,
                   {.progress = progress, .file_mode = command.file_mode});
  });
}

}  // namespace varve::cli
