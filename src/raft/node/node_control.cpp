#include "raft/node/node_control.hpp"

#include <system_error>
#include <utility>

#include "raft/node/group.hpp"
#include "raft/node/once.hpp"
#include "raft/node/shared.hpp"

namespace varve::inline v0::raft {
namespace {

// On the node's thread: calls action(members, done) if the log is open.
void with_group(Shared& shared, const std::string& log, const auto& done, const auto& action) {
  const auto group = shared.groups.find(log);
  if (group != shared.groups.end()) return action(group->second->members(), done);
  done(Error(Errc::closed, "the log '" + log + "' is not open on this node"));
}

// The same from any thread. The node runs all posted work before it stops.
template <class T>
void post_to_group(Shared& shared, std::string log, NodeControl::Done<T> done, auto action) {
  asio::post(shared.io,
             [&shared, log = std::move(log), done = once<T>(std::move(done), Errc::closed),
              action = std::move(action)] { with_group(shared, log, done, action); });
}

Result<Answer> decode_identity(const std::string& address, const Result<Payload>& reply,
                               const Relocation& relocation) {
  if (!reply) return reply.error();
  Answer answer;
  Decoder decoder(*reply);
  decoder(answer);
  if (!decoder.done()) return Error(std::make_error_code(std::errc::protocol_error), address);
  if (answer.code != 0) return error_of(answer.code, answer.text);
  const std::string& own = relocation.current(answer.self.address);
  if (own != address)
    return Error(Errc::invalid_argument,
                 "the node at " + address + " has the address " + own + "; use that address");
  return answer;
}

}  // namespace

std::shared_ptr<Replicator> NodeControl::found(std::string log, Founding founding) const {
  for (Founding::Member& member : founding.members)
    member.address = shared_->relocation.stored(member.address);
  return std::make_shared<Group>(shared_, std::move(log), Origin{.invited = true},
                                 std::move(founding));
}

std::shared_ptr<Replicator> NodeControl::rejoin(std::string log) const {
  const auto group = std::make_shared<Group>(shared_, std::move(log), Origin{.invited = true});
  group->expect_other_voters();
  return group;
}

void NodeControl::set_hooks(Replicator& replicator, ReplicaHooks hooks) {
  static_cast<Group&>(replicator).set_hooks(std::move(hooks));
}

void NodeControl::set_cache_owner(Replicator& replicator, std::shared_ptr<CacheOwner> owner) {
  static_cast<Group&>(replicator).set_cache_owner(std::move(owner));
}

void NodeControl::append_note(Replicator& replicator, const Note& note, Done<OffsetRange> done) {
  static_cast<Group&>(replicator).submissions().append_note(note, std::move(done));
}

void NodeControl::find_note(Replicator& replicator, Done<Note> done) {
  static_cast<Group&>(replicator).submissions().find_note(std::move(done));
}

void NodeControl::watch(Listener listener) const {
  shared_->call([&] {
    for (const auto& [log, group] : shared_->groups) group->introduce(listener);
    shared_->listener.swap(listener);
  });
}

void NodeControl::awake_logs(Done<std::set<std::string>> done) const {
  asio::post(shared_->io, [shared = shared_.get(),
                           finish = once<std::set<std::string>>(std::move(done), Errc::closed)] {
    std::set<std::string> logs;
    for (const TickSchedule::Entry& one : shared->ticks.entries())
      if (!one.asleep) logs.insert(one.group->log());
    finish(std::move(logs));
  });
}

void NodeControl::status(std::string log, Done<Replication> done) const {
  post_to_group(*shared_, std::move(log), std::move(done),
                [](GroupMembers& group, const auto& finish) { group.measure(finish); });
}

void NodeControl::confirmed_status(std::string log, Recollection other,
                                   Done<Confirmation> done) const {
  post_to_group(*shared_, std::move(log), std::move(done),
                [other = std::move(other)](GroupMembers& group, const auto& finish) {
                  group.confirm(other, finish);
                });
}

void NodeControl::recall(std::string log, std::string leader, Done<Recollection> done) const {
  post_to_group(*shared_, std::move(log), std::move(done),
                [leader = std::move(leader)](GroupMembers& group, const auto& finish) {
                  finish(group.recall(leader));
                });
}

void NodeControl::observe_epoch(std::string log, Epoch epoch) const {
  asio::post(shared_->io, [&shared = *shared_, log = std::move(log), epoch] {
    if (const auto group = shared.groups.find(log); group != shared.groups.end())
      group->second->members().observe_epoch(epoch);
  });
}

void NodeControl::defer_clock_epochs() const {
  shared_->clock_epochs = false;
  shared_->has_group_ids = true;
}

void NodeControl::use_clock_epochs() const { shared_->clock_epochs = true; }

void NodeControl::set_boot_time(std::int64_t boot_ms) const { shared_->boot_ms = boot_ms; }

void NodeControl::expect_skipped_records() const { shared_->skips_records = true; }

void NodeControl::set_batch_hooks(const BatchHooks& hooks) const {
  shared_->defers_wake = hooks.defers_wake;
  shared_->call([&] { shared_->run_turn = hooks.run_turn; });
}

void NodeControl::relocate(const Relocation& relocation) const {
  shared_->call([&] {
    if (shared_->relocation.pairs() != relocation.pairs()) shared_->relocation = relocation;
    shared_->mesh.set_site(relocation.site());
    shared_->caller.set_site(relocation.site());
  });
}

void NodeControl::limit_copies(CopyLimits limits) const {
  asio::post(shared_->io, [&shared = *shared_, next = std::move(limits)]() mutable {
    for (auto& [address, receiver] : std::exchange(next.receivers, {}))
      next.receivers[shared.relocation.stored(address)] = std::move(receiver);
    shared.copy_rates.set(std::move(next));
  });
}

void NodeControl::add(std::string log, std::string member, bool votes, Done<void> done) const {
  constexpr std::chrono::seconds identify_max{5};
  Shared& shared = *shared_;
  const auto identify = [&shared, log, member = std::move(member), votes, identify_max](
                            GroupMembers& leader, const Done<void>& finish) {
    if (const auto leads = leader.check_leads(); !leads) return finish(leads);
    const auto identified = [&shared, log, member, votes, finish](const Result<Payload>& reply) {
      auto identity = decode_identity(member, reply, shared.relocation);
      if (!identity) return finish(identity.error());
      identity->self.role = votes ? MemberRole::voter : MemberRole::standby;
      with_group(shared, log, finish, [&](GroupMembers& group, const Done<void>& added) {
        group.add(identity->self, identity->is_new, added);
      });
    };
    const Bytes name = bytes(log);
    shared.caller.call({member, "", CallTarget::identify, Payload(name.begin(), name.end()),
                        identify_max, identified});
  };
  post_to_group(shared, std::move(log), std::move(done), identify);
}

void NodeControl::set_role(std::string log, std::string member, bool votes, Done<void> done) const {
  post_to_group(*shared_, std::move(log), std::move(done),
                [member = std::move(member), votes](GroupMembers& group, const auto& finish) {
                  group.set_role(member, votes, finish);
                });
}

void NodeControl::remove(std::string log, std::string member, Done<void> done) const {
  post_to_group(*shared_, std::move(log), std::move(done),
                [member = std::move(member)](GroupMembers& group, const auto& finish) {
                  if (group.check_leads() && !group.find_member(member)) return finish({});
                  group.remove(member, finish);
                });
}

void NodeControl::transfer(std::string log, std::string member, Done<void> done) const {
  post_to_group(*shared_, std::move(log), std::move(done),
                [member = std::move(member)](GroupMembers& group, const auto& finish) {
                  group.transfer(member, finish);
                });
}

void NodeControl::call(std::string address, Payload request, std::chrono::milliseconds timeout,
                       Done<Payload> done, std::string host) const {
  Call one{
      std::move(address), std::move(host), CallTarget::handler,
      std::move(request), timeout,         once<Payload>(std::move(done), Errc::indeterminate)};
  asio::post(shared_->io, [shared = shared_.get(), one = std::move(one)]() mutable {
    shared->caller.call(std::move(one));
  });
}

void NodeControl::resolve(std::string address, Done<std::vector<std::string>> done) const {
  asio::post(shared_->io, [shared = shared_.get(), address = std::move(address),
                           finish = once<std::vector<std::string>>(std::move(done), Errc::closed)] {
    shared->resolve(address, finish);
  });
}

void NodeControl::serve(CallHandler handler) const {
  shared_->call([&] { shared_->handler.swap(handler); });
}

std::vector<PeerTrouble> NodeControl::troubles() const {
  std::vector<PeerTrouble> all;
  shared_->call([&] { all = shared_->mesh.troubles().list(); });
  return all;
}

}  // namespace varve::inline v0::raft
