// TickSchedule: which groups of a node get each tick. Those that are awake get all. Sleeping ones
// take turns, about once a second, to scrub their logs and notice damage that readers have met.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace varve::inline v0::raft {

class Group;

// One thread. The entries are one array, so that a tick touches no memory of a sleeping group.
class TickSchedule {
 public:
  struct Entry {
    Group* group = nullptr;
    std::size_t* place = nullptr;
    std::uint64_t window_bytes = 0;  // as of its last tick
    bool asleep = false;
  };

  explicit TickSchedule(std::uint64_t heartbeat_ms) noexcept
      : ticks_per_second_(std::max<std::uint64_t>(1000 / heartbeat_ms, 1)) {}

  // Keeps `place` up to date until the group is removed.
  void add(Group* group, std::size_t& place) {
    place = entries_.size();
    entries_.push_back({group, &place});
  }
  // Both do nothing if that group is not at `place`.
  void remove(const Group* group, std::size_t place) noexcept {
    if (!has(group, place)) return;
    entries_[place] = entries_.back();
    *entries_[place].place = place;
    entries_.pop_back();
  }
  void wake(const Group* group, std::size_t place) noexcept {
    if (has(group, place)) entries_[place].asleep = false;
  }

  // Calls visit(Entry&) for each group that is due. It must not add or remove any.
  void tick(const auto& visit) {
    constexpr std::size_t turns_min = 8;  // so that a few logs are scrubbed at their full rate
    const std::size_t begin = next_ < entries_.size() ? next_ : 0;
    next_ = begin + std::max<std::size_t>(entries_.size() / ticks_per_second_ + 1, turns_min);
    std::size_t place = 0;
    for (Entry& entry : entries_) {
      if (!entry.asleep || (place >= begin && place < next_)) visit(entry);
      ++place;
    }
  }

  const std::vector<Entry>& entries() const noexcept { return entries_; }

 private:
  bool has(const Group* group, std::size_t place) const noexcept {
    return place < entries_.size() && entries_[place].group == group;
  }

  const std::uint64_t ticks_per_second_;
  std::vector<Entry> entries_;
  std::size_t next_ = 0;  // whose turn it is
};

}  // namespace varve::inline v0::raft
