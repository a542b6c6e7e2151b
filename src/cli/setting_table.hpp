// The stored settings by name: as flags, as text and as JSON.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "command_line.hpp"
#include "json.hpp"
#include "writer.hpp"

namespace varve::cli {

// The values of the flags that were given, by name without the dashes.
using SettingChanges = std::map<std::string, std::string>;

// Adds a flag for each setting.
void add_setting_flags(Command& command, SettingChanges& changes);

// Errc::invalid_argument if a change is one of compaction, and that is off.
Result<StoredSettings> changed(const StoredSettings& settings, const SettingChanges& changes);

// All settings, with times in milliseconds.
Json json_of(const StoredSettings& settings);

// "NAME VALUE" for each that is not the default, and a sentence for what the command cannot obey.
std::vector<std::string> lines_of(const StoredSettings& settings);

}  // namespace varve::cli
