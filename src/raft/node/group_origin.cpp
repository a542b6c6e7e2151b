#include "raft/node/group_origin.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "net/address.hpp"
#include "raft/node/check_name.hpp"

namespace varve::inline v0::raft {

Result<std::unique_ptr<Replica>> GroupOrigin::open_replica(ReplicaLog& log,
                                                           ReplicaSettings settings) const {
  const auto id = given_id();
  if (!id.has_value()) return id.error();
  settings.forwards = origin_.forwards;
  auto replica = std::make_unique<Replica>(core_.host, log, std::move(settings));
  if (auto opened = replica->open(*id); !opened) return opened.error();
  if (replica->is_new())
    if (auto told = given_ ? found_as_given(*replica) : check_told(); !told) return told.error();
  return replica;
}

Result<void> GroupOrigin::attach() {
  opened_ms_ = steady_ms();
  if (!core_.replica->is_new()) {
    auto started = core_.replica->start();
    begun_ = true;
    if (!started) return started;
    joining_ = !origin_.invited;  // it may have been stopped before it was what it is to be
  }
  find_origin();
  return {};
}

void GroupOrigin::reset() noexcept {
  begun_ = joining_ = false;
  founding_.reset();
  met_.clear();
  lives_at_.clear();
}

void GroupOrigin::tick(std::uint64_t now) {
  constexpr std::uint64_t look_again_ms = 100;
  if (begun_ && !joining_) arrive();
  if ((!begun_ || joining_) && now - looked_ms_ >= look_again_ms) find_origin();
}

bool GroupOrigin::accepts(const std::string& address, std::uint64_t to) {
  // Who has another id by now is not the one that was meant. Nor does anybody know the only founder
  // of a log that is new.
  if (to != core_.replica->id() || (!begun_ && !joining_ && founds_alone())) {
    if (core_.replica->is_new()) note_living_at(address);
    return false;
  }
  if (!begun_ && joining_) begin();
  return begun_ || joining_;
}

void GroupOrigin::ask_leader(const Leader& leader) const {
  if (joining_) core_.send(leader.address, Kind::join, join());
}

bool GroupOrigin::leads_first() const {
  return given_ && given_->members.front().id == core_.replica->id() && core_.replica->term() == 1;
}

Member GroupOrigin::self() const {
  return {core_.replica->id(), core_.address(),
          origin_.votes ? MemberRole::voter : MemberRole::standby};
}

// What it waits for, in words that show what may be wrong with Origin.
Error GroupOrigin::not_begun() const {
  const std::string& own = core_.address();
  const std::vector<std::string>& founders = origin_.founders;
  std::string text = "no leader is known, because the log has not started on this node";
  if (!founders.empty() && std::find(founders.begin(), founders.end(), own) == founders.end())
    text += "; Origin::founders does not include " + own + ", the address of this node";
  if (!lives_at_.empty())
    text += "; " + *lives_at_.begin() +
            " has the log, and this node is waiting to be added as a member";
  return {Errc::not_leader, std::move(text)};
}

void GroupOrigin::begin() {
  if (const auto started = core_.replica->start(); !started)
    return core_.replica->fail(started.error());
  begun_ = true;
  core_.replica->set_write_quorum(core_.write_quorum);
}

// Checks the initial members and returns this node's id among them, or 0 if none were given.
Result<std::uint64_t> GroupOrigin::given_id() const {
  std::uint64_t own = 0;
  if (!given_) return own;
  std::set<std::uint64_t> ids;
  std::set<std::string> addresses;
  bool has_voter = false;
  for (const Founding::Member& member : given_->members) {
    if (auto valid = net::check_address("a member's address", member.address); !valid)
      return valid.error();
    if (member.id == 0 || member.id >> 63 != 0 || !ids.insert(member.id).second ||
        !addresses.insert(member.address).second)
      return Error(Errc::invalid_argument,
                   "the initial members of '" + core_.log +
                       "' need distinct addresses, and distinct ids from 1 to 2^63 - 1");
    if (member.address == core_.address()) own = member.id;
    has_voter = has_voter || member.votes;
  }
  if (own == 0 || !has_voter)
    return Error(Errc::invalid_argument, "the initial members of '" + core_.log +
                                             "' must include a voter, and this node, " +
                                             core_.address());
  return own;
}

Result<void> GroupOrigin::found_as_given(Replica& replica) const {
  Members members;
  for (const Founding::Member& member : given_->members)
    members.push_back(
        {member.id, member.address, member.votes ? MemberRole::voter : MemberRole::standby});
  // A replica that was first opened in another way has another id, or may have voted since.
  const bool listed = std::any_of(members.begin(), members.end(),
                                  [&](const Member& one) { return one.id == replica.id(); });
  if (!listed || replica.status().epoch.value > 1) return {};
  return replica.bootstrap(members, origin_.invited);
}

void GroupOrigin::find_origin() {
  looked_ms_ = steady_ms();
  if (core_.replica->failure()) return;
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
    const std::uint64_t patience_ms = 3 * std::uint64_t(core_.shared->options.election.count());
    if (!lives_at_.empty() || looked_ms_ - opened_ms_ < patience_ms) return;
    return found({{core_.replica->id(), core_.address(), MemberRole::voter}}, false);
  }
  for (const std::string& founder : origin_.founders)
    if (founder != core_.address()) core_.send(founder, Kind::meet, Meet{core_.replica->id()});
}

bool GroupOrigin::founds_alone() const { return origin_.founders == std::vector{core_.address()}; }

// Somebody has the log, or takes this node for a replica that it was before it lost its disk: the
// log must not begin once more, unless that one comes back with nothing, too.
void GroupOrigin::note_living_at(const std::string& address) {
  constexpr std::size_t noted_max = 64;
  if (origin_.invited || lives_at_.size() == noted_max || !lives_at_.insert(address).second) return;
  joining_ = true;
  find_origin();
}

// A group begins with the same first entry on each founder: who all of them are. Whoever has the
// least address writes it down once it knows them all, and the others take it from there. Who is
// not in it has lost its disk since, and is somebody else.
void GroupOrigin::meet(const std::string& address, const Meet& message) {
  if (message.answer) {
    const bool has_nothing = !begun_ || (core_.replica->is_new() && core_.replica->group() == 0);
    core_.send(address, Kind::meet,
               Meet{core_.replica->id(), has_nothing, begun_ && core_.replica->is_founding(), false,
                    begun_ ? core_.replica->members() : Members{}});
  }
  if (begun_) return;
  met_[address] = message;
  if (!message.is_new) {
    const bool member =
        std::any_of(message.members.begin(), message.members.end(),
                    [&](const Member& one) { return one.id == core_.replica->id(); });
    if (!member || !message.founding) return note_living_at(address);
    // It joins also as a member: it may have been stopped before it came to vote.
    return found(message.members, true);
  }
  if (lives_at_.erase(address) > 0 && lives_at_.empty()) joining_ = false;
  if (!lives_at_.empty()) return;
  const std::string& own = core_.address();
  Members founders;
  for (const std::string& founder : origin_.founders) {
    const auto known = met_.find(founder);
    if (founder != own && (known == met_.end() || !known->second.is_new)) return;
    founders.push_back(
        {founder == own ? core_.replica->id() : known->second.id, founder, MemberRole::voter});
  }
  if (own != *std::min_element(origin_.founders.begin(), origin_.founders.end())) return;
  found(founders, false);
}

// Has the log's first entry written, while the node goes on with its other logs, and begins. If
// there was no room for it that is tried again.
void GroupOrigin::found(const Members& members, bool joins) {
  Replication before = core_.replica->status();
  const auto done = std::make_shared<Result<void>>(Errc::no_space);  // or memory
  core_.host.run(
      [this, members, done] {
        (void)detail::guarded([&] { *done = core_.replica->bootstrap(members); });
      },
      [this, done, joins] {
        founding_.reset();
        if (!*done && done->error() != Errc::no_space) core_.replica->fail(done->error());
        if (!*done) return;
        joining_ = joining_ || joins;
        begin();
      },
      false);
  founding_ = std::move(before);
}

// What this replica is by the last change of members that was committed: others may yet be decided
// against.
std::optional<MemberRole> GroupOrigin::committed_role() const {
  for (const Member& one : core_.replica->committed_members())
    if (one.id == core_.replica->id()) return one.role;
  return std::nullopt;
}

void GroupOrigin::ask_to_join() {
  const auto role = committed_role();
  if (role == self().role) core_.replica->arrive();
  // Who has arrived stays what it is, and out if it was taken out. Others may only have an old part
  // of the log.
  if (core_.replica->has_arrived()) {
    joining_ = false;
    return;
  }
  const auto ask = [this](const std::string& address, const std::string& host) {
    if (address == core_.address()) return;
    core_.send(address, Kind::join, join(), host);
  };
  // Those that it was told of may be gone, or be itself.
  if (const std::string leader = core_.replica->leader(); !leader.empty()) ask(leader, {});
  for (const std::string& founder : origin_.founders) ask(founder, {});
  for (const std::string& other : lives_at_) ask(other, {});
  for (const std::string& seed : origin_.seeds) {
    ask(seed, {});
    for (const std::string& one : core_.shared->mesh.addresses_of(seed))
      ask(one, net::split_address(seed).host);
  }
}

Result<void> GroupOrigin::check() const {
  if (auto valid = check_name("the replicated log's name", core_.log); !valid) return valid;
  for (const std::string& seed : origin_.seeds)
    if (auto valid = net::check_address("Origin::seeds", seed); !valid) return valid;
  for (auto founder = origin_.founders.begin(); founder != origin_.founders.end(); ++founder) {
    if (auto valid = net::check_address("Origin::founders", *founder); !valid) return valid;
    if (std::find(origin_.founders.begin(), founder, *founder) != founder)
      return Error(Errc::invalid_argument, "Origin::founders: '" + *founder + "' is listed twice");
  }
  return {};
}

// A new log without an Origin may be one whose disk was lost, while the other replicas go on.
Result<void> GroupOrigin::check_told() const {
  if (!origin_.votes && !origin_.founders.empty())
    return Error(Errc::invalid_argument,
                 "Origin::votes must be true when Origin::founders is set; add non-voters with "
                 "Origin::seeds");
  if (origin_.invited || !origin_.seeds.empty() || !origin_.founders.empty()) return {};
  return Error(Errc::invalid_argument, "the log '" + core_.log +
                                           "' is new on this node; set Origin::founders, "
                                           "Origin::seeds or Origin::invited");
}

// Who was taken in by others is what they made it.
void GroupOrigin::arrive() {
  if (!core_.replica->has_arrived() && committed_role())
    core_.drive([this] { core_.replica->arrive(); });
}

}  // namespace varve::inline v0::raft
