// varve truncate: deletes the newest records of a log.
#include "truncate.hpp"

#include <utility>
#include <variant>

#include <fmt/format.h>

#include "broker_folder.hpp"
#include "codecs.hpp"
#include "commands.hpp"
#include "deletion.hpp"
#include "json.hpp"
#include "place.hpp"
#include "terminal.hpp"
#include "varve/detail/base/dry_run.hpp"
#include "varve/log_store.hpp"

namespace varve::cli {
namespace {

// The records are only shown, so damage or a missing key does not stop their deletion.
std::string times_of(const Log& log, OffsetRange offsets) {
  const std::string timestamps = times_in_words(log, offsets, TimeKind::timestamp);
  if (timestamps.empty()) return "";
  return fmt::format(", with {} and {}", timestamps,
                     times_in_words(log, offsets, TimeKind::append_time));
}

// The first offset after `from`, or before it, at which an append is known to end.
Offset next_batch_end(const Log& log, Offset from, bool newest_first) {
  Reader reader = log.reader(from, {.visible = Visible::committed, .newest_first = newest_first});
  while (reader.advance() && !reader.at_batch_end()) continue;
  return reader.next_offset();
}

// Small appends are stored together without their ends, so the log cannot tell them from a batch.
void announce_split(const Log& log, Offset new_end, bool dry_run) {
  if (new_end <= log.start_offset()) return;
  const Offset end = next_batch_end(log, new_end - 1, /*newest_first=*/false);
  const Offset begin = next_batch_end(log, new_end, /*newest_first=*/true);
  if (begin < new_end && new_end < end)
    announce(dry_run,
             fmt::format("split the offsets [{0}, {1}), which are stored together and may be one "
                         "atomic batch; give offset {0} or {1} to keep none of them or all",
                         begin.value, end.value));
}

Result<void> check_checkpoint_stays(const Log& log, Offset new_end) {
  const auto checkpoint = log.last_checkpoint().value_or(std::nullopt);
  if (!checkpoint || checkpoint->info().offset <= new_end) return {};
  return Error(Errc::invalid_argument,
               fmt::format("cannot end the log at offset {}: its checkpoint includes the records "
                           "below offset {}; use 'varve restore --until' with a backup whose "
                           "checkpoint is older",
                           new_end.value, checkpoint->info().offset.value));
}

Result<void> truncate_and_close(Log& log, Offset new_end) {
  const Result<bool> erased = truncate_and_erase(log, new_end);
  if (!erased.has_value()) return erased.error();
  if (!*erased)
    complain(
        "warning: some of the deleted records may still be in the last segment, because the disk "
        "has no room for its copy and it cannot be shortened; the next writer erases them");
  return log.close();
}

}  // namespace

Result<OffsetRange> plan_truncation(const Log& log, const Place& from, TimeKind by) {
  if (!log.recovery().lost.empty())  // of a read-only log: a writer was refused
    return Error(Errc::corrupt, to_text(log.recovery().lost.front()));
  const Result<Offset> begin = offset_to_change(log, from, by, Change::go_back);
  // If a checkpoint has replaced the records there, that is the reason to give.
  if (!begin && begin.error() == Errc::offset_out_of_range && log.start_offset() > Offset{}) {
    const Offset end =
        offset_of(log, from, Counting::exact, Visible::committed, by).value_or(offset_max);
    if (const auto stays = check_checkpoint_stays(log, end); !stays)
      return Error(Errc::invalid_argument, stays.error().context() + "; " + data_in_words(log, by));
  }
  if (!begin) return begin.error();
  Result<void> allowed = check_checkpoint_stays(log, *begin);
  if (allowed) allowed = detail::check_truncate_suffix(log, *begin);
  if (!allowed) return allowed.error();
  return OffsetRange{*begin, log.end_offset()};
}

Result<void> announce_truncation(const Log& log, OffsetRange deleted, const std::string& action,
                                 bool dry_run) {
  const auto pins = log.pins();
  if (!pins) return pins.error();
  announce(dry_run, fmt::format("{} from offset {} on: {} of {}{}", action, deleted.begin.value,
                                deleted.size(), counted(deleted.end - log.start_offset(), "offset"),
                                times_of(log, deleted)));
  announce_split(log, deleted.begin, dry_run);
  for (const NamedPin& pin : *pins)
    if (pin.offset > deleted.begin)
      announce(dry_run, fmt::format("move the pin or reader '{}' from offset {} back to {}",
                                    pin.name, pin.offset.value, deleted.begin.value));
  return {};
}

Options truncating(std::shared_ptr<const Cipher> cipher) {
  Options options = looking(std::move(cipher));
  options.access = Access::read_write;
  return options;
}

Exit run(const TruncateCommand& command) {
  if (const auto allowed = refuse_broker_folder(command.directory); !allowed)
    return fail(allowed.error());
  Options options = truncating(command.cipher);
  if (command.dry_run) options.access = Access::read_only;
  Result<Log> log = open_to_change(command.directory, std::move(options), command.open_timeout);
  if (!log) return fail_to_free(log.error());
  const Result<OffsetRange> deleted = plan_truncation(*log, *command.from, command.by);
  if (!deleted) return fail(deleted.error());
  Result<void> done = announce_truncation(
      *log, *deleted, "delete the records of " + command.directory.string(), command.dry_run);
  // A count would start from the new end, even if only a part of the records is deleted.
  if (done && std::holds_alternative<Last>(*command.from) && !deleted->empty())
    announce(command.dry_run,
             fmt::format("if this fails or is interrupted, repeat it with --from {}, not a count",
                         deleted->begin.value));
  if (done && !command.dry_run) done = truncate_and_close(*log, deleted->begin);
  if (!done) return fail_to_free(done.error());
  Output output;
  if (command.json)
    output.line(Json{{"dry_run", command.dry_run}, {"offsets", json_of(*deleted)}}.dump());
  else
    output.line(fmt::format("{} offsets [{}, {})", command.dry_run ? "would delete" : "deleted",
                            deleted->begin.value, deleted->end.value));
  return output.finish(Exit::ok);
}

}  // namespace varve::cli
