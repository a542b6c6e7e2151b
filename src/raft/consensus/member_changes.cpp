#include "raft/consensus/member_changes.hpp"

#include <algorithm>
#include <system_error>
#include <utility>

namespace varve::inline v0::raft {

void MemberChanges::complete(Done<void> done, Result<void> result) {
  context_.completions.post([done = std::move(done), result = std::move(result)] { done(result); });
  context_.control.settle();
}

void MemberChanges::complete_failed(Done<void> done, const Error& error) {
  complete(std::move(done), engine_.leads() ? error : leaders_.not_leader());
}

void MemberChanges::change(const RaftEngine::Change& what, Done<void> done) {
  if (!engine_.leads()) return complete(std::move(done), leaders_.not_leader());
  if (!engine_.may_change_members())
    postponed_.emplace_back([this, what, done] { change(what, done); });
  else if (const auto begun = engine_.change_members(what, done); !begun)
    return complete_failed(std::move(done), begun.error());
  context_.control.settle();
}

void MemberChanges::resume() {
  for (auto& retry : std::exchange(postponed_, {})) context_.completions.post(std::move(retry));
}

bool MemberChanges::responds(std::uint64_t id) const {
  return id == context_.state->id || context_.contacts.responds(id);
}

// Returns why the member cannot be added or given its role; empty if it can.
std::string MemberChanges::objection_to(const Member& member) const {
  PersistentState state = *context_.state;
  state.members = engine_.members();
  for (const Member& one : state.members) {
    if (one.address == member.address && one.id != member.id &&
        (one.id == state.id || context_.contacts.hears(one.id)))
      return "the member at " + one.address +
             " still responds, so two nodes use that address; stop one of them";
    if (one.id != member.id) continue;
    if (one.address != member.address)
      return member.address + " is already a member with the address " + one.address;
    return member.role != MemberRole::voter ? objection_to_losing(one.id) : "";
  }
  // Every replica must be able to persist the list.
  state.members.push_back(member);
  if (fits_in_state(state.members, context_.latest_readers().is_used())) return "";
  return "the member list is full at " + std::to_string(state.members.size() - 1) +
         " members; remove members that no longer exist";
}

// Returns why `voter` must keep its vote; empty if it need not. If too few of the others respond,
// nothing could commit afterwards, not even the reverse change.
std::string MemberChanges::objection_to_losing(std::uint64_t voter) const {
  std::size_t stay = 0;
  std::size_t respond = 0;
  for (const RaftEngine::Peer& one : engine_.peers()) {
    if (one.role != MemberRole::voter) continue;
    if (one.id == voter && !responds(voter)) return "";  // it does not help now either
    if (one.id == voter) continue;
    ++stay;
    if (responds(one.id)) ++respond;
  }
  if (stay == 0 || respond > stay / 2) return "";
  return "of the " + std::to_string(stay) + " other voters only " + std::to_string(respond) +
         " respond; remove the unreachable members first";
}

void MemberChanges::add(const Member& member, Done<void> done) {
  using Kind = RaftEngine::Change::Kind;
  const auto next = [this, member, done](const Result<void>& step) {
    step ? add(member, done) : done(step);
  };
  if (const std::string why = engine_.leads() ? objection_to(member) : ""; !why.empty())
    return complete(std::move(done), Error(Errc::invalid_argument, why));
  const Members all = engine_.members();
  const auto same_address = std::find_if(all.begin(), all.end(), [&](const Member& one) {
    return one.address == member.address && one.id != member.id;
  });
  // A replica that lost its disk returns with a new id and replaces its old one.
  if (same_address != all.end()) return remove(same_address->id, next);
  const auto known = engine_.find(member.id);
  if (!known) return change({Kind::add_spare, member}, next);
  if (known->role == member.role) return complete(std::move(done), {});
  if (known->role == MemberRole::spare)
    return change({Kind::assign_role, {member.id, member.address, MemberRole::standby}}, next);
  if (member.id == context_.state->id && engine_.leads()) return step_down(std::move(done));
  change({Kind::assign_role, member}, next);
}

// A leader that removed itself or its vote would stop standing for election while the others may
// still need it. So another member leads first, and the caller repeats the request there.
void MemberChanges::step_down(Done<void> done) {
  transfer(0, [this, done = std::move(done)](const Result<void>& transferred) {
    done(transferred ? Result<void>(leaders_.not_leader()) : transferred);
  });
}

void MemberChanges::remove(std::uint64_t id, Done<void> done) {
  if (id == context_.state->id && engine_.leads()) return step_down(std::move(done));
  const auto known = engine_.find(id);
  if (engine_.leads() && known && known->role == MemberRole::voter)
    if (const std::string why = objection_to_losing(id); !why.empty())
      return complete(std::move(done), Error(Errc::invalid_argument, why));
  change({RaftEngine::Change::Kind::remove, {id}}, std::move(done));
}

// libraft's own choice may be a member that is gone. Returns 0 if no other voter responds.
std::uint64_t MemberChanges::best_successor() const {
  RaftEngine::Peer best;
  for (const RaftEngine::Peer& one : engine_.peers()) {
    const bool eligible = one.id != context_.state->id && one.role == MemberRole::voter &&
                          context_.contacts.hears(one.id);
    if (eligible && (best.id == 0 || one.stored > best.stored)) best = one;
  }
  return best.id;
}

void MemberChanges::transfer(std::uint64_t id, Done<void> done) {
  if (planned_)
    return complete(std::move(done), Error(std::make_error_code(std::errc::device_or_resource_busy),
                                           "transfer leadership: another transfer is in progress"));
  const bool is_refused =
      !engine_.leads() || engine_.transferring() || (id == 0 && best_successor() == 0);
  if (is_refused || !has_open_appends_()) return transfer_now(id, std::move(done));
  planned_ = {id, context_.tail.committed(), context_.host.now_ms() + context_.patience_ms(),
              std::move(done)};
  context_.control.settle();
}

void MemberChanges::advance_transfer() {
  if (!planned_) return;
  const std::uint64_t committed = context_.tail.committed();
  if (std::exchange(planned_->committed, committed) != committed)
    planned_->deadline_ms = context_.host.now_ms() + context_.patience_ms();
  if (has_open_appends_() && context_.host.now_ms() < planned_->deadline_ms) return;
  PlannedTransfer due = *std::exchange(planned_, std::nullopt);
  transfer_now(due.id, std::move(due.done));
  engine_.advance();
}

void MemberChanges::cancel_transfer() {
  if (!planned_) return;
  context_.completions.post([done = std::exchange(planned_, std::nullopt)->done,
                             error = leaders_.not_leader()] { done(error); });
}

void MemberChanges::transfer_now(std::uint64_t id, Done<void> done) {
  if (!engine_.leads()) return complete(std::move(done), leaders_.not_leader());
  if (id == 0) id = best_successor();
  if (id == 0)
    return complete(std::move(done),
                    Error(Errc::invalid_argument, "transfer leadership: no other voter responds"));
  const auto begun = engine_.transfer(id, [this, done] {
    if (!engine_.leads()) return done({});
    done(Error(Errc::timed_out, "transfer leadership: the target did not become the leader"));
  });
  if (!begun) return complete_failed(std::move(done), begun.error());
  context_.control.settle();
}

}  // namespace varve::inline v0::raft
