// varve read: records as lines, of a log at rest or beside its writer.
#include <unistd.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "codecs.hpp"
#include "commands.hpp"
#include "json.hpp"
#include "place.hpp"
#include "terminal.hpp"
#include "varve/key_index.hpp"
#include "varve/log.hpp"

namespace varve::cli {
namespace {

// How long to wait for records before looking whether anybody still wants them.
constexpr std::chrono::milliseconds look_up_interval{100};

class RecordLines {
 public:
  explicit RecordLines(const ReadCommand& command) : command_(command) {}

  // Of a RecordView or an OwnedRecord. Valid until the next call.
  template <class Stored>
  const std::string& of(const Stored& record) {
    if (command_.output.json) {
      line_ = '{';
      json_form::write_fields(line_, record);
      line_.append(R"(,"append_time":)").append(text_of(record.append_time)) += '}';
    } else {
      format_record_line(command_.output, view_of(record.key), view_of(record.value), line_);
      if (command_.append_times) line_.insert(0, text_of(record.append_time) + '\t');
    }
    return line_;
  }

 private:
  static std::optional<Bytes> view_of(std::optional<Bytes> field) { return field; }
  static std::optional<Bytes> view_of(const std::optional<std::string>& field) {
    return field ? std::optional(bytes(*field)) : std::nullopt;
  }

  // Neighbours mostly share it.
  const std::string& text_of(Timestamp append_time) {
    if (std::exchange(append_time_, append_time) == append_time) return append_time_text_;
    const std::optional<std::string> date = format_rfc3339(append_time);
    append_time_text_ = date.value_or(std::to_string(append_time.time_since_epoch().count()));
    if (date && command_.output.json) append_time_text_ = '"' + *date + '"';
    return append_time_text_;
  }

  const ReadCommand& command_;
  std::string line_{};
  std::optional<Timestamp> append_time_{};  // that append_time_text_ has
  std::string append_time_text_{};
};

class Printer {
 public:
  Printer(const Log& log, Offset from, const ReadCommand& command);

  Exit run();

 private:
  enum class Next { go_on, stop };

  Next print(const RecordView& record);
  Next meet(const Error& error);
  void complain_of_lost();
  void report_uncommitted();
  Next wait_for_more();
  bool at_until() const { return until_offset_ && reader_.next_offset() >= *until_offset_; }
  // The end of the offsets that were read.
  Offset reached() const { return top_.value_or(reader_.next_offset()); }

  const Log& log_;
  const Offset from_;
  const ReadCommand& command_;
  const Offset first_end_ = log_.end_offset();
  std::optional<Timestamp> from_time_{};  // until a record of it has come
  std::optional<Offset> until_offset_{};
  std::optional<Timestamp> until_time_{};
  std::optional<Offset> top_{};  // where it begins to read newest first
  Reader reader_;
  Output output_{};
  std::unique_ptr<StopSignals> stop_{};
  RecordLines lines_{command_};
  std::uint64_t printed_ = 0;
  std::string last_damage_{};
  Exit exit_ = Exit::ok;
};

Visible visible_to(const ReadCommand& command) {
  return command.uncommitted ? Visible::appended : Visible::acknowledged;
}

// Reads up to the end that the log has now, unless it is followed: a writer may be faster than us.
std::optional<Offset> until_offset(const Log& log, Offset from, const ReadCommand& command) {
  std::optional<Offset> until;
  if (!command.follow && from <= log.end_offset()) until = log.end_offset();
  // A time is compared record by record. Any other position fails only where reading does.
  if (command.until && !std::holds_alternative<Timestamp>(*command.until))
    until = std::min(until.value_or(offset_max), offset_of(log, *command.until, Counting::estimate,
                                                           visible_to(command), command.by)
                                                     .value_or(offset_max));
  return until;
}

Printer::Printer(const Log& log, Offset from, const ReadCommand& command)
    : log_(log),
      from_(from),
      command_(command),
      until_offset_(until_offset(log, from, command)),
      reader_(reader_of_visible(log, from, {until_offset_, visible_to(command)})) {
  // An offset beyond the end is reported by the forward reader.
  if (command.newest_first && from <= first_end_) {
    top_ = std::min(*until_offset_,
                    offset_of(log, End{}, Counting::exact, visible_to(command)).value());
    const auto floor =
        std::holds_alternative<Start>(command.from) ? std::nullopt : std::optional(from);
    const Offset top = std::max(*std::exchange(until_offset_, std::nullopt), from);
    reader_ = reader_of_visible(log, top, {floor, visible_to(command), true});
    return;
  }
  if (const auto* time = std::get_if<Timestamp>(&command.from)) from_time_ = *time;
  if (command.until)
    if (const auto* time = std::get_if<Timestamp>(&*command.until)) until_time_ = *time;
  if (command.follow) stop_ = std::make_unique<StopSignals>();
}

Exit Printer::run() {
  Next next = command_.max == 0 || at_until() ? Next::stop : Next::go_on;
  while (next == Next::go_on) {
    if (reader_.advance())
      next = print(reader_.record());
    else if (const Result<void> status = reader_.status(); !status)
      next = meet(status.error());
    else
      next = wait_for_more();
    if (stop_ && stop_->requested()) next = Next::stop;
  }
  if (exit_ == Exit::ok && reached() >= (top_ ? first_end_ : log_.end_offset())) complain_of_lost();
  report_uncommitted();
  return output_.finish(exit_);
}

Printer::Next Printer::print(const RecordView& record) {
  const Timestamp time = time_of(record, command_.by);
  if (until_time_ && time >= *until_time_) return Next::stop;
  // Where none was there yet the reader began at the end, and what comes next may be earlier.
  if (from_time_ && time < *from_time_) return Next::go_on;
  from_time_.reset();
  if (!output_.line(lines_.of(record))) return Next::stop;
  return ++printed_ == command_.max ? Next::stop : Next::go_on;
}

// After damage the reader goes on with what is left; anything else ends the reading.
Printer::Next Printer::meet(const Error& error) {
  std::string damage = fmt::format("{} {}", reader_.next_offset().value, error.message());
  if (damage == last_damage_) return Next::stop;  // there is no way past it
  last_damage_ = std::move(damage);
  output_.flush();
  if (error == Errc::offset_out_of_range) {
    complain(error.message() + "; give --from an offset in the log, start or end");
    exit_ = worse(exit_, exit_for(error));
  } else {
    exit_ = worse(exit_, fail(error));
  }
  return error == Errc::corrupt ? Next::go_on : Next::stop;
}

// What is missing after the end that the log has left is nothing that a reader could come upon.
void Printer::complain_of_lost() {
  output_.flush();
  for (const Damage& one : log_.recovery().lost)
    if (one.offsets.empty() || one.offsets.end > from_)
      exit_ = worse(exit_, fail({Errc::corrupt, to_text(one)}));
}

// The other replicas may have committed them, and this may be the only copy that is left.
void Printer::report_uncommitted() {
  const Offset begin = reached();
  Offset end = std::min(log_.end_offset(), command_.follow ? offset_max : first_end_);
  if (command_.until && std::holds_alternative<Offset>(*command_.until))
    end = std::min(end, std::get<Offset>(*command_.until));
  if (command_.uncommitted || begin < log_.high_watermark() || begin >= end) return;
  output_.flush();
  complain(fmt::format(
      "this replica also has the offsets [{}, {}), but does not know whether they are committed; "
      "add --uncommitted to print them",
      begin.value, end.value));
}

Printer::Next Printer::wait_for_more() {
  if (!command_.follow || at_until() || !output_.flush() || !output_.open()) return Next::stop;
  const Result<bool> more = reader_.wait(look_up_interval);
  return more.has_value() ? Next::go_on : meet(more.error());
}

// The first record of that time or a later one among those that can be read.
Offset find_readable(const Log& log, Timestamp time, TimeKind by, Offset from) {
  Reader reader = reader_of_visible(log, from);
  for (Offset before{};; before = reader.next_offset()) {
    for (const RecordView& record : reader)
      if (time_of(record, by) >= time) return record.offset;
    if (reader.status() || reader.next_offset() <= before) return reader.next_offset();
  }
}

// Reports an error, and raises `exit`. Nullopt: reading cannot go on.
std::optional<Offset> resolve(const Log& log, const Place& place, const ReadCommand& command,
                              Exit& exit) {
  const Result<Offset> found =
      offset_of(log, place, Counting::estimate, visible_to(command), command.by);
  if (found) return *found;
  exit = worse(exit, fail(found.error()));
  const auto* const time = std::get_if<Timestamp>(&place);
  if (time == nullptr || found.error() != Errc::corrupt) return std::nullopt;
  return find_readable(log, *time, command.by, log.start_offset());
}

// For --key and --latest. It stops at the first error.
Result<void> print_latest(Log& log, const ReadCommand& command, Output& output) {
  const KeyIndex index(log);
  RecordLines lines(command);
  for (const std::string& key : command.wanted_keys) {
    const auto record = index.find(key);
    if (!record.has_value()) return record.error();
    if (*record && !output.line(lines.of(**record))) break;
  }
  if (!command.latest) return {};
  auto listing = index.records();
  if (!listing) return listing.error();
  for (std::uint64_t printed = 0; printed != command.max; ++printed) {
    const auto record = listing->next();
    if (!record.has_value()) return record.error();
    if (!*record || !output.line(lines.of(**record))) break;
  }
  return {};
}

}  // namespace

Exit run(const ReadCommand& given) {
  Result<Log> log = Log::open(given.directory, looking(given.cipher));
  if (!log) return fail(log.error());
  if (given.latest || !given.wanted_keys.empty()) {
    Output output;
    const Result<void> printed = print_latest(*log, given, output);
    output.flush();
    return output.finish(printed ? Exit::ok : fail(printed.error()));
  }
  Exit exit = Exit::ok;
  const std::optional<Offset> from = resolve(*log, given.from, given, exit);
  if (!from) return exit;
  ReadCommand command = given;
  if (command.newest_first && command.until) {  // where it begins, so it must be known first
    const std::optional<Offset> until = resolve(*log, *given.until, given, exit);
    if (!until) return exit;
    // Timestamps need not be in order, and only those from `from` on count.
    const auto* const time = std::get_if<Timestamp>(&*given.until);
    command.until =
        time != nullptr && *until < *from ? find_readable(*log, *time, given.by, *from) : *until;
  }
  return worse(exit, Printer(*log, *from, command).run());
}

}  // namespace varve::cli
