// varve compact: keeps only the latest record of each key.
#include <algorithm>
#include <chrono>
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

// Of the segments that end by `limit`. `all` counts the active one as sealed.
Offset sealed_end(const Log& log, bool all = false, Offset limit = offset_max) {
  Offset end{};
  for (const SegmentInfo& segment : log.segments())
    if ((segment.sealed || all) && segment.offsets.end <= limit) end = segment.offsets.end;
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

// The flags override the stored compaction for this run.
Result<void> obey_compaction(const CompactCommand& command, const StoredSettings& settings,
                             Options& options) {
  if (compacts_in_its_own_way(settings))
    return Error(Errc::invalid_argument,
                 "the log's program compacts it with its own callbacks or clock, so this command "
                 "could delete records that the program keeps; let the program compact it, or "
                 "first run 'varve configure --compaction off'");
  Compaction& compaction = options.compaction.emplace(compaction_of(settings));
  if (command.key_map_bytes) compaction.key_map_bytes = *command.key_map_bytes;
  if (command.delete_retention) compaction.delete_retention = *command.delete_retention;
  compaction.max_lag = {};  // only --all seals a segment
  // A merged segment expires later. A log that stores no compaction may have an unknown retention.
  const bool may_join = settings.compaction && settings.retention_age.count() == 0;
  compaction.join_segments = command.join_bytes || (may_join && compaction.join_segments);
  auto obeyed = obey_sizes(settings, options);
  if (command.join_bytes) options.segment_bytes = *command.join_bytes;
  return obeyed;
}

}  // namespace

Exit run(const CompactCommand& command) {
  if (const auto allowed = refuse_broker_folder(command.directory); !allowed && !command.dry_run)
    return fail(allowed.error());
  Options options = looking(command.cipher);
  if (!command.dry_run) options.access = Access::read_write;
  options.background = Background::manual;  // what is done here is all that is to be done
  Compaction compaction;
  Offset first_young = offset_max;  // Log::compact ignores the lag, but not the limit
  const auto obey = [&](const StoredSettings& settings, Options& opening) {
    auto obeyed = obey_compaction(command, settings, opening);
    if (!obeyed) return obeyed;
    compaction = *opening.compaction;
    opening.compaction->limit = [&first_young] { return first_young; };
    return obeyed;
  };
  Result<Log> log = open_to_change(command.directory, options, command.open_timeout, obey);
  if (!log) return fail(log.error());
  if (compaction.min_lag.count() > 0) {
    const auto now = std::chrono::floor<Timestamp::duration>(std::chrono::system_clock::now());
    const Result<Offset> found = log->find_append_time(now - compaction.min_lag);
    if (!found) return fail(found.error());
    first_young = *found;
  }
  announce(command.dry_run, compaction_in_words(compaction, command.all ? "all" : "the sealed",
                                                command.directory.string()));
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
    print(*report, sealed_end(*log, command.all, first_young), output);
  if (const std::string why = why_incomplete(*log, *report); !why.empty() && !command.all) {
    output.flush();
    complain(why);
  }
  if (const auto closed = log->close(); !closed) return output.finish(fail(closed.error()));
  return output.finish(fail_if_lost(log->recovery()));
}

}  // namespace varve::cli
