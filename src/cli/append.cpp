// varve append: a record a line from standard input, and the offset of each once it is safe.
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstddef>
#include <cstring>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "broker_folder.hpp"
#include "commands.hpp"
#include "record_input.hpp"
#include "terminal.hpp"
#include "varve/detail/base/dry_run.hpp"
#include "varve/log.hpp"

namespace varve::cli {
namespace {

// Of lines that are one append. A segment must have room for them. Damage to a batch costs all its
// records, so it is large only where compression gains by that.
std::size_t batch_bytes(const AppendCommand& command) {
  const std::size_t most = command.compression.codec ? 128 * 1024 : 4 * 1024;
  return command.segment_bytes ? std::min<std::size_t>(most, *command.segment_bytes / 4) : most;
}

// Lines are appended as they arrive: all that is there is handed to the operating system, one flush
// makes it durable, and only then are its offsets told. Slow input is thereby acknowledged line by
// line, and fast input costs a flush for this many bytes.
constexpr std::size_t unacknowledged_bytes_max = 4 << 20;

// Input from a file never lets the command idle, and it waits for each sync anyway. Waking the log's
// background threads would then only cost time.
bool does_own_chores(const AppendCommand& command) {
  return command.ack == Ack::disk && RecordInput::is_file();
}

class Appender {
 public:
  Appender(Log& log, const AppendCommand& command)
      : log_(log), command_(command), batch_bytes_(batch_bytes(command)), input_(command.input) {}

  Exit run();

 private:
  bool append_available();
  bool add(const RecordSource& source);
  bool append_batch();
  Result<void> append(std::span<const Record> records);
  bool refuse(const Error& error, std::uint64_t first_line, std::uint64_t last_line);
  bool acknowledge();
  void print_offsets();

  Log& log_;
  const AppendCommand& command_;
  const std::size_t batch_bytes_;
  Output output_;
  StopSignals stop_;
  ProgressLine progress_{"appended", !is_terminal(STDIN_FILENO) && !is_terminal(STDOUT_FILENO)};
  RecordInput input_;
  std::vector<Record> batch_{};         // to be appended together
  std::size_t taken_bytes_ = 0;         // of batch_
  std::vector<std::uint64_t> lines_{};  // of each record that was taken
  std::uint64_t appended_ = 0;
  OffsetRange unacknowledged_{};
  std::size_t unacknowledged_bytes_ = 0;  // of input
  Exit exit_ = Exit::ok;
};

Exit Appender::run() {
  for (bool more = true; more;) {
    const Result<RecordInput::State> state = input_.fill(stop_);
    if (!state) exit_ = fail(state.error());
    more = state && append_available() && *state == RecordInput::State::open;
    if (more && unacknowledged_bytes_ < unacknowledged_bytes_max && RecordInput::is_ready())
      continue;
    if (!acknowledge()) break;
    // As in the background, a failure that matters also fails the next append or close().
    if (more && does_own_chores(command_)) (void)log_.tick();
  }
  const Result<void> closed = log_.close();
  if (!closed) exit_ = worse(exit_, fail(closed.error()));
  if (stop_.requested() && exit_ == Exit::ok) stop_.die_of_it();
  return exit_;
}

// Appends the complete records of the input. False when one was refused: those before it stand.
bool Appender::append_available() {
  for (;;) {
    const Result<bool> next = input_.next(batch_.emplace_back());
    if (next.has_value() && *next) {
      if (!add(input_.source())) return false;
      continue;
    }
    batch_.pop_back();
    if (!append_batch()) return false;
    if (next.has_value()) return true;
    complain(next.error().context());
    exit_ = Exit::error;
    return false;
  }
}

// Takes the last record of batch_, which may have to begin the next batch.
bool Appender::add(const RecordSource& source) {
  constexpr std::size_t record_bytes = 16;  // besides what is in it
  const std::size_t takes = record_bytes + source.bytes;
  if (taken_bytes_ + takes > batch_bytes_ && !append_batch()) return false;
  lines_.push_back(source.line);
  taken_bytes_ += takes;
  return taken_bytes_ < batch_bytes_ || append_batch();
}

// Appends the lines that were taken. False if one was refused: those before it stand.
bool Appender::append_batch() {
  const auto taken = std::span(batch_).first(lines_.size());
  const Result<void> all = taken.empty() ? Result<void>() : append(taken);
  // After this error any of them may be in the log. After the others, none is.
  if (!all && all.error() == Errc::failed)
    return refuse(all.error(), lines_.front(), lines_.back());
  for (std::size_t i = 0; !all && i < taken.size(); ++i)
    if (const Result<void> one = append(taken.subspan(i, 1)); !one)
      return refuse(one.error(), lines_[i], lines_[i]);
  batch_.erase(batch_.begin(), batch_.begin() + std::ssize(taken));
  lines_.clear();
  unacknowledged_bytes_ += std::exchange(taken_bytes_, 0);
  return true;
}

Result<void> Appender::append(std::span<const Record> records) {
  const Result<OffsetRange> offsets = log_.append(records, {.ack = Ack::os});
  if (!offsets) return offsets.error();
  appended_ += records.size();
  if (unacknowledged_.empty()) unacknowledged_.begin = offsets->begin;
  unacknowledged_.end = offsets->end;
  return {};
}

bool Appender::refuse(const Error& error, std::uint64_t first_line, std::uint64_t last_line) {
  const std::string lines = first_line == last_line
                                ? fmt::format("line {}", first_line)
                                : fmt::format("lines {} to {}", first_line, last_line);
  const char* const flag = command_.segment_bytes ? "--segment-bytes" : "--max-record-bytes";
  complain(error == Errc::batch_too_large
               ? fmt::format("{}: the record is too large; raise {}", lines, flag)
               : fmt::format("{}: {}", lines, explain(error)));
  exit_ = exit_for(error);
  return false;
}

// Prints the offsets that were appended since the last time, once they are as safe as was asked
// for.
bool Appender::acknowledge() {
  if (!unacknowledged_.empty() && command_.ack == Ack::disk) {
    const Result<void> synced = log_.sync();
    if (!synced) {
      exit_ = worse(exit_, fail(synced.error()));
      return false;
    }
  }
  print_offsets();
  unacknowledged_ = {};
  unacknowledged_bytes_ = 0;
  if (!output_.flush()) {
    if (output_.error()) {
      exit_ = worse(exit_, fail(*output_.error()));
    } else if (exit_ == Exit::ok && !stop_.requested()) {
      complain(
          fmt::format("standard output was closed; stopped after {} records. To discard the "
                      "offsets, redirect them to /dev/null",
                      appended_));
      exit_ = Exit::error;
    }
    return false;
  }
  progress_.update(appended_);
  return true;
}

// Ten neighbours differ only in their last digit, so the others are formatted once.
void Appender::print_offsets() {
  std::array<char, 4096> lines;
  char* end = lines.data();
  for (std::uint64_t offset = unacknowledged_.begin.value; offset < unacknowledged_.end.value;) {
    std::array<char, 24> tens{};
    char* const tens_end =
        offset < 10 ? tens.data() : std::to_chars(tens.data(), &tens.back(), offset / 10).ptr;
    do {
      std::memcpy(end, tens.data(), tens.size());
      end += tens_end - tens.data();
      *end++ = static_cast<char>('0' + offset % 10);
      *end++ = '\n';
    } while (++offset % 10 != 0 && offset < unacknowledged_.end.value);
    const bool has_room = &lines.back() - end > 10 * std::ssize(tens);
    if (has_room && offset < unacknowledged_.end.value) continue;
    output_.raw({lines.data(), end});
    end = lines.data();
  }
}

// Lets the log accept every record that the input accepts, unless --segment-bytes rules that out.
Result<void> set_size_limits(const AppendCommand& command, Options& options) {
  constexpr std::size_t page = 4096;
  constexpr std::size_t encoding_bytes = page;  // lengths and times; a segment has a header, too
  if (command.segment_bytes) options.segment_bytes = *command.segment_bytes;
  const std::size_t batch =
      std::max(command.input.record_limit() + encoding_bytes, batch_bytes(command));
  const std::size_t segment = (batch / page + 3) * page;
  if (segment > options.segment_bytes && command.segment_bytes) {
    if (!command.input.max_record_bytes) return {};
    return Error(Errc::invalid_argument,
                 fmt::format("--max-record-bytes {} needs --segment-bytes {} or more",
                             command.input.record_limit(), segment));
  }
  options.segment_bytes = std::max(options.segment_bytes, static_cast<std::uint32_t>(segment));
  options.batch_bytes_max = static_cast<std::uint32_t>(batch);
  return {};
}

}  // namespace

Exit run(const AppendCommand& command) {
  if (const auto allowed = refuse_broker_folder(command.directory); !allowed)
    return fail(allowed.error());
  Options options;
  if (const auto set = set_size_limits(command, options); !set) return fail(set.error());
  options.compression = command.compression;
  options.cipher = command.cipher;
  options.keep_encryption = !command.encrypt;
  options.file_mode = command.file_mode;
  options.open_timeout = command.open_timeout;
  if (does_own_chores(command)) options.background = Background::manual;
  Result<Log> log = Log::open(command.directory, std::move(options));
  if (!log) return fail(log.error());
  complain_of_torn(log->recovery());
  // Neither lock out the log's other writers, nor store in plain text what came with a key.
  if (command.cipher && command.cipher->encrypts_new_data() && !detail::encrypts_appends(*log))
    return fail({Errc::invalid_argument,
                 command.directory.string() +
                     " is not encrypted; leave out --key-file, or add --encrypt to encrypt it "
                     "from now on"});
  return Appender(*log, command).run();
}

}  // namespace varve::cli
