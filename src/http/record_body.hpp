// The body of a produce request.
#pragma once

#include <cstddef>
#include <string_view>

#include "gateway/record_append.hpp"

namespace varve::inline v0::http {

inline constexpr std::size_t request_records_max = 100'000;

// Parses an array of records, that array in the envelope {"records": [...]}, or records separated
// by white space, as in JSON Lines. `content_type` applies to the envelope only. Passes each
// record to `add`, until it throws a Failure that names the record.
void read_record_body(std::string_view body, std::string_view content_type,
                      const gateway::RecordAppend::Add& add);

}  // namespace varve::inline v0::http
