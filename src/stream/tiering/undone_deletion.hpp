// Finds records that a log has and its archive no longer has, after a restore or a loss of objects.
#pragma once

#include "stream/tiering/history_match.hpp"

namespace varve::inline v0::stream {

// Whether the matched history has deleted records that this log, as the leader, would upload again.
bool undoes_deletion(const HistoryMatch& match, const LocalHistory& local, const Retention& total,
                     Timestamp now);

// For records below the archive's start. The broker's metadata normally says that they are deleted,
// but not if they expired only in the archive, or before the topic was tiered. Objects that end
// after `agreed` do not count.
bool have_expired(const Log& log, OffsetRange offsets, const tier::Archive& archive, Offset agreed,
                  const Retention& total, Timestamp now);

}  // namespace varve::inline v0::stream
