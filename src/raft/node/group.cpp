#include "raft/node/group.hpp"

#include <algorithm>
#include <chrono>
#include <system_error>
#include <utility>

#include "common/clock_epoch.hpp"
#include "net/insist.hpp"
#include "raft/consensus/prefetch.hpp"
#include "varve/detail/base/clock.hpp"

namespace varve::inline v0::raft {
namespace {

constexpr std::uint64_t connect_every_ms = 100;
constexpr std::uint64_t connect_asleep_every_ms =
    20'000;  // Mesh closes what is unused for a minute

}  // namespace

Group::Group(std::shared_ptr<Shared> shared, std::string log, Origin origin,
             std::optional<Founding> founding)
    : core_{std::move(shared), std::move(log), *this,
            [this](bool thorough) { tell_changes(thorough); }},
      origin_(core_, std::move(origin), std::move(founding)),
      election_timer_(in_ms(core_.shared->options.election),
                      in_ms(core_.shared->options.heartbeat)) {}

// ---- hosts' threads ----------------------------------------------------------------------------

Result<void> Group::start(ReplicaLog& log) {
  if (::getpid() != core_.shared->process)
    return Error(Errc::closed,
                 "the Node belongs to the parent process; start another after fork()");
  if (core_.replica_log != nullptr)
    return Error(Errc::invalid_argument,
                 "this replicator is already in use; call Node::replicator once for each log");
  if (auto valid = origin_.check(); !valid) return valid;
  ReplicaSettings settings;
  settings.address = core_.address();
  settings.election_ms = static_cast<unsigned>(core_.shared->options.election.count());
  settings.heartbeat_ms = static_cast<unsigned>(core_.shared->options.heartbeat.count());
  settings.log = core_.log;
  settings.has_other_voters = has_other_voters_;
  // Here, for the node's other logs must not wait until this one is read.
  auto replica = origin_.open_replica(log, std::move(settings));
  if (!replica) return replica.error();
  opened_term_ = (*replica)->term();
  last_append_ = log.end().time;
  writes_.emplace(core_.shared->writers);
  reads_.emplace(core_.shared->readers);
  core_.replica_log = &log;
  Result<void> started = Error(std::make_error_code(std::errc::not_enough_memory));
  core_.shared->call([&] { started = attach(*replica); });
  if (!started) stop();
  return started;
}

// On the node's thread.
Result<void> Group::attach(std::unique_ptr<Replica>& replica) {
  if (!core_.shared->groups.emplace(core_.log, this).second)
    return Error(Errc::invalid_argument,
                 "the log '" + core_.log + "' is already open on this node");
  core_.shared->ticks.add(this, tick_place_);
  core_.replica = std::move(replica);
  if (auto attached = origin_.attach(); !attached) return attached;
  if (origin_.leads_first()) election_timer_.lead_first(1, steady_ms());
  submissions_.set_open(true);
  // After that, so that no call of set_write_quorum() or watch() is missed.
  if (origin_.begun()) core_.replica->set_write_quorum(core_.write_quorum);
  adopt_listeners();
  tell_changes(true);
  return {};
}

void Group::stop() noexcept {
  if (core_.replica_log == nullptr) return;
  core_.shared->call([this] {
    submissions_.set_open(false);
    if (core_.replica) core_.replica->wake();
    core_.shared->ticks.remove(this, tick_place_);
    const auto known = core_.shared->groups.find(core_.log);
    if (known != core_.shared->groups.end() && known->second == this)
      core_.shared->groups.erase(known);
  });
  writes_->close();
  reads_->close();
  // After whatever these two have posted.
  core_.shared->call([this] {
    core_.replica.reset();
    core_.shared->budgets.count_unstored(unstored_bytes_, 0);
    submissions_.fail_queued();
    // Jobs that never ran may own callbacks.
    writes_.reset();
    reads_.reset();
    stores_.clear();
  });
  core_.replica_log = nullptr;
  election_timer_.cancel();
  scrub_turn_.reset();
  throttle_.reset();
  offer_.reset();
  watchers_ = {};
  summary_ = {};
  origin_.reset();
  members_.reset();
  events_ = {};
}

Result<void> Group::set_write_quorum(std::uint32_t members) {
  core_.write_quorum = members;
  submissions_.post_if_open([this] {
    if (origin_.begun()) core_.replica->set_write_quorum(core_.write_quorum);  // else begin() does
  });
  return {};
}

Replication Group::status() const {
  Replication now;
  core_.shared->call([&] {
    if (core_.replica) now = members_.status();
  });
  return now;
}

// ---- the node's thread -------------------------------------------------------------------------

bool Group::send(const Member& to, std::vector<std::byte> message) {
  return throttle_.holds_outgoing(to, message) || core_.send_to_replica(to, std::move(message));
}

// Group::stop() waits for the job and then for the inbox, so the replica is still there.
std::function<void()> Group::job_of(std::function<void()> work, std::function<void()> done) {
  return [this, work = std::move(work), done = std::move(done)] {
    const bool worked = detail::guarded(work);
    Inbox& inbox = *core_.shared->inbox;
    net::insist([&] { inbox.add([this, worked, done] { finish_job(worked, done); }); });
    inbox.wake();
  };
}

void Group::finish_job(bool worked, const std::function<void()>& done) {
  if (core_.replica) worked ? core_.drive(done) : core_.replica->lack_memory();
  tell_changes();
}

// The callbacks capture so little that they allocate nothing.
void Group::store(const std::shared_ptr<StoreJob>& job) {
  // A term's first entry completes its election, and must not queue in front of other logs' records.
  if (std::exchange(stored_term_, core_.replica->term()) != core_.replica->term()) {
    const auto both = [job] {
      job->append();
      job->sync();
    };
    return writes_->run(job_of(both, [job] { job->finish(); }), /*urgent=*/true);
  }
  core_.shared->budgets.count_writer(written_interval_);
  core_.shared->dispatch_writes_soon();
  stores_.reserve(stores_.size() + 1);
  const auto append = [this, steps = job.get()] {
    appended_ = detail::guarded([&] { steps->append(); });
  };
  const auto sync = [this, steps = job.get()] {
    const bool worked = appended_ && detail::guarded([&] { steps->sync(); });
    net::insist([&] { core_.shared->inbox->add([this, worked] { finish_store(worked); }); });
  };
  writes_->store(append, sync);
  stores_.push_back(job);
}

void Group::finish_store(bool worked) {
  prefetch(this);
  if (core_.replica) core_.replica->prefetch_state();
  const std::shared_ptr<StoreJob> job = std::move(stores_.front());
  stores_.erase(stores_.begin());
  finish_job(worked, [&job] { job->finish(); });
}

void Group::run(std::function<void()> work, std::function<void()> done, bool aside) {
  if (!aside) core_.shared->budgets.note_catch_up_progress(&core_, steady_ms());
  (aside ? reads_ : writes_)->run(job_of(std::move(work), std::move(done)));
}

// Elections wait for these.
void Group::keep(std::function<void()> work, std::function<void()> done) {
  const auto timed = [this, began_ms = steady_ms(), done = std::move(done)] {
    core_.shared->vote_delay.note(began_ms, steady_ms());
    done();
  };
  writes_->run(job_of(std::move(work), timed), /*urgent=*/true);
}

std::uint64_t Group::term_floor() {
  using namespace std::chrono;
  if (!core_.shared->clock_epochs) return 0;
  detail::ClockReading now = detail::read_system_clock();
  if (const std::int64_t agreed_ms = core_.shared->boot_ms; agreed_ms != 0) now.boot_ms = agreed_ms;
  const Timestamp date{milliseconds(now.wall_ms())};
  const auto floor = common::clock_epoch(date);
  // An imported log's terms can be far ahead of that. They rise by the time that it stood still.
  if (floor && *floor < opened_term_ && floors_first_term() && last_append_ > Timestamp()) {
    const auto still = std::max(date, last_append_) - last_append_;
    return opened_term_ + static_cast<std::uint64_t>(still / seconds(1));
  }
  return floor.value_or(0);
}

// The repair of known damage advances with each step, and must not wait for the other logs.
bool Group::may_scrub() {
  return core_.replica->damage() || core_.shared->budgets.may_scrub(scrub_turn_, steady_ms());
}

std::uint64_t Group::window_bytes(std::uint64_t configured) {
  return std::min(configured, core_.shared->budgets.window_share());
}

bool Group::begin_catch_up() {
  catch_up_refused_ = !core_.shared->budgets.begin_catch_up(&core_, steady_ms(), is_throttled());
  if (!catch_up_refused_) offer_.reset();
  return !catch_up_refused_;
}

void Group::end_catch_up() noexcept { core_.shared->end_catch_up(&core_); }

// The leader repeats a refused offer only after three election timeouts, so a node with many short
// catch-ups would mostly wait. To the replica, a kept offer is just a late message.
void Group::receive(const std::string& address, const Envelope& envelope, Bytes payload) {
  if (throttle_.holds_incoming(address, envelope, payload)) return;
  core_.drive([&] { core_.replica->receive(envelope.from, address, envelope.group, payload); });
  if (!std::exchange(catch_up_refused_, false)) return;
  if (!offer_) core_.shared->awaiting_catch_up.push_back(core_.log);
  offer_ = Offer{address, envelope, {payload.begin(), payload.end()}};
}

void Group::resume_catch_up() {
  if (const auto offer = std::exchange(offer_, std::nullopt))
    handle(offer->address, offer->envelope, offer->payload);
}

bool Group::tick() {
  if (!core_.replica || origin_.founding()) return false;
  const std::uint64_t now = steady_ms();
  if (!throttle_.empty()) throttle_.tick();
  if (origin_.begun() && election_timer_.before_tick(core_.replica->term(), now))
    core_.drive([this] { core_.replica->tick(); });
  if (origin_.begun())
    connect_members(now, std::max(connect_every_ms, in_ms(core_.shared->options.election) / 2));
  origin_.tick(now);
  tell_changes(true);
  if (origin_.founding() || origin_.joining() || !core_.replica->asleep()) return false;
  election_timer_.cancel();
  return throttle_.empty();
}

bool Group::tick_asleep() {
  core_.drive([this] { core_.replica->tick(); });
  connect_members(steady_ms(), connect_asleep_every_ms);
  return core_.replica->asleep();
}

// Followers have nothing to say to each other until the leader is gone, and then there is no time
// to lose.
void Group::connect_members(std::uint64_t now, std::uint64_t every_ms) {
  if (now - connected_ms_ < every_ms) return;
  connected_ms_ = now;
  for (const Member& member : core_.replica->members())
    if (member.id != core_.replica->id())
      core_.shared->mesh.connect_to(core_.current(member.address));
}

bool Group::peer_gone(const std::string& address) {
  if (!origin_.begun() || core_.replica->leads() || core_.replica->leader() != address)
    return false;
  const Members members = core_.replica->members();
  const auto before = std::count_if(members.begin(), members.end(), [&](const Member& one) {
    return one.role == MemberRole::voter && one.address != address && one.id < core_.replica->id();
  });
  election_timer_.leader_lost(core_.replica->term(), static_cast<std::uint64_t>(before),
                              steady_ms());
  return true;
}

void Group::handle(const std::string& address, const Envelope& envelope, Bytes payload) {
  prefetch(this);
  if (origin_.founding()) return;  // it is said again
  if (envelope.kind == Kind::replica) {
    core_.replica->prefetch_state();
    if (origin_.accepts(address, envelope.to)) receive(address, envelope, payload);
    tell_changes();
  } else if (envelope.kind == Kind::meet) {
    if (const auto meet = decode_known<Meet>(payload)) origin_.meet(address, *meet);
  } else if (envelope.kind == Kind::join) {
    if (const auto join = decode_known<Join>(payload)) members_.handle_join(address, *join);
  } else if (envelope.kind == Kind::leader) {
    if (const auto leader = decode_known<Leader>(payload)) origin_.ask_leader(*leader);
  }
}

// ---- listeners ---------------------------------------------------------------------------------

Result<void> Group::watch(ReplicationListener listener) {
  {
    const std::lock_guard lock(mutex_);
    new_listeners_.push_back(std::move(listener));
  }
  submissions_.post_if_open([this] { adopt_listeners(); });  // else start() does
  return {};
}

void Group::adopt_listeners() {
  std::vector<ReplicationListener> listeners;
  {
    const std::lock_guard lock(mutex_);
    listeners.swap(new_listeners_);
  }
  if (listeners.empty()) return;
  const Replication state = tell_state();
  for (ReplicationListener& listener : listeners) watchers_.add(std::move(listener), state);
}

void Group::introduce(const NodeControl::Listener& listener) {
  Watchers::call(listener, core_.log, tell_state());
}

Replication Group::tell_state() {
  Replication state = members_.status();
  if (watchers_.tell_state(state)) Watchers::call(core_.shared->listener, core_.log, state);
  watchers_.tell_committed(state.high_watermark);
  return state;
}

// Building the whole state is too slow for every message, so changes of the members and the in-sync
// set wait for a `thorough` call. So do most events, if the next tick makes one.
void Group::tell_changes(bool thorough) {
  if (!core_.replica) return;
  const Replica& replica = *core_.replica;
  core_.shared->budgets.count_unstored(unstored_bytes_, replica.buffered_bytes());
  const auto tell_events = [&] {
    events_.tell(core_.shared->options.logger.get(), core_.log, replica, origin_.begun(),
                 core_.shared->relocation);
  };
  if (origin_.founding()) return tell_events();  // a job is writing the term
  const Summary now{replica.term(), replica.leader_id(), replica.failure().has_value()};
  const bool is_due = std::exchange(summary_, now) != now || thorough;
  if (is_due || !origin_.begun() || replica.asleep()) tell_events();
  if (watchers_.empty() && !core_.shared->listener) return;
  is_due ? (void)tell_state() : watchers_.tell_committed(core_.replica_log->committed());
}

void Group::before_overwrite(const ReplicaLog& log, std::uint64_t index) {
  const Offset end = log.end().offset;
  if (!hooks_.before_overwrite || log.committed() >= end) return;
  // If the entries cannot be read, all that are not committed are reported.
  ReplicaPoint at = log.point_before(log.committed()).value_or(ReplicaPoint{index});
  while (at.index < index) {
    const auto read = log.read(at, 1u << 20);
    if (!read || read->entries.empty()) break;
    for (const ReplicaEntry& entry : read->entries)
      if (at.index < index) at = {at.index + 1, {at.offset.value + entry.records}};
  }
  if (at.offset < end) hooks_.before_overwrite({std::max(at.offset, log.committed()), end});
}

}  // namespace varve::inline v0::raft
