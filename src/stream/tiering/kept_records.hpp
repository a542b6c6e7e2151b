// Records that a follower holds and its partition's archive has deleted.
#pragma once

#include <memory>
#include <stop_token>
#include <string>

#include "stream/partition/partition.hpp"
#include "stream/tiering/tier_context.hpp"

namespace varve::inline v0::stream {

// Uploads the segments with offsets below `end`, which must be sealed and stable, as an archive of
// their own within that of `folder`, and logs `tier_records_kept`. It blocks, and may be repeated.
// Errors: those of the log and of the store.
Result<void> keep_records(const TierContext& context, const std::string& folder,
                          const Partition& partition, Log& log, Offset end,
                          std::shared_ptr<tier::Cache> cache, std::stop_token stop);

}  // namespace varve::inline v0::stream
