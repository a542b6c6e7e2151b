#include "raft/consensus/cache_watch.hpp"

#include <algorithm>
#include <utility>

#include "varve/detail/base/try.hpp"

namespace varve::inline v0::raft {

std::uint64_t CacheWatch::find_lost_term() const {
  const CacheOwner* const owner = context_.host.cache_owner();
  if (owner == nullptr) return 0;
  return owner->past().is_lost ? context_.state->term : owner->past().lost_term;
}

Result<void> CacheWatch::open() {
  const CacheOwner* const owner = context_.host.cache_owner();
  if (owner == nullptr || !owner->past().has_cached) return {};
  ReplicaLog& log = context_.log;
  // This only lowers the stored high watermark. Other records may get the offsets after the end.
  VARVE_TRY(log.truncate(log.end().index));
  if (!owner->past().is_lost) return {};
  is_suspect_ = true;
  context_.outbox.mark_votes(true);
  // A leader of that term would go on counting the lost entries.
  lost_term_ = context_.state->term;
  if (lost_term_ < term_max) context_.state->enter(lost_term_ + 1);
  return log.save(encode(*context_.state));
}

// ---- elections ---------------------------------------------------------------------------------

void CacheWatch::receive(const Member& from, const VoteResult& vote, bool from_suspect) {
  const std::uint64_t term = engine_.term();
  const bool is_pre_vote = vote.pre_vote == 1;
  const auto peer = engine_.find(from.id);
  const bool is_ordinary = !is_suspect_ && !from_suspect;
  const bool counts = vote.granted && engine_.role() == EngineRole::candidate && peer &&
                      peer->role == MemberRole::voter &&
                      (vote.term == term || (is_pre_vote && vote.term == term + 1));
  if (is_ordinary || !vote.granted) engine_.receive(from, vote);
  if (!counts || engine_.term() != term || engine_.role() != EngineRole::candidate) return;

  if (std::exchange(grants_term_, term) != term) pre_votes_ = votes_ = {};
  Grants& grants = is_pre_vote ? pre_votes_ : votes_;
  grants[from.id] = {from, vote, from_suspect};
  std::size_t intact = is_suspect_ ? 0 : 1;
  for (const auto& one : grants) intact += one.second.from_suspect ? 0 : 1;
  // Then an intact voter is in every majority that has committed an entry.
  const bool is_lossless = 2 * intact >= engine_.voters();
  if (!is_lossless && grants.size() + 1 < engine_.voters()) return;
  if (!is_lossless && !is_pre_vote) recovery_term_ = term;
  for (const auto& [id, grant] : grants)
    if (is_suspect_ || grant.from_suspect) engine_.receive(grant.from, grant.vote);
}

void CacheWatch::on_elected() {
  if (is_suspect_ && engine_.voters() == 1) recovery_term_ = engine_.term();
  if (awaits_owner()) context_.host.cache_owner()->on_group_loss(recovery_term_);
}

bool CacheWatch::awaits_owner() const {
  const CacheOwner* const owner = context_.host.cache_owner();
  return recovery_term_ == engine_.term() && engine_.leads() && owner != nullptr &&
         !owner->has_handled_loss(recovery_term_);
}

// ---- catching up -------------------------------------------------------------------------------

// All that was committed in earlier terms comes before that entry.
bool CacheWatch::has_entry_of_term() const {
  return context_.tail.term_of(engine_.stored()) == engine_.term();
}

void CacheWatch::tick() {
  if (engine_.role() != EngineRole::candidate) grants_term_ = 0;
  if (!is_suspect_ || !has_entry_of_term() || awaits_owner()) return;
  if (engine_.leads()) return end_suspicion();
  const Member leader = engine_.leader();
  if (leader.address.empty() || context_.host.now_ms() < ask_at_ms_) return;
  ask_at_ms_ = context_.host.now_ms() + context_.settings.election_ms / 4;
  context_.outbox.send(leader, AskCaughtUp{engine_.term()});
}

// While the members stay suspect, a successor of this leader learns of the loss in the same way.
void CacheWatch::receive(const Member& from, const AskCaughtUp& message) {
  if (engine_.leads() && message.term == engine_.term() && !awaits_owner())
    context_.outbox.send(from, CaughtUp{message.term});
}

void CacheWatch::receive(const CaughtUp& message) {
  if (is_suspect_ && message.term == engine_.term() && has_entry_of_term()) end_suspicion();
}

void CacheWatch::end_suspicion() {
  is_suspect_ = false;
  context_.outbox.mark_votes(false);
  context_.host.cache_owner()->on_caught_up(lost_term_);
}

}  // namespace varve::inline v0::raft
