// What a topic accepts. A gateway whose request makes several batches checks all of them first, so
// that a refused request appends nothing.
#pragma once

#include <cstddef>

#include "stream/api/service.hpp"

namespace varve::inline v0::stream {

// The size of the largest batch that the topic accepts, with its header.
VARVE_EXPORT std::size_t batch_bytes_max(const Service& service, const TopicMetadata& topic);

// The status and record errors that Service::produce() would return for the batch's content.
// Appends nothing and reads no file.
VARVE_EXPORT ProduceResult check_batch(const Service& service, const TopicMetadata& topic,
                                       Bytes batch);

}  // namespace varve::inline v0::stream
