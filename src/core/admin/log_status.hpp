// The segments and metrics of an open log. Neither function takes a lock that appends hold, because
// an append may be waiting for the disk. `follower` is null unless the log is read-only.
#pragma once

#include <vector>

#include "read/follower.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/metrics.hpp"
#include "varve/observer.hpp"

namespace varve::inline v0::detail {

std::vector<SegmentInfo> list_segments(const LogCore& core, Follower* follower);
Metrics collect_metrics(const LogCore& core, Follower* follower) noexcept;

}  // namespace varve::inline v0::detail
