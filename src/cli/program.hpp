// The commands of a program, and how one of them is run.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "command_line.hpp"
#include "exit.hpp"

namespace varve::cli {

// Declaring all commands takes longer than most of them run, so a call declares only its own.
struct CommandEntry {
  std::string_view name;  // empty: these commands are declared only together with all others
  void (*add)(Command& varve);
};

// The commands that work on a log's directory, in the order of the help.
std::vector<CommandEntry> log_commands();

// The entry that the first argument names, or null.
const CommandEntry* named_entry(std::span<const CommandEntry> entries, int argc, char** argv);

// Declares the commands of `entries`, and runs the command line.
Exit run_entries(std::span<const CommandEntry> entries, int argc, char** argv);

// Runs the command line and returns the exit code. It is in all_commands.cpp, or in
// split/log_program.cpp for a program without the broker.
extern "C" [[gnu::visibility("default")]] int varve_run_command(int argc, char** argv);

}  // namespace varve::cli
