#include "raft/consensus/engine.hpp"

#include <string>
#include <system_error>

namespace varve::inline v0::raft {

Error engine_error(const char* what, int status) {
  switch (status) {
    case RAFT_NOTLEADER:
      return {Errc::not_leader, what};
    case RAFT_LEADERSHIPLOST:
    case RAFT_SHUTDOWN:
    case RAFT_CANCELED:
      return {Errc::indeterminate,
              std::string(what) + ": leadership was lost during the operation"};
    case RAFT_NOMEM:
      return {std::make_error_code(std::errc::not_enough_memory), what};
    case RAFT_CANTCHANGE:
      return {std::make_error_code(std::errc::device_or_resource_busy),
              std::string(what) + ": another membership change is in progress; try again later"};
    case RAFT_NOCONNECTION:
      return {Errc::timed_out,
              std::string(what) + ": the member does not respond or lags too far behind"};
    default:
      return {Errc::invalid_argument, std::string(what) + ": " + raft_strerror(status)};
  }
}

}  // namespace varve::inline v0::raft
