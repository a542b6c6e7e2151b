// Selecting, forking and pruning the histories of an archive.
#include <algorithm>
#include <map>
#include <set>

#include <fmt/format.h>

#include "tier/archive/archive_state.hpp"
#include "tier/archive/object_format.hpp"
#include "tier/store/text.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::tier {
namespace {

// Without a request. `added` are keys that were just stored.
std::shared_ptr<ArchiveState> with_history(ArchiveState& from, std::uint64_t history,
                                           const std::vector<ObjectInfo>& added = {}) {
  auto state = std::make_shared<ArchiveState>();
  state->store = from.store;
  state->options = from.options;
  state->history = history;
  auto listing = from.with_catalog([&](const Catalog& catalog) {
    std::vector<ObjectInfo> all = catalog.listing();
    for (const std::string& key : catalog.expired()) all.push_back({key});
    return all;
  });
  listing.insert(listing.end(), added.begin(), added.end());
  state->catalog = Catalog(from.options.prefix, std::move(listing), history);
  return state;
}

using SegmentEnds = std::map<std::uint64_t, std::set<Offset>>;  // by the history that owns them

SegmentEnds segment_ends(const Catalog& catalog, const std::string& prefix) {
  SegmentEnds ends;
  for (const ObjectInfo& object : catalog.listing()) {
    const HistoryKey key = split_history(std::string_view(object.key).substr(prefix.size()));
    if (const auto segment = parse_object_name(key.name))
      ends[key.history].insert(segment->offsets.end);
  }
  return ends;
}

OffsetRange offsets_of(const Histories& all, const SegmentEnds& ends, std::uint64_t id) {
  const Offset start = all.start_of(id);
  OffsetRange offsets{start, start};
  for (const auto& [owner, limit] : all.lineage(id)) {
    const auto own = ends.find(owner);
    if (own == ends.end()) continue;
    const auto after = own->second.upper_bound(limit);
    if (after != own->second.begin()) offsets.end = std::max(offsets.end, *std::prev(after));
  }
  return offsets;
}

}  // namespace

Result<void> ArchiveState::check_history(std::uint64_t id) const {
  const std::lock_guard lock(mutex);
  if (catalog.histories().all().contains(id)) return {};
  return Error(Errc::invalid_argument, fmt::format("{} has no history {:016x}", describe(), id));
}

std::uint64_t Archive::history() const {
  return state_->with_catalog([](const Catalog& catalog) { return catalog.history(); });
}

std::uint64_t Archive::abandoned_bytes() const {
  return state_->with_catalog([](const Catalog& catalog) {
    std::uint64_t sum = 0;
    for (const ObjectInfo& object : catalog.abandoned()) sum += object.bytes;
    return sum;
  });
}

std::vector<ArchiveHistory> Archive::histories() const {
  const std::string& prefix = state_->options.prefix;
  const std::lock_guard lock(state_->mutex);
  const Catalog& own = state_->catalog;
  const Histories& all = own.histories();
  const auto shared_ends = all.shared_ends(own.history());
  const SegmentEnds ends = segment_ends(own, prefix);
  std::vector<ArchiveHistory> found;
  for (const auto& [id, entry] : all.all()) {
    ArchiveHistory& one = found.emplace_back(ArchiveHistory{id, entry.parent, entry.fork});
    one.offsets = id == own.history() ? own.offsets() : offsets_of(all, ends, id);
    one.shared_end = shared_ends.at(id);
    one.pending = all.is_pending(id);
    for (const ObjectInfo& object : own.abandoned())
      if (split_history(std::string_view(object.key).substr(prefix.size())).history == id)
        one.abandoned_bytes += object.bytes;
  }
  std::stable_partition(found.begin(), found.end(),
                        [newest = all.newest()](const auto& one) { return one.id != newest; });
  return found;
}

Result<Archive> Archive::select(std::uint64_t history) const {
  VARVE_TRY(state_->check_history(history));
  return history == this->history() ? *this : Archive(with_history(*state_, history));
}

Result<Archive> Archive::fork(Offset at) const {
  if (const OffsetRange held = offsets(); at > held.end) {
    return Error(Errc::offset_out_of_range,
                 fmt::format("{} holds offsets {}, so it cannot fork at offset {}",
                             state_->describe(), range_text(held), at.value));
  }
  return fork_from(history(), at);
}

Result<Archive> Archive::fork_from(std::uint64_t history, Offset at) const {
  if (at > offset_max) return Error(Errc::offset_out_of_range, "the offset is too large");
  const std::uint64_t number = state_->with_catalog([&](const Catalog& catalog) {
    return history_number(std::max(catalog.histories().highest_id(), history)) + 1;
  });
  if (number >> 32 != 0)
    return Error(Errc::corrupt, state_->describe() + " has a history with the highest number");
  const std::uint64_t id = number << 32 | random_number() >> 32;
  const std::string key = state_->options.prefix + history_folder(id) + fork_name(history, at);
  VARVE_TRY(state_->store->put(key, Body(), state_->options.stop));
  return Archive(with_history(*state_, id, {{key}}));
}

std::vector<std::string> Archive::spent_history_keys() const {
  const std::lock_guard lock(state_->mutex);
  const Catalog& own = state_->catalog;
  const auto& all = own.histories().all();
  const auto entry = all.find(own.history());
  std::vector<std::string> keys;
  // Abandoned histories still need their ancestors.
  if (entry == all.end() || !own.abandoned().empty() || entry->second.marker < own.offsets().begin)
    return keys;
  for (const auto& [id, inherited_end] : own.histories().lineage(own.history())) {
    const auto ancestor = all.find(id);
    if (ancestor == all.end()) continue;
    const Histories::Entry& one = ancestor->second;
    if (one.first || inherited_end > own.offsets().begin) break;
    if (id == 0) continue;
    const std::string folder = state_->options.prefix + history_folder(id);
    keys.push_back(folder + fork_name(one.parent, one.fork));
    if (one.marker) keys.push_back(folder + marker_name(*one.marker));
  }
  return keys;
}

Result<std::uint64_t> Archive::prune() {
  VARVE_TRY(refresh());
  const Catalog catalog = state_->with_catalog([](const Catalog& listed) { return listed; });
  const Histories& all = catalog.histories();
  if (all.newest() != catalog.history()) {
    return Error(Errc::invalid_argument,
                 fmt::format("history {:016x} is not the newest in {}; only that one can be kept",
                             catalog.history(), state_->describe()));
  }
  // The pending history may need abandoned objects, and its writer may be about to push.
  if (all.is_pending(all.highest_id())) {
    if (catalog.abandoned().empty()) return 0;
    return Error(Errc::invalid_argument,
                 fmt::format("history {:016x} in {} was forked but has had no push, so it may "
                             "still become the newest; let its broker or program run, then retry",
                             all.highest_id(), state_->describe()));
  }
  ObjectStore& store = *state_->store;
  const std::stop_token& stop = state_->options.stop;
  std::uint64_t bytes = 0;
  for (const ObjectInfo& object : catalog.abandoned()) {
    VARVE_TRY(store.remove(object.key, stop));
    bytes += object.bytes;
  }
  // The start may follow from the marker of a history that is about to go.
  if (all.all().size() > 1)
    VARVE_TRY(store.put(catalog.folder() + marker_name(catalog.offsets().begin), Body(), stop));
  auto inherited_ends = all.lineage(catalog.history());
  for (const auto& [id, entry] : all.all()) {
    if (id == 0 || inherited_ends[id] > Offset{}) continue;
    VARVE_TRY_ASSIGN(const auto rest,
                     store.list(state_->options.prefix + history_folder(id), stop));
    for (const ObjectInfo& object : rest) VARVE_TRY(store.remove(object.key, stop));
  }
  VARVE_TRY(refresh());
  return bytes;
}

}  // namespace varve::inline v0::tier
