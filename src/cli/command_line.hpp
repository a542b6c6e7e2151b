// Declares commands and their flags. Only command_line.cpp includes CLI11.
//
//   void add_greet(Command& varve) {
//     Command& greet = varve.add_command("greet", "Print a greeting");
//     auto& settings = greet.state<GreetSettings>();
//     greet.argument("NAME", settings.name, "Who to greet");
//     greet.option("--limit", "SIZE", settings.limit, size_between(1, 4096), "Longest greeting");
//     greet.on_run([&settings] { return run(settings); });
//   }
#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "exit.hpp"
#include "varve/result.hpp"

namespace CLI {  // NOLINT(readability-identifier-naming)
class App;
class Option;
}  // namespace CLI

namespace varve::cli {

// A flag or an argument, as the help shows it.
struct ParameterInfo {
  std::vector<std::string> names{};  // "-f", "--follow"; empty for an argument
  std::string form{};                // "SIZE"; empty for a flag without a value
  std::string help{};
  bool repeatable = false;
};

// A command and those below it, as the help shows them.
struct CommandInfo {
  std::string name{};   // "create"
  std::string path{};   // "varve topic create"
  std::string usage{};  // "varve topic create TOPIC [OPTIONS]"
  std::string summary{};
  std::string footer{};
  std::vector<ParameterInfo> arguments{};
  std::vector<ParameterInfo> flags{};
  std::vector<CommandInfo> commands{};
};

// A declared flag or argument. The Command owns it; this handle adds constraints.
class Flag {
 public:
  explicit Flag(CLI::Option* option) : option_(option) {}

  Flag required() const;
  Flag optional() const;
  // The setter runs once for each occurrence. An argument takes all remaining words.
  Flag repeatable() const;
  Flag hidden() const;
  Flag excludes(Flag other) const;
  Flag needs(Flag other) const;
  // Takes the value from this environment variable if the flag is absent.
  Flag variable(const std::string& name) const;

 private:
  CLI::Option* option_;
};

// A command or a group of commands. Help text is wrapped when it is printed. Targets of flags must
// outlive the root command: take them from state().
class Command {
 public:
  // Stores a value, or returns an error whose context is printed after the name of the flag.
  using Setter = std::function<Result<void>(const std::string&)>;

  // The root command.
  Command(const std::string& name, const std::string& version, const std::string& summary);
  Command(const Command&) = delete;
  Command& operator=(const Command&) = delete;
  ~Command();

  // A command that has subcommands requires one of them.
  Command& add_command(const std::string& name, const std::string& summary);

  // A command that this build lacks. With any arguments, it fails and names the CMake options.
  void add_unavailable_command(const std::string& name, const std::string& summary,
                               const std::string& cmake_options);

  // A default-constructed T that lives as long as this command.
  template <class T>
  T& state() {
    auto state = std::make_shared<T>();
    states_.push_back(state);
    return *state;
  }

  // A required positional argument. `name` is in capitals.
  Flag argument(const std::string& name, std::string& target, const std::string& help);
  Flag argument(const std::string& name, std::filesystem::path& target, const std::string& help);
  Flag argument(const std::string& name, Setter set, const std::string& help);

  // The last argument: a command to run. Every word from its first on belongs to it, unchanged.
  void command_argument(const std::string& name, std::vector<std::string>& words,
                        const std::string& help);

  // A flag without a value. `names` is "--json" or "-f,--follow".
  Flag flag(const std::string& names, bool& target, const std::string& help);

  // A flag with a value, which the help shows as `form`.
  Flag option(const std::string& names, const std::string& form, Setter set,
              const std::string& help);
  Flag option(const std::string& names, const std::string& form, std::string& target,
              const std::string& help);
  Flag option(const std::string& names, const std::string& form, std::filesystem::path& target,
              const std::string& help);

  // The same with a parser from parse.hpp: any function from text to a Result.
  template <class Target, class Parse>
  Flag option(const std::string& names, const std::string& form, Target& target, Parse parse,
              const std::string& help) {
    return option(names, form, parse_into(target, std::move(parse)), help);
  }

  // A setter that stores what `parse` returns.
  template <class Target, class Parse>
  static Setter parse_into(Target& target, Parse parse) {
    return [&target, parse = std::move(parse)](const std::string& text) -> Result<void> {
      auto parsed = parse(text);
      if (!parsed.has_value()) return parsed.error();
      target = *std::move(parsed);
      return {};
    };
  }

  // Text after the flags in the help. Each line is wrapped by itself and keeps its indentation.
  void footer(const std::string& text);

  // Replaces what the usage line shows after the command's name.
  void synopsis(std::string text) { synopsis_ = std::move(text); }

  // What the command does after all its flags were parsed.
  void on_run(std::function<Exit()> run);

  // Adds a step that runs before that, once the whole command line is valid.
  // An error of the step ends the command with Exit::usage.
  void before_run(std::function<Result<void>()> step);

  // Runs in place of the help and of a usage error, for a command that declares only some flags.
  void on_unparsed(std::function<Exit()> run) { unparsed_ = std::move(run); }

  // Everything that was declared, without hidden flags.
  CommandInfo describe() const;

  // Parses the command line and runs the chosen command, or prints help or a usage error.
  Exit run(int argc, const char* const* argv);

 private:
  Command(CLI::App* app, std::string path);

  std::vector<std::string> words_to_parse(std::vector<std::string> words) const;
  std::size_t start_of_command(const std::vector<std::string>& words, std::size_t at) const;
  const Command& chosen() const;
  std::string usage_error(int code, const std::string& what) const;

  std::unique_ptr<CLI::App> root_;  // null in subcommands
  CLI::App* app_;
  std::string path_;  // "varve topic create"
  std::string synopsis_;
  bool has_command_argument_ = false;
  std::vector<std::unique_ptr<Command>> commands_;
  std::vector<std::shared_ptr<void>> states_;
  std::vector<std::function<Result<void>()>> before_run_;
  std::function<Exit()> run_;
  std::function<Exit()> unparsed_;
};

}  // namespace varve::cli
