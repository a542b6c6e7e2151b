// varve append: a record a line from standard input, and the offset of each once it is safe.
#include <unistd.h>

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

#include "append_turns.hpp"
#include "broker_folder.hpp"
#include "commands.hpp"
#include "record_input.hpp"
#include "terminal.hpp"
#include "varve/log.hpp"

namespace varve::cli {
namespace {

// Lines are appended as they arrive: all that is there is handed to the operating system, one flush
// makes it durable, and only then are its offsets told. Slow input is thereby acknowledged line by
// line, and fast input costs a flush for this many bytes.
constexpr std::size_t unacknowledged_bytes_max = 4 << 20;

class Appender {
 public:
  explicit Appender(const AppendCommand& command) : command_(command), input_(command.input) {}

  Exit run();

 private:
  bool append_available();
  bool add(const RecordSource& source);
  bool append_batch();
  Result<void> append(std::span<const Record> records);
  bool refuse(const Error& error, std::uint64_t first_line, std::uint64_t last_line);
  bool acknowledge();
  void print_offsets();
  void end_turn();

  const AppendCommand& command_;
  Output output_;
  StopSignals stop_;
  AppendTurns turns_{command_, stop_};
  std::size_t batch_bytes_ = 0;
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
  if (const Result<void> started = turns_.start(); !started) return fail(started.error());
  // Only acknowledged offsets are printed, so other writers need not wait for their reader.
  output_.on_stall([this] { end_turn(); });
  for (bool more = true; more;) {
    batch_bytes_ = turns_.batch_bytes();
    const Result<RecordInput::State> state = input_.fill(stop_, turns_.input_timeout_ms());
    if (!state) exit_ = fail(state.error());
    more = state && append_available() && *state == RecordInput::State::open;
    if (more && unacknowledged_bytes_ < unacknowledged_bytes_max && RecordInput::is_ready())
      continue;
    const bool has_appended = !unacknowledged_.empty();
    if (!acknowledge() || !more || exit_ != Exit::ok) break;
    if (const Result<void> rested = turns_.rest(has_appended); !rested) {
      exit_ = fail(rested.error());
      break;
    }
  }
  end_turn();
  if (stop_.requested() && exit_ == Exit::ok) stop_.die_of_it();
  return exit_;
}

void Appender::end_turn() {
  if (const Result<void> closed = turns_.end(); !closed) exit_ = worse(exit_, fail(closed.error()));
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
  if (taken.empty()) return true;
  if (const Result<void> turn = turns_.take(); !turn)
    return refuse(turn.error(), lines_.front(), lines_.front());
  const Result<void> all = append(taken);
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
  const Result<OffsetRange> offsets = turns_.log().append(records, {.ack = Ack::os});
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
  complain(error == Errc::batch_too_large
               ? fmt::format("{}: the record is too large; raise {}", lines, turns_.size_flag())
               : fmt::format("{}: {}", lines, explain(error)));
  exit_ = exit_for(error);
  return false;
}

// Prints the offsets that were appended since the last time, once they are as safe as was asked
// for.
bool Appender::acknowledge() {
  if (!unacknowledged_.empty() && command_.ack == Ack::disk) {
    const Result<void> synced = turns_.log().sync();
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

}  // namespace

Exit run(const AppendCommand& command) {
  if (const auto allowed = refuse_broker_folder(command.directory); !allowed)
    return fail(allowed.error());
  return Appender(command).run();
}

}  // namespace varve::cli
