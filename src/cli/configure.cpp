// varve configure: changes the settings that a log stores, and applies them.
#include <chrono>
#include <filesystem>
#include <optional>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "broker_folder.hpp"
#include "codecs.hpp"
#include "commands.hpp"
#include "common_flags.hpp"
#include "deletion.hpp"
#include "retention_plan.hpp"
#include "setting_table.hpp"
#include "terminal.hpp"
#include "varve/detail/base/dry_run.hpp"
#include "varve/file_storage.hpp"

namespace varve::cli {
namespace {

struct ConfigureCommand {
  std::filesystem::path directory{};
  SettingChanges changes{};
  bool reset = false;
  bool create = false;
  std::optional<std::uint32_t> file_mode{};
  OpenTimeout open_timeout{};
  bool dry_run = false;
  bool json = false;
  std::shared_ptr<const Cipher> cipher{};
};

struct Configured {
  StoredSettings settings{};
  OffsetRange deleted{};  // at most, until it is done
};

// The size of the segments of a log with these settings; errors are those of Log::open.
Result<std::uint32_t> resolved_segment_bytes(const StoredSettings& settings) {
  Options options;
  Result<void> resolved = obey_all(settings, options);
  if (resolved) resolved = detail::resolve_options(options);
  if (!resolved) return resolved.error();
  return options.segment_bytes;
}

Result<StoredSettings> wanted_settings(StoredSettings stored, const ConfigureCommand& command) {
  // A size that only followed from the bound follows the new one.
  StoredSettings unsized = stored;
  unsized.segment_bytes = StoredSettings{}.segment_bytes;
  if (resolved_segment_bytes(unsized).value_or(0) == stored.segment_bytes) stored = unsized;
  Result<StoredSettings> wanted =
      changed(command.reset ? StoredSettings{} : stored, command.changes);
  if (!wanted) return wanted;
  const Result<std::uint32_t> segment_bytes = resolved_segment_bytes(*wanted);
  if (!segment_bytes) return segment_bytes.error();
  wanted->segment_bytes = *segment_bytes;
  return wanted;
}

bool is_vacant(const std::filesystem::path& directory) {
  const auto storage = open_file_storage(directory, /*create=*/false);
  return storage ? detail::check_empty(**storage).has_value()
                 : storage.error().code() == std::errc::no_such_file_or_directory;
}

// Whether upkeep may seal the active segment for its age or size.
bool may_roll(const Log& log, const Options& options) {
  const auto segments = log.segments();
  if (segments.empty()) return false;
  if (!segments.back().sealed && segments.back().bytes > options.segment_bytes) return true;
  const auto now = std::chrono::ceil<Timestamp::duration>(std::chrono::system_clock::now());
  const auto has_reached = [&](std::chrono::milliseconds age) {
    return age.count() > 0 &&
           log.find_append_time(now - age).value_or(offset_max) > segments.back().offsets.begin;
  };
  return has_reached(options.segment_age) || has_reached(options.retention.age) ||
         (options.compaction && has_reached(options.compaction->max_lag));
}

// Prints the plan, and returns the offsets that retention deletes.
Result<OffsetRange> announce_upkeep(const ConfigureCommand& command, const Options& options) {
  const Result<Log> log = Log::open(command.directory, looking(command.cipher));
  // A real run has checked the directory by now.
  if (!log && command.create &&
      (command.dry_run ? is_vacant(command.directory) : log.error() == Errc::not_a_log))
    return OffsetRange{};
  if (!log) return log.error();
  if (is_replica(*log))
    return Error(Errc::invalid_argument,
                 "a replicated log stores no settings; change the Options of its program");
  if (!log->recovery().lost.empty())
    return Error(Errc::corrupt, to_text(log->recovery().lost.front()));
  const Result<Offset> start = start_after_retention(*log, options, {may_roll(*log, options)});
  if (!start) return start.error();
  const OffsetRange deleted{log->start_offset(), *start};
  if (!deleted.empty())
    announce(command.dry_run,
             fmt::format("delete the records of {} before offset {} at most: {} of {}",
                         command.directory.string(), start->value, deleted.size(),
                         counted(log->end_offset() - deleted.begin, "offset")));
  if (options.compaction && !options.compaction->limit && deleted.end < log->end_offset())
    announce(command.dry_run, "whenever a compaction is due, " +
                                  compaction_in_words(*options.compaction, "the sealed",
                                                      command.directory.string()));
  return deleted;
}

Result<Configured> plan_settings(const ConfigureCommand& command, const StoredSettings& stored,
                                 Options& options) {
  const Result<StoredSettings> wanted = wanted_settings(stored, command);
  if (!wanted) return wanted.error();
  if (const auto obeyed = obey_all(*wanted, options); !obeyed) return obeyed.error();
  const Result<OffsetRange> deleted = announce_upkeep(command, options);
  if (!deleted) return deleted.error();
  return Configured{*wanted, *deleted};
}

Result<Configured> preview_settings(const ConfigureCommand& command) {
  const Result<Log> log = Log::open(command.directory, looking(command.cipher));
  Options options;  // the plan reports why the log does not open
  return plan_settings(command, log ? detail::stored_settings(*log) : StoredSettings{}, options);
}

Result<Configured> apply_settings(const ConfigureCommand& command) {
  if (is_vacant(command.directory))  // wrong settings must not create it
    if (const auto wanted = wanted_settings({}, command); !wanted) return wanted.error();
  Options options = looking(command.cipher);
  options.access = Access::read_write;
  options.create = command.create;
  options.file_mode = command.file_mode;
  options.background = Background::manual;  // nothing is deleted before the settings are stored
  Configured done;
  const auto plan = [&](const StoredSettings& stored, Options& opening) -> Result<void> {
    const Result<Configured> planned = plan_settings(command, stored, opening);
    if (!planned) return planned.error();
    done = *planned;
    return {};
  };
  Result<Log> log =
      open_to_change(command.directory, std::move(options), command.open_timeout, plan);
  if (!log) return log.error();
  if (const auto stored = detail::store_settings(*log, done.settings); !stored)
    return stored.error();
  // It also prepares the next segment, for which a full disk may have no room.
  if (const auto kept = log->tick(); !kept && kept.error() != Errc::no_space) return kept.error();
  if (const auto closed = log->close(); !closed) return closed.error();
  done.deleted.end = log->start_offset();
  return done;
}

Exit run_configure(const ConfigureCommand& command) {
  if (const auto allowed = refuse_broker_folder(command.directory); !allowed)
    return fail(allowed.error());
  const Result<Configured> done =
      command.dry_run ? preview_settings(command) : apply_settings(command);
  if (!done) return fail_to_free(done.error());
  Output output;
  if (command.json) {
    const Json json = {{"dry_run", command.dry_run},
                       {"settings", json_of(done->settings)},
                       {"offsets", json_of(done->deleted)}};
    output.line(json.dump());
    return output.finish(Exit::ok);
  }
  for (const std::string& line : lines_of(done->settings)) output.line("setting   " + line);
  output.line(fmt::format("{} offsets [{}, {})", command.dry_run ? "would delete" : "deleted  ",
                          done->deleted.begin.value, done->deleted.end.value));
  return output.finish(Exit::ok);
}

}  // namespace

void add_configure_command(Command& varve) {
  Command& command = varve.add_command(
      "configure", "Change a log's stored retention, compaction and sizes, and apply them");
  auto& configure = command.state<ConfigureCommand>();
  add_directory(command, configure.directory);
  const Flag create = command.flag("--create", configure.create, "Create the log if there is none");
  command
      .option("--file-mode", "MODE", configure.file_mode, parse_file_mode,
              "Octal mode of the log's files, such as 640 (default: 600 for a new log)")
      .needs(create);
  command.flag("--reset", configure.reset,
               "Return the settings that are not given to the defaults");
  add_setting_flags(command, configure.changes);
  add_open_timeout(command, configure.open_timeout);
  add_dry_run(command, configure.dry_run);
  add_json(command, configure.json);
  add_key_file(command, configure.cipher);
  command.footer(
      "'varve info' shows the settings, and 'varve append' obeys them. Without a change, this "
      "command only deletes and compacts what is due.\n"
      "A program that opens the log for writing replaces the settings with its own.");
  command.on_run([&configure] { return run_configure(configure); });
}

}  // namespace varve::cli
