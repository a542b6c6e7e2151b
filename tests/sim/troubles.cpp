// What goes wrong in a simulated group.
#include "world.hpp"

namespace varve::sim {
namespace {

// Until a leader has committed a third voter, none of the others is a minority.
bool needs_every_voter(const std::unique_ptr<Node>& node) {
  return node->runs() && node->replica->leads() &&
         std::ranges::count(node->replica->committed_members(), MemberRole::voter, &Member::role) <
             3;
}

}  // namespace

void World::fault() {
  if (calm_) return;
  at(now + random_.between(1, 2 * weather_.fault_every_ms) * millisecond, [this] { fault(); });
  ++outcome.faults;
  if (weather_.stormy && random_.one_in(2)) return storm();
  Node* const leader = any_leader();  // whose troubles matter most
  Node& node = leader != nullptr && random_.one_in(3) ? *leader : any_node();
  const auto restart = [this](Node& one, std::uint64_t most_ms) {
    at(now + random_.between(1, most_ms) * millisecond, [&one] { one.boot(); });
  };
  switch (random_.below(11)) {
    case 0:  // the process is killed, the system lives
      node.crash(1);
      return restart(node, 300);
    case 1:  // the power goes
      node.crash(random_.fraction());
      return restart(node, 300);
    case 2:  // all at once
      for (const auto& one : nodes_) {
        one->crash(random_.fraction());
        restart(*one, 100);
      }
      return;
    case 3: {  // cut off, both ways or one way
      const bool both = random_.one_in(2);
      say(node.address() + (both ? " is cut off" : " is not heard"));
      cut_off(node, everybody(), both);
      at(now + random_.between(10, 600) * millisecond, [this, &node] { reconnect(node); });
      return;
    }
    case 4: {  // a link fails
      const std::pair link(node.number, any_node().number);
      cut_.insert(link);
      at(now + random_.between(10, 600) * millisecond, [this, link] { cut_.erase(link); });
      return;
    }
    case 5:  // its disk is slow for a while
      node.slow = random_.between(5, 60);
      at(now + random_.between(10, 400) * millisecond, [&node] { node.slow = 1; });
      return;
    case 6:  // a sync fails
      if (node.runs()) node.storage->inject({.ops = {StorageOp::sync}, .after = random_.below(3)});
      return;
    case 7:  // the power goes in the middle of whatever it stores next
      if (!node.runs()) return;
      node.storage->inject({.ops = {StorageOp::write, StorageOp::sync, StorageOp::rename},
                            .after = random_.below(4),
                            .times = 1'000'000});
      return;
    case 8:  // a disk is lost: once, for nobody can lose more than a minority
      if (!weather_.changes_members || voters() < 3 ||
          std::ranges::any_of(nodes_, needs_every_voter) || std::exchange(one_lost_, true))
        return;
      node.replace();
      return restart(node, 300);
    case 9:  // its clock jumps, as when a node hastens an election
      node.ahead_ms += random_.between(1, 3) * 100;
      return;
    default:  // its disk is full for a while
      node.has_had_full_disk = true;
      node.storage->inject({.ops = {StorageOp::allocate},
                            .times = 1'000'000,
                            .error = std::make_error_code(std::errc::no_space_on_device)});
      at(now + random_.between(10, 300) * millisecond, [&node] { node.storage->clear_faults(); });
  }
}

// Some sectors of one replica's disk change, long after they were written. Always of the same, for
// others must have what was there.
void World::rot() {
  if (calm_) return;
  at(now + random_.between(50, 500) * millisecond, [this] { rot(); });
  Node& node = *nodes_[0];
  if (!node.runs()) return;
  if (!node.log->tick()) return;  // so that it is recorded which segments are sealed
  if (stores_checkpoints() && random_.one_in(2)) return damage_checkpoint(node);
  const std::vector<SegmentInfo> segments = node.log->segments();
  if (segments.empty()) return;
  const SegmentInfo& segment = segments[random_.below(segments.size())];
  constexpr std::uint64_t header = 4096;
  constexpr std::uint64_t sector = 512;
  if (!segment.sealed || segment.bytes <= header) return;
  const std::uint64_t begin = random_.between(header, segment.bytes - 1) / sector * sector;
  const std::uint64_t end = std::min(begin + random_.between(1, 3) * sector, segment.bytes);
  for (std::uint64_t at = begin; at < end; ++at)
    (void)node.storage->flip_bit(segment.file, 8 * at + at % 8);
  ++outcome.rotten;
  say(node.address() + ": " + segment.file + " rots from " + std::to_string(begin) + " to " +
      std::to_string(end));
}

// A replica removes its oldest records. Who lacks some of them, and asks it, must begin where it
// does.
void World::forget() {
  if (calm_) return;
  at(now + random_.between(20, 300) * millisecond, [this] { forget(); });
  Node& node = any_node();
  if (!node.runs() || !node.log->tick()) return;
  // Not what nobody could read yet, as the only one that knows of it has it damaged.
  const std::uint64_t end = std::min(node.log->high_watermark().value, agreed_.size());
  const Offset start{end - random_.below(end + 1) / 2};
  for (const SegmentInfo& segment : node.log->segments())
    if (segment.offsets.end <= start) trimmed_to_.insert(segment.offsets.end);
  highest_trim_ = std::max(highest_trim_, start);
  if (!node.log->truncate_prefix(start)) return;
  say(node.address() + " begins at offset " + std::to_string(node.log->start_offset().value));
}

void World::storm() {
  Node* const leader = any_leader();
  if (leader == nullptr) return;
  for (const auto& node : nodes_) {
    const std::uint64_t takes_us = random_.between(5, 300) * millisecond;
    if (node.get() != leader && random_.one_in(2)) node->slow = 1 + takes_us / weather_.disk_us;
    at(now + random_.between(50, 500) * millisecond, [&node] { node->slow = 1; });
  }
  say(leader->address() + " is cut off, and disks are slow");
  const bool some = random_.one_in(2);  // still hear it
  std::vector<std::size_t> others = everybody();
  std::erase_if(others, [&](std::size_t) { return some && random_.one_in(3); });
  cut_off(*leader, others);
  at(now + random_.between(100, 500) * millisecond, [this, leader] { reconnect(*leader); });
}

// What it begins to store now takes longer than a reign or two.
void World::stall(Node& node) {
  if (calm_) return;
  node.slow = 1 + random_.between(300, 2000) * millisecond / weather_.disk_us;
  at(now + random_.between(1, 50) * millisecond, [&node] { node.slow = 1; });
  at(now + random_.between(200, 1000) * millisecond, [this, &node] { stall(node); });
}

std::vector<std::size_t> World::everybody() const {
  std::vector<std::size_t> numbers;
  for (const auto& node : nodes_) numbers.push_back(node->number);
  return numbers;
}

// One way: the node hears them, and they do not hear it.
void World::cut_off(const Node& node, const std::vector<std::size_t>& others, bool both_ways) {
  for (const std::size_t other : others) {
    cut_.insert({node.number, other});
    if (both_ways) cut_.insert({other, node.number});
  }
}

void World::reconnect(const Node& node) {
  std::erase_if(cut_, [&](const auto& link) {
    return link.first == node.number || link.second == node.number;
  });
}

// Only some hear what a new leader says before it is gone: what it leaves after differs from node
// to node. Another one has nothing to say, and only what earlier ones left.
void World::disturb(Node& leader) {
  leader.shunned = random_.one_in(3);
  const bool hears = random_.one_in(2);  // but is not heard
  const std::uint64_t all = random_.below(3);
  std::vector<std::size_t> deaf;
  for (const auto& other : nodes_)
    if (other.get() != &leader && (all == 0 || random_.one_in(2))) deaf.push_back(other->number);
  // What they hear they store so late that others may lead by then.
  for (const auto& other : nodes_)
    if (other.get() != &leader && random_.one_in(3))
      other->slow = 1 + random_.between(50, 600) * millisecond / weather_.disk_us;
  at(now + random_.below(3 * weather_.latency_us), [this, &leader, deaf, hears] {
    for (const auto& other : nodes_) other->slow = 1;
    if (calm_) return;
    say(leader.address() + " is not heard by " + std::to_string(deaf.size()));
    cut_off(leader, deaf, !hears);
    for (int i = 0; i < 3; ++i) propose(leader);
    if (weather_.changes_members && random_.one_in(3)) change_one(leader);
    Node& other = any_node();
    if (&other == &leader || !random_.one_in(3)) return;
    at(now + random_.between(1, 20) * millisecond, [this, &other] {
      other.crash(1);
      at(now + random_.between(1, 20) * millisecond, [&other] { other.boot(); });
    });
  });
  end_reign(leader);
}

void World::end_reign(Node& leader) {
  at(now + random_.between(1, 60) * millisecond, [this, &leader] {
    const std::uint64_t back = now + random_.between(20, 400) * millisecond;
    if (calm_) return;
    ++outcome.faults;
    if (leader.runs() && random_.one_in(2)) {
      leader.crash(random_.fraction());
      reconnect(leader);
      return at(back, [&leader] { leader.boot(); });
    }
    say(leader.address() + " is cut off");
    cut_off(leader, everybody());
    at(back, [this, &leader] {
      reconnect(leader);
      leader.shunned = false;
    });
  });
}

void World::change_members() {
  at(now + random_.between(50, 800) * millisecond, [this] { change_members(); });
  Node* const leader = any_leader();
  if (leader != nullptr && !calm_) change_one(*leader);
}

void World::change_one(Node& leader) {
  Node& node = any_node();
  // A new member would not know what the tampered one had.
  if (!leader.runs() || !node.runs() || std::ranges::any_of(nodes_, &Node::tampered)) return;
  const auto counted = [this](const Result<void>& done) {
    if (done) ++outcome.changes;
  };
  switch (random_.below(5)) {
    case 0:
      if (voters() > 3) leader.replica->remove(node.replica->id(), counted);
      break;
    case 1:
      leader.replica->hand_over(0, counted);
      break;
    case 2:
      if (voters() > 3)
        leader.replica->add({node.replica->id(), node.address(), MemberRole::standby}, counted);
      break;
    default:
      leader.replica->add({node.replica->id(), node.address(), MemberRole::voter}, counted);
      if (random_.one_in(2)) interrupt(leader, node, 500);
  }
  check(leader);
}

// The leader is gone for good before a new voter has heard that it votes. If all others are there,
// a majority is: the group must go on.
void World::interrupt(Node& leader, Node& promoted, int patience) {
  if (calm_ || patience == 0 || &leader == &promoted || !leader.runs() || !promoted.runs() ||
      !leader.replica->leads())
    return;
  const auto votes = [&](const Node& by) {
    const Members members = by.replica->members();
    return std::any_of(members.begin(), members.end(), [&](const Member& one) {
      return one.id == promoted.replica->id() && one.role == MemberRole::voter;
    });
  };
  if (!votes(leader) || votes(promoted))
    return at(now + random_.between(50, 1000),
              [this, &leader, &promoted, patience] { interrupt(leader, promoted, patience - 1); });
  if (voters() != 4 || !all_exist(leader.replica->members()) || std::exchange(one_lost_, true))
    return;
  say(leader.address() + " is about to be gone for good");
  cut_off(leader, {promoted.number});
  leader.gone = true;
  at(now + 2 * weather_.latency_us, [&leader] { leader.crash(0); });
}

bool World::all_exist(const Members& members) const {
  return std::all_of(members.begin(), members.end(), [&](const Member& member) {
    return std::any_of(nodes_.begin(), nodes_.end(), [&](const auto& node) {
      return node->runs() && node->replica->id() == member.id;
    });
  });
}

void World::heal() {
  say("the faults are over");
  calm_ = true;
  cut_.clear();
  for (const auto& node : nodes_) {
    node->storage->clear_faults();
    node->slow = 1;
    node->shunned = false;
    node->boot();
  }
}

}  // namespace varve::sim
