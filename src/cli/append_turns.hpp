// AppendTurns: opens the log of `varve append` when there are lines, and closes it for other writers.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>

#include "commands.hpp"
#include "terminal.hpp"
#include "varve/log.hpp"

namespace varve::cli {

class AppendTurns {
 public:
  // Both outlive this. A signal during the wait for a turn ends the process.
  AppendTurns(const AppendCommand& command, const StopSignals& stop)
      : command_(command), stop_(stop), sizes_(command) {}

  // Creates and checks the log before any line has come. With --open-timeout it leaves that to the
  // first line if the log has another writer.
  Result<void> start();

  // Waits for a turn, unless it has one. log() is valid from then until end().
  Result<void> take();
  Log& log() { return *log_; }

  // Does the upkeep that is due and closes the log, if it is open.
  Result<void> end();

  // For when all that was appended is acknowledged. Does the log's upkeep, and ends the turn if the
  // input has paused, or if the turn was long and another writer waits.
  Result<void> rest(bool has_appended);

  // How long to wait for input before calling rest() again; negative: without a limit.
  int input_timeout_ms() const;

  // Of lines that are one append.
  std::size_t batch_bytes() const;

  // The flag that lets the log accept a larger record.
  const char* size_flag() const {
    return sizes_.is_fixed ? "--segment-bytes" : "--max-record-bytes";
  }

 private:
  using Clock = std::chrono::steady_clock;

  // Of the last turn.
  struct Sizes {
    explicit Sizes(const AppendCommand& command)
        : segment_bytes(command.segment_bytes.value_or(StoredSettings{}.segment_bytes)) {}

    std::uint32_t segment_bytes;
    bool is_fixed = false;  // the segments must not grow to fit a record
  };

  Result<void> open(OpenTimeout timeout);
  Result<void> obey(StoredSettings settings, Options& options);
  Result<void> fit_records(Options& options) const;
  void do_upkeep();
  bool has_waiting_writer() const;

  const AppendCommand& command_;
  const StopSignals& stop_;
  const bool reads_file_ = RecordInput::is_file();
  Sizes sizes_;
  std::optional<Log> log_{};
  bool had_turn_ = false;
  bool does_own_chores_ = false;
  bool has_upkeep_ = false;  // the settings roll, delete or compact
  Clock::time_point idle_at_{};
  Clock::time_point look_at_{};  // for waiting writers
};

}  // namespace varve::cli
