#include "raft/consensus/log_scan.hpp"

#include <cstddef>
#include <system_error>
#include <utility>

#include "raft/consensus/members.hpp"

namespace varve::inline v0::raft {
namespace {

constexpr std::size_t scan_bytes = 1u << 20;

// Reading has verified the body, so its checksum stands for it.
std::uint64_t add_to_sum(std::uint64_t sum, const ReplicaEntry& entry) noexcept {
  for (const std::uint64_t part :
       {std::uint64_t{entry.epoch.value}, std::uint64_t{entry.records}, entry.check})
    sum = (sum ^ part) * 0x9E3779B97F4A7C15 + (sum >> 29);
  return sum;
}

// Returns the first of the damaged entries that end at `index`; nullopt if that entry is intact or
// deleted.
std::optional<LogSuffix::Damage> find_damage_before(const ReplicaLog& log, std::uint64_t index) {
  const auto begin = log.start();
  if (!begin || index <= begin->index) return std::nullopt;
  ReplicaPoint intact = *begin;
  for (std::uint64_t step = 1; step <= index - begin->index; step *= 2) {
    const auto read = log.read({index - step, {}}, 1);
    if (!read && read.error() != Errc::corrupt) return std::nullopt;
    if (!read) continue;
    if (step == 1) return std::nullopt;
    intact = read->end;
    break;
  }
  const ScannedRange before = scan_range(log, intact, index);
  if (!before.damage) return std::nullopt;
  return LogSuffix::Damage{before.end, *before.damage, true};
}

}  // namespace

ScannedRange scan_range(const ReplicaLog& log, const ReplicaPoint& from, std::uint64_t until) {
  ScannedRange range{from, from};
  bool one_by_one = false;  // one of the next entries is damaged
  for (std::size_t bytes = 0; range.end.index < until && bytes < scan_bytes;) {
    const auto read = log.read(range.end, one_by_one ? 1 : scan_bytes / 4);
    const bool unreadable = !read && read.error().code() == std::errc::io_error;
    if (unreadable || (!read && read.error() == Errc::corrupt)) {
      if (!std::exchange(one_by_one, true)) continue;
      range.damage = read.error();
      break;
    }
    if (!read || read->entries.empty()) break;
    for (const ReplicaEntry& entry : read->entries) {
      if (range.end.index == until) break;
      ++range.end.index;
      range.end.offset = range.end.offset + entry.records;
      range.sum = add_to_sum(range.sum, entry);
      bytes += entry.body.size();
    }
  }
  range.last = range.end.index == until || range.end.index == from.index;
  return range;
}

LogSuffix read_suffix(const ReplicaLog& log, const ReplicaPoint& from) {
  LogSuffix suffix;
  ReplicaPoint end = from;
  for (std::size_t at_once = scan_bytes; end.index < log.end().index;) {
    const auto read = log.read(end, at_once);
    if (!read && read.error() == Errc::corrupt) {
      if (std::exchange(at_once, 1) > 1) continue;  // find the damaged entry
      if (suffix.entries.empty()) suffix.damage = find_damage_before(log, from.index);
      if (!suffix.damage) suffix.damage = {end, read.error(), false};
      return suffix;
    }
    if (!read || read->entries.empty()) {
      suffix.failure =
          read ? Error(Errc::corrupt, "entries are missing at the end of the log") : read.error();
      return suffix;
    }
    for (const ReplicaEntry& entry : read->entries) {
      if (entry.records == 0 && entry.body.size() < own_head_bytes) {
        suffix.failure = Error(Errc::corrupt, "an entry was written by another kind of replicator");
        return suffix;
      }
      const std::uint8_t type =
          entry.records > 0 ? entry_command : std::to_integer<std::uint8_t>(entry.body[0]);
      suffix.entries.push_back({entry.epoch.value, type, EntryBuffer(entry)});
    }
    end = read->end;
  }
  return suffix;
}

}  // namespace varve::inline v0::raft
