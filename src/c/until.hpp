// The check of a reader's limit, for C and Python.
#pragma once

#include <string>

#include "varve/options.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::c {

// Refuses a limit that lies behind the reader. `from_name` is the caller's name for `from`.
inline Result<void> check_until(Offset from, const char* from_name, const ReadOptions& options) {
  const auto& until = options.until;
  if (!until || (options.newest_first ? *until <= from : *until >= from)) return {};
  return Error(Errc::invalid_argument, "until (" + std::to_string(until->value) + ") is " +
                                           (options.newest_first ? "above " : "below ") +
                                           from_name + " (" + std::to_string(from.value) + ")");
}

}  // namespace varve::inline v0::c
