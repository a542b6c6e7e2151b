// Measures a node's disk space for its DiskBudget, reports shortages, and frees space before
// producers are refused. It also shrinks and renews the DiskReserve.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "stream/partition/partition.hpp"

namespace varve::inline v0::stream {

// All are called on a worker.
struct DiskContents {
  std::function<std::vector<std::shared_ptr<Partition>>()> partitions{};  // that may be evicted
  std::function<Holds()> holds{};
  Task review_holds{};  // space is short
};

// Measures once, and then on the context's executor until that stops. Errors:
// varve::Errc::invalid_argument if the volume cannot measure what DiskLimits::bytes_max limits.
VARVE_EXPORT Result<void> start_disk_keeper(Context& context, DiskContents contents);

// As DiskReport::holds.
Holds merge_holds(const Holds& holds);

}  // namespace varve::inline v0::stream
