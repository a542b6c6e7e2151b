// One search request: it reads the partitions from its cursor until it reaches a limit.
#pragma once

#include <memory>

#include "stream/api/service.hpp"
#include "stream/search/search.hpp"
#include "stream/search/search_thread.hpp"

namespace varve::inline v0::stream {

// Both refuse an invalid request at once. All later steps and `done` run on `thread`.

// Reads the partitions from their starts: one after the other, or with SearchQuery::oldest_first
// merged by timestamp.
void start_forward_scan(Service& service, std::shared_ptr<SearchThread> thread,
                        SearchRequest request, Done<SearchReply> done);

// Reads all partitions from their ends, and merges them by timestamp.
void start_backward_scan(Service& service, std::shared_ptr<SearchThread> thread,
                         SearchRequest request, Done<SearchReply> done);

}  // namespace varve::inline v0::stream
