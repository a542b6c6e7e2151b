// Finds records that a restore has brought back to a log, and that its archive no longer has.
#pragma once

#include <cstdint>

#include "stream/tiering/history_match.hpp"

namespace varve::inline v0::stream {

// Whether the archive has deleted records that this log, as the leader, would upload again.
bool undoes_deletion(const tier::Archive& archive, const LocalHistory& local,
                     const Retention& total, Timestamp now);

// For a log that lags behind its leader's. Returns the smallest range with all of `offsets` that are
// in no object and that retention has not expired. It is empty if there are none.
OffsetRange unarchived_part(const tier::Archive& archive, const Log& log, OffsetRange offsets,
                            const Retention& total, std::uint64_t segment_bytes, Timestamp now);

}  // namespace varve::inline v0::stream
