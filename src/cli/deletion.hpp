// What every command that can delete has: --dry-run and a printed plan. The plan goes
// to standard error, because scripts parse standard output.
#pragma once

#include <string>
#include <string_view>

#include "command_line.hpp"
#include "parse.hpp"
#include "words.hpp"

namespace varve::cli {

Flag add_dry_run(Command& command, bool& dry_run);

// Prints one line of the plan, such as "delete topic 'a'". Call it before anything is changed.
void announce(bool dry_run, std::string_view step);

// "offset 42", "the last 10 offsets", "the end", or a time. `unit` is what the command counts for -N.
std::string in_words(const Place& place, std::string_view unit = "offset");

// The plan of a compaction. `which` is "all" or "the sealed".
std::string compaction_in_words(const Compaction& compaction, std::string_view which,
                                std::string_view directory);

// Whether `time` is too far ahead of this machine's clock to be the present on another.
bool is_in_future(Timestamp time);

}  // namespace varve::cli
