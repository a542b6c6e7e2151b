// What every command that can delete has: --dry-run, a printed plan, and questions on a terminal.
// All of it goes to standard error, because scripts parse standard output.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "command_line.hpp"
#include "parse.hpp"
#include "readings.hpp"

namespace varve::cli {

Flag add_dry_run(Command& command, bool& dry_run);

// Prints one line of the plan, such as "delete topic 'a'". Call it before anything is changed.
void announce(bool dry_run, std::string_view step);

// "offset 42", "the last 10 records", "the end", or a time.
std::string in_words(const Place& place);

// A setter that passes the first reading of a value to `set`. If there are several, then before
// `command` runs the user is asked to choose, or a script is told which one applies. `name` is that
// of the flag or argument.
Command::Setter clarified(Command& command, const std::string& name,
                          std::function<Readings(std::string_view)> readings_of,
                          Command::Setter set);

// Asks for a yes if the command was typed at a shell's prompt, and otherwise succeeds. Errors:
// Errc::invalid_argument for any other answer.
Result<void> confirm_if_typed(std::string_view question);

}  // namespace varve::cli
