// Lets a binding handle its signals while Log::open waits, and a tool follow the stored settings.
#pragma once

#include <filesystem>
#include <functional>

#include "varve/detail/base/stored_settings.hpp"
#include "varve/export.hpp"
#include "varve/options.hpp"
#include "varve/result.hpp"

namespace varve::inline v0 {

class Log;

namespace detail {

// Changes the options, but for their access, by the log's settings. A writer has the lock by then, so
// nobody else changes the log. An error fails the opening.
using AdjustOptions = std::function<Result<void>(const StoredSettings&, Options&)>;

// Log::open, which calls `meanwhile` every 50 to 150 ms while it spends Options::open_timeout. An
// exception from that ends the wait, and is passed on. Both functions may be empty.
VARVE_EXPORT Result<Log> open_log_calling(const std::filesystem::path& directory, Options options,
                                          const std::function<void()>& meanwhile,
                                          const AdjustOptions& adjust = {});

}  // namespace detail
}  // namespace varve::inline v0
