// After the faults: followers learn of a commit without a heartbeat, a transfer under load leaves
// no append with an unknown outcome, and barriers outlast a change of leader.
#include "world.hpp"

namespace varve::sim {

void World::run_for(std::uint64_t duration_us) {
  for (const std::uint64_t end = now + duration_us; events_.top().when < end;) step();
}

// The leader gets no tick meanwhile, and so sends no heartbeat.
void World::check_commit_is_announced(Node& leader) {
  leader.skips_ticks = true;
  await_append(leader);
  run_for(2 * (weather_.disk_us + weather_.latency_us + 2 * millisecond));
  leader.skips_ticks = false;
  for (const Member& member : leader.replica->members())
    for (const auto& node : nodes_)
      if (node->runs() && node->id == member.id && member.role != MemberRole::spare &&
          node->log->high_watermark().value < acknowledged_end_)
        violate(node->address() + " learns of a commit only from a heartbeat");
}

// Stands in for GroupSubmissions::read_barrier, whose caller sleeps on a real clock between attempts.
void World::await_barrier(Node& node, std::uint64_t least) {
  ++open_barriers_;
  node.replica->read_barrier([this, &node, least](const Result<Offset>& end) {
    // Forwarded requests time out much earlier here, before a learner gives up its leader.
    if (!end && node.replica &&
        (node.replica->expects_leader(end.error()) || end.error() == Errc::timed_out))
      return at(now + 10 * millisecond, [this, &node, least] {
        --open_barriers_;
        await_barrier(node, least);
      });
    --open_barriers_;
    if (!end)
      report("a barrier at " + node.address() + " does not wait: " + end.error().message());
    else if (end->value < least || node.log->high_watermark() < *end)
      report("a read at " + node.address() + " would miss what was acknowledged before");
  });
}

// The leader dies, or all voters do and return later.
void World::check_barriers_await_leader() {
  Node* const leader = any_leader();
  if (leader == nullptr || !all_exist(leader->replica->members())) return;
  const bool loses_all = random_.one_in(2);
  for (const Member& member : leader->replica->members())
    for (const auto& node : nodes_) {
      if (!node->runs() || node->id != member.id || member.role == MemberRole::spare) continue;
      if (node.get() == leader || (loses_all && member.role == MemberRole::voter)) {
        node->crash(1);
      } else {
        ++outcome.barriers;
        at(now, [this, &node] { await_barrier(*node, acknowledged_end_); });
      }
    }
  run_for(700 * millisecond);
  heal();
  run_until([&] { return open_barriers_ == 0; }, "a barrier does not end after an election");
}

void World::check_planned_transfer() {
  Node& leader = *any_leader();
  if (!all_exist(leader.replica->members()) || voters() < 2) return;
  keeps_order_ = true;  // as a connection does; a forwarded request that is overtaken is lost
  run_for(weather_.latency_us);
  await_append(leader);  // followers that slept are probed first
  run_for(50 * millisecond);
  check_commit_is_announced(leader);
  const std::uint64_t unknown = unknown_;
  const std::uint64_t every_us = std::max(weather_.latency_us, weather_.disk_us) / 8;
  for (std::uint64_t call = 0; call < 100; ++call)
    at(now + call * every_us, [this, &leader] {
      call_any_replica();
      await_barrier(leader, acknowledged_end_);
    });
  run_for(random_.between(30, 50) * every_us);
  const auto transferred = std::make_shared<std::optional<Result<void>>>();
  leader.replica->hand_over(0,
                            [transferred](Result<void> done) { *transferred = std::move(done); });
  run_for(500 * millisecond);
  if (!*transferred || !**transferred) violate("a transfer fails although nothing is wrong");
  if (unknown_ != unknown)
    violate("a planned transfer left " + std::to_string(unknown_ - unknown) +
            " appends with an unknown outcome");
  run_until([&] { return open_barriers_ == 0; }, "a barrier does not end after a transfer");
  ++outcome.transfers;
  check_end();
}

}  // namespace varve::sim
