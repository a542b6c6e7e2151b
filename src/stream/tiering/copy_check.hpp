// Compares a replica that was set aside with its partition's archive.
#pragma once

#include <string>

#include "stream/tiering/tier_context.hpp"

namespace varve::inline v0::stream {

// See Tiering::check_copy().
Result<ArchiveEvidence> check_copy(const TierContext& context, const std::string& folder,
                                   const Log& log, const CopyQuery& query);

}  // namespace varve::inline v0::stream
