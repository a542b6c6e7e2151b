#include "raft/consensus/leader_tracker.hpp"

#include <utility>

#include "varve/detail/base/error_facts.hpp"

namespace varve::inline v0::raft {
namespace {

constexpr std::uint64_t silent_elections = 10;  // after these a silent leader counts as gone

}  // namespace

void LeaderTracker::on_start() {
  ask_at_ms_ = context_.host.now_ms() + silent_elections * context_.settings.election_ms;
}

void LeaderTracker::on_leader_message() {
  context_.contacts.note_leader();
  removed_by_.clear();
}

// A leader reports a removal only in reply to RequestVote, which a non-voter never sends. So a
// non-voter sends a pre-vote request for the current term; no reply to it changes any state.
void LeaderTracker::tick() {
  if (!engine_.running() || context_.control.failed() || !removed_by_.empty() || !misses_leader())
    return;
  const std::uint64_t id = context_.state->id;
  const auto self = engine_.find(id);
  if ((self && self->role == MemberRole::voter) || context_.host.now_ms() < ask_at_ms_) return;
  ask_at_ms_ = context_.host.now_ms() + 2 * context_.settings.election_ms;
  const Tail& tail = context_.tail;
  for (const Member& member : engine_.members())
    if (member.id != id)
      context_.outbox.send(
          member, RequestVote{engine_.term(), tail.last_index(), tail.last().term, false, true});
}

bool LeaderTracker::admits(const Member& from, const RequestVote& message) {
  // A candidate with a longer log may have been added by entries that are missing here.
  const Tail& tail = context_.tail;
  const bool has_more = std::pair(message.last_term, message.last_index) >
                        std::pair(tail.last().term, tail.last_index());
  if (engine_.find(from.id) || has_more) return true;
  // An uncommitted removal may still be truncated.
  if (engine_.leads() && context_.membership.latest().index <= tail.committed())
    context_.outbox.send(from, Removed{engine_.term()});
  return false;
}

// Only reported, never acted on: a deposed leader may not know of members added since.
void LeaderTracker::receive(const Member& from, const Removed& message) {
  const bool asked =
      engine_.running() && (engine_.role() == EngineRole::candidate || misses_leader());
  if (asked && message.term >= engine_.term()) removed_by_ = from.address;
}

// A non-voter never stands for election, so libraft would keep a silent leader forever.
bool LeaderTracker::misses_leader() const {
  const std::uint64_t limit_ms = silent_elections * context_.settings.election_ms;
  return !engine_.leads() && context_.contacts.leader_silence_ms() > limit_ms;
}

bool LeaderTracker::knows_leader() const {
  return engine_.running() && !context_.control.failed() && !misses_leader();
}

std::uint64_t LeaderTracker::leader_id() const { return knows_leader() ? engine_.leader_id() : 0; }

Member LeaderTracker::leader() const { return knows_leader() ? engine_.leader() : Member{}; }

std::string LeaderTracker::removal_text() const {
  return removed_by_ +
         " is the leader and reports that this replica was removed; to join again, start with "
         "an empty directory";
}

Error LeaderTracker::not_leader() const {
  const std::string known = engine_.leads() ? std::string() : leader().address;
  if (!known.empty())
    return detail::make_error(Errc::not_leader, "the leader is " + known, {.leader = known});
  return {Errc::not_leader, removed_by_.empty() ? "no leader is known" : removal_text()};
}

}  // namespace varve::inline v0::raft
