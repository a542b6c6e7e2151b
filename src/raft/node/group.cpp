#include "raft/node/group.hpp"

#include <sys/random.h>

#include <algorithm>
#include <asio/post.hpp>
#include <chrono>
#include <system_error>
#include <utility>

#include "net/address.hpp"
#include "net/insist.hpp"
#include "raft/node/check_name.hpp"
#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::raft {
namespace {

constexpr std::uint64_t look_again_ms = 100;
constexpr std::uint64_t connect_every_ms = 100;

std::uint64_t in_ms(std::chrono::milliseconds duration) noexcept {
  return static_cast<std::uint64_t>(duration.count());
}

}  // namespace

Group::Group(std::shared_ptr<Shared> shared, std::string log, Origin origin,
             std::optional<Founding> founding)
    : shared_(std::move(shared)),
      log_(std::move(log)),
      origin_(std::move(origin)),
      given_(std::move(founding)),
      election_timer_(in_ms(shared_->options.election), in_ms(shared_->options.heartbeat)) {}

// ---- hosts' threads ----------------------------------------------------------------------------

Result<void> Group::start(ReplicaLog& log) {
  if (::getpid() != shared_->process)
    return Error(Errc::closed,
                 "the Node belongs to the parent process; start another after fork()");
  if (replica_log_ != nullptr)
    return Error(Errc::invalid_argument,
                 "this replicator is already in use; call Node::replicator once for each log");
  if (auto valid = check_origin(); !valid) return valid;
  // Here, for the node's other logs must not wait until this one is read.
  auto replica = open_replica(log);
  if (!replica) return replica.error();
  writes_.emplace(shared_->writers);
  reads_.emplace(shared_->readers);
  replica_log_ = &log;
  Result<void> started = Error(std::make_error_code(std::errc::not_enough_memory));
  shared_->call([&] { started = attach(*replica); });
  if (!started) stop();
  return started;
}

Result<std::unique_ptr<Replica>> Group::open_replica(ReplicaLog& log) {
  ReplicaSettings settings;
  settings.address = shared_->mesh.address();
  settings.election_ms = static_cast<unsigned>(shared_->options.election.count());
  settings.heartbeat_ms = static_cast<unsigned>(shared_->options.heartbeat.count());
  settings.has_other_voters = has_other_voters_;
  if (given_)
    if (auto assumed = assume_given_id(log); !assumed) return assumed.error();
  auto replica = std::make_unique<Replica>(*this, log, std::move(settings));
  if (auto opened = replica->open(); !opened) return opened.error();
  if (replica->is_new())
    if (auto told = given_ ? found_as_given(*replica) : check_told(); !told) return told.error();
  return replica;
}

// On the node's thread.
Result<void> Group::attach(std::unique_ptr<Replica>& replica) {
  if (!shared_->groups.emplace(log_, this).second)
    return Error(Errc::invalid_argument, "the log '" + log_ + "' is already open on this node");
  replica_ = std::move(replica);
  opened_ms_ = steady_ms();
  if (!replica_->is_new()) {
    auto started = replica_->start();
    begun_ = true;
    if (!started) return started;
    joining_ = !origin_.invited;  // it may have been stopped before it was what it is to be
  }
  find_origin();
  if (given_ && given_->members.front().id == replica_->id() && replica_->term() == 1)
    election_timer_.lead_first(1, opened_ms_);
  {
    const std::lock_guard lock(mutex_);
    open_ = true;
  }
  // After that, so that no call of set_write_quorum() or watch() is missed.
  if (begun_) replica_->set_write_quorum(write_quorum_);
  adopt_listeners();
  tell_changes(true);
  return {};
}

Result<void> Group::check_origin() const {
  if (auto valid = check_name("the replicated log's name", log_); !valid) return valid;
  for (const std::string& seed : origin_.seeds)
    if (auto valid = net::check_address("Origin::seeds", seed); !valid) return valid;
  for (auto founder = origin_.founders.begin(); founder != origin_.founders.end(); ++founder) {
    if (auto valid = net::check_address("Origin::founders", *founder); !valid) return valid;
    if (std::find(origin_.founders.begin(), founder, *founder) != founder)
      return Error(Errc::invalid_argument, "Origin::founders: '" + *founder + "' is listed twice");
  }
  return {};
}

// A new log without an Origin may be one whose disk was lost, while the other replicas go on.
Result<void> Group::check_told() const {
  if (!origin_.votes && !origin_.founders.empty())
    return Error(Errc::invalid_argument,
                 "Origin::votes must be true when Origin::founders is set; add non-voters with "
                 "Origin::seeds");
  if (origin_.invited || !origin_.seeds.empty() || !origin_.founders.empty()) return {};
  return Error(Errc::invalid_argument, "the log '" + log_ +
                                           "' is new on this node; set Origin::founders, "
                                           "Origin::seeds or Origin::invited");
}

void Group::stop() noexcept {
  if (replica_log_ == nullptr) return;
  shared_->call([this] {
    const std::lock_guard lock(mutex_);
    open_ = false;
    const auto known = shared_->groups.find(log_);
    if (known != shared_->groups.end() && known->second == this) shared_->groups.erase(known);
  });
  writes_->close();
  reads_->close();
  // After whatever these two have posted.
  shared_->call([this] {
    replica_.reset();
    for (const Replica::Proposal& one : std::exchange(proposals_, {})) one.done(closed_error());
    // Jobs that never ran may own callbacks.
    writes_.reset();
    reads_.reset();
  });
  replica_log_ = nullptr;
  election_timer_.cancel();
  scrub_turn_.reset();
  offer_.reset();
  watchers_ = {};
  summary_ = {};
  begun_ = joining_ = false;
  founding_.reset();
  refused_.clear();
  met_.clear();
  lives_at_.clear();
  events_ = {};
}

Result<void> Group::check_size(const ReplicaEntry& batch) {
  constexpr std::size_t envelope_bytes = 4096;  // what else a message has
  if (batch.body.size() > PeerConnection::payload_bytes_max - envelope_bytes)
    return Error(Errc::batch_too_large,
                 "a batch of " + std::to_string(batch.body.size()) +
                     " bytes exceeds the replication message limit of " +
                     std::to_string(PeerConnection::payload_bytes_max - envelope_bytes));
  return {};
}

Result<OffsetRange> Group::append(const ReplicaEntry& batch, Ack ack) {
  if (auto fits = check_size(batch); !fits) return fits.error();
  const net::Pending<OffsetRange> range(
      Error(Errc::indeterminate, "out of memory while waiting for the result of the append"));
  Replica::Proposal proposal{EntryBuffer(batch), ack, range.answer()};
  if (!queue_if_open(proposal)) return closed_error();
  return range.get();
}

// Moves from `proposal` if it returns true.
bool Group::queue_if_open(Replica::Proposal& proposal) {
  const std::lock_guard lock(mutex_);
  if (!open_) return false;
  // Whoever comes until the node's thread has looked goes along. Not posted later: stop() may
  // have answered by then, and this be gone.
  if (proposals_.empty()) asio::post(shared_->io, [this] { take_proposals(); });
  proposals_.push_back(std::move(proposal));
  return true;
}

void Group::take_proposals() {
  std::vector<Replica::Proposal> proposals;
  {
    const std::lock_guard lock(mutex_);
    proposals.swap(proposals_);
  }
  propose(std::move(proposals));
}

void Group::propose(std::vector<Replica::Proposal> proposals) {
  // One that failed before it had begun says so, too.
  if (replica_ && (begun_ || (!founding_ && replica_->failure())))
    return replica_->append(std::move(proposals));
  const Error why = replica_ ? not_begun() : closed_error();
  for (const Replica::Proposal& one : proposals) one.done(why);
}

Result<Offset> Group::read_barrier(std::chrono::milliseconds timeout) {
  const net::Pending<Offset> end;
  shared_->call([this, answer = end.answer()] {
    if (replica_ && !founding_) return replica_->read_barrier(answer);
    answer(replica_ ? not_begun() : closed_error());
  });
  return end.get(timeout, "a majority of the replicas did not respond");
}

Replication Group::status() const {
  Replication now;
  shared_->call([&] {
    if (replica_) now = current_status();
  });
  return now;
}

// ---- the node's thread -------------------------------------------------------------------------

std::uint64_t Group::random() {
  std::uint64_t bits = 0;
  while (::getrandom(&bits, sizeof bits, 0) != sizeof bits) {
  }
  return bits;
}

bool Group::send(const Member& to, std::vector<std::byte> message) {
  return shared_->mesh.send(to.address,
                            {Kind::replica, log_, replica_->id(), to.id, replica_->group()},
                            std::move(message));
}

std::function<void()> Group::job_of(std::function<void()> work, std::function<void()> done) {
  return [this, work = std::move(work), done = std::move(done)] {
    const bool worked = detail::guarded(work);
    // Posted before stop() goes on, so the replica is still there, and waits for this.
    net::insist([&] {
      asio::post(shared_->io, [this, worked, done] {
        if (replica_) worked ? drive(done) : replica_->lack_memory();
        tell_changes();
      });
    });
  };
}

void Group::run(std::function<void()> work, std::function<void()> done, bool aside) {
  if (!aside) shared_->budgets.note_catch_up_progress(this, steady_ms());
  (aside ? reads_ : writes_)->run(job_of(std::move(work), std::move(done)));
}

// Elections wait for these.
void Group::keep(std::function<void()> work, std::function<void()> done) {
  writes_->run(job_of(std::move(work), std::move(done)), /*urgent=*/true);
}

// Seconds since 2026. A clock that is absurdly far ahead would use up all floors, so it gives none.
std::uint64_t Group::term_floor() {
  using namespace std::chrono;
  if (!shared_->clock_epochs) return 0;
  const auto since = duration_cast<seconds>(system_clock::now() - sys_days(year(2026) / 1 / 1));
  const auto floor = static_cast<std::uint64_t>(std::max<std::int64_t>(since.count(), 0));
  return floor <= clock_term_max ? floor : 0;
}

// The repair of known damage advances with each step, and must not wait for the other logs.
bool Group::may_scrub() {
  return replica_->damage() || shared_->budgets.may_scrub(scrub_turn_, steady_ms());
}

std::uint64_t Group::window_bytes(std::uint64_t configured) {
  return std::min(configured, shared_->budgets.window_share());
}

bool Group::begin_catch_up() {
  catch_up_refused_ = !shared_->budgets.begin_catch_up(this, steady_ms());
  if (!catch_up_refused_) offer_.reset();
  return !catch_up_refused_;
}

void Group::end_catch_up() noexcept { shared_->end_catch_up(*this); }

// The leader repeats a refused offer only after three election timeouts, so a node with many short
// catch-ups would mostly wait. To the replica, a kept offer is just a late message.
void Group::receive(const std::string& address, const Envelope& envelope, Bytes payload) {
  drive([&] { replica_->receive(envelope.from, address, envelope.group, payload); });
  if (!std::exchange(catch_up_refused_, false)) return;
  if (!offer_) shared_->awaiting_catch_up.push_back(log_);
  offer_ = Offer{address, envelope, {payload.begin(), payload.end()}};
}

void Group::resume_catch_up() {
  if (const auto offer = std::exchange(offer_, std::nullopt))
    handle(offer->address, offer->envelope, offer->payload);
}

void Group::tick() {
  if (!replica_ || founding_) return;
  const std::uint64_t now = steady_ms();
  if (begun_ && election_timer_.before_tick(replica_->term(), now))
    drive([this] { replica_->tick(); });
  if (begun_ && !joining_) arrive();
  if (begun_ &&
      now - connected_ms_ >= std::max(connect_every_ms, in_ms(shared_->options.election) / 2)) {
    // Followers have nothing to say to each other until the leader is gone, and then there is no
    // time to lose.
    connected_ms_ = now;
    for (const Member& member : replica_->members())
      if (member.id != replica_->id()) shared_->mesh.connect_to(member.address);
  }
  if ((!begun_ || joining_) && now - looked_ms_ >= look_again_ms) find_origin();
  tell_changes(true);
}

bool Group::peer_gone(const std::string& address) {
  if (!begun_ || replica_->leads() || replica_->leader() != address) return false;
  const Members members = replica_->members();
  const auto before = std::count_if(members.begin(), members.end(), [&](const Member& one) {
    return one.role == MemberRole::voter && one.address != address && one.id < replica_->id();
  });
  election_timer_.leader_lost(replica_->term(), static_cast<std::uint64_t>(before), steady_ms());
  return true;
}

void Group::handle(const std::string& address, const Envelope& envelope, Bytes payload) {
  if (founding_) return;  // it is said again
  Decoder decoder(payload);
  switch (envelope.kind) {
    case Kind::replica:
      // Who has another id by now is not the one that was meant. Nor does anybody know the only
      // founder of a log that is new.
      if (envelope.to != replica_->id() || (!begun_ && !joining_ && founds_alone())) {
        if (replica_->is_new()) note_living_at(address);
      } else if (begun_ || joining_) {
        if (!begun_) begin();
        receive(address, envelope, payload);
      }
      return tell_changes();
    case Kind::meet: {
      Meet message;
      decoder(message);
      if (decoder.done()) meet(address, message);
      return;
    }
    case Kind::join: {
      Join message;
      decoder(message);
      if (!decoder.done() || !begun_) return;
      if (replica_->leads())
        take_in(message);
      else if (const std::string leader = replica_->leader(); !leader.empty())
        shared_->mesh.send(address, {Kind::leader, log_, 0, 0}, encode(Leader{leader}));
      return;
    }
    case Kind::leader: {
      Leader message;
      decoder(message);
      if (decoder.done() && joining_)
        shared_->mesh.send(message.address, {Kind::join, log_, 0, 0}, encode(join()));
      return;
    }
    default:
      return;
  }
}

// Who was taken in by others is what they made it.
void Group::arrive() {
  if (!replica_->has_arrived() && committed_role()) drive([this] { replica_->arrive(); });
}

}  // namespace varve::inline v0::raft
