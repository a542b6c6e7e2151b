// The log output of `serve`.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>

#include "varve/logger.hpp"

namespace varve::cli::serve {

enum class LogFormat : std::uint8_t { text, json };

// Writes one line per event to standard error, through spdlog.
std::shared_ptr<Logger> make_server_logger(LogFormat format, LogLevel level);

// What follows the time and the level on a line: `name key=value`, or JSON members.
std::string format_event(LogFormat format, const LogEvent& event);

inline void report(Logger& logger, LogLevel level, std::string_view name,
                   std::initializer_list<LogField> fields = {}) {
  if (level >= logger.level()) logger.log({level, name, {fields.begin(), fields.size()}});
}

}  // namespace varve::cli::serve
