// varve checkpoint: prints the application's state that a log holds.
#include <unistd.h>

#include <string>

#include "codecs.hpp"
#include "commands.hpp"
#include "json.hpp"
#include "terminal.hpp"
#include "varve/log.hpp"

namespace varve::cli {
namespace {

// In constant memory, because a state may be larger than that.
Result<void> stream_state(CheckpointReader& checkpoint, Output& output) {
  for (;;) {
    const Result<Bytes> piece = checkpoint.next();
    if (!piece) return piece.error();
    if (piece->empty() || !output.raw(text(*piece))) return {};
  }
}

Result<void> print_state(CheckpointReader& checkpoint, bool as_json, Output& output) {
  if (!as_json && !is_terminal(STDOUT_FILENO)) return stream_state(checkpoint, output);
  const Result<std::string> state = checkpoint.read_all();
  if (!state) return state.error();
  if (as_json) {
    Json json = json_of(std::optional(checkpoint.info()));
    json["state"] = json_of(*state);
    output.line(json.dump());
  } else {
    output.lines(*state);
  }
  return {};
}

}  // namespace

Exit run_checkpoint(const LookCommand& command) {
  const Result<Log> log = Log::open(command.directory, looking(command.cipher));
  if (!log) return fail(log.error());
  auto checkpoint = log->last_checkpoint();
  if (!checkpoint.has_value()) return fail(checkpoint.error());
  if (!*checkpoint) {
    complain(command.directory.string() + " has no checkpoint");
    return Exit::error;
  }
  Output output;
  const Result<void> printed = print_state(**checkpoint, command.json, output);
  const Exit exit = output.finish(Exit::ok);
  return printed ? exit : fail(printed.error());
}

}  // namespace varve::cli
