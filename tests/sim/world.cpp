#include "world.hpp"

#include "varve/detail/base/checksum.hpp"

namespace varve::sim {

// ---- the network -------------------------------------------------------------------------------

void World::deliver(Node& from, const Member& to, std::vector<std::byte> message) {
  const auto node = std::find_if(nodes_.begin(), nodes_.end(),
                                 [&](const auto& one) { return one->address() == to.address; });
  if (node == nodes_.end()) return;
  const auto said = raft::decode_message(message);
  if (!said) violate(from.address() + " says what makes no sense");
  check_said(from, **node, *said);
  note_promises(from, to, *said);
  if (said->holds<raft::ImagePart>()) image_part_at_ = now;
  if (const auto* part = said->get_if<raft::ImagePart>(); part != nullptr && part->last) {
    ++outcome.images;
    if (from.handle->log().checkpoint_offset()) ++outcome.checkpoints_sent;
  }
  if (weather_.confiding && !calm_ && node->get() != nodes_.front().get()) {
    const auto* const entries = said->get_if<raft::AppendEntries>();
    if (entries != nullptr && entries->prev_index > 0 && !entries->entries.empty()) return;
  }
  // A replica that learns of its own false acknowledgment stops, before any record is lost.
  if (plan_.forgive_lies && said->holds<raft::Holdings>() && !(**node).tampered) return;
  auto& reminder = reminders_[{from.number, (**node).number}];
  if (said->holds<raft::Holdings>() && (**node).tampered)
    reminder = std::make_shared<std::vector<std::byte>>(message);
  if (said->holds<raft::AppendEntries>()) ++heartbeats_;
  const auto arrive = [this, target = node->get(), id = from.replica->id(), to_id = to.id,
                       address = from.address(), group = from.replica->group(), message, reminder] {
    // Who has another identity by now is not the one that was meant.
    if (!target->runs() || target->replica->id() != to_id) return;
    if (reminder) target->replica->receive(id, address, group, std::exchange(*reminder, {}));
    trace(3, detail::checksum(message));
    target->replica->receive(id, address, group, message);
    check(*target);
  };
  transmit(from, **node, arrive);
  if (said->holds<raft::Sleep>() || said->holds<raft::Asleep>()) repeat_late(arrive);
  if (raft::has_kind<raft::OpenForwarding, raft::ForwardingOpened, raft::Forward, raft::Forwarded>(
          message))
    repeat_late(arrive);
  // A connection does not outlast the restore of both its ends.
  if (raft::has_kind<raft::ChangeReader, raft::AskReader, raft::ReaderReport>(message))
    repeat_late([this, arrive, sent_at = now] {
      if (sent_at > restored_at_) arrive();
    });
}

void World::transmit(const Node& from, const Node& to, const std::function<void()>& arrive) {
  const std::pair link(from.number, to.number);
  if (cut_.contains(link)) return;
  if (!calm_ && random_.fraction() < weather_.lossy) return;
  const int copies = !calm_ && random_.fraction() < weather_.duplicating ? 2 : 1;
  for (int i = 0; i < copies; ++i) {
    const std::uint64_t takes = weather_.reorders && !keeps_order_
                                    ? random_.between(50, weather_.latency_us)
                                    : weather_.latency_us / 2;
    at(now + takes, [this, link, arrive] {
      if (!cut_.contains(link)) arrive();
    });
  }
}

// ---- what happens ------------------------------------------------------------------------------

void World::tick(Node& node) {
  const auto every = static_cast<std::uint64_t>(10 * millisecond / node.drift);
  at(now + every, [this, &node] { tick(node); });
  if (node.node_links) node.node_links->tick();
  if (!node.runs() || node.skips_ticks) return;
  check_sleep(node);
  if (node.replica->asleep() && !random_.one_in(3)) return;  // as on a node with many logs
  node.replica->tick();
  check(node);
}

Node* World::any_leader() {
  std::vector<Node*> leaders;
  for (const auto& node : nodes_)
    if (node->runs() && node->replica->leads()) leaders.push_back(node.get());
  return leaders.empty() ? nullptr : leaders[random_.below(leaders.size())];
}

std::ptrdiff_t World::voters() {
  Node* const leader = any_leader();
  if (leader == nullptr) return 0;
  const Members members = leader->replica->members();
  return std::count_if(members.begin(), members.end(),
                       [](const Member& member) { return member.role == MemberRole::voter; });
}

// Returns the time from which appends must succeed. A replica stores no entries while it copies an
// image, and the write quorum may need it.
std::uint64_t World::await_recovery() {
  const std::uint64_t due = healed_at() + 2000 * millisecond;
  while (events_.top().when < due) step();
  run_until([this] { return now > image_part_at_ + 100 * millisecond; }, "images never end");
  return std::max(now, due);
}

Outcome World::run() {
  const std::size_t initial = weather_.founders + weather_.standbys;
  const std::size_t spares = weather_.changes_members ? 2 : 0;
  for (std::size_t i = 0; i < initial + spares; ++i) {
    nodes_.push_back(std::make_unique<Node>(*this, i));
    nodes_.back()->founder = i < initial;
  }
  try {
    // Ids are made when a replica is opened first; founders must know each other's before they
    // begin.
    for (const auto& node : nodes_)
      if (node->founder)
        founders_.push_back(
            {node->make_id(), node->address(),
             node->number < weather_.founders ? MemberRole::voter : MemberRole::standby});
    plan_losses();
    for (const auto& node : nodes_) {
      node->boot();
      at(random_.below(10 * millisecond), [this, &node] { tick(*node); });
    }
    at(300 * millisecond, [this] { append(); });
    at(400 * millisecond, [this] { fault(); });
    if (weather_.changes_members) at(500 * millisecond, [this] { change_members(); });
    if (weather_.confiding) at(400 * millisecond, [this] { stall(*nodes_.front()); });
    if (weather_.rots) at(600 * millisecond, [this] { rot(); });
    if (sleeps()) at(350 * millisecond, [this] { pause_clients(); });
    if (compacts()) at(500 * millisecond, [this] { compact(); });
    if (stores_checkpoints()) at(500 * millisecond, [this] { store_checkpoint(); });
    if (weather_.forgets) at(500 * millisecond, [this] { forget(); });
    if (plan_.readers) at(250 * millisecond, [this] { work(); });
    // The faults end, then the appends, then all is as it should be.
    const std::uint64_t healed = healed_at();
    at(healed, [this] { heal(); });
    const std::uint64_t recovered = await_recovery();
    quiet_ = recovered + 500 * millisecond;
    const std::uint64_t before = acknowledged_end_;
    while (events_.top().when < recovered + 1000 * millisecond) step();
    if (acknowledged_end_ == before) violate("nothing is acknowledged any more");
    check_end();
    if (plan_.forwards) check_planned_transfer();
    if (sleeps()) check_idle_failover();
    if (plan_.forwards) check_barriers_await_leader();
    if (plan_.forwards && plan_.readers) check_queue_flows();
    check_refused();
    if (plan_.forwards) check_appended_once();
  } catch (const Violation& violation) {
    outcome.violation = violation.what;
    say("VIOLATION: " + violation.what);
    for (const auto& node : nodes_) describe(*node);
  }
  nodes_.clear();
  return outcome;
}

// For people.
void World::describe(const Node& node) {
  if (!node.runs()) return say(node.address() + " is down");
  const Replication status = node.replica->status();
  std::string text =
      node.address() + " " + std::string(to_text(status.role)) + " term " +
      std::to_string(status.epoch.value) + ", " + std::to_string(node.replica->applied()) + " of " +
      std::to_string(node.replica->tail().last_index()) + " entries agreed on; members:";
  for (const Replication::Member& member : status.members) {
    text += " " + member.address + (member.votes ? "" : " (no vote)");
    if (member.lag) text += " -" + std::to_string(*member.lag);
  }
  say(text);
}

void World::step() {
  Event next = std::move(const_cast<Event&>(events_.top()));
  events_.pop();
  now = next.when;
  ++outcome.events;
  next.what();
  if (!lie_.empty()) violate(lie_);
}

Outcome run(const Plan& plan) { return World(plan).run(); }

}  // namespace varve::sim
