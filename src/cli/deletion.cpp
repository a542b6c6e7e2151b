#include "deletion.hpp"

#include <termios.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <utility>

#include <fmt/format.h>

#include "json.hpp"
#include "terminal.hpp"

namespace varve::cli {
namespace {

// A script inherits the terminal that it is started on, so a terminal alone proves nothing. An
// interactive shell also makes each command the leader of the foreground process group. ssh -t, docker exec -it
// and sudo hide who started it, so they count as scripts.
bool is_typed() {
  for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO})
    if (!is_terminal(stream)) return false;
  if (::tcgetpgrp(STDIN_FILENO) != ::getpid()) return false;
  // NOLINTNEXTLINE(concurrency-mt-unsafe): nothing changes the environment
  const bool under_sudo = std::getenv("SUDO_COMMAND") != nullptr;
  return !under_sudo && ::getsid(0) != ::getpid();
}

// Empty at the end of input. Text that was typed or pasted before the question is not an answer.
std::string answer_to(std::string_view question) {
  ::tcflush(STDIN_FILENO, TCIFLUSH);
  std::string prompt;
  append_visible(prompt, question);
  std::fputs(prompt.c_str(), stderr);
  std::string line;
  for (char c = 0; ::read(STDIN_FILENO, &c, 1) == 1; line += c)
    if (c == '\n') return normalized(line);
  std::fputc('\n', stderr);
  return {};
}

Error cancellation() { return {Errc::invalid_argument, "cancelled; nothing was changed"}; }

// The choices are letters, because a digit could be taken for the value.
Result<std::string> choose_reading(const std::vector<Reading>& all) {
  const auto letter = [](std::size_t index) {
    return std::string(1, static_cast<char>('a' + index));
  };
  for (std::size_t i = 0; i < all.size(); ++i)
    complain(fmt::format("  {}) {} ({})", letter(i), all[i].meaning, all[i].spelling));
  for (;;) {
    const std::string answer = answer_to(
        fmt::format("Which do you mean? [a-{}, or Enter to cancel] ", letter(all.size() - 1)));
    if (answer.empty() || answer == "q" || answer == "n" || answer == "no") return cancellation();
    for (std::size_t i = 0; i < all.size(); ++i)
      if (answer == letter(i) || answer == all[i].spelling) return all[i].spelling;
  }
}

Result<void> settle_reading(const std::string& name, const std::string& text,
                            const Readings& readings, const Command::Setter& set) {
  if (!is_typed()) {
    complain(readings.conventional
                 ? fmt::format("plan: read {} '{}' as {}", name, text, readings.all[0].meaning)
                 : fmt::format("warning: {} {}", name, readings.explain(text)));
    return {};
  }
  complain(fmt::format("{} '{}' is ambiguous:", name, text));
  const Result<std::string> chosen = choose_reading(readings.all);
  if (!chosen) return chosen.error();
  return set(*chosen);
}

}  // namespace

Flag add_dry_run(Command& command, bool& dry_run) {
  return command.flag("--dry-run", dry_run, "Report what would be done, and change nothing");
}

void announce(bool dry_run, std::string_view step) {
  complain(fmt::format("plan{}: {}", dry_run ? " (dry run)" : "", step));
}

std::string in_words(const Place& place) {
  if (const auto* offset = std::get_if<Offset>(&place))
    return fmt::format("offset {}", offset->value);
  if (const auto* time = std::get_if<Timestamp>(&place)) return to_text(*time);
  if (const auto* last = std::get_if<Last>(&place))
    return "the last " + counted(last->records, "record");
  return std::holds_alternative<End>(place) ? "the end" : "the start";
}

Command::Setter clarified(Command& command, const std::string& name,
                          std::function<Readings(std::string_view)> readings_of,
                          Command::Setter set) {
  return [&command, name, readings_of = std::move(readings_of),
          set = std::move(set)](const std::string& text) {
    const Readings readings = readings_of(text);
    if (!readings.all.empty())
      command.before_run(std::bind_front(settle_reading, name, text, readings, set));
    return set(readings.preferred(text));
  };
}

Result<void> confirm_if_typed(std::string_view question) {
  if (!is_typed()) return {};
  const std::string answer = answer_to(fmt::format("{} [y/N] ", question));
  if (answer == "y" || answer == "yes") return {};
  return cancellation();
}

}  // namespace varve::cli
