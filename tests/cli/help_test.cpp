// The help of every command fits a terminal and matches the manual.
#include <algorithm>
#include <fstream>
#include <map>
#include <set>
#include <sstream>
#include <string>

#include "command.hpp"
#include "support/catch.hpp"
#include "support/paths.hpp"

using namespace varve::test;

namespace {

using FlagNames = std::set<std::string>;

// The help of `command` and all commands below it, by names such as "varve topic list".
void collect_help(const Arguments& command, std::map<std::string, std::string>& helps) {
  Arguments arguments = command;
  arguments.emplace_back("--help");
  const Outcome help = run_varve(arguments);
  REQUIRE(help.exit == 0);
  std::string name = "varve";
  for (const std::string& word : command) name += " " + word;
  if (lines_of(help.out).at(0).ends_with("(not in this build)")) return;
  helps[name] = help.out;
  bool in_commands = false;
  for (const std::string& line : lines_of(help.out)) {
    if (!line.starts_with(' ')) in_commands = line == "Commands:";
    if (!in_commands || line.find_first_not_of(' ') != 2) continue;
    Arguments below = command;
    below.push_back(line.substr(2, line.find(' ', 2) - 2));
    collect_help(below, helps);
  }
}

void add_flags_in(std::string text, FlagNames& flags) {
  for (const char separator : {'`', ',', '[', ']', '|'})
    std::replace(text.begin(), text.end(), separator, ' ');
  std::istringstream words(text);
  for (std::string word; words >> word;)
    if (word.starts_with('-') && word != "-h" && word != "--help") flags.insert(word);
}

FlagNames flags_in_help(const std::string& help) {
  FlagNames flags;
  for (const std::string& line : lines_of(help))
    if (line.starts_with("  -")) add_flags_in(line.substr(0, line.find("  ", 2)), flags);
  return flags;
}

// The flags in the synopsis and the first column of each section, by its heading. A section also
// has the flags of the sections that it links to as "#NAME-flags".
std::map<std::string, FlagNames> flags_in_reference() {
  std::stringstream page;
  for (const char* name : {"log/command.md", "reference/cli.md"})
    page << std::ifstream(docs_dir / name).rdbuf();
  REQUIRE(page.good());
  std::map<std::string, FlagNames> sections;
  std::multimap<std::string, std::string> links;
  std::string heading;
  for (std::string line; std::getline(page, line);) {
    if (line.starts_with("##")) heading = line.substr(line.find(' ') + 1);
    FlagNames& flags = sections[heading];
    if (line.starts_with("| `-")) add_flags_in(line.substr(1, line.find(" | ")), flags);
    if (!heading.starts_with("varve")) continue;
    if (line.starts_with("`" + heading)) add_flags_in(line.substr(0, line.find('`', 1)), flags);
    for (const std::string shared :
         {"Connection", "Input", "Node", "Topic", "Queue", "ACL", "Administration", "Store"}) {
      std::string anchor = "#" + shared + "-flags)";
      for (char& c : anchor) c = static_cast<char>(std::tolower(c));
      if (line.find(anchor) == std::string::npos) continue;
      links.emplace(heading, shared + " flags");
    }
  }
  for (const auto& [from, to] : links) sections[from].merge(FlagNames(sections.at(to)));
  return sections;
}

}  // namespace

TEST_CASE("cli: all help is wrapped at 100 columns", "[cli][help]") {
  std::map<std::string, std::string> helps;
  collect_help({}, helps);
  CHECK(helps.size() > 12);
  for (const auto& [name, help] : helps) {
    CHECK_THAT(help, Catch::Contains("Usage: " + name + " "));
    for (const std::string& line : lines_of(help)) {
      INFO(name << ": " << line);
      REQUIRE(line.size() <= 100);
    }
  }
}

#ifdef VARVE_CLI_CLIENT
TEST_CASE("cli: the usage of queue work has the options before the command", "[cli][help]") {
  CHECK_THAT(run_varve({"queue", "work", "--help"}).out,
             Catch::Contains("Usage: varve queue work QUEUE [OPTIONS] -- COMMAND...\n"));
}
#endif

TEST_CASE("cli: every command whose help speaks of deleting has --dry-run", "[cli][help]") {
  std::map<std::string, std::string> helps;
  collect_help({}, helps);
  for (const auto& [name, help] : helps) {
    if (help.find("\nCommands:\n") != std::string::npos) continue;
    INFO(name);
    for (const char* word : {"Delete ", "delete ", "Remove ", " lost."})
      if (help.find(word) != std::string::npos) CHECK(flags_in_help(help).contains("--dry-run"));
  }
}

TEST_CASE("cli: the reference has every command with exactly its flags", "[cli][help]") {
  std::map<std::string, std::string> helps;
  collect_help({}, helps);
  const std::map<std::string, FlagNames> reference = flags_in_reference();
  for (const auto& [name, help] : helps) {
    if (help.find("\nCommands:\n") != std::string::npos) continue;
    INFO("docs/log/command.md or docs/reference/cli.md, section '### " << name << "'");
    CHECK(reference.contains(name));
    if (!reference.contains(name)) continue;
    FlagNames flags = flags_in_help(help);
#ifndef VARVE_CLI_COMPRESS
    if (name == "varve append") flags.insert("--compress");
#endif
#ifndef VARVE_CLI_CLIENT
    if (name == "varve backup") flags.merge(FlagNames(reference.at("Connection flags")));
#endif
#ifndef VARVE_CLI_CLUSTER
    if (name == "varve restore") flags.insert({"--cluster", "--cluster-name", "--key-file"});
#endif
    CHECK(reference.at(name) == flags);
  }
  // Only a build without an optional module may lack commands, and then it lacks the whole group.
  for (const auto& [name, flags] : reference) {
    const std::string group = name.substr(0, name.rfind(' '));
    INFO(name);
    if (group.starts_with("varve ") && helps.contains(group)) CHECK(helps.contains(name));
  }
}
