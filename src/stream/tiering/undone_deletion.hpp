// Finds records that a restore has brought back to a log, and that its archive no longer has.
#pragma once

#include "stream/tiering/history_match.hpp"

namespace varve::inline v0::stream {

// Whether the matched history has deleted records that this log, as the leader, would upload again.
bool undoes_deletion(const HistoryMatch& match, const LocalHistory& local, const Retention& total,
                     Timestamp now);

// For a replica that is about to be emptied or deleted. Returns the smallest range with all of its
// records that the other replicas may have deleted, that are in no object and that have not expired.
// `fingerprints` must have been listed before `newest`. Errors: those of the log.
Result<OffsetRange> unarchived_part(const Context& broker, const Fingerprints& fingerprints,
                                    const tier::Archive& newest, const Log& log,
                                    const Deletions& deletions);

}  // namespace varve::inline v0::stream
