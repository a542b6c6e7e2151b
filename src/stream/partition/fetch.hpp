// A fetch from several partitions, with its long poll.
#pragma once

#include <memory>
#include <vector>

#include "stream/partition/partition.hpp"

namespace varve::inline v0::stream {

// `partitions` are those of the request, in its order; null for one that does not exist.
Cancel start_fetch(Context& context, FetchRequest request,
                   std::vector<std::shared_ptr<Partition>> partitions, Done<FetchResult> done);

}  // namespace varve::inline v0::stream
