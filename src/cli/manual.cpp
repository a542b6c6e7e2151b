#include "manual.hpp"

#include <sstream>
#include <string_view>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "terminal.hpp"
#include "varve/version.hpp"

namespace varve::cli {
namespace {

// Calls `visit` with `command` and each command below it, in the order of the help.
template <class Visit>
void for_each_command(const CommandInfo& command, const Visit& visit) {
  visit(command);
  for (const CommandInfo& below : command.commands) for_each_command(below, visit);
}

// ---- manual page -------------------------------------------------------------------------------

std::string roff_text(std::string_view text) {
  std::string escaped = text.starts_with('.') ? "\\&" : "";
  for (const char c : text) {
    if (c == '\\')
      escaped += "\\e";
    else if (c == '-')
      escaped += "\\-";
    else if (c == '\'')
      escaped += "\\(aq";
    else
      escaped += c;
  }
  return escaped;
}

// Indented lines, which are tables and examples, keep their layout. The others are filled.
std::string roff_paragraphs(const std::string& text) {
  std::string roff = ".PP\n";
  bool literal = false;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with(' ') != literal) {
      literal = !literal;
      roff += literal ? ".EX\n" : ".EE\n";
    }
    roff += line.empty() ? ".PP\n" : roff_text(line) + '\n';
  }
  return literal ? roff + ".EE\n" : roff;
}

std::string roff_parameters(const CommandInfo& command) {
  std::string roff;
  for (const ParameterInfo& argument : command.arguments)
    roff +=
        fmt::format(".TP\n\\fI{}\\fR\n{}\n", roff_text(argument.form), roff_text(argument.help));
  for (const ParameterInfo& flag : command.flags) {
    const bool in_subcommand = command.path != command.name;
    if (in_subcommand && flag.names.back() == "--help") continue;
    const std::string form = flag.form.empty() ? "" : " \\fI" + roff_text(flag.form) + "\\fR";
    roff += fmt::format(".TP\n\\fB{}\\fR{}\n{}\n",
                        roff_text(fmt::format("{}", fmt::join(flag.names, ", "))), form,
                        roff_text(flag.help));
  }
  return roff;
}

// ---- completion --------------------------------------------------------------------------------

bool takes_path(const ParameterInfo& flag) {
  return flag.form.ends_with("FILE") || flag.form.ends_with("DIR") || flag.form.ends_with("PATH");
}

// For use between single quotes, with a backslash before each of `special`.
std::string shell_text(std::string_view text, std::string_view special) {
  std::string escaped;
  for (const char c : text) {
    if (special.find(c) != std::string_view::npos) escaped += '\\';
    escaped += c == '\'' ? std::string("'\\''") : std::string(1, c);
  }
  return escaped;
}

std::string bash_case(const CommandInfo& command) {
  std::vector<std::string> commands;
  std::vector<std::string> flags;
  std::vector<std::string> with_text;
  commands.reserve(command.commands.size());
  for (const CommandInfo& below : command.commands) commands.push_back(below.name);
  for (const ParameterInfo& flag : command.flags) {
    flags.insert(flags.end(), flag.names.begin(), flag.names.end());
    if (!flag.form.empty() && !takes_path(flag))
      with_text.insert(with_text.end(), flag.names.begin(), flag.names.end());
  }
  return fmt::format("    '{}') commands='{}' flags='{}' with_text='{}' ;;\n", command.path,
                     fmt::join(commands, " "), fmt::join(flags, " "), fmt::join(with_text, " "));
}

constexpr std::string_view bash_function = R"sh(
_varve() {
  local current=$2 previous=$3 path=varve commands flags with_text word
  _varve_command "$path"
  for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    if [[ -n $commands && " $commands " == *" $word "* ]]; then
      path+=" $word"
      _varve_command "$path"
    fi
  done
  COMPREPLY=()
  if [[ " $with_text " == *" $previous "* ]]; then
    compopt +o default 2>/dev/null # the value is not a file name
  elif [[ $current == -* ]]; then
    mapfile -t COMPREPLY < <(compgen -W "$flags" -- "$current")
  elif [[ -n $commands ]]; then
    mapfile -t COMPREPLY < <(compgen -W "$commands" -- "$current")
  fi
  return 0
}

complete -o default -F _varve varve
)sh";

std::string zsh_name(const CommandInfo& command) {
  std::string name = "_" + command.path;
  for (char& c : name)
    if (c == ' ') c = '_';
  return name;
}

std::string zsh_function(const CommandInfo& command) {
  std::string text = zsh_name(command) + "() {\n  local context state state_descr line\n" +
                     "  local -A opt_args\n  _arguments";
  for (const ParameterInfo& flag : command.flags) {
    const bool valued = !flag.form.empty();
    const std::string value =
        valued ? ':' + shell_text(flag.form, "\\:") + (takes_path(flag) ? ":_files" : ": ") : "";
    for (const std::string& name : flag.names)
      text += fmt::format(" \\\n    '{}{}{}[{}]{}'", flag.repeatable ? "*" : "", name,
                          valued && name.starts_with("--") ? "=" : "",
                          shell_text(flag.help, "\\[]:"), value);
  }
  if (command.commands.empty())
    return text + (command.arguments.empty() ? "" : " \\\n    '*:argument:_files'") + "\n}\n\n";
  text += " \\\n    '1:command:->command' '*::argument:->argument' && return\n";
  text += "  local -a commands=(\n";
  for (const CommandInfo& below : command.commands)
    text += fmt::format("    '{}:{}'\n", below.name, shell_text(below.summary, "\\"));
  return text + fmt::format(R"sh(  )
  case $state in
    command) _describe command commands ;;
    argument) (($+functions[{0}_$words[1]])) && {0}_$words[1] ;;
  esac
}}

)sh",
                            zsh_name(command));
}

Exit print_generated(const std::string& text) {
  Output output;
  output.lines(text);
  return output.finish(Exit::ok);
}

}  // namespace

std::string manual_page(const CommandInfo& root) {
  std::string page = fmt::format(
      ".TH VARVE 1 \"\" \"varve " VARVE_VERSION_STRING
      "\" \"User Commands\"\n.nh\n.ad l\n"
      ".SH NAME\n{} \\- {}\n.SH SYNOPSIS\n{}\n.SH DESCRIPTION\n{}.SH OPTIONS\n{}.SH COMMANDS\n",
      root.name, roff_text(root.summary), roff_text(root.usage),
      roff_paragraphs(root.footer).substr(4), roff_parameters(root));
  for_each_command(root, [&](const CommandInfo& command) {
    if (&command == &root) return;
    page += fmt::format(".SS \"{}\"\n{}.\n", roff_text(command.usage), roff_text(command.summary));
    page += roff_parameters(command);
    if (!command.footer.empty()) page += roff_paragraphs(command.footer);
  });
  return page;
}

std::string bash_completion(const CommandInfo& root) {
  std::string script =
      "# Generated by 'varve completion bash'.\n\n_varve_command() {\n  case $1 in\n";
  for_each_command(root, [&](const CommandInfo& command) { script += bash_case(command); });
  return script + "  esac\n}\n" + std::string(bash_function);
}

std::string zsh_completion(const CommandInfo& root) {
  std::string script = "#compdef varve\n# Generated by 'varve completion zsh'.\n\n";
  for_each_command(root, [&](const CommandInfo& command) { script += zsh_function(command); });
  // The file works both when it is autoloaded from $fpath and when it is sourced.
  return script +
         "if [[ $funcstack[1] == _varve ]]; then _varve \"$@\"; else compdef _varve varve; fi\n";
}

void add_manual_commands(Command& varve) {
  Command& completion = varve.add_command("completion", "Print a completion script for a shell");
  completion.add_command("bash", "Print the completion script for bash").on_run([&varve] {
    return print_generated(bash_completion(varve.describe()));
  });
  completion.add_command("zsh", "Print the completion script for zsh").on_run([&varve] {
    return print_generated(zsh_completion(varve.describe()));
  });
  completion.footer("Example:\n  source <(varve completion bash)");

  Command& manual = varve.add_command("manual", "Print the manual page in man format");
  manual.footer("Example:\n  varve manual | man -l -");
  manual.on_run([&varve] { return print_generated(manual_page(varve.describe())); });
}

}  // namespace varve::cli
