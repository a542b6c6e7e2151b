#include "raft/node/group_members.hpp"

#include <algorithm>
#include <string>
#include <system_error>
#include <utility>

#include "net/address.hpp"
#include "net/log_event.hpp"
#include "varve/detail/base/error_facts.hpp"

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

Replication GroupMembers::status() const {
  if (origin_.founding()) return *origin_.founding();
  Replication state = core_.replica->status();
  const auto& tail = core_.replica->tail();
  state.leader = core_.current(state.leader);
  for (Replication::Member& member : state.members) {
    member.address = core_.current(member.address);
    if (!member.lag || member.lag_records) continue;
    if (const auto* const last = tail.find(tail.last_index() - *member.lag))
      member.lag_records = tail.last().end_offset - last->end_offset;
  }
  return state;
}

void GroupMembers::measure(const Replica::Done<Replication>& done) {
  const auto state = std::make_shared<Replication>(status());
  const auto unknown = [](const Replication::Member& one) { return one.lag && !one.lag_records; };
  if (std::none_of(state->members.begin(), state->members.end(), unknown)) return done(*state);
  const auto& tail = core_.replica->tail();
  core_.host.run(
      [this, state, unknown, last = tail.last_index(), end = tail.last().end_offset] {
        for (Replication::Member& member : state->members)
          if (unknown(member))
            if (const auto has = offset_after(*core_.replica_log, last - *member.lag))
              member.lag_records = end - std::min(end, has->value);
      },
      [state, done] { done(*state); }, true);
}

Recollection GroupMembers::recall(const std::string& address) const {
  if (!origin_.begun()) return {};
  Recollection known{core_.shared->mesh.address(), core_.replica->group()};
  // A restart forgets the commit index, but the log keeps its high watermark.
  const Tail& tail = core_.replica->tail();
  const std::uint64_t index = std::max(
      tail.committed(),
      tail.first_reaching(core_.replica_log->committed().value).value_or(tail.last_index()));
  if (const auto term = tail.term_of(index)) known.committed = {index, *term};
  for (const Member& member : core_.replica->members()) {
    const Holding* const holding = core_.replica->holding(member.id);
    if (holding == nullptr || member.address != core_.stored(address)) continue;
    known.member = member.id;
    known.held = {holding->index, holding->term};
  }
  return known;
}

void GroupMembers::confirm(const Recollection& other, const Replica::Done<Confirmation>& done) {
  if (auto leads = check_leads(); !leads) return done(leads.error());
  core_.drive([&] {
    core_.replica->remind(core_.stored(other.from),
                          {other.member, other.held.index, other.held.term});
    core_.replica->read_barrier([this, other, done](const Result<Offset>& end) {
      end ? compare(other, done) : done(end.error());
    });
  });
}

// Two logs are equal up to an entry if the longer one has an entry of the same term there or later,
// because one leader wrote both. Without such an entry, nothing shows that they are.
void GroupMembers::compare(const Recollection& other, const Replica::Done<Confirmation>& done) {
  const EntryId entry = other.committed;
  if (entry.index == 0) return done(Confirmation{status()});
  if (other.group != core_.replica->group() || entry.index > core_.replica->tail().last_index())
    return done(Confirmation{status(), true});
  const auto reply = std::make_shared<Confirmation>(Confirmation{status()});
  core_.host.run(
      [this, entry, reply, last = core_.replica->tail().last().term] {
        const auto start = core_.replica_log->start();
        const auto read =
            core_.replica_log->read({std::max(entry.index - 1, start ? start->index : 0), {}}, 1);
        reply->may_lack_entries =
            !read ||
            (read->entries.empty() ? last : read->entries.front().epoch.value) != entry.term;
      },
      [reply, done] { done(*reply); }, true);
}

void GroupMembers::observe_epoch(Epoch epoch) {
  if (check_leads()) core_.drive([&] { core_.replica->observe_term(epoch.value); });
}

Result<void> GroupMembers::check_leads() const {
  if (origin_.founding()) return origin_.not_begun();
  if (core_.replica->leads()) return {};
  const std::string leader = core_.replica->leader();
  if (leader.empty()) return Error(Errc::not_leader, "no leader is known");
  const std::string& address = core_.current(leader);
  return detail::make_error(Errc::not_leader, "the leader is " + address, {.leader = address});
}

Result<Member> GroupMembers::find_member(const std::string& address) const {
  if (auto leads = check_leads(); !leads) return leads.error();
  for (const Member& member : core_.replica->members())
    if (member.address == core_.stored(address)) return member;
  return Error(Errc::invalid_argument, address + " is not a member of '" + core_.log + "'");
}

// Listeners hear of a change before its caller does.
Replica::Done<void> GroupMembers::after_telling(Replica::Done<void> done) {
  return [this, done = std::move(done)](Result<void> result) {
    core_.tell_changes(true);
    done(std::move(result));
  };
}

void GroupMembers::add(const Member& member, bool is_new, const Replica::Done<void>& done) {
  if (auto leads = check_leads(); !leads) return done(leads);
  if (const auto joins = check_joins(member, is_new); !joins)
    return done(Error(std::make_error_code(std::errc::file_exists), joins.error().context()));
  core_.drive([&] { core_.replica->add(member, after_telling(done)); });
}

void GroupMembers::set_role(const std::string& address, bool votes,
                            const Replica::Done<void>& done) {
  auto member = find_member(address);
  if (!member) return done(member.error());
  member->role = votes ? MemberRole::voter : MemberRole::standby;
  core_.drive([&] { core_.replica->add(*member, after_telling(done)); });
}

void GroupMembers::remove(const std::string& address, const Replica::Done<void>& done) {
  const auto member = find_member(address);
  if (!member) return done(member.error());
  core_.drive([&] { core_.replica->remove(member->id, after_telling(done)); });
}

void GroupMembers::transfer(const std::string& address, const Replica::Done<void>& done) {
  if (auto leads = check_leads(); !leads) return done(leads);
  std::uint64_t id = 0;
  if (!address.empty()) {
    const auto member = find_member(address);
    if (!member) return done(member.error());
    if (member->id == core_.replica->id()) return done({});
    if (member->role != MemberRole::voter)
      return done(Error(Errc::invalid_argument,
                        address + " is not a voter, so it cannot become the leader"));
    id = member->id;
  }
  core_.drive([&] { core_.replica->hand_over(id, after_telling(done)); });
}

void GroupMembers::remove_reader(const std::string& name, const Replica::Done<void>& done) {
  if (!origin_.begun()) return done(origin_.not_begun());
  core_.drive([&] {
    core_.replica->remove_reader(name, [done](const Result<Offset>& removed) {
      done(removed ? Result<void>() : removed.error());
    });
  });
}

void GroupMembers::ask(const Ask& ask, const std::function<void(Answer)>& done) {
  const auto told = [this, done, lists = ask.is_about_readers()](const Result<void>& result) {
    Answer answer;
    if (lists)
      answer.readers =
          result && core_.replica ? core_.replica->positions() : std::vector<ReplicaPosition>();
    if (!result) {
      if (core_.replica && !origin_.founding())
        answer.status.leader = core_.current(core_.replica->leader());
      answer.code = number_of(result.error().code());
      answer.text = result.error().context();
    }
    done(std::move(answer));
  };
  if (ask.request == Request::status) {
    Answer answer;
    answer.status = status();
    return done(std::move(answer));
  }
  if (origin_.founding()) return told(origin_.not_begun());
  if (ask.request == Request::identify) {
    if (!origin_.begun() && !origin_.joining())
      return told(Error(Errc::invalid_argument,
                        core_.address() + " is about to create the log '" + core_.log +
                            "' with the other initial members in Origin::founders"));
    Answer answer;
    answer.self = origin_.self();
    answer.is_new = core_.replica->is_new();
    return done(std::move(answer));
  }
  if (ask.request == Request::readers) return told({});
  if (ask.request == Request::remove_reader) return remove_reader(ask.reader, told);
  if (auto leads = check_leads(); !leads) return told(leads);
  if (ask.request == Request::add) {
    if (const auto joins = check_joins(ask.member, ask.is_new); !joins) return told(joins);
    return add(ask.member, ask.is_new, told);
  }
  if (ask.request == Request::remove) return remove(ask.member.address, told);
  transfer(ask.member.address, told);
}

// What a replica holds already, of another log with that name, would contradict what is here.
Result<void> GroupMembers::check_joins(const Member& member, bool is_new) const {
  if (auto valid = net::check_address("a new member's address", member.address); !valid)
    return valid;
  const Members members = core_.replica->members();
  if (is_new || std::any_of(members.begin(), members.end(),
                            [&](const Member& one) { return one.id == member.id; }))
    return {};
  return Error(Errc::invalid_argument,
               member.address + " already has entries of a log named '" + core_.log +
                   "', from another group or from before it was removed; it can "
                   "join with an empty directory");
}

// Told once, when it was so for that long.
void GroupMembers::note_refused(const Member& who, const Error& why, std::uint64_t patience_ms) {
  constexpr std::size_t noted_max = 64;
  const std::uint64_t now = steady_ms();
  if (refused_.size() == noted_max && refused_.count(who.id) == 0) refused_.clear();
  std::uint64_t& since = refused_.emplace(who.id, now).first->second;
  if (since == 0 || now - since < patience_ms) return;
  since = 0;
  net::log_event(core_.shared->options.logger.get(), LogLevel::error, "replication_join_refused",
                 {{"log", std::string_view(core_.log)},
                  {"peer", std::string_view(who.address)},
                  {"error", std::string_view(why.context())}});
}

void GroupMembers::handle_join(const std::string& address, const Join& who) {
  if (!origin_.begun()) return;
  if (core_.replica->leads()) return take_in(who);
  if (const std::string leader = core_.replica->leader(); !leader.empty())
    core_.send(address, Kind::leader, Leader{leader});
}

// It asks again until it is what it wants to be.
void GroupMembers::take_in(const Join& who) {
  if (const auto joins = check_joins(who.member, who.is_new); !joins)
    return note_refused(who.member, joins.error(), 0);
  Member member = who.member;
  // While one is waited for that is to vote, there can be no other change of members.
  if (core_.replica->has_nothing(member.id)) member.role = MemberRole::standby;
  core_.replica->add(member, [this, asks = who.member](const Result<void>& joined) {
    // Who comes back at once, with an empty directory, is refused while who it was still seems to
    // answer.
    const std::uint64_t patience_ms = 3 * std::uint64_t(core_.shared->options.election.count());
    if (joined) refused_.erase(asks.id);
    if (!joined && joined.error() == Errc::invalid_argument)
      note_refused(asks, joined.error(), patience_ms);
  });
}

}  // namespace varve::inline v0::raft
