// Who the members are, how that is changed, and who leads them.
#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "raft/consensus/members.hpp"
#include "raft/consensus/replica.hpp"

namespace varve::inline v0::raft {

void Replica::change(const std::function<int(struct raft_change*, raft_change_cb)>& ask,
                     Done<void> done) {
  struct Change {
    struct raft_change request {};
    Replica* replica;
    Done<void> done;
  };
  // What earlier leaders changed must be committed first: two changes at once could have two
  // majorities.
  if (leads() && applied_ < own_term_index_ && has(Rule::known_members)) {
    early_changes_.push_back([this, ask, done] { change(ask, done); });
    return settle();
  }
  int status = leads() ? 0 : RAFT_NOTLEADER;
  if (status == 0) {
    auto change = std::make_unique<Change>(Change{{}, this, done});
    change->request.data = change.get();
    const struct raft_server* const servers = raft_.configuration.servers;
    status = ask(&change->request, [](struct raft_change* request, int result) {
      const std::unique_ptr<Change> changed(static_cast<Change*>(request->data));
      changed->replica->answer([done = std::move(changed->done), result] {
        done(result == 0 ? Result<void>() : engine_error("change membership", result));
      });
    });
    if (status == 0) {
      (void)change.release();
    } else if (status == RAFT_NOMEM) {
      // libraft may half have the entry, still know of the request, and have freed the members that
      // it goes by.
      if (raft_.leader_state.change == &change->request) raft_.leader_state.change = nullptr;
      if (raft_.configuration.servers != servers) raft_configuration_init(&raft_.configuration);
      lack_memory();
    }
  }
  if (status != 0)
    answer([done = std::move(done), error = leads() ? engine_error("change membership", status)
                                                    : not_leader()] { done(error); });
  settle();
}

void Replica::refuse(Done<void> done, std::string why) {
  answer(
      [done = std::move(done), why = std::move(why)] { done(Error(Errc::invalid_argument, why)); });
  settle();
}

void Replica::assign(std::uint64_t id, MemberRole role, Done<void> done) {
  change(
      [this, id, role](struct raft_change* request, raft_change_cb changed) {
        return raft_assign(&raft_, request, id, static_cast<int>(role), changed);
      },
      std::move(done));
}

bool Replica::answers(std::uint64_t id) const { return id == state_.id || hears(id, 2); }

// Why that member cannot be taken in, or become what its role says; empty: it can.
std::string Replica::what_forbids(const Member& member) {
  PersistentState state = state_;
  state.members = members();
  for (const Member& one : state.members) {
    if (one.address == member.address && one.id != member.id &&
        (one.id == state_.id || hears(one.id)))
      return "the member at " + one.address +
             " still responds, so two nodes use that address; stop one of them";
    if (one.id != member.id) continue;
    if (one.address != member.address)
      return member.address + " is already a member with the address " + one.address;
    return member.role != MemberRole::voter ? what_forbids_losing(one.id) : "";
  }
  // Each replica must be able to write down who all of them are.
  state.members.push_back(member);
  if (encode(state).size() <= ReplicaLog::saved_bytes_max) return "";
  return "the member list is full at " + std::to_string(state.members.size() - 1) +
         " members; remove members that no longer exist";
}

// Why that one must keep its vote; empty: it need not. Those that stay may be too few without those
// of them that are gone: then nothing could be agreed on any more, not even to take it back.
std::string Replica::what_forbids_losing(std::uint64_t voter) {
  std::ptrdiff_t stay = 0;
  std::ptrdiff_t answer = 0;
  for (const Member& one : members()) {
    if (one.role != MemberRole::voter) continue;
    if (one.id == voter && !answers(voter)) return "";  // it is no help now, either
    if (one.id == voter) continue;
    ++stay;
    answer += answers(one.id) ? 1 : 0;
  }
  if (stay == 0 || answer > stay / 2) return "";
  return "of the " + std::to_string(stay) + " other voters only " + std::to_string(answer) +
         " respond; remove the unreachable members first";
}

// One step after the other, each committed before the next. Where it is interrupted, asking again
// goes on with it.
void Replica::add(Member member, Done<void> done) {
  const auto next = [this, member, done](const Result<void>& step) {
    step ? add(member, done) : done(step);
  };
  if (std::string why = leads() ? what_forbids(member) : ""; !why.empty())
    return refuse(std::move(done), std::move(why));
  const Members all = members();
  const auto same_address = std::find_if(all.begin(), all.end(), [&](const Member& one) {
    return one.address == member.address && one.id != member.id;
  });
  const struct raft_server* const known = find_server(member.id);
  // A replica that lost its state comes back as somebody else, and who it was is no more.
  if (same_address != all.end()) return remove(same_address->id, next);
  if (known == nullptr) {
    return change(
        [this, member](struct raft_change* request, raft_change_cb changed) {
          return raft_add(&raft_, request, member.id, member.address.c_str(), changed);
        },
        next);
  }
  if (known->role == static_cast<int>(member.role)) {
    answer([done = std::move(done)] { done({}); });
    return settle();
  }
  if (known->role == RAFT_SPARE) return assign(member.id, MemberRole::standby, next);
  if (member.id == state_.id && leads()) return leave_to_another(std::move(done));
  assign(member.id, member.role, next);
}

// A leader that took itself out, or its own vote, would not stand for election any more, though the
// others may still need it: another one leads first, and is then asked. Who alone votes stays what
// it is.
void Replica::leave_to_another(Done<void> done) {
  hand_over(0, [this, done = std::move(done)](const Result<void>& handed) {
    done(handed ? Result<void>(not_leader()) : handed);
  });
}

void Replica::remove(std::uint64_t id, Done<void> done) {
  if (id == state_.id && leads()) return leave_to_another(std::move(done));
  const struct raft_server* const known = find_server(id);
  if (leads() && known != nullptr && known->role == RAFT_VOTER)
    if (std::string why = what_forbids_losing(id); !why.empty())
      return refuse(std::move(done), std::move(why));
  change([this, id](struct raft_change* request,
                    raft_change_cb changed) { return raft_remove(&raft_, request, id, changed); },
         std::move(done));
}

// The voter that answers and has the most; libraft would also ask one that is gone. 0: there is
// none.
std::uint64_t Replica::best_successor() const {
  std::uint64_t best = 0;
  std::uint64_t most = 0;
  for (unsigned i = 0; leads() && i < raft_.configuration.n; ++i) {
    const struct raft_server& server = raft_.configuration.servers[i];
    const std::uint64_t has = raft_.leader_state.progress[i].match_index;
    if (server.id == state_.id || server.role != RAFT_VOTER || !hears(server.id)) continue;
    if (best != 0 && has <= most) continue;
    best = server.id;
    most = has;
  }
  return best;
}

void Replica::hand_over(std::uint64_t id, Done<void> done) {
  if (id == 0) id = best_successor();
  if (id == 0 && leads()) {
    answer([done = std::move(done)] {
      done(Error(Errc::invalid_argument, "transfer leadership: no other voter responds"));
    });
    return settle();
  }
  int status = !leads() ? RAFT_NOTLEADER : handing_over_ ? RAFT_BUSY : 0;
  if (status == 0) {
    transfer_ = {};
    transfer_.data = this;
    handing_over_ = done;
    status = ::raft_transfer(&raft_, &transfer_, id, [](struct raft_transfer* request) {
      Replica& self = *static_cast<Replica*>(request->data);
      self.answer([&self, done = std::exchange(self.handing_over_, nullptr)] {
        done(self.leads()
                 ? Result<void>(Error(Errc::timed_out,
                                      "transfer leadership: the target did not become the leader"))
                 : Result<void>());
      });
    });
    if (status != 0) handing_over_ = nullptr;
  }
  if (status != 0)
    answer([done = std::move(done), error = leads() ? engine_error("transfer leadership", status)
                                                    : not_leader()] { done(error); });
  settle();
}

struct raft_server* Replica::find_server(std::uint64_t id) noexcept {
  struct raft_configuration& all = raft_.configuration;
  for (unsigned i = 0; started_ && i < all.n; ++i)
    if (all.servers[i].id == id) return &all.servers[i];
  return nullptr;
}

Members Replica::members() const {
  return started_ ? members_of(raft_.configuration) : state_.members;
}

std::ptrdiff_t Replica::voters() const {
  const Members all = members();
  return std::count_if(all.begin(), all.end(),
                       [](const Member& member) { return member.role == MemberRole::voter; });
}

// Those that answer: the others may be gone for good, and can fetch what they lack from the log.
bool Replica::all_have_all() const {
  if (applied_ < tail_.last_index()) return false;
  for (unsigned i = 0; i < raft_.configuration.n; ++i) {
    const std::uint64_t id = raft_.configuration.servers[i].id;
    if (id != state_.id && answers(id) &&
        raft_.leader_state.progress[i].match_index < tail_.last_index())
      return false;
  }
  return true;
}

bool Replica::has_nothing(std::uint64_t id) const noexcept {
  for (unsigned i = 0; leads() && i < raft_.configuration.n; ++i)
    if (raft_.configuration.servers[i].id == id)
      return raft_.configuration.servers[i].role != RAFT_VOTER &&
             raft_.leader_state.progress[i].match_index == 0;
  return true;
}

Replication Replica::status() const {
  using Role = Replication::Role;
  Replication now;
  now.failure = failure_;
  if (!failure_ && !removed_by_.empty())
    now.failure.emplace(std::make_error_code(std::errc::operation_not_permitted), told_removed());
  now.repaired = repaired_;
  now.differences = differences_;
  now.epoch = {static_cast<std::uint32_t>(started_ ? raft_.current_term : state_.term)};
  now.high_watermark = log_.committed();
  if (started_ && !failure_) {
    now.role = leads()                         ? Role::leader
               : raft_.state == RAFT_CANDIDATE ? Role::candidate
                                               : Role::follower;
    now.leader = leader();
  }
  const Members all = members();
  for (std::size_t i = 0; i < all.size(); ++i) {
    Replication::Member& member = now.members.emplace_back();
    member.id = std::to_string(all[i].id);
    member.address = all[i].address;
    member.votes = all[i].role == MemberRole::voter;
    member.leads = !now.leader.empty() && all[i].address == now.leader;
    if (!leads()) continue;
    const bool self = all[i].id == state_.id;
    const std::uint64_t has = self ? raft_.last_stored : raft_.leader_state.progress[i].match_index;
    // What it has is not known before it has told this leader.
    if (has > 0 || answers(all[i].id))
      member.lag = tail_.last_index() - std::min(has, tail_.last_index());
    const auto heard = heard_ms_.find(all[i].id);
    if (self)
      member.last_contact = std::chrono::milliseconds(0);
    else if (heard != heard_ms_.end())
      member.last_contact = std::chrono::milliseconds(host_.now_ms() - heard->second);
    member.in_sync = answers(all[i].id) && has >= std::min(ends_[0].index, tail_.last_index());
  }
  return now;
}

}  // namespace varve::inline v0::raft
