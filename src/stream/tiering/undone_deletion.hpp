// Finds records that a log has and its archive no longer has, after a restore or a loss of objects.
#pragma once

#include <stop_token>
#include <string>

#include "stream/tiering/history_match.hpp"
#include "stream/tiering/tier_context.hpp"

namespace varve::inline v0::stream {

// Whether the matched history has deleted records that this log, as the leader, would upload again.
bool undoes_deletion(const HistoryMatch& match, const LocalHistory& local, const Retention& total,
                     Timestamp now);

// For a replica that is about to be emptied or deleted. Returns the smallest range with all of its
// records that the other replicas may have deleted, that are in no object and that have not expired.
// They may have just expired, so the metadata is then up to date. Errors: those of the log, the
// store and the metadata.
Result<OffsetRange> unarchived_part(const TierContext& context, const std::string& folder,
                                    const Log& log, const Deletions& deletions,
                                    const std::stop_token& stop);

}  // namespace varve::inline v0::stream
