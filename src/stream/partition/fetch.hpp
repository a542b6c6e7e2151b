// A fetch from several partitions, with its long poll.
#pragma once

#include <memory>
#include <vector>

#include "stream/partition/partition.hpp"

namespace varve::inline v0::stream {

// `partitions` are those of the request, in its order; null for one that does not exist. If
// `missing` is not empty, it has the status of each null partition at the same index.
VARVE_EXPORT Cancel start_fetch(Context& context, FetchRequest request,
                                std::vector<std::shared_ptr<Partition>> partitions,
                                Done<FetchResult> done, std::vector<Status> missing = {});

}  // namespace varve::inline v0::stream
