// Resolves a position from the command line to an offset of a log.
#pragma once

#include "parse.hpp"
#include "varve/log.hpp"

namespace varve::cli {

// What happens if the last records cannot be counted because some are unreadable.
enum class Counting {
  exact,     // the error is returned
  estimate,  // an offset before them is returned, and the caller's reader reports the error
};

// Searching for a time and counting records can fail. An Offset is returned as it is, even outside
// the log. With Visible::appended, the end includes a replica's uncommitted records.
Result<Offset> offset_of(const Log& log, const Place& place, Counting counting = Counting::exact,
                         Visible visible = Visible::committed);

}  // namespace varve::cli
