#include "cluster/node/replicas/rebuilds.hpp"

#include <algorithm>
#include <vector>

#include <fmt/format.h>

#include "varve/detail/base/error_facts.hpp"

namespace varve::inline v0::cluster {

void Rebuilds::tick() {
  std::vector<GroupId> groups;
  for (const auto& [group, damage] : damage_.all())
    if (core_.ready && group != metadata_group) groups.push_back(group);
  for (const GroupId& group : groups) {
    const Assignment* const assignment = core_.metadata->assignment(group);
    if (assignment == nullptr || Clock::now() < paces_[group].next) continue;
    const Gossip::Hint* const leader = gossip_.leader(group);
    if (damage_.find(group)->diverged) {
      rebuild(group);  // nothing is deleted
    } else if (leader != nullptr && leader->node != core_.self()) {
      ask(core_.metadata->node(leader->node)->address, {group, assignment->generation},
          [this, group](const Roster&) {
            if (damage_.find(group) != nullptr) rebuild(group);
          });
    }
  }
}

// A disk that damages every copy must not keep the leader busy.
void Rebuilds::rebuild(const GroupId& group) {
  constexpr Millis pause_max = std::chrono::minutes(10);
  Pace& pace = paces_[group];
  if (Clock::now() - pace.next > pause_max) pace.pause = Millis(0);
  pace.pause = std::clamp<Millis>(2 * pace.pause, core_.node_timeout(), pause_max);
  pace.next = Clock::now() + pace.pause;
  discard_(group);
}

const Replication* Rebuilds::find_discardable(const message::Discard& request) const {
  const Replication* const state = steward_.state(request.group, request.generation);
  // A leader that has been deposed without knowing it must not destroy a member's copy.
  if (state == nullptr || state->role == Replication::Role::leader || state->members.empty() ||
      (state->epoch.value > request.epoch && !state->leader.empty()))
    return nullptr;
  return state;
}

bool Rebuilds::consider(const std::string& from, const message::Discard& request) {
  const GroupId group = request.group;
  const Replication* const state = find_discardable(request);
  if (state == nullptr) return false;
  // A replica that has entries is never added, so the reply cannot become outdated.
  const auto use = [this, from, request, id = state->id](const Roster& roster) {
    const Replication* const now = steward_.state(request.group, request.generation);
    if (now == nullptr || now->id != id || std::ranges::count(roster.members, id) > 0) return;
    const std::uint64_t end = now->high_watermark.value;
    const std::uint64_t begin = roster.may_lack_entries ? 0 : roster.high_watermark;
    if (begin < end) {
      damage_.note(
          request.group,
          detail::make_error(
              std::make_error_code(std::errc::protocol_error),
              fmt::format(
                  "{} may lack records that were committed here, within the offsets [{}, {})", from,
                  begin, end),
              {.cause = detail::Cause::diverged}));
    }
    discard_(request.group);
  };
  // A leader that started from an old copy may not know this member. It fails when it is reminded.
  steward_.recall(group, from, [=, this](const Result<raft::Recollection>& known) {
    if (known) ask(from, {request.group, request.generation, *known}, use);
  });
  return true;
}

void Rebuilds::ask(const std::string& leader, const message::AskRoster& request,
                   std::function<void(const Roster&)> use) {
  const GroupId group = request.group;
  if (!asking_.insert(group).second) return;
  core_.send(leader, request, core_.node_timeout(),
             [this, group, generation = request.generation,
              use = std::move(use)](const Response<Roster>& reply) {
               asking_.erase(group);
               const Assignment* const now = core_.metadata->assignment(group);
               if (now != nullptr && now->generation != generation) return;
               if (reply.status.ok()) use(reply.value);
             });
}

}  // namespace varve::inline v0::cluster
