// What a replicator needs to import a log, besides image_of_plain_log(). `source` is a read-only
// log that is not replicated, and has no writer.
#pragma once

#include <string_view>

#include "varve/export.hpp"
#include "varve/options.hpp"
#include "varve/result.hpp"
#include "varve/types.hpp"

namespace varve::inline v0 {
class Log;
}  // namespace varve::inline v0

namespace varve::inline v0::detail {

// The epoch in which a copy of `source` continues, by Options::epoch.
VARVE_EXPORT Epoch epoch_to_continue(const Log& source, const Options& options);

// Whether a reader stored the named pin last, and not Log::pin in the writer.
VARVE_EXPORT Result<bool> is_reader_position(const Log& source, std::string_view name);

// Durably copies the values to a writer that has none. Needs no key.
VARVE_EXPORT Result<void> import_values(const Log& source, Log& target);

}  // namespace varve::inline v0::detail
