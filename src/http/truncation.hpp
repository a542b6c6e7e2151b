// Shortens records for clients that list them and need only the beginning of each.
#pragma once

#include <cstddef>

#include "http/failure.hpp"
#include "varve/record.hpp"

namespace varve::inline v0::http {

// A record in the form of `varve read --json`, without its position. Its key, its value and its
// headers together have at most `bytes_max` each. If that cuts anything, it has "truncated": true.
Json truncated_json(Record record, std::size_t bytes_max);

}  // namespace varve::inline v0::http
