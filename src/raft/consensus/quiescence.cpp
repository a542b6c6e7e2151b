#include "raft/consensus/quiescence.hpp"

#include <algorithm>

namespace varve::inline v0::raft {

Quiescence::Position Quiescence::position() const {
  return {engine_.term(), context_.tail.last_index(), engine_.leader().id};
}

void Quiescence::tick(bool quiet) {
  if (asleep() || !engine_.leads() || context_.host.links() == nullptr) return;
  const std::uint64_t now_ms = context_.host.now_ms();
  if (!quiet || position() != position_) {
    wake();
    position_ = position();
    ask_at_ms_ = now_ms + context_.settings.election_ms;
  } else if (now_ms >= ask_at_ms_) {
    ask_at_ms_ = now_ms + context_.settings.election_ms / 2;
    ask();
  }
}

void Quiescence::check(bool quiet) {
  if (!quiet || position() != position_) wake();
}

void Quiescence::engage(const Members& partners) {
  phase_ = Phase::asking;
  position_ = position();
  for (const Member& member : partners) {
    partners_.push_back({member});
    context_.host.links()->attach(member.address, context_.settings.log, *this);
  }
}

void Quiescence::ask() {
  NodeLinks& links = *context_.host.links();
  if (!engaged()) {
    Members followers = engine_.members();
    std::erase_if(followers, [this](const Member& one) {
      return one.id == context_.state->id || one.role == MemberRole::spare;
    });
    bool linked = true;
    for (const Member& one : followers) linked = links.stamp(one.address) && linked;
    if (!linked) return;
    engage(followers);
  }
  for (const auto& [member, agreed] : partners_)
    if (!agreed)
      context_.outbox.send(member,
                           Sleep{position_.term, position_.index, *links.stamp(member.address)});
  sleep_if_agreed();
}

void Quiescence::receive(const Member& from, const Sleep& message) {
  NodeLinks* const links = context_.host.links();
  if (links == nullptr || !links->is_current(from.address, message.stamp) || engine_.leads() ||
      position() != Position{message.term, message.index, from.id})
    return;
  if (!engaged()) engage({from});
  partners_.front().agreed = true;
  sleep_if_agreed();
  context_.outbox.send(from, Asleep{message.term, message.index, *links->stamp(from.address)});
}

void Quiescence::receive(const Member& from, const Asleep& message) {
  if (phase_ != Phase::asking || message.term != position_.term ||
      message.index != position_.index ||
      !context_.host.links()->is_current(from.address, message.stamp))
    return;
  for (Partner& partner : partners_)
    if (partner.member.id == from.id) partner.agreed = true;
  sleep_if_agreed();
}

void Quiescence::sleep_if_agreed() {
  if (phase_ != Phase::asking || !std::ranges::all_of(partners_, &Partner::agreed)) return;
  for (const Partner& partner : partners_)
    context_.contacts.follow_link(partner.member, partner.member.id == position_.leader);
  engine_.pause_clock();
  phase_ = Phase::asleep;
}

void Quiescence::wake() noexcept {
  if (!engaged()) return;
  context_.contacts.leave_links();
  // The leader's silence counts towards an election, as if it had been sending heartbeats. A leader
  // gets its full time, because it has not asked the remaining followers for a reply.
  const bool follows = engine_.role() == EngineRole::follower && engine_.term() == position_.term &&
                       position_.leader != context_.state->id;
  if (asleep()) engine_.resume_clock(follows ? context_.contacts.leader_silence_ms() : 0);
  for (const Partner& partner : partners_)
    context_.host.links()->detach(partner.member.address, context_.settings.log);
  partners_.clear();
  phase_ = Phase::awake;
  position_ = {};
  context_.host.on_wake();
}

}  // namespace varve::inline v0::raft
