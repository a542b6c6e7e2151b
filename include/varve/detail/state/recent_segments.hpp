// RecentSegments: the entries of a SegmentList that one reader has looked up. The list is stored
// compactly, and decoding an entry would be a fifth of a random read.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "varve/detail/segment/segment_meta.hpp"
#include "varve/detail/state/segment_list.hpp"

namespace varve::inline v0::detail {

// One thread at a time. Keeps no file open.
class RecentSegments {
 public:
  // Returns list.find(offset). `version` differs for different lists. May throw std::bad_alloc.
  std::optional<SegmentMeta> find(const SegmentList& list, std::uint64_t version,
                                  std::uint64_t offset) {
    if (version != version_) known_.clear();
    version_ = version;
    const auto place =
        std::partition_point(known_.begin(), known_.end(),
                             [&](const SegmentMeta& known) { return known.end_offset <= offset; });
    if (place != known_.end() && place->base_offset <= offset) return *place;
    auto found = list.find(offset);
    if (found && known_.size() < known_max) known_.insert(place, *found);
    return found;
  }

 private:
  static constexpr std::size_t known_max = 256;

  std::uint64_t version_ = 0;
  std::vector<SegmentMeta> known_;  // in order
};

}  // namespace varve::inline v0::detail
