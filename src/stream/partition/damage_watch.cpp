#include "stream/partition/damage_watch.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "stream/partition/partition.hpp"
#include "varve/detail/base/error_facts.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::size_t damaged_ranges_max = 32;

}  // namespace

// The form of a line is frozen: see legacy::damaged_offsets.
std::string describe_damage(const std::vector<DamagedRange>& ranges) {
  std::string lines;
  for (const DamagedRange& range : ranges) {
    lines +=
        fmt::format("{}offsets [{}, {}) are {}", lines.empty() ? "" : "\n", range.begin, range.end,
                    range.archived ? "damaged or missing in the archive" : "damaged on disk");
  }
  return lines;
}

Error DamageWatch::report(DamagedRange range) {
  Error error =
      detail::make_error(varve::Errc::corrupt,
                         fmt::format("partition {} of '{}': {}: {}", id_.partition, id_.topic,
                                     describe_damage({range}), range.cause),
                         {.cause = detail::Cause::unreadable_range,
                          .damaged = OffsetRange{{static_cast<std::uint64_t>(range.begin)},
                                                 {static_cast<std::uint64_t>(range.end)}}});
  {
    const std::lock_guard lock(mutex_);
    const auto next = std::ranges::find_if(
        ranges_, [&](const DamagedRange& known) { return known.end > range.begin; });
    // A reader that starts within the damage sees only the rest of it.
    if (next != ranges_.end() && next->begin < range.end) {
      next->begin = std::min(next->begin, range.begin);
      next->end = std::max(next->end, range.end);
      return error;
    }
    ranges_.insert(next, range);
    if (ranges_.size() == 1) {
      ++context_.counters.partitions_damaged;
      schedule_check();
    } else if (ranges_.size() > damaged_ranges_max) {  // the last range then stands for several
      ranges_[damaged_ranges_max - 1].end = ranges_.back().end;
      ranges_.pop_back();
    }
  }
  context_.log(LogLevel::error, "records_damaged",
               {{"topic", id_.topic},
                {"partition", std::int64_t{id_.partition}},
                {"begin", range.begin},
                {"end", range.end},
                {"place", range.archived ? "archive" : "disk"},
                {"error", range.cause}});
  return error;
}

std::vector<DamagedRange> DamageWatch::ranges() const {
  const std::lock_guard lock(mutex_);
  return ranges_;
}

void DamageWatch::schedule_check() {
  context_.executor.at(
      Clock::now() + context_.options.expiration_interval,
      [self = shared_from_this()] { self->context_.executor.post([self] { self->check(); }); });
}

void DamageWatch::check() {
  const auto partition = partition_.lock();
  const PartitionView view = partition ? partition->replica_view() : PartitionView();
  const auto read_again = [self = shared_from_this(), view] {
    std::vector<DamagedRange> gone;
    for (const DamagedRange& range : self->ranges()) {
      // An offline partition is reported as such, and only the leader reads the archive.
      const bool unread = !view.log || (range.begin < view.local_start && !view.status.ok());
      if (unread || range.end <= view.start) {
        gone.push_back(range);
      } else if (is_readable(view, std::max(range.begin, view.start), range.end)) {
        gone.push_back(range);
        // A listing from before the repair may still be under way.
        if (range.archived && view.archive) view.archive->drop_listing();
        self->context_.log(LogLevel::info, "records_repaired",
                           {{"topic", self->id_.topic},
                            {"partition", std::int64_t{self->id_.partition}},
                            {"begin", range.begin},
                            {"end", range.end}});
      }
    }
    self->remove(gone);
  };
  view.archive&& view.status.ok() ? view.archive->post(read_again) : read_again();
}

void DamageWatch::remove(const std::vector<DamagedRange>& gone) {
  const std::lock_guard lock(mutex_);
  std::erase_if(ranges_,
                [&](const DamagedRange& range) { return std::ranges::count(gone, range) != 0; });
  if (!ranges_.empty()) return schedule_check();
  --context_.counters.partitions_damaged;
}

}  // namespace varve::inline v0::stream
