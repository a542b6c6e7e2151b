// varve pin: lists, creates, moves and removes named pins.
#include "pin.hpp"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <optional>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "codecs.hpp"
#include "commands.hpp"
#include "common_flags.hpp"
#include "deletion.hpp"
#include "json.hpp"
#include "place.hpp"
#include "terminal.hpp"
#include "varve/detail/base/dry_run.hpp"
#include "varve/file_storage.hpp"

namespace varve::cli {
namespace {

struct PinSettings {
  std::filesystem::path directory{};
  std::string name{};
  Place position = Start{};
  TimeKind by = TimeKind::timestamp;
  PinOptions options{};
  std::shared_ptr<const Cipher> cipher{};
  OpenTimeout open_timeout{};
  bool json = false;
  bool dry_run = false;
};

std::uint64_t lag_of(const NamedPin& pin, const Log& log) {
  return std::max(log.high_watermark(), pin.offset) - pin.offset;
}

Exit list_pins(const PinSettings& settings) {
  const Result<Log> log = Log::open(settings.directory, looking());
  if (!log) return fail(log.error());
  const auto pins = log->pins();
  if (!pins) return fail(pins.error());
  Output output;
  for (const NamedPin& pin : *pins)
    output.line(settings.json ? json_of(pin, *log).dump() : to_text(pin, *log));
  return output.finish(Exit::ok);
}

// Opens the log for a change of the pin. A mistyped name must not pass for a success.
Result<Log> open_for_pin(const PinSettings& settings, bool must_exist, bool as_writer,
                         OpenTimeout timeout = {}) {
  Options options = looking(settings.cipher);
  as_writer = as_writer && !settings.dry_run;
  if (as_writer) options.access = Access::read_write;
  Result<Log> log = open_to_change(settings.directory, options, timeout);
  if (!log) return log;
  const auto pin = log->find_pin(settings.name);
  if (!pin.has_value()) return pin.error();
  if (must_exist && !*pin)
    return Error(Errc::invalid_argument,
                 fmt::format("there is no pin named '{}'; see 'varve pin list'", settings.name));
  return log;
}

bool lets_readers_pin(const PinSettings& settings) {
  const auto storage = open_file_storage(settings.directory, /*create=*/false);
  return storage && detail::accepts_reader_pins(**storage);
}

// While a writer runs, a pin is changed as a reader does it. If the log does not allow that, the
// command waits for its turn, and the writer's lock is the error to show.
struct PinChange {
  PinChange(const PinSettings& settings, bool must_exist)
      : log(open_for_pin(settings, must_exist, /*as_writer=*/true,
                         lets_readers_pin(settings) ? OpenTimeout() : settings.open_timeout)) {
    if (log || log.error() != Errc::locked) return;
    writer_runs = log.error();
    log = open_for_pin(settings, must_exist, /*as_writer=*/false);
  }

  Exit refuse(const Error& error) const {
    return fail(writer_runs && error == Errc::read_only ? *writer_runs : error);
  }

  Result<Log> log;
  std::optional<Error> writer_runs{};
};

void announce_pin(const PinSettings& settings, Offset offset) {
  std::string plan =
      fmt::format("set pin '{}' to {}; it does not protect the records before offset {}",
                  settings.name, in_words(settings.position, "record"), offset.value);
  if (const auto expiry = settings.options.expire_after; expiry && expiry->count() > 0)
    plan += ", or any if it is not moved for " + in_words(*expiry);
  announce(settings.dry_run, plan);
}

Exit preview_pin(const PinSettings& settings, Offset offset) {
  const Json json = {{"name", json_of(std::string_view(settings.name))},
                     {"offset", offset.value},
                     {"dry_run", true}};
  Output output;
  output.line(settings.json ? json.dump()
                            : fmt::format("would set {} to {}", settings.name, offset.value));
  return output.finish(Exit::ok);
}

Exit set_pin(const PinSettings& settings, bool must_exist) {
  PinChange change(settings, must_exist);
  Result<Log>& log = change.log;
  if (!log) return fail(log.error());
  const Result<Offset> offset = offset_to_change(*log, settings.position, settings.by, Change::pin);
  if (!offset) return fail(offset.error());
  announce_pin(settings, *offset);
  if (settings.dry_run) return preview_pin(settings, *offset);
  // The next commit of an open reader would undo the move.
  const auto storage = open_file_storage(settings.directory, /*create=*/false);
  const auto unused = storage ? (*storage)->lock_reader(settings.name) : storage.error();
  if (!unused) return fail(unused.error());
  const auto pin = log->pin(settings.name, *offset, settings.options);
  if (!pin) return change.refuse(pin.error());
  if (const auto closed = log->close(); !closed) return fail(closed.error());
  Output output;
  output.line(settings.json ? json_of(*pin, *log).dump() : to_text(*pin, *log));
  return output.finish(Exit::ok);
}

Exit remove_pin(const PinSettings& settings) {
  PinChange change(settings, /*must_exist=*/true);
  Result<Log>& log = change.log;
  if (!log) return fail(log.error());
  announce(
      settings.dry_run,
      fmt::format("remove pin '{}' of {}; retention may then delete the records that it protects",
                  settings.name, settings.directory.string()));
  if (settings.dry_run) return Exit::ok;
  if (const auto removed = log->remove_reader(settings.name); !removed)
    return change.refuse(removed.error());
  const auto closed = log->close();
  return closed ? Exit::ok : fail(closed.error());
}

void add_set_pin(Command& command, bool must_exist) {
  auto& settings = command.state<PinSettings>();
  add_directory(command, settings.directory);
  command.argument("NAME", settings.name, "Name of the pin");
  command.argument("POSITION", Command::parse_into(settings.position, read_place_to_delete),
                   "First record to keep: start, end, an offset or a time");
  command.option("--expire-after", "DURATION", settings.options.expire_after,
                 parse_duration_with_unit,
                 "Let retention ignore the pin if it is not moved for this long; 0 means never");
  add_time_kind(command, settings.by);
  add_open_timeout(command, settings.open_timeout);
  add_dry_run(command, settings.dry_run);
  add_json(command, settings.json);
  add_key_file(command, settings.cipher);
  command.on_run([&settings, must_exist] { return set_pin(settings, must_exist); });
}

}  // namespace

bool has_expired(const NamedPin& pin) {
  return pin.expired_at(
      std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now()));
}

Json json_of(const NamedPin& pin, const Log& log) {
  return {{"name", json_of(std::string_view(pin.name))},
          {"offset", pin.offset.value},
          {"lag", lag_of(pin, log)},
          {"updated", json_of(pin.updated)},
          {"expire_after_ms", pin.expire_after.count()},
          {"expired", has_expired(pin)}};
}

std::string to_text(const NamedPin& pin, const Log& log) {
  std::string text = fmt::format("{} at {}, lag {}, updated {}", pin.name, pin.offset.value,
                                 lag_of(pin, log), to_text(pin.updated));
  if (has_expired(pin))
    text += ", expired";
  else if (pin.expire_after.count() > 0)
    text += fmt::format(", expires after {} s",
                        std::chrono::duration<double>(pin.expire_after).count());
  if (pin.offset < log.start_offset())
    text += fmt::format(", records below {} were deleted", log.start_offset().value);
  return text;
}

void add_pin_commands(Command& varve) {
  Command& pin = varve.add_command("pin", "Manage the named pins that hold back retention");
  pin.footer(
      "Only 'list' and --dry-run work on a replica.\n"
      "While a writer is running, changes need --open-timeout, or a log that lets readers store "
      "pins.\n"
      "For the readers of a replicated log, use 'varve cluster status' and 'remove-reader'.");

  Command& list = pin.add_command("list", "Print each pin with its offset and lag");
  auto& listing = list.state<PinSettings>();
  add_directory(list, listing.directory);
  add_json(list, listing.json);
  list.on_run([&listing] { return list_pins(listing); });

  add_set_pin(pin.add_command("set", "Create a pin, or move it if it exists"), false);
  add_set_pin(pin.add_command("move", "Move an existing pin forward or back"), true);

  Command& remove = pin.add_command("remove", "Remove a pin, or a named reader that is not in use");
  auto& removal = remove.state<PinSettings>();
  add_directory(remove, removal.directory);
  remove.argument("NAME", removal.name, "Name of the pin");
  add_open_timeout(remove, removal.open_timeout);
  add_dry_run(remove, removal.dry_run);
  remove.on_run([&removal] { return remove_pin(removal); });
}

}  // namespace varve::cli
