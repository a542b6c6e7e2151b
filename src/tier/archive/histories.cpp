#include "tier/archive/histories.hpp"

#include <algorithm>
#include <tuple>

#include <fmt/format.h>

#include "tier/archive/object_format.hpp"
#include "tier/store/text.hpp"

namespace varve::inline v0::tier {
namespace {

constexpr std::string_view history_prefix = "history_";

}  // namespace

HistoryKey split_history(std::string_view key) {
  const std::size_t slash = key.find('/');
  if (slash == std::string_view::npos || !key.starts_with(history_prefix)) return {0, key};
  const auto id = to_number<std::uint64_t>(key.substr(0, slash).substr(history_prefix.size()), 16);
  if (!id || history_number(*id) == 0 || history_folder(*id) != key.substr(0, slash + 1))
    return {0, key};
  return {*id, key.substr(slash + 1)};
}

std::string history_folder(std::uint64_t id) {
  return id == 0 ? "" : fmt::format("{}{:016x}/", history_prefix, id);
}

std::string fork_name(std::uint64_t parent, Offset fork) {
  return fmt::format("fork_{:016x}_{:020}", parent, fork.value);
}

void Histories::add(HistoryKey key) {
  if (const auto start = parse_marker_name(key.name)) {
    Entry& entry = all_[key.history];
    entry.marker = std::max(entry.marker, start);
  } else if (const auto segment = parse_object_name(key.name)) {
    Entry& entry = all_[key.history];
    entry.first = std::min(entry.first.value_or(offset_max), segment->offsets.begin);
    entry.end = std::max(entry.end, segment->offsets.end);
  } else if (const auto parts = split_at(key.name, '_'); parts.size() == 3) {
    const auto parent = to_number<std::uint64_t>(parts[1], 16);
    const auto fork = to_number<std::uint64_t>(parts[2]);
    if (!parent || !fork || *fork > offset_max.value || fork_name(*parent, {*fork}) != key.name ||
        history_number(*parent) >= history_number(key.history))
      return;
    all_[key.history].parent = *parent;
    all_[key.history].fork = {*fork};
  }
}

// Two forks have the same number if neither writer saw the other's. The one that grows wins.
std::uint64_t Histories::newest() const {
  const auto rank = [](const auto& item) {
    const auto& [id, entry] = item;
    const bool counts = id == 0 || entry.marker || entry.first;
    return std::tuple(counts, history_number(id), entry.end, id);
  };
  return std::max_element(all_.begin(), all_.end(),
                          [&](const auto& a, const auto& b) { return rank(a) < rank(b); })
      ->first;
}

Offset Histories::ascend(std::uint64_t& id) const {
  const auto found = all_.find(id);
  const Entry entry = found == all_.end() ? Entry() : found->second;
  id = entry.parent;
  return entry.fork;
}

Histories::Ends Histories::lineage(std::uint64_t id) const {
  Ends ends{{id, offset_max}};
  for (Offset end = offset_max; id != 0;) {
    end = std::min(end, ascend(id));
    ends.emplace_hint(ends.begin(), id, end);
  }
  return ends;
}

// A parent precedes its forks. One that is not listed shares nothing, unless it is an ancestor.
Histories::Ends Histories::shared_ends(std::uint64_t id) const {
  Ends ends = lineage(id);
  for (const auto& [other, entry] : all_) {
    if (ends.contains(other)) continue;
    const Offset end = std::min(ends[entry.parent], entry.fork);
    ends[other] = end;
  }
  return ends;
}

Offset Histories::start_of(std::uint64_t id) const {
  const Ends shared = shared_ends(id);
  Offset start{};
  for (const auto& [other, entry] : all_) {
    const Offset unmarked = other == 0 ? entry.first.value_or(Offset{}) : Offset{};
    start = std::max(start, std::min(entry.marker.value_or(unmarked), shared.at(other)));
  }
  return start;
}

}  // namespace varve::inline v0::tier
