// The event `audit`, which the gateways and the cluster port share.
#pragma once

#include <string_view>

#include "stream/api/common.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/logger.hpp"

namespace varve::inline v0::stream {

struct AuditEvent {
  std::string_view action{};
  std::string_view resource{};
  std::string_view details{};
  std::string_view principal{};
  std::string_view host{};
  std::string_view listener{};
};

// After these errors a change may have been stored, or may still be.
inline bool leaves_outcome_open(Errc code) {
  return code == Errc::request_timed_out || code == Errc::broker_not_available ||
         code == Errc::storage_error || code == Errc::coordinator_not_available ||
         code == Errc::not_coordinator;
}

// Logs nothing for a change that was refused. `logger` may be null.
inline void log_audit(Logger* logger, const AuditEvent& event, const Status& status) {
  constexpr std::size_t field_bytes_max = 4096;
  if (logger == nullptr || LogLevel::info < logger->level()) return;
  if (!status.ok() && !leaves_outcome_open(status.code)) return;
  const LogField fields[] = {{"action", event.action},
                             {"resource", event.resource.substr(0, field_bytes_max)},
                             {"details", event.details.substr(0, field_bytes_max)},
                             {"principal", event.principal},
                             {"host", event.host},
                             {"listener", event.listener},
                             {"outcome", status.ok() ? "done" : "unknown"}};
  detail::guarded([&] { logger->log({LogLevel::info, "audit", fields}); });
}

}  // namespace varve::inline v0::stream
