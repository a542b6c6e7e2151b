// Lets a binding handle its signals while Log::open waits.
#pragma once

#include <filesystem>
#include <functional>

#include "varve/export.hpp"
#include "varve/options.hpp"
#include "varve/result.hpp"

namespace varve::inline v0 {

class Log;

namespace detail {

// Log::open, which calls `meanwhile` about every 50 ms while it spends Options::open_timeout. An
// exception from that ends the wait, and is passed on.
VARVE_EXPORT Result<Log> open_log_calling(const std::filesystem::path& directory, Options options,
                                          const std::function<void()>& meanwhile);

}  // namespace detail
}  // namespace varve::inline v0
