// Sends an event to the application's logger.
#pragma once

#include <initializer_list>
#include <string_view>

#include "varve/logger.hpp"

namespace varve::inline v0::net {

inline void log_event(Logger* logger, LogLevel level, std::string_view name,
                      std::initializer_list<LogField> fields) noexcept {
  if (logger == nullptr || level < logger->level()) return;
  try {
    logger->log({level, name, {fields.begin(), fields.size()}});
  } catch (...) {  // what a logger throws is its host's to know
  }
}

}  // namespace varve::inline v0::net
