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

// Writes one line per event to standard error, and drops lines rather than wait for its reader.
class ServerLogger : public Logger {
 public:
  // Waits for the queued lines, but not for long. Returns whether they were written.
  virtual bool flush() = 0;
  // The count of dropped lines, in Prometheus's text format.
  virtual std::string metrics() const = 0;
};

std::shared_ptr<ServerLogger> make_server_logger(LogFormat format, LogLevel level);

// What follows the time and the level on a line: `name key=value`, or JSON members.
std::string format_event(LogFormat format, const LogEvent& event);

inline void report(Logger& logger, LogLevel level, std::string_view name,
                   std::initializer_list<LogField> fields = {}) {
  if (level >= logger.level()) logger.log({level, name, {fields.begin(), fields.size()}});
}

}  // namespace varve::cli::serve
