// varve trim: forgets the oldest records of a log.
#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <system_error>
#include <vector>

#include <fmt/format.h>

#include "broker_folder.hpp"
#include "codecs.hpp"
#include "commands.hpp"
#include "deletion.hpp"
#include "json.hpp"
#include "pin.hpp"
#include "place.hpp"
#include "segments.hpp"
#include "terminal.hpp"
#include "varve/inspect.hpp"
#include "varve/log.hpp"

namespace varve::cli {
namespace {

// The last batch of the segment from which on it has at least so many bytes. This reads the log up to
// there, and needs no codec or key.
Result<Offset> batch_keeping(const TrimCommand& command, const SegmentInfo& segment,
                             std::uint64_t bytes) {
  Offset start = segment.offsets.begin;
  const auto read = dump(command.directory, [&](const FrameInfo& frame) {
    if (frame.file != segment.file) return frame.file < segment.file;
    if (frame.position.value + bytes > segment.bytes) return false;
    if (frame.state != FrameInfo::State::damaged) start = frame.base_offset;
    return true;
  });
  if (!read) return read.error();
  return start;
}

// The offset from which on the log has at least --keep-bytes. Only whole segments go, unless the disk
// has no room for another one and they are the lesser part of the excess.
Result<Offset> start_keeping(const Log& log, const TrimCommand& command) {
  const std::vector<SegmentInfo> segments = log.segments();
  std::uint64_t excess = bytes_of(segments) - std::min(bytes_of(segments), *command.keep_bytes);
  std::uint64_t whole = 0;
  Offset start = log.start_offset();
  for (const SegmentInfo& segment : segments) {
    if (segment.bytes > excess) {
      std::error_code unknown;
      const auto space = std::filesystem::space(command.directory, unknown);
      if (unknown || space.available >= segment.bytes || excess <= whole) break;
      const auto inside = batch_keeping(command, segment, segment.bytes - excess);
      if (!inside) return inside;
      return std::max(start, *inside);
    }
    excess -= segment.bytes;
    whole += segment.bytes;
    start = std::max(start, segment.offsets.end);
  }
  return start;
}

Result<Offset> new_start(const Log& log, const TrimCommand& command) {
  if (command.keep_bytes) return start_keeping(log, command);
  return offset_to_change(log, *command.before, command.by, Change::trim);
}

Result<void> check_own(const Log& log) {
  if (!is_replica(log)) return {};
  return Error(Errc::invalid_argument,
               "cannot trim a replicated log with this command; call Log::truncate_prefix in the "
               "process that runs the replica");
}

Result<void> check_pins_allow(const Log& log, Offset start) {
  const auto pins = log.pins();
  if (!pins) return pins.error();
  for (const NamedPin& pin : *pins) {
    if (std::max(pin.offset, log.start_offset()) >= start || has_expired(pin)) continue;
    return Error(Errc::invalid_argument,
                 fmt::format("pin '{}' protects the records from offset {}; move or remove it with "
                             "'varve pin', or pass --ignore-pins",
                             pin.name, pin.offset.value));
  }
  return {};
}

Result<void> check_checkpoint_allows(const Log& log, Offset start) {
  const auto checkpoint = log.last_checkpoint();
  if (!checkpoint.has_value()) return checkpoint.error();
  if (!*checkpoint || start <= (*checkpoint)->info().offset) return {};
  return Error(Errc::invalid_argument,
               fmt::format("the checkpoint needs the records from offset {0} on; trim with "
                           "--before {0} at most",
                           (*checkpoint)->info().offset.value));
}

struct Trimmed {
  OffsetRange offsets{};
  std::vector<SegmentInfo> segments{};  // that go
};

Trimmed expected(const Log& log, Offset start) {
  Trimmed trimmed;
  trimmed.offsets = {log.start_offset(), std::max(start, log.start_offset())};
  for (const SegmentInfo& segment : log.segments())
    if (!segment.offsets.empty() && segment.offsets.end <= trimmed.offsets.end)
      trimmed.segments.push_back(segment);
  return trimmed;
}

void announce_trim(const TrimCommand& command, const Log& log, OffsetRange deleted) {
  const std::string kept =
      command.before ? in_words(*command.before, "record")
                     : "the segments with the last " + counted(*command.keep_bytes, "byte");
  announce(command.dry_run,
           fmt::format("delete the records of {} before {}: {} of {}", command.directory.string(),
                       kept, deleted.end - deleted.begin,
                       counted(log.end_offset() - deleted.begin, "offset")));
  if (deleted.empty())
    announce(command.dry_run, "delete nothing: " + data_in_words(log, command.by));
}

void print(const Trimmed& trimmed, const TrimCommand& command, Output& output) {
  if (command.json) {
    const Json json = {{"dry_run", command.dry_run},
                       {"offsets", json_of(trimmed.offsets)},
                       {"segments", json_of(trimmed.segments)},
                       {"bytes", bytes_of(trimmed.segments)}};
    output.line(json.dump());
    return;
  }
  const char* const doing = command.dry_run ? "would remove" : "removed";
  for (const SegmentInfo& segment : trimmed.segments)
    output.line(fmt::format("{} {} [{}, {}) {} bytes", doing, segment.file,
                            segment.offsets.begin.value, segment.offsets.end.value, segment.bytes));
  output.line(fmt::format("{} offsets [{}, {}), {} segments, {} bytes",
                          command.dry_run ? "would forget" : "forgot", trimmed.offsets.begin.value,
                          trimmed.offsets.end.value, trimmed.segments.size(),
                          bytes_of(trimmed.segments)));
}

}  // namespace

Exit run(const TrimCommand& command) {
  if (const auto allowed = refuse_broker_folder(command.directory); !allowed && !command.dry_run)
    return fail(allowed.error());
  Options options = looking(command.cipher);
  options.reuse_segments = false;  // so that the records are erased before the command ends
  options.access = command.dry_run ? Access::read_only : Access::read_write;
  Result<Log> log = open_to_change(command.directory, options, command.open_timeout);
  if (!log) return fail_to_free(log.error());
  if (const auto own = check_own(*log); !own) return fail(own.error());
  const Result<Offset> start = new_start(*log, command);
  if (!start) return fail(start.error());
  if (!log->recovery().lost.empty())  // of a dry run: the real one was refused
    return fail({Errc::corrupt, to_text(log->recovery().lost.front())});
  if (const auto allowed = check_checkpoint_allows(*log, *start); !allowed)
    return fail(allowed.error());
  if (!command.ignore_pins)
    if (const auto allowed = check_pins_allow(*log, *start); !allowed) return fail(allowed.error());
  Trimmed trimmed = expected(*log, *start);
  announce_trim(command, *log, trimmed.offsets);
  Result<void> done;
  if (!command.dry_run) {
    done = log->truncate_prefix(*start);
    if (!done && log->start_offset() < *start) return fail_to_free(done.error());
    if (!done && done.error() == Errc::no_space) {
      complain(
          "warning: some of the deleted records may still be in the first segment, because the "
          "disk has no room for a copy of its rest; they leave with that segment, or with the "
          "next trim that has room. Most of their space is free now, unless a reader has that file "
          "open or a backup links it");
      done = {};
    }
    if (done) done = log->close();
  }
  Output output;
  print(trimmed, command, output);  // also if the records are removed, but not erased
  const auto printed = output.finish(Exit::ok);
  return done ? printed : fail_to_free(done.error());
}

}  // namespace varve::cli
