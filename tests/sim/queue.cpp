// After the faults, a queue must keep flowing: through a new reader at a restarted replica, a planned
// transfer, and more commits than a segment holds.
#include "support/small_log.hpp"
#include "world.hpp"

namespace varve::sim {
namespace {

const std::string first_reader = "worker";
const std::string second_reader = "audit";

std::uint64_t stored_bytes(const Log& log) {
  std::uint64_t bytes = 0;
  for (const SegmentInfo& segment : log.segments()) bytes += segment.bytes;
  return bytes;
}

}  // namespace

// Repeats a request while its outcome is open.
Result<Offset> World::await_reader(const std::function<void(raft::Done<Offset>)>& request) {
  for (int attempt = 0; attempt < 20; ++attempt, run_for(20 * millisecond)) {
    const auto result = std::make_shared<std::optional<Result<Offset>>>();
    request([result](Result<Offset> done) { *result = std::move(done); });
    run_until([&] { return result->has_value(); }, "a request of a reader does not end");
    if (**result || (*result)->error() == Errc::locked) return **result;
  }
  violate("a request of a reader fails although nothing is wrong");
}

Result<Offset> World::await_open(Node& node, const std::string& name) {
  return await_reader([&](const raft::Done<Offset>& done) { open_at_start(node, name, done); });
}

void World::await_commit(Node& node, const std::string& name, Offset offset) {
  run_until([&] { return node.log->high_watermark() >= offset; }, "a reader gets no records");
  if (name == first_reader) positions_.finished = std::max(positions_.finished, offset.value);
  const auto commit = [&](raft::Done<Offset> done) {
    node.replica->commit_reader(name, offset, std::move(done));
  };
  if (!await_reader(commit)) violate("the reader " + name + " has lost its name");
}

// Returns the log's end.
Offset World::add_jobs(Node& leader, std::uint64_t count) {
  for (const std::uint64_t end = acknowledged_end_ + count; acknowledged_end_ < end;)
    await_append(leader);
  return {acknowledged_end_};
}

void World::run_maintenance_until(const std::function<bool()>& reached,
                                  const std::string& otherwise) {
  for (const std::uint64_t end = now + 5000 * millisecond; !reached(); run_for(50 * millisecond)) {
    if (now > end) violate(otherwise);
    for (const auto& node : nodes_)
      if (node->runs() && !node->log->tick()) violate(node->address() + " fails at maintenance");
  }
}

// Leaves only the first reader, open at `leader`. Returns the other voters.
std::vector<Node*> World::prepare_queue(Node& leader) {
  std::vector<Node*> followers;
  write_quorum_ = 0;
  for (const auto& node : nodes_) {
    if (!node->runs()) continue;
    node->replica->set_write_quorum(0);
    for (const auto& worker : node->workers) node->replica->close_reader(worker.first);
    if (node.get() != &leader && leader.replica->votes(node->id)) followers.push_back(node.get());
  }
  for (const ReplicaPosition& one : leader.replica->positions()) {
    const auto remove = [&](raft::Done<Offset> done) {
      leader.replica->remove_reader(one.name, std::move(done));
    };
    if (one.name != first_reader && !await_reader(remove)) violate("an unused name is locked");
  }
  positions_.finished = std::max(positions_.finished, highest_trim_.value);
  if (!await_open(leader, first_reader)) violate("an unused name is locked");
  return followers;
}

void World::add_reader_after_restart(Node& leader, Node& late) {
  late.crash(1);
  const Offset before = leader.log->high_watermark();
  await_commit(leader, first_reader, add_jobs(leader, 150));
  if (deletes_consumed())
    run_maintenance_until([&] { return leader.log->start_offset() > before; },
                          "finished records are not deleted");
  const Offset start = leader.log->start_offset();
  late.boot();
  const auto offset = await_open(late, second_reader);
  if (!offset || *offset < std::max(start, late.log->start_offset()))
    violate("a new reader at " + late.address() + " starts at deleted records");
}

void World::transfer_beside_readers(Node& leader, Node& rival) {
  // A restart may reveal rot that the cache hid, and a damaged replica refuses to lead.
  const auto is_damaged = [](const auto& node) { return node->runs() && node->replica->damage(); };
  run_until([&] { return std::ranges::none_of(nodes_, is_damaged); }, "damage is not repaired");
  const std::uint64_t term = leader.replica->term();
  leader.replica->hand_over(0, [](const Result<void>&) {});
  for (const std::uint64_t end = now + 300 * millisecond; now < end; run_for(millisecond))
    for (const std::string& name : {first_reader, second_reader})
      if (await_open(rival, name)) violate("a planned transfer takes the name from " + name);
  if (leader.replica->term() == term) violate("a transfer fails although nothing is wrong");
}

void World::check_queue_flows() {
  run_for(1000 * millisecond);  // until the workers' last requests have ended
  Node* const first = any_leader();
  if (first == nullptr || !all_exist(first->replica->members()) || voters() < 3) return;
  keeps_order_ = true;
  const std::vector<Node*> followers = prepare_queue(*first);
  Node& late = *followers.front();
  add_reader_after_restart(*first, late);
  await_commit(late, second_reader, {acknowledged_end_});
  transfer_beside_readers(*first, *followers.back());

  Node* leader = nullptr;
  run_until([&] { return (leader = any_leader()) != nullptr; }, "a transfer leaves no leader");
  const Offset begin{acknowledged_end_};
  const Offset end = add_jobs(*leader, 80);
  for (Offset finished = begin + 1; finished <= end; finished = finished + 1) {
    await_commit(*first, first_reader, finished);
    await_commit(late, second_reader, finished);
  }
  const auto is_empty = [](const Node* one) {
    return stored_bytes(*one->log) < test::small_segment;
  };
  if (deletes_consumed()) {
    run_maintenance_until(
        [&] { return is_empty(first) && std::ranges::all_of(followers, is_empty); },
        "the commits of an empty queue are not deleted");
    ++outcome.drained_queues;
  }
  // A replica without any entry must start, and follow again.
  late.crash(draw_kept());
  late.boot();
  run_for(1000 * millisecond);
  run_until([&] { return (leader = any_leader()) != nullptr; }, "an empty queue has no leader");
  const Offset next = add_jobs(*leader, 1);
  if (await_open(late, second_reader).value_or(Offset{}) != end)
    violate("a reader does not resume at its position");
  await_commit(late, second_reader, next);
  run_for(200 * millisecond);
  check_end();
}

}  // namespace varve::sim
