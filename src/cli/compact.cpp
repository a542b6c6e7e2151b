// varve compact: keeps only the latest record of each key.
#include <algorithm>
#include <string>

#include <fmt/format.h>

#include "broker_folder.hpp"
#include "codecs.hpp"
#include "commands.hpp"
#include "deletion.hpp"
#include "json.hpp"
#include "terminal.hpp"
#include "varve/detail/base/dry_run.hpp"
#include "varve/log.hpp"

namespace varve::cli {
namespace {

void print(const CompactionReport& report, Offset end, Output& output) {
  const char* const doing = report.dry_run ? "would remove" : "removed";
  output.line(fmt::format("{} {} superseded records and {} tombstones of {} records", doing,
                          report.records_removed, report.tombstones_removed,
                          report.records_before));
  if (report.tombstones_kept > 0)
    output.line(
        fmt::format("kept      {} tombstones until their time is over", report.tombstones_kept));
  output.line(fmt::format("segments  {} to {}", report.segments_before, report.segments_after));
  output.line(fmt::format("bytes     {} to {}", report.bytes_before, report.bytes_after));
  output.line(fmt::format("keys      {} at most, in {} bytes of memory, {} passes", report.keys,
                          report.key_map_bytes, report.passes));
  if (report.segments_left_alone > 0)
    output.line(
        fmt::format("left      {} segments as they are: see verify", report.segments_left_alone));
  output.line(fmt::format("clean     below offset {}, in {} ms", report.cleaned_offset.value,
                          report.took.count()));
  if (report.dry_run && report.cleaned_offset < end)
    output.line("more      passes would follow: there are more keys than one can remember");
}

Offset sealed_end(const Log& log) {
  Offset end{};
  for (const SegmentInfo& segment : log.segments())
    if (segment.sealed) end = segment.offsets.end;
  return end;
}

// Says why a compaction deleted nothing although the user may have expected it to.
std::string why_incomplete(const Log& log, const CompactionReport& report) {
  const Offset active = std::max(sealed_end(log), log.start_offset());
  if (report.records_removed + report.tombstones_removed > 0 || active >= log.end_offset() ||
      !log.recovery().lost.empty())
    return {};
  return fmt::format(
      "note: offsets [{}, {}) are in the active segment, which is not compacted; add --all "
      "to include them",
      active.value, log.end_offset().value);
}

}  // namespace

Exit run(const CompactCommand& command) {
  if (const auto allowed = refuse_broker_folder(command.directory); !allowed && !command.dry_run)
    return fail(allowed.error());
  Options options = looking(command.cipher);
  if (!command.dry_run) options.access = Access::read_write;
  options.background = Background::manual;  // what is done here is all that is to be done
  Compaction& compaction = options.compaction.emplace();
  if (command.key_map_bytes) compaction.key_map_bytes = *command.key_map_bytes;
  if (command.delete_retention) compaction.delete_retention = *command.delete_retention;
  // Nobody says here what retention the log has.
  compaction.join_segments = command.join_bytes.has_value();
  if (command.join_bytes) options.segment_bytes = *command.join_bytes;
  Result<Log> log = Log::open(command.directory, options);
  if (!log) return fail(log.error());
  if (!command.dry_run) complain_of_torn(log->recovery());
  announce(command.dry_run,
           fmt::format("delete all but the latest record of each key in {} segments of {}, and "
                       "tombstones after {}; records without a key stay",
                       command.all ? "all" : "the sealed", command.directory.string(),
                       in_words(compaction.delete_retention)));
  if (command.all && !command.dry_run)
    if (const Result<Offset> rolled = log->roll(); !rolled) return fail(rolled.error());
  const Result<CompactionReport> report = [&] {
    ProgressLine progress("compacting");
    const Progress update = [&](std::uint64_t done, std::uint64_t total) {
      progress.update(done, total);
    };
    if (command.all && command.dry_run) return detail::preview_full_compaction(*log, update);
    return log->compact({command.dry_run, update});
  }();
  if (!report) return fail(report.error());
  Output output;
  if (command.json)
    output.line(json_of(*report).dump());
  else
    print(*report, command.all ? log->end_offset() : sealed_end(*log), output);
  if (const std::string why = why_incomplete(*log, *report); !why.empty() && !command.all) {
    output.flush();
    complain(why);
  }
  if (const auto closed = log->close(); !closed) return output.finish(fail(closed.error()));
  return output.finish(fail_if_lost(log->recovery()));
}

}  // namespace varve::cli
