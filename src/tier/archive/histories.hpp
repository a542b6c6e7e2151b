// Histories: the lines of records that an archive holds, and what they share.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "varve/types.hpp"

namespace varve::inline v0::tier {

// A key below an archive's prefix, taken apart.
struct HistoryKey {
  std::uint64_t history = 0;
  std::string_view name{};
};

// The keys of the first history, whose id is 0, have no folder.
HistoryKey split_history(std::string_view key);
// Empty, or with a slash at its end.
std::string history_folder(std::uint64_t id);
// The name of the object that records where a history forks.
std::string fork_name(std::uint64_t parent, Offset fork);

// A fork has a higher number than all histories that existed before it.
constexpr std::uint64_t history_number(std::uint64_t id) { return id >> 32; }

class Histories {
 public:
  struct Entry {
    std::uint64_t parent = 0;
    Offset fork{};  // zero if the object that records it is lost, so nothing is shared
    std::optional<Offset> marker{};  // the highest
    std::optional<Offset> first{};   // where its own objects begin
    Offset end{};                    // of its own objects
  };

  // Takes note of one key of the archive.
  void add(HistoryKey key);

  // By id, so a parent precedes its forks. The first history is always there.
  const std::map<std::uint64_t, Entry>& all() const { return all_; }
  // A fork counts only once it has a marker or an object.
  std::uint64_t newest() const;
  // Whether `id` would replace the newest history if it counted.
  bool is_pending(std::uint64_t id) const { return history_number(id) > history_number(newest()); }
  // Of all histories, also the pending ones.
  std::uint64_t highest_id() const { return all_.rbegin()->first; }

  using Ends = std::map<std::uint64_t, Offset>;  // by id
  // That history and its ancestors. It uses their objects that end at or before these offsets.
  Ends lineage(std::uint64_t id) const;
  // For each history, the offset below which it has the same objects as `id`; offset_max for `id`.
  Ends shared_ends(std::uint64_t id) const;
  // Deleting shared records in one history deletes them in the others.
  Offset start_of(std::uint64_t id) const;

 private:
  // Moves `id` to its parent. Returns the offset up to which they share objects.
  Offset ascend(std::uint64_t& id) const;

  std::map<std::uint64_t, Entry> all_{{0, Entry()}};
};

}  // namespace varve::inline v0::tier
