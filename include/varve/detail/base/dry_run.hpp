// The checks of calls that change files, for a tool that shows first what it would do.
#pragma once

#include "varve/export.hpp"
#include "varve/observer.hpp"
#include "varve/options.hpp"
#include "varve/result.hpp"
#include "varve/types.hpp"

namespace varve::inline v0 {

class Log;
class StorageBackend;

namespace detail {

// Returns the error with which Log::truncate_suffix would refuse that end. The log may be read-only.
VARVE_EXPORT Result<void> check_truncate_suffix(const Log& log, Offset new_end);

// What Log::compact would do after Log::roll. The log must be read-only.
VARVE_EXPORT Result<CompactionReport> preview_full_compaction(const Log& log,
                                                              const Progress& progress);

// Whether an append to this writable log would be encrypted.
VARVE_EXPORT bool encrypts_appends(const Log& log);

// Whether a read-only log could store a pin there: see Options::reader_pins.
VARVE_EXPORT bool accepts_reader_pins(const StorageBackend& storage);

// ENOTEMPTY if the target of a copy holds anything but a lock file and hidden entries.
VARVE_EXPORT Result<void> check_empty(StorageBackend& to);

}  // namespace detail
}  // namespace varve::inline v0
