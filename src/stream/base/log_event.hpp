// Sends an event to a broker's logger, also from code that has no Context.
#pragma once

#include <initializer_list>
#include <string_view>

#include "varve/detail/base/guard.hpp"
#include "varve/stream/options.hpp"

namespace varve::inline v0::stream {

// What the logger throws is dropped.
inline void log_to(const BrokerOptions& options, LogLevel level, std::string_view event,
                   std::initializer_list<LogField> fields) {
  if (!options.logger || level < options.logger->level()) return;
  (void)detail::guarded([&] {
    options.logger->log({level, event, {fields.begin(), fields.size()}});
  });
}

}  // namespace varve::inline v0::stream
