// All committed offsets of a group as one value of the groups' table, at about 10 bytes each.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "stream/group/group_offsets.hpp"

namespace varve::inline v0::stream {

// Returns false to end the visit. The arguments are valid only during the call.
using OffsetVisitor = std::function<bool(const TopicPartition&, const StoredOffset&)>;

VARVE_EXPORT std::string pack_offsets(const std::map<TopicPartition, StoredOffset>& offsets);

// Visits the offsets in order. Returns false if it comes to a part that it cannot decode.
VARVE_EXPORT bool visit_packed_offsets(std::string_view packed, const OffsetVisitor& visit);

}  // namespace varve::inline v0::stream
