// Faults that take durable data from a replica, and the restore of a whole group.
#include <algorithm>

#include "varve/memory_storage.hpp"
#include "world.hpp"

namespace varve::sim {
namespace {

std::shared_ptr<FaultyStorage> storage_with(const test::Files& files) {
  auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  test::write_files(*storage, files);
  return storage;
}

}  // namespace

Node::Copy Node::copy() const {
  storage->clear_faults();
  return {test::copy_files(*storage), id, runs() ? handle->log().end().index : 0, durable_in,
          promised};
}

// A copy taken now is that of an initial member which has not begun. Starting from it is
// what a node does that has lost its folder and creates the group again.
void World::plan_losses() {
  if (weather_.rots || weather_.confiding) return;
  const std::uint64_t first_us = random_.between(400, 1200) * millisecond;
  Node& node = *nodes_[random_.below(weather_.founders)];
  if (plan_.seed % 8 == 1 && !weather_.changes_members) at(first_us, [this] { back_up_all(); });
  if (weather_.founders < 3) return;
  if (plan_.seed % 8 == 2) at(first_us, [this, &node] { cut_tail(node); });
  if (plan_.seed % 8 == 4) at(first_us, [this, &node, old = node.copy()] { go_back(node, old); });
  if (plan_.seed % 8 == 5) {
    at(first_us, [this, &node] {
      if (node.runs()) go_back(node, node.copy());
    });
  }
}

// One lost replica is all that a group of three survives.
bool World::may_lose(const Node& node) {
  const Node* const leader = any_leader();
  return !one_lost_ && node.runs() && leader != nullptr && voters() >= 3 &&
         all_exist(leader->replica->members()) &&
         leader->replica->members() == leader->replica->committed_members();
}

void World::restart_tampered(Node& node, const test::Files& files) {
  one_lost_ = node.tampered = true;
  node.storage = storage_with(files);
  node.seen = 0;
  node.promised = {};
  hold_down(node);
}

// Long enough for the messages that are under way to be lost.
void World::hold_down(Node& node) {
  node.gone = true;
  at(now + random_.between(20, 200) * millisecond, [&node] {
    node.gone = false;
    node.boot();
  });
}

void World::cut_tail(Node& node) {
  if (calm_) return;
  const auto segments = node.runs() ? node.log->segments() : std::vector<SegmentInfo>();
  constexpr std::uint64_t header = 4096;
  if (!may_lose(node) || segments.empty() || segments.back().sealed ||
      segments.back().bytes <= header)
    return at(now + 20 * millisecond, [this, &node] { cut_tail(node); });
  test::Files files = node.copy().files;
  node.cut_end = node.log->end_offset();
  node.crash(1);
  std::vector<std::byte>& file = files.at(segments.back().file);
  const std::size_t size = file.size();
  file.resize(random_.between(header, segments.back().bytes - 1));
  say(node.address() + " loses what follows byte " + std::to_string(file.size()));
  if (random_.one_in(2)) file.resize(size);  // zeros instead
  restart_tampered(node, files);
}

// No design can notice an old copy unless the members that it meets have seen a later state.
bool World::all_know_more(const Node& node, std::uint64_t index) {
  const Members members = any_leader()->replica->members();
  return std::ranges::all_of(nodes_, [&](const auto& other) {
    if (other.get() == &node || std::ranges::count(members, other->id, &Member::id) == 0)
      return true;
    const raft::Holding* const known = other->replica->holding(node.id);
    if (known == nullptr || known->index <= index) return false;
    other->storage->clear_faults();
    const auto file = other->storage->open("REPLICA", OpenMode::write);
    return file && (*file)->sync();
  });
}

void World::go_back(Node& node, const Node::Copy& old) {
  if (calm_ || old.id != node.id) return;
  if (!may_lose(node) || !all_know_more(node, std::max<std::uint64_t>(old.last_index, 1)))
    return at(now + 20 * millisecond, [this, &node, old] { go_back(node, old); });
  node.crash(1);
  say(node.address() + " goes back to entry " + std::to_string(old.last_index));
  restart_tampered(node, old.files);
}

// As a cluster does, replaces a replica that has reported its loss.
void World::rebuild(Node& node, const Error& reported) {
  say(node.address() + " reports: " + reported.message());
  ++outcome.losses;
  node.halt();
  node.tampered = false;
  node.replace();
  hold_down(node);
  add_again(node);
}

void World::add_again(Node& node) {
  if (calm_) return;
  at(now + 100 * millisecond, [this, &node] { add_again(node); });
  Node* const leader = any_leader();
  if (leader == nullptr || !node.runs() || node.replica->tail().last_index() > 0) return;
  leader->replica->add({node.id, node.address(), MemberRole::voter}, [](const Result<void>&) {});
  check(*leader);
}

void World::back_up_all() {
  if (calm_) return;
  if (!std::ranges::all_of(nodes_, [](const auto& node) {
        return node->runs() && !node->replica->installing() && node->log->epoch().value > 1 &&
               node->replica->applied() > 1 && node->replica->stored() > 1;
      }))
    return at(now + 20 * millisecond, [this] { back_up_all(); });
  Backup backup{{}, agreed_.size(), acknowledged_.size(), acknowledged_end_, positions_};
  for (const auto& node : nodes_) backup.copies.push_back(node->copy());
  say("all nodes are backed up");
  at(now + random_.between(50, 700) * millisecond, [this, backup] { restore_all(backup); });
}

// No replica may report a loss afterwards, and no term may be used again.
void World::restore_all(const Backup& backup) {
  if (calm_) return;
  say("all nodes are restored");
  ++outcome.restores;
  for (const auto& node : nodes_) {
    node->crash(1);
    node->storage = storage_with(backup.copies[node->number].files);
    node->durable_in = backup.copies[node->number].durable_in;
    node->promised = backup.copies[node->number].promised;
    node->seen = 0;
    hold_down(*node);
  }
  agreed_.resize(backup.agreed);
  changes_.resize(std::min(changes_.size(), backup.agreed));
  acknowledged_.resize(backup.acknowledged);
  acknowledged_end_ = backup.acknowledged_end;
  positions_ = backup.positions;
  restored_at_ = now;
  abandoned_term_ = leader_of_.rbegin()->first;
}

}  // namespace varve::sim
