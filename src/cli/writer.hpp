// How every command opens a log to change it: in its turn, and by the log's stored settings.
#pragma once

#include <chrono>
#include <filesystem>
#include <functional>
#include <optional>

#include "command_line.hpp"
#include "varve/detail/base/stored_settings.hpp"
#include "varve/log.hpp"

namespace varve::cli {

using detail::StoredSettings;
using OpenTimeout = std::optional<std::chrono::milliseconds>;

// --open-timeout.
Flag add_open_timeout(Command& command, OpenTimeout& timeout);

// Sets the options that delete nothing and refuse nothing. A command with a plan does no more than
// that plan says, so it takes only these.
Result<void> obey_sizes(const StoredSettings& settings, Options& options);

// Sets all options that are stored, for a command that keeps the log as its last writer did. Where
// that writer's callbacks or clock decide what is deleted, nothing is.
Result<void> obey_all(const StoredSettings& settings, Options& options);

// The stored compaction without its callbacks, or the defaults.
Compaction compaction_of(const StoredSettings& settings);

// Whether only the last writer can tell what compaction must keep.
bool compacts_in_its_own_way(const StoredSettings& settings);

// For a dry run: opening refuses to write to a replica, but says nothing to one that only reads it.
bool is_replica(const Log& log);

using Obey = std::function<Result<void>(const StoredSettings&, Options&)>;

// Log::open, which leaves the stored settings as they are. `obey` gets them once a writer has the
// lock. `meanwhile` is called during the wait. The options may be read-only, for a dry run.
Result<Log> open_to_change(const std::filesystem::path& directory, Options options,
                           OpenTimeout timeout, const Obey& obey = obey_sizes,
                           const std::function<void()>& meanwhile = {});

}  // namespace varve::cli
