// Group: administrative requests, from NodeControl and from raft::Cluster.
#include <algorithm>
#include <string>
#include <system_error>
#include <utility>

#include "raft/node/group.hpp"

namespace varve::inline v0::raft {
namespace {

// Reads the offset after the entry `index`; the log's start if that entry was deleted.
std::optional<Offset> offset_after(const ReplicaLog& log, std::uint64_t index) {
  const auto start = log.start();
  if (!start) return std::nullopt;
  if (index <= start->index) return start->offset;
  const auto read = log.read({index, {}}, 1);
  if (!read) return std::nullopt;
  Offset offset = read->end.offset;
  for (const ReplicaEntry& entry : read->entries) offset.value -= entry.records;
  return offset;
}

}  // namespace

Replication Group::current_status() const {
  if (founding_) return *founding_;
  Replication state = replica_->status();
  const auto& tail = replica_->tail();
  for (Replication::Member& member : state.members) {
    if (!member.lag || member.lag_records) continue;
    if (const auto* const last = tail.find(tail.last_index() - *member.lag))
      member.lag_records = tail.last().end_offset - last->end_offset;
  }
  return state;
}

void Group::measure(const Replica::Done<Replication>& done) {
  const auto state = std::make_shared<Replication>(current_status());
  const auto unknown = [](const Replication::Member& one) { return one.lag && !one.lag_records; };
  if (std::none_of(state->members.begin(), state->members.end(), unknown)) return done(*state);
  const auto& tail = replica_->tail();
  run(
      [this, state, unknown, last = tail.last_index(), end = tail.last().end_offset] {
        for (Replication::Member& member : state->members)
          if (unknown(member))
            if (const auto has = offset_after(*replica_log_, last - *member.lag))
              member.lag_records = end - std::min(end, has->value);
      },
      [state, done] { done(*state); }, true);
}

Recollection Group::recall(const std::string& address) const {
  if (!begun_) return {};
  Recollection known{shared_->mesh.address(), replica_->group()};
  if (const auto term = replica_->tail().term_of(replica_->applied()))
    known.committed = {replica_->applied(), *term};
  for (const Member& member : replica_->members()) {
    const Holding* const holding = replica_->holding(member.id);
    if (holding == nullptr || member.address != address) continue;
    known.member = member.id;
    known.held = {holding->index, holding->term};
  }
  return known;
}

void Group::confirm(const Recollection& other, const Replica::Done<Confirmation>& done) {
  if (auto leads = check_leads(); !leads) return done(leads.error());
  drive([&] {
    replica_->remind(other.from, {other.member, other.held.index, other.held.term});
    replica_->read_barrier([this, other, done](const Result<Offset>& end) {
      end ? compare(other, done) : done(end.error());
    });
  });
}

// Two logs are equal up to an entry if the longer one has an entry of the same term there or later,
// because one leader wrote both. Without such an entry, nothing shows that they are.
void Group::compare(const Recollection& other, const Replica::Done<Confirmation>& done) {
  const EntryId entry = other.committed;
  if (entry.index == 0) return done(Confirmation{current_status()});
  if (other.group != replica_->group() || entry.index > replica_->tail().last_index())
    return done(Confirmation{current_status(), true});
  const auto reply = std::make_shared<Confirmation>(Confirmation{current_status()});
  run(
      [this, entry, reply, last = replica_->tail().last().term] {
        const auto start = replica_log_->start();
        const auto read =
            replica_log_->read({std::max(entry.index - 1, start ? start->index : 0), {}}, 1);
        reply->may_lack_entries =
            !read ||
            (read->entries.empty() ? last : read->entries.front().epoch.value) != entry.term;
      },
      [reply, done] { done(*reply); }, true);
}

void Group::observe_epoch(Epoch epoch) {
  if (check_leads()) drive([&] { replica_->observe_term(epoch.value); });
}

Result<void> Group::check_leads() const {
  if (founding_) return not_begun();
  if (replica_->leads()) return {};
  const std::string leader = replica_->leader();
  return Error(Errc::not_leader, leader.empty() ? "no leader is known" : "the leader is " + leader);
}

Result<Member> Group::find_member(const std::string& address) const {
  if (auto leads = check_leads(); !leads) return leads.error();
  for (const Member& member : replica_->members())
    if (member.address == address) return member;
  return Error(Errc::invalid_argument, address + " is not a member of '" + log_ + "'");
}

// Listeners hear of a change before its caller does.
Replica::Done<void> Group::after_telling(Replica::Done<void> done) {
  return [this, done = std::move(done)](Result<void> result) {
    tell_changes(true);
    done(std::move(result));
  };
}

void Group::add(const Member& member, bool is_new, const Replica::Done<void>& done) {
  if (auto leads = check_leads(); !leads) return done(leads);
  if (const auto joins = check_joins(member, is_new); !joins)
    return done(Error(std::make_error_code(std::errc::file_exists), joins.error().context()));
  drive([&] { replica_->add(member, after_telling(done)); });
}

void Group::set_role(const std::string& address, bool votes, const Replica::Done<void>& done) {
  auto member = find_member(address);
  if (!member) return done(member.error());
  member->role = votes ? MemberRole::voter : MemberRole::standby;
  drive([&] { replica_->add(*member, after_telling(done)); });
}

void Group::remove(const std::string& address, const Replica::Done<void>& done) {
  const auto member = find_member(address);
  if (!member) return done(member.error());
  drive([&] { replica_->remove(member->id, after_telling(done)); });
}

void Group::transfer(const std::string& address, const Replica::Done<void>& done) {
  if (auto leads = check_leads(); !leads) return done(leads);
  std::uint64_t id = 0;
  if (!address.empty()) {
    const auto member = find_member(address);
    if (!member) return done(member.error());
    if (member->id == replica_->id()) return done({});
    if (member->role != MemberRole::voter)
      return done(Error(Errc::invalid_argument,
                        address + " is not a voter, so it cannot become the leader"));
    id = member->id;
  }
  drive([&] { replica_->hand_over(id, after_telling(done)); });
}

void Group::ask(const Ask& ask, const std::function<void(Answer)>& done) {
  const auto told = [this, done](const Result<void>& result) {
    Answer answer;
    if (!result) {
      if (replica_ && !founding_) answer.status.leader = replica_->leader();
      answer.code = number_of(result.error().code());
      answer.text = result.error().context();
    }
    done(std::move(answer));
  };
  if (ask.request == Request::status) {
    Answer answer;
    answer.status = current_status();
    return done(std::move(answer));
  }
  if (founding_) return told(not_begun());
  if (ask.request == Request::identify) {
    if (!begun_ && !joining_)
      return told(Error(Errc::invalid_argument,
                        shared_->mesh.address() + " is about to create the log '" + log_ +
                            "' with the other initial members in Origin::founders"));
    Answer answer;
    answer.self = self();
    answer.is_new = replica_->is_new();
    return done(std::move(answer));
  }
  if (auto leads = check_leads(); !leads) return told(leads);
  if (ask.request == Request::add) {
    if (const auto joins = check_joins(ask.member, ask.is_new); !joins) return told(joins);
    return add(ask.member, ask.is_new, told);
  }
  if (ask.request == Request::remove) return remove(ask.member.address, told);
  transfer(ask.member.address, told);
}

}  // namespace varve::inline v0::raft
