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

std::string compaction_in_words(const Compaction& compaction, std::string_view which,
                                std::string_view directory) {
  std::string words = fmt::format(
      "delete all but the latest record of each key in {} segments of {}, and tombstones after {}; "
      "records without a key {}",
      which, directory, in_words(compaction.delete_retention),
      compaction.remove_keyless ? "are deleted too" : "stay");
  if (compaction.min_lag.count() > 0)
    words += fmt::format("; records younger than {} stay", in_words(compaction.min_lag));
  return words;
}

bool is_in_future(Timestamp time) {
  return time > std::chrono::floor<Timestamp::duration>(std::chrono::system_clock::now()) +
                    std::chrono::minutes(1);
}

}  // namespace varve::cli
