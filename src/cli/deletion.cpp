#include "deletion.hpp"

#include <chrono>

#include <fmt/format.h>

#include "json.hpp"

namespace varve::cli {

Flag add_dry_run(Command& command, bool& dry_run) {
  return command.flag("--dry-run", dry_run, "Report what would be done, and change nothing");
}

void announce(bool dry_run, std::string_view step) {
  complain(fmt::format("plan{}: {}", dry_run ? " (dry run)" : "", step));
}

std::string in_words(const Place& place, std::string_view unit) {
  if (const auto* offset = std::get_if<Offset>(&place))
    return fmt::format("offset {}", offset->value);
  if (const auto* time = std::get_if<Timestamp>(&place)) return to_text(*time);
  if (const auto* last = std::get_if<Last>(&place))
    return "the last " + counted(last->records, unit);
  return std::holds_alternative<End>(place) ? "the end" : "the start";
}

bool is_in_future(Timestamp time) {
  return time > std::chrono::floor<Timestamp::duration>(std::chrono::system_clock::now()) +
                    std::chrono::minutes(1);
}

}  // namespace varve::cli
