// What a topic accepts. A gateway whose request makes several batches checks all of them first, so
// that a refused request appends nothing.
#pragma once

#include "stream/api/service.hpp"
#include "stream/format/stored_batch.hpp"

namespace varve::inline v0::stream {

// The rules of a topic with these settings. This parses all of them, so keep the result.
// Errors: Errc::invalid_config.
VARVE_EXPORT Result<BatchRules> batch_rules(const Service& service, const TopicConfig& config);

// The status and record errors that Service::produce() would return for the batch's content.
// Appends nothing and reads no file.
VARVE_EXPORT ProduceResult check_batch(const Service& service, const BatchRules& rules,
                                       Bytes batch);

}  // namespace varve::inline v0::stream
