// For bindings and modules whose own handles may outlast the closing of a Log.
#pragma once

#include <chrono>

#include "varve/export.hpp"
#include "varve/result.hpp"
#include "varve/types.hpp"

namespace varve::inline v0 {

class Log;
class Reader;
struct ReadOptions;

namespace detail {

// Errc::closed if the Log was inherited through fork(), and from the second also if it was closed.
// They take no lock.
VARVE_EXPORT Result<void> check_here(const Log& log);
VARVE_EXPORT Result<void> check_open(const Log& log);

// Like Log::reader, for a caller that learns by other means that the log was closed. The Reader
// returns what the log had, and never Errc::closed for that reason.
VARVE_EXPORT Reader reader_ignoring_close(const Log& log, Offset from, const ReadOptions& options);

// Log::end_offset for a caller that keeps it to itself, so that no new reader waits for it.
VARVE_EXPORT Offset appended_end(const Log& log) noexcept;

// Reader::wait without a reader. Unlike Log::reader, it never waits beyond `timeout`.
VARVE_EXPORT Result<bool> wait_to_read(const Log& log, Offset from, const ReadOptions& options,
                                       std::chrono::milliseconds timeout);

}  // namespace detail
}  // namespace varve::inline v0
