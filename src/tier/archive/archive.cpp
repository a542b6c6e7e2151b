// The catalog of an archive, its retention, and loading objects.
#include "varve/tier/archive.hpp"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "tier/archive/archive_state.hpp"
#include "tier/store/text.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::tier {
namespace {

// The object that holds `offset`, then those to read ahead.
Result<std::vector<Download>> plan_downloads(ArchiveState& state, Offset offset) {
  const std::lock_guard lock(state.mutex);
  const OffsetRange held = state.catalog.offsets();
  if (offset < held.begin || offset >= held.end) {
    return detail::range_error(fmt::format("{} holds offsets {}, not {}", state.describe(),
                                           range_text(held), offset.value),
                               held);
  }
  const auto rest = state.catalog.from(offset);
  if (offset < rest.front().offsets.begin)
    return state.gap_error({offset, rest.front().offsets.begin});
  if (rest.data() != state.catalog.segments().data())
    state.downloads().finished(*state.store, (rest.data() - 1)->key);
  const std::size_t count = std::min(rest.size(), std::size_t{1} + state.options.read_ahead);
  std::vector<Download> plan;
  plan.reserve(count);
  for (const ArchivedSegment& segment : rest.first(count))
    plan.push_back({state.store, segment, state.options.codecs, state.options.cipher});
  return plan;
}

void start_read_ahead(ArchiveState& state, const std::vector<Download>& plan) {
  for (const Download& next : std::span(plan).subspan(1)) state.downloads().read_ahead(next);
}

Error object_error(const Download& download, const Error& error) {
  if (error != Errc::corrupt && error != Errc::unsupported_format) return error;
  const Error named = detail::prefixed(
      fmt::format("offsets {} cannot be read from {}/{}: ", range_text(download.segment.offsets),
                  download.store->describe(), download.segment.key),
      error);
  return error == Errc::corrupt ? detail::with_damage(named, download.segment.offsets) : named;
}

}  // namespace

std::string ArchiveState::describe() const {
  std::string url = store->describe() + "/" + options.prefix;
  url.pop_back();
  return url;
}

Error ArchiveState::gap_error(OffsetRange offsets) const {
  return detail::with_damage({Errc::corrupt, fmt::format("offsets {} are missing from {}",
                                                         range_text(offsets), describe())},
                             offsets);
}

Result<void> ArchiveState::mark_start(Offset start) {
  const std::lock_guard writer(writer_mutex);
  const Offset begin = catalog.offsets().begin;
  if (start < begin || (catalog.has_marker() && start == begin)) return {};
  VARVE_TRY(store->put(catalog.folder() + marker_name(start), Body(), options.stop));
  with_catalog([&](Catalog& changed) { changed.set_start(start); });
  return {};
}

Result<Archive> Archive::open(std::shared_ptr<ObjectStore> store, ArchiveOptions options) {
  if (!store) return Error(Errc::invalid_argument, "an archive needs a store");
  options.prefix = std::string(trimmed(options.prefix, "/"));
  if (!options.prefix.empty()) {
    VARVE_TRY(check_key(options.prefix));
    options.prefix += '/';
  }
  if (!options.cache) options.cache = std::make_shared<Cache>();
  auto state = std::make_shared<ArchiveState>();
  state->store = std::move(store);
  state->history = options.history;
  state->options = std::move(options);
  Archive archive(std::move(state));
  VARVE_TRY(archive.refresh());
  VARVE_TRY(archive.state_->check_history(archive.history()));
  return archive;
}

Result<void> Archive::refresh() const {
  const std::lock_guard writer(state_->writer_mutex);
  const ArchiveOptions& options = state_->options;
  VARVE_TRY_ASSIGN(auto listing, state_->store->list(options.prefix, options.stop));
  Catalog fresh(options.prefix, std::move(listing), state_->history);
  state_->history = fresh.history();
  state_->with_catalog([&](Catalog& catalog) { std::swap(catalog, fresh); });
  return {};
}

OffsetRange Archive::offsets() const {
  return state_->with_catalog([](const Catalog& catalog) { return catalog.offsets(); });
}

std::vector<ArchivedSegment> Archive::segments() const {
  return state_->with_catalog([](const Catalog& catalog) { return catalog.segments(); });
}

std::uint64_t Archive::bytes() const {
  return state_->with_catalog([](const Catalog& catalog) { return catalog.bytes(); });
}

Result<std::vector<std::string>> Archive::expire_prefix(Offset new_start) {
  if (new_start > offset_max) return Error(Errc::offset_out_of_range, "the offset is too large");
  if (new_start > offsets().begin) VARVE_TRY(state_->mark_start(new_start));
  const std::lock_guard writer(state_->writer_mutex);
  auto keys = state_->with_catalog([](Catalog& catalog) { return catalog.take_expired(); });
  for (const std::string& key : keys) state_->downloads().evict(*state_->store, key);
  return keys;
}

Result<void> Archive::truncate_prefix(Offset new_start) {
  VARVE_TRY_ASSIGN(auto keys, expire_prefix(new_start));
  Result<void> outcome;
  for (std::string& key : keys) {
    // During an outage, each further object would only wait for its retries.
    if (outcome || outcome.error().code() != std::errc::resource_unavailable_try_again) {
      auto removed = state_->store->remove(key, state_->options.stop);
      if (removed) continue;
      outcome = std::move(removed);
    }
    const std::scoped_lock lock(state_->writer_mutex, state_->mutex);
    state_->catalog.add_expired(std::move(key));
  }
  return outcome;
}

Offset Archive::retention_start(const Retention& retention, Timestamp now, const Log* local) const {
  std::vector<SegmentInfo> on_disk;
  if (local != nullptr && retention.bytes != 0) on_disk = local->segments();
  const std::lock_guard lock(state_->mutex);
  const Catalog& catalog = state_->catalog;
  std::uint64_t left = catalog.bytes();
  for (const SegmentInfo& segment : on_disk)
    if (segment.offsets.end > catalog.offsets().end) left += segment.bytes;
  Offset start = catalog.offsets().begin;
  for (const ArchivedSegment& segment : catalog.segments()) {
    left -= segment.bytes;
    const bool too_much = retention.bytes != 0 && left >= retention.bytes;
    const bool by_timestamp = retention.by_timestamp && segment.newest >= Timestamp();
    const bool too_old =
        retention.age.count() > 0 && now.time_since_epoch() >= retention.age &&
        (by_timestamp ? *segment.newest : segment.last_append) <= now - retention.age;
    if (!too_much && !too_old) break;
    start = segment.offsets.end;
  }
  return start;
}

Result<Loaded> Archive::load(Offset offset) const {
  VARVE_TRY_ASSIGN(const auto plan, plan_downloads(*state_, offset));
  auto loaded = state_->downloads().load(plan.front(), state_->options.stop);
  if (!loaded) return object_error(plan.front(), loaded.error());
  start_read_ahead(*state_, plan);
  return loaded;
}

Result<Loaded> Archive::try_load(Offset offset, std::function<void()> ready) const {
  VARVE_TRY_ASSIGN(const auto plan, plan_downloads(*state_, offset));
  auto loaded = state_->downloads().try_load(plan.front(), std::move(ready));
  if (!loaded) return object_error(plan.front(), loaded.error());
  if (*loaded) start_read_ahead(*state_, plan);
  return loaded;
}

void Archive::evict(const ArchivedSegment& segment) const {
  state_->downloads().evict(*state_->store, segment.key);
}

Result<std::vector<std::string>> find_archives(ObjectStore& store) {
  VARVE_TRY_ASSIGN(const auto listing, store.list("", {}));
  std::set<std::string> prefixes;
  for (const ObjectInfo& object : listing) {
    const std::string_view name = last_part(object.key);
    if (!parse_marker_name(name) && !parse_object_name(name)) continue;
    std::string_view folder =
        std::string_view(object.key).substr(0, object.key.size() - name.size());
    const std::size_t last = trimmed(folder, "/").rfind('/') + 1;
    if (split_history(folder.substr(last)).history != 0) folder = folder.substr(0, last);
    prefixes.emplace(trimmed(folder, "/"));
  }
  return std::vector<std::string>(prefixes.begin(), prefixes.end());
}

}  // namespace varve::inline v0::tier
