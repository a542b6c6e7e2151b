// Resolves a position from the command line to an offset of a log.
#pragma once

#include "parse.hpp"
#include "varve/log.hpp"

namespace varve::cli {

// Only the search for a time can fail. An Offset is returned as it is, even outside the log.
Result<Offset> offset_of(const Log& log, const Place& place);

}  // namespace varve::cli
