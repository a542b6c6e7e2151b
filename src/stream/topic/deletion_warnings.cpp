#include "stream/topic/deletion_warnings.hpp"

#include <utility>

#include <fmt/format.h>

namespace varve::inline v0::stream {
namespace {

// Zero means no limit.
template <class Limit>
bool is_tighter_limit(Limit before, Limit after) {
  return after != Limit{} && (before == Limit{} || after < before);
}

}  // namespace

std::string age_in_words(Millis age) {
  constexpr std::pair<std::int64_t, const char*> units[] = {
      {86'400'000, "day"}, {3'600'000, "hour"}, {60'000, "minute"}, {1000, "second"}};
  for (const auto& [length, unit] : units)
    if (age.count() % length == 0)
      return fmt::format("{} {}{}", age.count() / length, unit, age.count() == length ? "" : "s");
  return fmt::format("{} ms", age.count());
}

std::vector<std::string> deletion_warnings(const TopicSettings& before,
                                           const TopicSettings& after) {
  std::vector<std::string> warnings;
  const Retention& kept = after.retention;
  const char* const archive = before.tiered ? ", also from the archive" : "";
  const bool other_clock =
      kept.age != Millis(0) && kept.by_timestamp != before.retention.by_timestamp;
  const bool less_time = is_tighter_limit(before.retention.age, kept.age) || other_clock;
  const bool fewer_bytes = is_tighter_limit(before.retention.bytes, kept.bytes);
  // A setting of 0 becomes the least limit, because a limit of 0 is none.
  const bool keeps_none = kept.age == Millis(1) || kept.bytes == 1;
  if (keeps_none && (less_time || fewer_bytes))
    warnings.push_back(fmt::format("Records will be deleted as soon as possible{}.", archive));
  if (!keeps_none && less_time)
    warnings.push_back(fmt::format("Records {} more than {} ago will be deleted{}.",
                                   kept.by_timestamp ? "with a timestamp of" : "appended",
                                   age_in_words(kept.age), archive));
  if (!keeps_none && fewer_bytes)
    warnings.push_back(
        fmt::format("The oldest records of each partition above {} bytes will be deleted{}.",
                    kept.bytes, archive));
  if (after.deletes_finished && !before.deletes_finished)
    warnings.emplace_back("Jobs that all queues and groups have finished will be deleted.");
  if (!after.compaction) return warnings;
  if (!before.compaction) {
    warnings.emplace_back(
        "Compaction will delete all but the latest record of each key, and all records without a "
        "key.");
    return warnings;
  }
  if (after.compaction->min_lag < before.compaction->min_lag)
    warnings.emplace_back("Compaction will delete the earlier records of a key sooner.");
  if (after.compaction->delete_retention < before.compaction->delete_retention)
    warnings.emplace_back("Tombstones will be deleted sooner, so a slow consumer can miss them.");
  return warnings;
}

}  // namespace varve::inline v0::stream
