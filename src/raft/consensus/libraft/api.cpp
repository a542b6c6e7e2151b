#include "raft/consensus/libraft/api.hpp"

#include <string>
#include <system_error>

#include "raft/consensus/entries.hpp"

namespace varve::inline v0::raft {

static_assert(entry_command == RAFT_COMMAND && entry_barrier == RAFT_BARRIER &&
              entry_change == RAFT_CHANGE);
static_assert(static_cast<int>(MemberRole::standby) == RAFT_STANDBY &&
              static_cast<int>(MemberRole::voter) == RAFT_VOTER &&
              static_cast<int>(MemberRole::spare) == RAFT_SPARE);

void* allocate_entry(std::size_t bytes) noexcept { return raft_malloc(bytes); }

void free_entry(void* memory) noexcept { raft_free(memory); }

Members members_of(const struct raft_configuration& configuration) {
  Members members;
  for (unsigned i = 0; i < configuration.n; ++i) {
    const struct raft_server& server = configuration.servers[i];
    members.push_back({server.id, server.address, static_cast<MemberRole>(server.role)});
  }
  return members;
}

int make_configuration(struct raft_configuration& configuration, const Members& members) noexcept {
  raft_configuration_init(&configuration);
  for (const Member& member : members) {
    const int status = raft_configuration_add(&configuration, member.id, member.address.c_str(),
                                              static_cast<int>(member.role));
    if (status == 0) continue;
    raft_configuration_close(&configuration);
    raft_configuration_init(&configuration);
    return status;
  }
  return 0;
}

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
