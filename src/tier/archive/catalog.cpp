#include "tier/archive/catalog.hpp"

#include <algorithm>
#include <tuple>

#include "tier/archive/object_format.hpp"

namespace varve::inline v0::tier {

Catalog::Catalog(std::string prefix, std::vector<ObjectInfo> listing) : prefix_(std::move(prefix)) {
  std::vector<ArchivedSegment> found;
  for (ObjectInfo& object : listing) {
    const std::string_view name = std::string_view(object.key).substr(prefix_.size());
    if (const auto start = parse_marker_name(name)) {
      set_start(*start);  // the listing is in ascending order
    } else if (auto segment = parse_object_name(name)) {
      segment->key = std::move(object.key);
      segment->bytes = object.bytes;
      found.push_back(*std::move(segment));
    }
  }
  std::sort(found.begin(), found.end(), [](const ArchivedSegment& a, const ArchivedSegment& b) {
    return std::tie(a.offsets.begin, b.offsets.end, a.key) <
           std::tie(b.offsets.begin, a.offsets.end, b.key);
  });
  if (!marked_ && !found.empty()) start_ = found.front().offsets.begin;
  for (ArchivedSegment& segment : found) {
    if (!segments_.empty() && segment.offsets.end <= segments_.back().offsets.end)
      duplicates_.push_back(std::move(segment));
    else
      append(std::move(segment));
  }
  expire();
}

void Catalog::append(ArchivedSegment segment) {
  bytes_ += segment.bytes;
  segments_.push_back(std::move(segment));
}

void Catalog::set_start(Offset start) {
  if (marked_) expired_.push_back(prefix_ + marker_name(start_));
  marked_ = true;
  start_ = start;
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
