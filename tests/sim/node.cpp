#include "support/small_log.hpp"
#include "varve/memory_storage.hpp"
#include "world.hpp"

namespace varve::sim {

Node::Node(World& in, std::size_t which)
    : world(in), number(which), storage(std::make_shared<FaultyStorage>(make_memory_storage())) {
  drift = 0.95 + world.random().fraction() / 10;
}

// Whoever founds a group must know the others before it begins.
std::uint64_t Node::make_id() {
  open().value();
  halt();
  return id;
}

void Node::boot() {
  if (runs() || gone) return;
  for (restart(); runs() && world.crashes_again(*this, 4); restart()) {
    ++world.outcome.second_crashes;
    crash(world.draw_kept());
  }
}

void Node::restart() {
  if (world.crashes_again(*this, 5)) crash_while_opening();
  if (const auto opened = open(); !opened) {
    if (!tampered || opened.error() != Errc::corrupt)
      violate(address() + " cannot open its replica: " + opened.error().message());
    return world.rebuild(*this, opened.error());
  }
  world.check_opened(*this);
  Result<void> started;
  if (founder && replica->is_new()) started = replica->bootstrap(world.founders());
  if (started) started = replica->start();
  if (!started) violate(address() + " cannot start: " + started.error().message());
  world.trace(1, number);
  world.check_restarted(*this);
  world.ask_for_second_vote(*this);
}

Result<void> Node::open() {
  storage->clear_faults();
  slow = 1;
  jobs = 0;
  has_had_full_disk = false;
  disk_free_us = world.now;
  handle = std::make_shared<raft::Idle>();
  Options options = test::small_log();
  options.environment =
      std::make_shared<test::SettableEnvironment>(random(), static_cast<std::int64_t>(now_ms()));
  options.replicator = handle;
  options.delete_consumed = world.deletes_consumed();
  options.reuse_segments = !world.erases_at_once();
  if (options.delete_consumed) options.log_bytes_max = 4 * std::uint64_t{options.segment_bytes};
  auto opened = Log::open(storage, options);
  if (!opened) return opened.error();
  log.emplace(*std::move(opened));
  raft::ReplicaSettings settings;
  settings.address = address();
  // With few entries in memory and frequent restart points, followers need the checkpoints.
  const std::size_t window = world.stores_checkpoints() ? 30 : world.weather().window;
  settings.window_entries = window;
  settings.fetched_bytes = 256 * settings.window_entries;  // so that it takes a few times
  settings.restart_point_every_ms = window;
  settings.idle_ms = world.weather().window;
  settings.idle_bytes = 1000;
  settings.image_idle_ms = 700;
  settings.scrub_every_ms = world.weather().rots ? 30 : 300;
  settings.write_quorum_timeout_ms = 700;
  settings.holdings_every_ms = 100;
  settings.forwards = world.plan().forwards;
  settings.forward_elections = 4;
  settings.without = world.plan().without;
  if (world.sleeps() && !node_links) node_links = world.make_links(*this);
  sleep_justified_us = world.now;
  replica = std::make_unique<Replica>(*this, handle->log(), settings);
  if (auto ready = replica->open(); !ready) return ready;
  id = replica->id();
  replica->set_write_quorum(world.write_quorum());
  note_durable();
  return {};
}

void Node::note_durable() {
  Offset& greatest = durable_in[log->epoch()];
  greatest = std::max(greatest, log->durable_offset());
}

// A log whose last entry is of that epoch or a later one is a prefix of a log with these records.
bool Node::has_stored(Offset end, Epoch epoch) const {
  return std::any_of(durable_in.lower_bound(epoch), durable_in.end(),
                     [&](const auto& one) { return one.second >= end; });
}

void Node::halt() {
  ++life;
  replica.reset();
  log.reset();
  led = shunned = slept = false;
  applied = 0;
  unanswered = 0;
  workers.clear();
  checked_readers = 0;
}

void Node::crash(double kept) {
  if (!runs()) return;
  world.say(address() + " dies, keeping " + std::to_string(kept));
  note_last_seen();
  end_process(kept);
  // Otherwise only the replica is lost, and its node still sends pulses.
  if (node_links && !world.random().one_in(3)) node_links.reset();
  world.trace(2, number);
}

// After a kill, the log closes on a disk that is no longer the node's.
void Node::end_process(double kept) {
  const PowerCut cut{.seed = random(), .keep = kept};
  if (kept < 1) {
    (void)storage->cut_power(cut);
    promised.lose_power();
  } else {
    storage = storage->copy_after_kill(make_memory_storage()).value();
  }
  halt();
}

void Node::replace() {
  crash(0);
  world.say(address() + " has lost its disk");
  storage = std::make_shared<FaultyStorage>(make_memory_storage());
  founder = false;
  seen = 0;
  promised = {};
  id = 0;
}

std::uint64_t Node::now_ms() {
  return static_cast<std::uint64_t>(static_cast<double>(world.now) * drift) / millisecond + 1000 +
         ahead_ms;
}

std::uint64_t Node::random() { return world.random().bits(); }

std::uint64_t Node::term_floor() {
  return world.plan().seed % 2 == 1 ? world.now / millisecond : 0;
}

bool Node::send(const Member& to, std::vector<std::byte> message) {
  world.deliver(*this, to, std::move(message));
  return true;
}

void Node::run(std::function<void()> work, std::function<void()> done, bool aside) {
  const std::uint64_t usual =
      world.random().between(world.weather().disk_us / 4, world.weather().disk_us);
  const std::uint64_t begin = aside ? world.now : std::max(disk_free_us, world.now);
  // What a slow disk has begun is over soon after the faults are.
  const std::uint64_t end =
      std::min(begin + usual * slow, std::max(begin, world.healed_at()) + usual);
  if (!aside) disk_free_us = end;
  ++jobs;
  world.at(begin + (end - begin) / 2, [this, which = life, work = std::move(work)] {
    if (which != life) return;
    world.aim_into_job(*this, 300, 3);
    work();
    take_crashed_disk() ? boot() : note_durable();
  });
  world.at(end, [this, which = life, done = std::move(done)] {
    if (which != life) return;
    --jobs;
    done();
    world.check(*this);
  });
}

void Node::remind_soon() {
  if (!world.plan().forwards) return;
  world.at(world.now + millisecond, [this, which = life] {
    if (which == life) replica->on_reminder();
  });
}

void Node::keep(std::function<void()> work, std::function<void()> done) {
  if (!world.weather().hasty) return run(std::move(work), std::move(done), false);
  work();
  done();
}

}  // namespace varve::sim
