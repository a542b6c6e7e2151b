// The manual page and the shell completion scripts, generated from the declared commands.
#pragma once

#include <string>

#include "command_line.hpp"

namespace varve::cli {

// Registers `varve manual` and `varve completion`.
void add_manual_commands(Command& varve);

// A section 1 page in man(7) format.
std::string manual_page(const CommandInfo& root);
std::string bash_completion(const CommandInfo& root);
std::string zsh_completion(const CommandInfo& root);

}  // namespace varve::cli
