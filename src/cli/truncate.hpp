// The deletion of a log's newest records, which varve truncate and varve restore --until share.
#pragma once

#include <string>

#include "parse.hpp"
#include "varve/log.hpp"

namespace varve::cli {

// Returns the offsets from `from` to the end of the log, which may be read-only. Fails if the log
// could not be truncated there, or if a time does not divide its records in two.
Result<OffsetRange> plan_truncation(const Log& log, const Place& from, TimeKind by);

// Prints the plan, which begins with `action`, and the pins that move.
Result<void> announce_truncation(const Log& log, OffsetRange deleted, const std::string& action,
                                 bool dry_run);

// The options of the log that is truncated.
Options truncating(std::shared_ptr<const Cipher> cipher);

}  // namespace varve::cli
