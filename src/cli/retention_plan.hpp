// What a log's retention will delete, for the plan of a command that applies it.
#pragma once

#include <string_view>

#include "varve/log.hpp"

namespace varve::cli {

// What the command does besides.
struct RetentionRun {
  bool rolls = false;            // it may seal the active segment first
  Offset limit = offset_max;     // it keeps the records from here on
  std::string_view moved_pin{};  // it moves this pin to `limit`
};

// The log's start once a writer with these options has deleted what is due. A clock that has jumped
// can keep more, but the deletion is never understated. The log may be read-only.
Result<Offset> start_after_retention(const Log& log, const Options& options,
                                     const RetentionRun& run);

}  // namespace varve::cli
