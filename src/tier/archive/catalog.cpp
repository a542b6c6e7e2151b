#include "tier/archive/catalog.hpp"

#include <algorithm>
#include <tuple>

#include "tier/archive/object_format.hpp"

namespace varve::inline v0::tier {

Catalog::Catalog(std::string prefix, std::vector<ObjectInfo> listing,
                 std::optional<std::uint64_t> history)
    : prefix_(std::move(prefix)) {
  for (const ObjectInfo& object : listing) histories_.add(split_key(object.key));
  history_ = history.value_or(histories_.newest());
  if (const auto own = histories_.all().find(history_); own != histories_.all().end())
    marker_ = own->second.marker;
  start_ = histories_.start_of(history_);

  Histories::Ends inherited_ends = histories_.lineage(history_);
  std::vector<ArchivedSegment> found;
  for (ObjectInfo& object : listing) {
    const auto [owner, name] = split_key(object.key);
    if (const auto start = parse_marker_name(name)) {
      if (owner == history_ && start < marker_) expired_.push_back(std::move(object.key));
    } else if (const auto key = detail::parse_key_marker(name)) {
      add_key_name(*key);
    } else if (auto segment = parse_object_name(name)) {
      if (segment->offsets.end > inherited_ends[owner]) {
        abandoned_.push_back(std::move(object));
        continue;
      }
      segment->key = std::move(object.key);
      segment->bytes = object.bytes;
      found.push_back(*std::move(segment));
    }
  }
  std::sort(found.begin(), found.end(), [](const ArchivedSegment& a, const ArchivedSegment& b) {
    return std::tie(a.offsets.begin, b.offsets.end, a.key) <
           std::tie(b.offsets.begin, a.offsets.end, b.key);
  });
  for (ArchivedSegment& segment : found) {
    if (!segments_.empty() && segment.offsets.end <= segments_.back().offsets.end)
      duplicates_.push_back(std::move(segment));
    else
      append(std::move(segment));
  }
  expire();
}

HistoryKey Catalog::split_key(std::string_view key) const {
  return split_history(key.substr(prefix_.size()));
}

std::vector<ObjectInfo> Catalog::listing() const {
  std::vector<ObjectInfo> all = abandoned_;
  for (const CipherKeyName key : key_names_) all.push_back({prefix_ + detail::key_marker(key)});
  for (const auto* list : {&segments_, &duplicates_})
    for (const ArchivedSegment& segment : *list) all.push_back({segment.key, segment.bytes});
  for (const auto& [id, entry] : histories_.all()) {
    const std::string folder = prefix_ + history_folder(id);
    if (id != 0) all.push_back({folder + fork_name(entry.parent, entry.fork)});
    if (entry.marker) all.push_back({folder + marker_name(*entry.marker)});
  }
  return all;
}

void Catalog::append(ArchivedSegment segment) {
  histories_.add(split_key(segment.key));
  bytes_ += segment.bytes;
  segments_.push_back(std::move(segment));
}

void Catalog::set_start(Offset start) {
  if (marker_) expired_.push_back(folder() + marker_name(*marker_));
  histories_.add({history_, marker_name(start)});
  marker_ = start_ = start;
  expire();
}

void Catalog::expire() {
  const auto is_expired = [&](const ArchivedSegment& one) { return one.offsets.end <= start_; };
  for (auto* list : {&segments_, &duplicates_}) {
    for (const ArchivedSegment& segment : *list) {
      if (!is_expired(segment)) continue;
      expired_.push_back(segment.key);
      if (list == &segments_) bytes_ -= segment.bytes;
    }
    std::erase_if(*list, is_expired);
  }
}

OffsetRange Catalog::offsets() const {
  return {start_, segments_.empty() ? start_ : segments_.back().offsets.end};
}

std::span<const ArchivedSegment> Catalog::from(Offset offset) const {
  return {
      std::partition_point(segments_.begin(), segments_.end(),
                           [&](const ArchivedSegment& one) { return one.offsets.end <= offset; }),
      segments_.end()};
}

}  // namespace varve::inline v0::tier
