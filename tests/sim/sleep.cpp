// Runs in which the nodes exchange pulses and the clients pause, so that the group sleeps.
#include "world.hpp"

namespace varve::sim {

std::unique_ptr<raft::NodeLinks> World::make_links(Node& node) {
  raft::NodeLinks::Ports ports{
      [&node] { return node.now_ms() - node.ahead_ms; },
      [this, &node](const std::string& address, const std::vector<std::byte>& pulse) {
        for (const auto& to : nodes_)
          if (to->address() == address) deliver_pulse(node, *to, pulse);
      }};
  return std::make_unique<raft::NodeLinks>(std::move(ports), raft::ReplicaSettings{}.election_ms,
                                           random_.bits());
}

void World::deliver_pulse(Node& from, Node& to, const std::vector<std::byte>& pulse) {
  const auto arrive = [&from, &to, pulse] {
    if (to.node_links) to.node_links->receive(from.address(), pulse);
  };
  transmit(from, to, arrive);
  if (random_.one_in(50)) repeat_late(arrive);
}

void World::repeat_late(std::function<void()> arrive) {
  if (!calm_) at(now + random_.between(10, 300) * millisecond, std::move(arrive));
}

void World::pause_clients() {
  clients_pause_ = !calm_ && !clients_pause_;
  if (calm_) return;
  const std::uint64_t ms = clients_pause_ ? random_.between(150, 900) : random_.between(10, 100);
  at(now + ms * millisecond, [this] { pause_clients(); });
}

// A partner that cannot be reached, or has another term or role, must end the sleep in time.
void World::check_sleep(Node& node) {
  const Replica& replica = *node.replica;
  if (std::exchange(node.slept, replica.asleep()) != replica.asleep()) {
    ++(node.slept ? outcome.sleeps : outcome.wakes);
    say(node.address() + (node.slept ? " sleeps" : " wakes"));
  }
  const auto is_there = [&](const Member& member) {
    return member.id == node.id || member.role == MemberRole::spare ||
           std::ranges::any_of(nodes_, [&](const auto& other) {
             return other->runs() && other->id == member.id &&
                    other->replica->term() == replica.term() &&
                    (replica.leads() ? other->replica->asleep() : other->replica->leads()) &&
                    !cut_.contains({node.number, other->number}) &&
                    !cut_.contains({other->number, node.number});
           });
  };
  if (!node.slept || (replica.leads() ? std::ranges::all_of(replica.members(), is_there)
                                      : is_there(replica.known_leader())))
    node.sleep_justified_us = now;
  // A late pulse may hide the loss for one more timeout.
  if (now - node.sleep_justified_us > 350 * millisecond)
    violate(node.address() + " sleeps although it has lost a partner");
}

void World::run_until(const std::function<bool()>& reached, const std::string& otherwise) {
  for (const std::uint64_t end = now + 2000 * millisecond; !reached(); step())
    if (now > end) violate(otherwise);
}

void World::await_sleep(const Node& leader) {
  run_until([&] { return leader.replica->asleep(); }, "an idle group does not sleep");
  const std::uint64_t end = now + 300 * millisecond;
  while (now < end && leader.replica->asleep()) {
    const std::uint64_t before = heartbeats_;
    step();
    if (leader.replica->asleep() && heartbeats_ != before)
      violate("a sleeping group sends heartbeats");
  }
  // It wakes once to release its window.
  run_until([&] { return leader.replica->asleep(); }, "an idle group does not sleep again");
}

void World::await_append(Node& leader) {
  const std::uint64_t before = acknowledged_end_;
  std::optional<Offset> anywhere;
  std::vector<Replica::Proposal> proposals;
  proposals.push_back(make_proposal(leader, anywhere, false));
  leader.replica->append(std::move(proposals));
  if (leader.replica->asleep()) violate("an append does not wake the leader");
  run_until([&] { return acknowledged_end_ > before; }, "an append after a sleep does not commit");
}

void World::lose_leader(Node& leader) {
  switch (random_.below(6)) {
    case 0:
      return leader.crash(1);
    case 1:
      leader.crash(1);
      return leader.boot();
    case 2:
      say(leader.address() + " closes its replica");
      return leader.halt();
    case 3:
      say(leader.address() + " is cut off");
      return cut_off(leader, everybody());
    case 4:
      say(leader.address() + " is not heard");
      return cut_off(leader, everybody(), false);
    default:
      say(leader.address() + " hears nobody");
      for (const auto& other : nodes_) cut_off(*other, {leader.number}, false);
  }
}

// After the faults: the group sleeps, wakes for an append, sleeps again and loses its leader.
void World::check_idle_failover() {
  Node& old = *any_leader();
  if (!all_exist(old.replica->members())) return;
  await_sleep(old);
  await_append(old);
  await_sleep(old);
  if (voters() < 3) return;
  const std::uint64_t term = old.replica->term();
  lose_leader(old);
  run_until([&] { return !old.runs() || !old.replica->leads(); },
            "a sleeping leader does not notice that it has lost its majority");
  run_until([&] { return leader_of_.rbegin()->first > term; },
            "a sleeping group does not replace its leader");
  ++outcome.idle_failovers;
  heal();
  Node* next = nullptr;
  run_until([&] { return (next = any_leader()) != nullptr && next->replica->asleep(); },
            "a group does not sleep after a fail-over");
  await_append(*next);
  await_sleep(*next);
  check_end();
}

}  // namespace varve::sim
