// Shortens records for clients that list them and need only the beginning of each.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "varve/record.hpp"

namespace varve::inline v0::http {

struct RecordPlace {
  std::int32_t partition = 0;
  std::int64_t offset = 0;
  std::int64_t epoch = 0;
};

// Appends a record in the form of `varve read --json`. Its key, its value and its headers together
// have at most `bytes_max` each. If that cuts anything, it has "truncated": true.
void write_truncated(std::string& out, const RecordPlace& place, Record record,
                     std::size_t bytes_max);

}  // namespace varve::inline v0::http
