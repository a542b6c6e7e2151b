// How a new log finds its group: it founds one, alone or with others, or joins the one that there
// is.
#include <algorithm>
#include <string>
#include <utility>

#include "net/address.hpp"
#include "net/insist.hpp"
#include "net/log_event.hpp"
#include "raft/consensus/state_keeper.hpp"
#include "raft/node/group.hpp"
#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::raft {

Member Group::self() const {
  return {replica_->id(), shared_->mesh.address(),
          origin_.votes ? MemberRole::voter : MemberRole::standby};
}

// What it waits for, in words that show what may be wrong with Origin.
Error Group::not_begun() const {
  const std::string& own = shared_->mesh.address();
  const std::vector<std::string>& founders = origin_.founders;
  std::string text = "no leader is known, because the log has not started on this node";
  if (!founders.empty() && std::find(founders.begin(), founders.end(), own) == founders.end())
    text += "; Origin::founders does not include " + own + ", the address of this node";
  if (!lives_at_.empty())
    text += "; " + *lives_at_.begin() +
            " has the log, and this node is waiting to be added as a member";
  return {Errc::not_leader, std::move(text)};
}

void Group::begin() {
  if (const auto started = replica_->start(); !started) return replica_->fail(started.error());
  begun_ = true;
  replica_->set_write_quorum(write_quorum_);
}

// Before the replica is opened, which would choose a random id.
Result<void> Group::assume_given_id(ReplicaLog& log) const {
  std::uint64_t own = 0;
  std::set<std::uint64_t> ids;
  std::set<std::string> addresses;
  bool has_voter = false;
  for (const Founding::Member& member : given_->members) {
    if (auto valid = net::check_address("a member's address", member.address); !valid) return valid;
    if (member.id == 0 || member.id >> 63 != 0 || !ids.insert(member.id).second ||
        !addresses.insert(member.address).second)
      return Error(Errc::invalid_argument,
                   "the initial members of '" + log_ +
                       "' need distinct addresses, and distinct ids from 1 to 2^63 - 1");
    if (member.address == shared_->mesh.address()) own = member.id;
    has_voter = has_voter || member.votes;
  }
  if (own == 0 || !has_voter)
    return Error(Errc::invalid_argument, "the initial members of '" + log_ +
                                             "' must include a voter, and this node, " +
                                             shared_->mesh.address());
  if (!log.saved().empty() || log.end() != ReplicaPoint{}) return {};
  return log.save(encode(PersistentState{.id = own}));
}

Result<void> Group::found_as_given(Replica& replica) const {
  Members members;
  for (const Founding::Member& member : given_->members)
    members.push_back(
        {member.id, member.address, member.votes ? MemberRole::voter : MemberRole::standby});
  // A replica that was first opened in another way has another id, or may have voted since.
  const bool listed = std::any_of(members.begin(), members.end(),
                                  [&](const Member& one) { return one.id == replica.id(); });
  return listed && replica.status().epoch.value <= 1 ? replica.bootstrap(members) : Result<void>();
}

void Group::find_origin() {
  looked_ms_ = steady_ms();
  if (replica_->failure()) return;
  if (joining_) ask_to_join();
  if (begun_) return;
  if (origin_.invited) return begin();
  if (!origin_.seeds.empty()) {
    joining_ = true;
    begin();
    return ask_to_join();
  }
  if (founds_alone()) {
    // Time for who may have the log already to say so.
    const std::uint64_t patience_ms = 3 * std::uint64_t(shared_->options.election.count());
    if (!lives_at_.empty() || looked_ms_ - opened_ms_ < patience_ms) return;
    return found({{replica_->id(), shared_->mesh.address(), MemberRole::voter}}, false);
  }
  for (const std::string& founder : origin_.founders)
    if (founder != shared_->mesh.address())
      shared_->mesh.send(founder, {Kind::meet, log_, 0, 0}, encode(Meet{replica_->id()}));
}

bool Group::founds_alone() const {
  return origin_.founders == std::vector{shared_->mesh.address()};
}

// Somebody has the log, or takes this node for a replica that it was before it lost its disk: the
// log must not begin once more, unless that one comes back with nothing, too.
void Group::note_living_at(const std::string& address) {
  constexpr std::size_t noted_max = 64;
  if (origin_.invited || lives_at_.size() == noted_max || !lives_at_.insert(address).second) return;
  joining_ = true;
  find_origin();
}

// A group begins with the same first entry on each founder: who all of them are. Whoever has the
// least address writes it down once it knows them all, and the others take it from there. Who is
// not in it has lost its disk since, and is somebody else.
void Group::meet(const std::string& address, const Meet& message) {
  if (message.answer) {
    const bool has_nothing = !begun_ || (replica_->is_new() && replica_->group() == 0);
    shared_->mesh.send(address, {Kind::meet, log_, 0, 0},
                       encode(Meet{replica_->id(), has_nothing, begun_ && replica_->is_founding(),
                                   false, begun_ ? replica_->members() : Members{}}));
  }
  if (begun_) return;
  met_[address] = message;
  if (!message.is_new) {
    const bool member = std::any_of(message.members.begin(), message.members.end(),
                                    [&](const Member& one) { return one.id == replica_->id(); });
    if (!member || !message.founding) return note_living_at(address);
    // It joins also as a member: it may have been stopped before it came to vote.
    return found(message.members, true);
  }
  if (lives_at_.erase(address) > 0 && lives_at_.empty()) joining_ = false;
  if (!lives_at_.empty()) return;
  const std::string& own = shared_->mesh.address();
  Members founders;
  for (const std::string& founder : origin_.founders) {
    const auto known = met_.find(founder);
    if (founder != own && (known == met_.end() || !known->second.is_new)) return;
    founders.push_back(
        {founder == own ? replica_->id() : known->second.id, founder, MemberRole::voter});
  }
  if (own != *std::min_element(origin_.founders.begin(), origin_.founders.end())) return;
  found(founders, false);
}

// Has the log's first entry written, while the node goes on with its other logs, and begins. If
// there was no room for it that is tried again.
void Group::found(const Members& members, bool joins) {
  Replication before = replica_->status();
  const auto done = std::make_shared<Result<void>>(Errc::no_space);  // or memory
  run([this, members,
       done] { (void)detail::guarded([&] { *done = replica_->bootstrap(members); }); },
      [this, done, joins] {
        founding_.reset();
        if (!*done && done->error() != Errc::no_space) replica_->fail(done->error());
        if (!*done) return;
        joining_ = joining_ || joins;
        begin();
      },
      false);
  founding_ = std::move(before);
}

// What this replica is by the last change of members that was committed: others may yet be decided
// against.
std::optional<MemberRole> Group::committed_role() const {
  for (const Member& one : replica_->committed_members())
    if (one.id == replica_->id()) return one.role;
  return std::nullopt;
}

Join Group::join() const { return {self(), replica_->is_new()}; }

// What a replica holds already, of another log with that name, would contradict what is here.
Result<void> Group::check_joins(const Member& member, bool is_new) const {
  if (auto valid = net::check_address("a new member's address", member.address); !valid)
    return valid;
  const Members members = replica_->members();
  if (is_new || std::any_of(members.begin(), members.end(),
                            [&](const Member& one) { return one.id == member.id; }))
    return {};
  return Error(Errc::invalid_argument,
               member.address + " already has entries of a log named '" + log_ +
                   "', from another group or from before it was removed; it can "
                   "join with an empty directory");
}

// Told once, when it was so for that long.
void Group::note_refused(const Member& who, const Error& why, std::uint64_t patience_ms) {
  constexpr std::size_t noted_max = 64;
  const std::uint64_t now = steady_ms();
  if (refused_.size() == noted_max && refused_.count(who.id) == 0) refused_.clear();
  std::uint64_t& since = refused_.emplace(who.id, now).first->second;
  if (since == 0 || now - since < patience_ms) return;
  since = 0;
  net::log_event(shared_->options.logger.get(), LogLevel::error, "replication_join_refused",
                 {{"log", std::string_view(log_)},
                  {"peer", std::string_view(who.address)},
                  {"error", std::string_view(why.context())}});
}

// It asks again until it is what it wants to be.
void Group::take_in(const Join& who) {
  if (const auto joins = check_joins(who.member, who.is_new); !joins)
    return note_refused(who.member, joins.error(), 0);
  Member member = who.member;
  // While one is waited for that is to vote, there can be no other change of members.
  if (replica_->has_nothing(member.id)) member.role = MemberRole::standby;
  replica_->add(std::move(member), [this, asks = who.member](const Result<void>& joined) {
    // Who comes back at once, with an empty directory, is refused while who it was still seems to
    // answer.
    const std::uint64_t patience_ms = 3 * std::uint64_t(shared_->options.election.count());
    if (joined) refused_.erase(asks.id);
    if (!joined && joined.error() == Errc::invalid_argument)
      note_refused(asks, joined.error(), patience_ms);
  });
}

void Group::ask_to_join() {
  const auto role = committed_role();
  if (role == self().role) replica_->arrive();
  // Who has arrived stays what it is, and out if it was taken out. Others may only have an old part
  // of the log.
  if (replica_->has_arrived()) {
    joining_ = false;
    return;
  }
  const auto ask = [this](const std::string& address, const std::string& host) {
    if (address == shared_->mesh.address()) return;
    shared_->mesh.send(address, {Kind::join, log_, 0, 0}, encode(join()), host);
  };
  // Those that it was told of may be gone, or be itself.
  if (const std::string leader = replica_->leader(); !leader.empty()) ask(leader, {});
  for (const std::string& founder : origin_.founders) ask(founder, {});
  for (const std::string& other : lives_at_) ask(other, {});
  for (const std::string& seed : origin_.seeds) {
    ask(seed, {});
    for (const std::string& one : shared_->mesh.addresses_of(seed))
      ask(one, net::split_address(seed).host);
  }
}

}  // namespace varve::inline v0::raft
