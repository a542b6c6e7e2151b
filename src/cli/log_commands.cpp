// Flags and help of the commands that work on a log directory.
#include <chrono>
#include <cstdint>
#include <string>

#include "broker_tools.hpp"
#include "codecs.hpp"
#include "command_line.hpp"
#include "commands.hpp"
#include "common_flags.hpp"
#include "deletion.hpp"
#include "program.hpp"

namespace varve::cli {
namespace {

Result<Place> read_trim_place(std::string_view text) {
  Result<Place> place = read_place_to_delete(text);
  if (place && (std::holds_alternative<Start>(*place) || std::holds_alternative<End>(*place)))
    return bad_value(text, "is not accepted here; give an offset, -N or a time");
  return place;
}

void add_append(Command& varve) {
  Command& command = varve.add_command(
      "append", "Append each line of standard input as a record, and print its offset");
  auto& append = command.state<AppendCommand>();
  command.argument("DIR", append.directory, "Directory of the log; created if it does not exist");
  add_input_format(command, append.input);
  command.option("--ack", "os|disk", append.ack, parse_ack,
                 "When to print an offset. os: the record survives a crash of this process. disk: "
                 "it also survives a power loss (default)");
  command.option(
      "--segment-bytes", "SIZE", append.segment_bytes, parse_segment_bytes,
      "Size of a segment file, 16KiB to 1GiB, rounded up to a multiple of 4KiB. "
      "The log stores it (default: the stored size, or 64MiB, or what --max-record-bytes needs)");
  const Flag compress = command.option(
      "--compress", "CODEC[:LEVEL]", append.compression,
      [](std::string_view text) { return parse_compression(normalized(text)); },
      "Compress lines that arrive together with zstd, lz4, snappy or gzip (default: none)");
  if (all_codecs().empty()) compress.hidden();
  command.option("--file-mode", "MODE", append.file_mode, parse_file_mode,
                 "Octal mode of the log's files, such as 640 to let the group read (default: the "
                 "mode that the log has, or 600 for a new log)");
  add_open_timeout(command, append.open_timeout);
  const Flag key_file = add_key_file(command, append.cipher);
  command
      .flag("--encrypt", append.encrypt,
            "Begin to encrypt an existing log. Its other writers then need the key too")
      .needs(key_file);
  command.footer(
      "The log's stored retention, compaction and bounds apply; see 'varve configure'.\n"
      "Other writers get a turn when a pipe pauses, or has had the log for half a second. Without "
      "--open-timeout, the command then waits for them without a limit.");
  command.on_run([&append] { return run(append); });
}

void add_read(Command& varve) {
  Command& command = varve.add_command("read", "Print the value of each record on a line");
  auto& read = command.state<ReadCommand>();
  add_directory(command, read.directory);
  const Flag from = command.option("--from", "POSITION", read.from, read_place,
                                   "First record to print (default: start)");
  const Flag until =
      command.option("--until", "POSITION", read.until, read_place, "Stop before this record");
  const Flag by = add_time_kind(command, read.by);
  const Flag max =
      command.option("--max", "N", read.max, count_between(0, UINT64_MAX), "Stop after N records");
  const Flag follow = command.flag("-f,--follow", read.follow,
                                   "Wait for new records at the end, until interrupted");
  const Flag uncommitted =
      command.flag("--uncommitted", read.uncommitted,
                   "Also print records that wait for their sync, or for a replica's commit");
  const Flag newest_first =
      command.flag("--newest-first", read.newest_first,
                   "Print the same records in reverse order; --max then counts from the newest");
  uncommitted.excludes(follow);
  newest_first.excludes(follow);
  const auto want = [&read](const std::string& key) {
    read.wanted_keys.push_back(key);
    return Result<void>();
  };
  const Flag key =
      command.option("--key", "KEY", want,
                     "Print only the latest record of KEY; nothing if it is absent or deleted");
  const Flag latest = command.flag("--latest", read.latest,
                                   "Print only the latest record of each key that is not deleted");
  key.repeatable().excludes(latest).excludes(max);
  for (const Flag other : {from, until, by, follow, uncommitted, newest_first})
    other.excludes(key).excludes(latest);
  const Flag json = add_output_format(command, read.output).first;
  command
      .flag("--append-times", read.append_times,
            "Print the append time and a tab before each record")
      .excludes(json);
  command.footer(
      "POSITION is an offset, start, end, -N for the last N records, or a time such as "
      "'2024-02-29 12:30 UTC' or '2h ago'. A time means the first record at or after it.\n\n"
      "A terminal shows control characters as text. Pipes and files get the exact bytes.");
  add_key_file(command, read.cipher);
  command.on_run([&read] { return run(read); });
}

void add_look(Command& varve, const std::string& name, const std::string& summary,
              Exit (*function)(const LookCommand&)) {
  Command& command = varve.add_command(name, summary);
  auto& look = command.state<LookCommand>();
  add_directory(command, look.directory);
  add_json(command, look.json);
  command.on_run([&look, function] { return function(look); });
}

void add_verify(Command& varve) {
  add_look(varve, "verify", "Check every byte of a log or broker and report all damage",
           run_verify);
}

void add_dump(Command& varve) {
  add_look(varve, "dump", "Print the header of each frame, for debugging", run_dump);
}

void add_info(Command& varve) {
  Command& command = varve.add_command(
      "info", "Show offsets, settings, segments and whether the log was closed cleanly");
  auto& look = command.state<LookCommand>();
  add_directory(command, look.directory);
  add_json(command, look.json);
  add_key_file(command, look.cipher);
  command.on_run([&look] { return run_info(look); });
}

void add_stats(Command& varve) {
  Command& command = varve.add_command("stats", "Show the size and the offsets of a log");
  auto& stats = command.state<StatsCommand>();
  add_directory(command, stats.directory);
  const Flag json = add_json(command, stats.json);
  command
      .flag("--prometheus", stats.prometheus,
            "Print the Prometheus text format, with DIR as the label 'log'")
      .excludes(json);
  command.on_run([&stats] { return run(stats); });
}

void add_salvage(Command& varve) {
  Command& command = varve.add_command(
      "salvage",
      "Make a damaged log or broker writable again, and keep copies of the damaged files");
  auto& salvage = command.state<SalvageCommand>();
  add_directory(command, salvage.directory);
  add_open_timeout(command, salvage.open_timeout);
  add_dry_run(command, salvage.dry_run);
  command.footer(
      "--dry-run lists the damage as 'varve verify' does, and exits with 4 if there is any.");
  command.on_run([&salvage] { return run(salvage); });
}

void add_checkpoint(Command& varve) {
  Command& command = varve.add_command("checkpoint", "Print the state in the log's checkpoint");
  auto& look = command.state<LookCommand>();
  add_directory(command, look.directory);
  command.flag("--json", look.json, "Print one JSON object with the offset, size, time and state");
  command.footer(
      "A terminal shows control characters as text. Pipes and files get the exact bytes.");
  add_key_file(command, look.cipher);
  command.on_run([&look] { return run_checkpoint(look); });
}

void add_truncate(Command& varve) {
  Command& command = varve.add_command("truncate", "Delete the newest records");
  auto& truncate = command.state<TruncateCommand>();
  add_directory(command, truncate.directory);
  const Flag after = command.option("--after", "OFFSET|TIME", truncate.from, read_place_after,
                                    "Delete the records after this offset or time");
  command
      .option("--from", "POSITION", truncate.from, read_trim_place,
              "Delete the records from this offset or time on; -N deletes the last N records")
      .excludes(after);
  add_time_kind(command, truncate.by);
  add_open_timeout(command, truncate.open_timeout);
  add_dry_run(command, truncate.dry_run);
  add_json(command, truncate.json);
  command.footer(
      "Either --after or --from is required. Pins and named readers move back to the new end. "
      "Stored values do not change.");
  add_key_file(command, truncate.cipher);
  command.on_run([&truncate] {
    if (truncate.from) return run(truncate);
    complain("--after or --from is required (see 'varve truncate --help')");
    return Exit::usage;
  });
}

void add_trim(Command& varve) {
  Command& command = varve.add_command("trim", "Delete the oldest records and their segments");
  auto& trim = command.state<TrimCommand>();
  add_directory(command, trim.directory);
  const Flag before =
      command.option("--before", "POSITION", trim.before, read_trim_place,
                     "Delete the records before this offset or time; -N keeps the last N records");
  command
      .option("--keep-bytes", "SIZE", trim.keep_bytes, size_between(1, UINT64_MAX),
              "Delete the oldest segments, but keep at least this much data")
      .excludes(before);
  add_time_kind(command, trim.by).needs(before);
  command.flag("--ignore-pins", trim.ignore_pins, "Also delete records that a named pin protects");
  add_open_timeout(command, trim.open_timeout);
  add_dry_run(command, trim.dry_run);
  add_json(command, trim.json);
  command.footer("Either --before or --keep-bytes is required.");
  add_key_file(command, trim.cipher);
  command.on_run([&trim] {
    if (trim.before || trim.keep_bytes) return run(trim);
    complain("--before or --keep-bytes is required (see 'varve trim --help')");
    return Exit::usage;
  });
}

void add_compact(Command& varve) {
  Command& command = varve.add_command(
      "compact", "Keep only the latest record of each key; offsets do not change");
  auto& compact = command.state<CompactCommand>();
  add_directory(command, compact.directory);
  command.flag("--all", compact.all,
               "Seal the active segment first. Without this, only sealed segments are compacted");
  command.option("--key-map-bytes", "SIZE", compact.key_map_bytes, size_between(1, UINT64_MAX),
                 "Memory for keys; with less, compaction takes more passes (default: the stored "
                 "setting, or 64MiB)");
  command.option(
      "--delete-retention", "DURATION", compact.delete_retention,
      duration_between({}, std::chrono::seconds(1'000'000'000), /*bare_unit=*/{}),
      "How long to keep a tombstone (a key without a value) after the first compaction that sees "
      "it (default: the stored setting, or 1d)");
  command.option("--join", "SIZE", compact.join_bytes, parse_segment_bytes,
                 "Merge adjacent segments up to this size. Retention deletes whole segments, so "
                 "merged records stay longer (default: merge only if the stored compaction does, "
                 "and there is no retention by age)");
  add_open_timeout(command, compact.open_timeout);
  add_dry_run(command, compact.dry_run);
  add_json(command, compact.json);
  add_key_file(command, compact.cipher);
  command.on_run([&compact] { return run(compact); });
}

// Returns the argument TO.
Flag add_copy_arguments(Command& command, CopyCommand& copy, const std::string& source) {
  command.argument("DIR", copy.from, source);
  const Flag to = command.argument("TO", copy.to, "Destination directory; must be new or empty");
  command.option("--file-mode", "MODE", copy.file_mode, parse_file_mode,
                 "Octal mode of the copied files, such as 640 (default: 600)");
  add_json(command, copy.json);
  return to;
}

void add_backup(Command& varve) {
  Command& command =
      varve.add_command("backup", "Copy a log, a broker or a cluster, even while it is running");
  auto& copy = command.state<CopyCommand>();
  add_copy_arguments(command, copy,
                     "Directory of the log or broker; may be left out with --broker or a profile")
      .optional();
  command.flag("--full-speed", copy.full_speed,
               "Disable throttling. While a writer is running, the backup pauses 75% of the time "
               "to protect append latency");
  command.footer(
      "The backup of a log is a verified copy, and fails if the log is damaged.\n"
      "A running broker is copied through its Kafka listener, with its whole cluster. Its backup "
      "is verified, and has links only to the one in --previous.");
  on_backup(command, copy);
}

void add_restore(Command& varve) {
  Command& command = varve.add_command("restore", "Verify a backup, copy it, and verify the copy");
  auto& copy = command.state<CopyCommand>();
  add_copy_arguments(command, copy, "Directory of the backup");
  const Flag until = command.option(
      "--until", "POSITION", copy.until, read_trim_place,
      "Restore only the records before this offset or time; -N leaves out the last N records");
  add_time_kind(command, copy.by).needs(until);
  add_dry_run(command, copy.dry_run).needs(until);
  add_key_file(command, copy.cipher);
  on_restore(command, copy);
}

}  // namespace

std::vector<CommandEntry> log_commands() {
  return {
      {"append", add_append},     {"read", add_read},        {"checkpoint", add_checkpoint},
      {"info", add_info},         {"stats", add_stats},      {"verify", add_verify},
      {"dump", add_dump},         {"salvage", add_salvage},  {"trim", add_trim},
      {"truncate", add_truncate}, {"compact", add_compact},  {"backup", add_backup},
      {"restore", add_restore},   {"pin", add_pin_commands}, {"configure", add_configure_command}};
}

void add_bench_command(Command& varve) {
  Command& command =
      varve.add_command("bench", "Measure append and read speed with a temporary log");
  auto& bench = command.state<BenchCommand>();
  command.argument("DIR", bench.directory, "A directory on the disk to measure; not a log");
  command.option("--record-bytes", "SIZE", bench.record_bytes, size_between(8, 1u << 19),
                 "Size of each record, 8 to 512KiB (default: 100)");
  const Flag records = command.option("--records", "N", bench.records,
                                      count_between(1, std::uint64_t{1} << 40), "Append N records");
  command
      .option("--seconds", "DURATION", bench.duration,
              duration_between(std::chrono::milliseconds(1), std::chrono::hours(24)),
              "Append for this long; the disk needs space for all records (default: 3s)")
      .excludes(records);
  command.option("--threads", "N", bench.threads, count_between(1, 1024),
                 "Number of appending threads (default: 1)");
  command.option("--batch", "N", bench.batch, count_between(1, 10'000),
                 "Records per append (default: 1)");
  command.option("--ack", "os|disk", bench.ack, parse_ack,
                 "Wait for the operating system or for the disk (default: disk)");
  command.flag("--json", bench.json, "Print JSON, with times in seconds");
  command.on_run([&bench] { return run(bench); });
}

}  // namespace varve::cli
