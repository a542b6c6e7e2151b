#include "command_line.hpp"

#include <algorithm>
#include <sstream>
#include <string_view>

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "terminal.hpp"

namespace varve::cli {
namespace {

constexpr std::size_t help_columns = 100;
constexpr std::size_t help_description_column = 30;

// Appends `text` to `line`, which has the prefix of the first line. Later lines are indented alike.
std::string wrap_after(std::string line, const std::string& text) {
  const std::size_t indent = line.size();
  std::string wrapped;
  std::istringstream words(text);
  for (std::string word; words >> word;) {
    if (line.size() > indent && line.size() + 1 + word.size() > help_columns) {
      wrapped += line + '\n';
      line.assign(indent, ' ');
    }
    line += line.size() > indent ? ' ' + word : word;
  }
  return wrapped + line + '\n';
}

std::string wrap_lines(const std::string& text) {
  std::string wrapped;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    const std::size_t indent = std::min(line.find_first_not_of(' '), help_description_column);
    wrapped +=
        line.size() <= help_columns ? line + '\n' : wrap_after(std::string(indent, ' '), line);
  }
  return wrapped;
}

std::string help_row(const std::string& name, const std::string& description, std::size_t column) {
  const std::string head = "  " + name;
  if (head.size() + 2 > column)
    return head + '\n' + wrap_after(std::string(column, ' '), description);
  return wrap_after(fmt::format("{:<{}}", head, column), description);
}

ParameterInfo describe_flag(const CLI::Option& option) {
  ParameterInfo flag{.help = option.get_description()};
  for (const std::string& letter : option.get_snames()) flag.names.push_back("-" + letter);
  for (const std::string& word : option.get_lnames()) flag.names.push_back("--" + word);
  if (option.get_expected_max() > 0) flag.form = option.get_type_name();
  if (option.get_required()) flag.help += " (required)";
  if (!option.get_envname().empty()) flag.help += " [variable: " + option.get_envname() + "]";
  flag.repeatable = option.get_multi_option_policy() == CLI::MultiOptionPolicy::TakeAll;
  return flag;
}

std::string help_of(const CommandInfo& command) {
  std::string help = wrap_lines(command.summary) + "\nUsage: " + command.usage + '\n';
  if (!command.commands.empty()) help += "\nCommands:\n";
  for (const CommandInfo& below : command.commands) help += help_row(below.name, below.summary, 14);
  if (!command.arguments.empty()) help += "\nArguments:\n";
  for (const ParameterInfo& argument : command.arguments)
    help += help_row(argument.form, argument.help, help_description_column);
  help += "\nOptions:\n";
  for (const ParameterInfo& flag : command.flags) {
    const std::string name =
        fmt::format("{}{}{}", fmt::join(flag.names, ", "), flag.form.empty() ? "" : " ", flag.form);
    help += help_row(name, flag.help, help_description_column);
  }
  if (!command.footer.empty()) help += '\n' + wrap_lines(command.footer);
  return help;
}

Exit print_help(const std::string& help) {
  Output output;
  output.lines(help);
  return output.finish(Exit::ok);
}

// CLI11 takes a word for a flag, a command or, as "[ -e a,b ]", a list. This prefix, which no word of
// a command line can have, makes it a plain argument.
constexpr char verbatim_mark = '\0';

// Whether the value of the flag `word`, such as "--max" or "-fb", is the next word.
bool takes_next_word(const CLI::App& app, const std::string& word) {
  const auto has_value = [&app](const std::string& name) {
    const CLI::Option* const option = app.get_option_no_throw(name);
    return option != nullptr && option->get_expected_max() > 0;
  };
  if (word.starts_with("--")) return has_value(word);
  for (std::size_t i = 1; i < word.size(); ++i)
    if (has_value({'-', word[i]})) return i + 1 == word.size();
  return false;
}

template <class Target>
Command::Setter assign_to(Target& target) {
  return [&target](const std::string& text) -> Result<void> {
    target = text;
    return {};
  };
}

}  // namespace

Flag Flag::required() const { return Flag(option_->required()); }
Flag Flag::optional() const { return Flag(option_->required(false)); }
Flag Flag::hidden() const { return Flag(option_->group("")); }
Flag Flag::excludes(Flag other) const { return Flag(option_->excludes(other.option_)); }
Flag Flag::needs(Flag other) const { return Flag(option_->needs(other.option_)); }
Flag Flag::variable(const std::string& name) const { return Flag(option_->envname(name)); }

Flag Flag::repeatable() const {
  if (option_->get_positional()) option_->expected(1, -1)->allow_extra_args();
  return Flag(option_->take_all());
}

Command::Command(const std::string& name, const std::string& version, const std::string& summary)
    : root_(std::make_unique<CLI::App>(summary, name)), app_(root_.get()), path_(name) {
  app_->set_help_flag("-h,--help", "Print this help");
  app_->set_version_flag("--version", version)->description("Print the version");
}

Command::Command(CLI::App* app, std::string path) : app_(app), path_(std::move(path)) {}

Command::~Command() = default;

Command& Command::add_command(const std::string& name, const std::string& summary) {
  app_->require_subcommand(1);
  CLI::App* const app = app_->add_subcommand(name, summary);
  app->footer("");  // would be inherited
  return *commands_.emplace_back(new Command(app, path_ + " " + name));
}

void Command::add_unavailable_command(const std::string& name, const std::string& summary,
                                      const std::string& cmake_options) {
  Command& command = add_command(name, summary + " (not in this build)");
  const std::string remedy =
      fmt::format("this build has no '{}'; rebuild with {}", command.path_, cmake_options);
  command.app_->prefix_command();
  command.footer(remedy);
  command.on_run([remedy] {
    complain(remedy);
    return Exit::usage;
  });
}

Flag Command::argument(const std::string& name, std::string& target, const std::string& help) {
  return argument(name, assign_to(target), help);
}

Flag Command::argument(const std::string& name, std::filesystem::path& target,
                       const std::string& help) {
  return argument(name, assign_to(target), help);
}

Flag Command::argument(const std::string& name, Setter set, const std::string& help) {
  return option(name, "", std::move(set), help).required();
}

void Command::command_argument(const std::string& name, std::vector<std::string>& words,
                               const std::string& help) {
  const auto add = [&words](const std::string& word) -> Result<void> {
    words.push_back(word);
    return {};
  };
  argument(name, add, help).repeatable();
  has_command_argument_ = true;
}

Flag Command::flag(const std::string& names, bool& target, const std::string& help) {
  return Flag(app_->add_flag(names, target, help));
}

Flag Command::option(const std::string& names, const std::string& form, Setter set,
                     const std::string& help) {
  const std::string name = names.substr(names.rfind(',') + 1);
  const CLI::callback_t store = [name, set = std::move(set)](const CLI::results_t& values) {
    for (const std::string& value : values)
      if (const Result<void> stored = set(value.substr(value.starts_with(verbatim_mark) ? 1 : 0));
          !stored)
        throw CLI::ValidationError(name, stored.error().context());
    return true;
  };
  return Flag(app_->add_option(names, store, help)->type_name(form));
}

Flag Command::option(const std::string& names, const std::string& form, std::string& target,
                     const std::string& help) {
  return option(names, form, assign_to(target), help);
}

Flag Command::option(const std::string& names, const std::string& form,
                     std::filesystem::path& target, const std::string& help) {
  return option(names, form, assign_to(target), help);
}

void Command::footer(const std::string& text) { app_->footer(text); }

void Command::on_run(std::function<Exit()> run) { run_ = std::move(run); }

void Command::before_run(std::function<Result<void>()> step) {
  before_run_.push_back(std::move(step));
}

CommandInfo Command::describe() const {
  CommandInfo info{.name = app_->get_name(),
                   .path = path_,
                   .usage = path_,
                   .summary = app_->get_description(),
                   .footer = app_->get_footer()};
  for (const CLI::Option* option : std::as_const(*app_).get_options()) {
    if (option->get_group().empty()) continue;
    if (option->nonpositional()) {
      info.flags.push_back(describe_flag(*option));
      continue;
    }
    const bool repeatable = option->get_expected_max() > 1;
    const std::string form = option->get_name(true) + (repeatable ? "..." : "");
    info.usage += option->get_required() ? " " + form : " [" + form + "]";
    info.arguments.push_back({{}, form, option->get_description(), repeatable});
  }
  for (const auto& command : commands_) info.commands.push_back(command->describe());
  info.usage += commands_.empty() ? " [OPTIONS]" : " COMMAND [OPTIONS]";
  if (!synopsis_.empty()) info.usage = path_ + " " + synopsis_;
  return info;
}

// The index of the first word of a command_argument(), or the number of words. This command's words
// begin at `at`.
std::size_t Command::start_of_command(const std::vector<std::string>& words, std::size_t at) const {
  for (const auto& below : commands_)
    if (at < words.size() && below->app_->get_name() == words[at])
      return below->start_of_command(words, at + 1);
  if (!has_command_argument_) return words.size();
  std::size_t arguments = describe().arguments.size();
  for (bool has_flags = true; at < words.size(); ++at) {
    if (has_flags && words[at] == "--")
      has_flags = false;
    else if (has_flags && words[at].size() > 1 && words[at].starts_with('-'))
      at += takes_next_word(*app_, words[at]) ? 1u : 0u;
    else if (--arguments == 0)
      return at;
  }
  return words.size();
}

// In reverse order, as CLI11 takes them.
std::vector<std::string> Command::words_to_parse(std::vector<std::string> words) const {
  const std::size_t command = start_of_command(words, 0);
  bool has_flags = true;
  for (std::size_t at = 0; at < words.size(); ++at) {
    has_flags = has_flags && words[at] != "--";
    if (at >= command || (!has_flags && words[at].starts_with('[')))
      words[at].insert(0, 1, verbatim_mark);
  }
  std::reverse(words.begin(), words.end());
  return words;
}

const Command& Command::chosen() const {
  for (const auto& command : commands_)
    if (command->app_->parsed()) return command->chosen();
  return *this;
}

std::string Command::usage_error(int code, const std::string& what) const {
  const std::vector<std::string> rest = app_->remaining();
  const auto kind = static_cast<CLI::ExitCodes>(code);
  // CLI11 reports what is missing first, but a misspelled word is the likelier cause.
  if (!rest.empty() &&
      (kind == CLI::ExitCodes::RequiredError || kind == CLI::ExitCodes::ExtrasError)) {
    if (rest.front().starts_with('-')) return "unknown flag '" + rest.front() + "'";
    return (commands_.empty() ? "unexpected argument '" : "unknown command '") + rest.front() + "'";
  }
  if (!commands_.empty() && kind == CLI::ExitCodes::RequiredError) return "a command is required";
  return what;
}

Exit Command::run(int argc, const char* const* argv) {
  try {
    app_->parse(words_to_parse({argv + std::min(argc, 1), argv + argc}));
  } catch (const CLI::CallForVersion& version) {
    return print_help(version.what());
  } catch (const CLI::ParseError& error) {
    if (chosen().unparsed_) return chosen().unparsed_();
    if (error.get_exit_code() == static_cast<int>(CLI::ExitCodes::Success))
      return print_help(help_of(chosen().describe()));
    complain(fmt::format("{} (see '{} --help')",
                         chosen().usage_error(error.get_exit_code(), error.what()),
                         chosen().path_));
    return Exit::usage;
  }
  for (const auto& step : chosen().before_run_) {
    if (const Result<void> done = step(); !done) {
      complain(done.error().context());
      return Exit::usage;
    }
  }
  return chosen().run_();
}

}  // namespace varve::cli
