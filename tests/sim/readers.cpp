// Workers that open, commit and remove named readers at any replica, and what must hold for the
// positions. No worker seeks back.
#include "world.hpp"

namespace varve::sim {
namespace {

const std::string kept_name = "worker";  // never removed
const std::string other_name = "other";

std::uint64_t kept_position(const raft::ReaderTable& table) {
  const raft::ReaderRow* const row = table.find(kept_name);
  return row != nullptr ? row->offset : 0;
}

}  // namespace

void World::work() {
  if (now > quiet_) return;
  at(now + random_.between(1, 16) * millisecond, [this] { work(); });
  Node* const leader = any_leader();
  Node& node = leader != nullptr && random_.one_in(3) ? *leader : any_node();
  if (!node.runs() || clients_pause_) return;
  const bool may_add = node.replica->readers().find(kept_name) != nullptr;
  const std::string& name = may_add && random_.one_in(4) ? other_name : kept_name;
  Node::Worker& worker = node.workers[name];
  if (worker.is_busy) return;
  if (worker.number != 0 && random_.one_in(8)) {
    node.replica->close_reader(name);
    worker = {};
  } else if (worker.number != 0) {
    commit_reader(node, name);
  } else if (name == other_name && random_.one_in(2)) {
    worker.is_busy = true;
    node.replica->remove_reader(name, [&worker](const Result<Offset>&) { worker = {}; });
  } else {
    open_reader(node, name);
  }
  check(node);
}

void World::open_reader(Node& node, const std::string& name) {
  Node::Worker& worker = node.workers[name];
  worker.is_busy = true;
  const auto opened = [this, &node, &worker, name,
                       before = positions_.opens](const Result<Offset>& offset) {
    worker = {};
    if (!offset) return;
    say(node.address() + " opens " + name + " at offset " + std::to_string(offset->value));
    worker = {false, ++positions_.opens, before, offset->value};
    if (*offset > node.log->high_watermark()) report("a reader resumes beyond the high watermark");
    if (name == kept_name && offset->value > positions_.finished)
      report("a reader resumes after records that no worker has finished");
  };
  if (name == kept_name) return node.replica->open_reader(name, Offset{0}, opened);
  open_at_start(node, name, opened);
}

void World::open_at_start(Node& node, const std::string& name, raft::Done<Offset> done) {
  node.replica->open_reader_at_start(name, [done = std::move(done)](Result<OpenedReader> opened) {
    done(opened ? Result<Offset>(opened->offset) : opened.error());
  });
}

void World::commit_reader(Node& node, const std::string& name) {
  Node::Worker& worker = node.workers[name];
  const std::uint64_t end = std::min(node.log->high_watermark().value, agreed_.size());
  const bool moves = end > worker.offset;
  if (moves) worker.offset = random_.between(worker.offset + 1, end);
  const bool counts = moves && name == kept_name;
  if (counts) positions_.finished = std::max(positions_.finished, worker.offset);
  worker.is_busy = true;
  const auto committed = [this, &node, &worker, name, counts,
                          is_stale = worker.number <=
                                     positions_.stale_until](const Result<Offset>& stored) {
    worker.is_busy = false;
    if (!stored && stored.error() == Errc::locked) {
      ++outcome.fenced;
      node.replica->close_reader(name);
      worker = {};
    }
    if (!stored || !counts) return;
    ++outcome.positions;
    if (is_stale) report("a user commits although a later one has taken over its name");
    positions_.stale_until = std::max(positions_.stale_until, worker.replaces);
    positions_.acknowledged = std::max(positions_.acknowledged, worker.offset);
  };
  node.replica->commit_reader(name, Offset{worker.offset}, committed);
}

void World::check_readers(Node& node) {
  const Replica& replica = *node.replica;
  const raft::ReaderTable& table = replica.readers();
  auto& version_at = positions_.version_at;
  if (replica.leads() && replica.tail().term_of(replica.applied()) == replica.term())
    version_at.emplace(replica.applied(), table.version);
  if (const auto after = version_at.upper_bound(replica.applied());
      after != version_at.begin() && table.version < std::prev(after)->second)
    violate(node.address() + " has passed entries without learning their positions");
  if (std::exchange(node.checked_readers, table.version) == table.version) return;
  const auto [known, is_new] = positions_.tables.emplace(table.version, table);
  if (!is_new && raft::encode(known->second) != raft::encode(table))
    violate("the positions differ on " + node.address());
  const auto next = std::next(known);
  if ((known != positions_.tables.begin() &&
       kept_position(std::prev(known)->second) > kept_position(table)) ||
      (next != positions_.tables.end() && kept_position(next->second) < kept_position(table)))
    violate("a position has moved back on " + node.address());
  if (kept_position(table) > positions_.finished)
    violate("a position has passed records that no worker has finished");
}

void World::check_readers_at_end(const Node& leader, const Node& node) {
  const std::vector<NamedPin> listed = node.log->readers().value();
  if (listed != leader.log->readers().value())
    violate(node.address() + " lists other positions than the leader");
  const auto kept = std::find_if(listed.begin(), listed.end(),
                                 [](const NamedPin& one) { return one.name == kept_name; });
  if ((kept != listed.end() ? kept->offset.value : 0) < positions_.acknowledged)
    violate(node.address() + " has lost a position that was acknowledged");
}

}  // namespace varve::sim
