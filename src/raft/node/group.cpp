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

Error closed_error() { return {Errc::closed, "the replicated log is not open"}; }

}  // namespace

void Shared::call(const auto& what) noexcept {
  net::insist([&] {
    const net::Pending<void> done;
    asio::post(io, [&what, answer = done.answer()] {
      what();
      answer({});
    });
    (void)done.get();
  });
}

Group::Group(std::shared_ptr<Shared> shared, std::string log, Origin origin)
    : shared_(std::move(shared)), log_(std::move(log)), origin_(std::move(origin)) {}

// ---- hosts' threads ----------------------------------------------------------------------------

Result<void> Group::start(ReplicaLog& log) {
  if (::getpid() != shared_->process)
    return Error(Errc::closed,
                 "the Node belongs to the parent process; start another after fork()");
  if (writer_)
    return Error(Errc::invalid_argument,
                 "this replicator is already in use; call Node::replicator once for each log");
  if (auto valid = check_origin(); !valid) return valid;
  ReplicaSettings settings;
  settings.address = shared_->mesh.address();
  settings.election_ms = static_cast<unsigned>(shared_->options.election.count());
  settings.heartbeat_ms = static_cast<unsigned>(shared_->options.heartbeat.count());
  auto replica = std::make_unique<Replica>(*this, log, std::move(settings));
  // Here, for the node's other logs must not wait until this one is read.
  if (auto opened = replica->open(); !opened) return opened;
  if (replica->is_new()) {
    if (auto told = check_told(); !told) return told;
  }
  try {
    writer_ = std::make_unique<net::Worker>();
  } catch (const std::system_error& error) {
    return Error(error.code(), "start the thread that writes the log");
  }
  Result<void> started = Error(std::make_error_code(std::errc::not_enough_memory));
  shared_->call([&] {
    if (!shared_->groups.emplace(log_, this).second) {
      started =
          Error(Errc::invalid_argument, "the log '" + log_ + "' is already open on this node");
      return;
    }
    replica_ = std::move(replica);
    opened_ms_ = now_ms();
    Result<void> ready;
    if (!replica_->is_new()) {
      ready = replica_->start();
      begun_ = true;
      joining_ = !origin_.invited;  // it may have been stopped before it was what it is to be
    }
    if (ready) find_origin();
    started = std::move(ready);
    const std::lock_guard lock(mutex_);
    open_ = started.has_value();
  });
  if (!started) stop();
  return started;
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
  if (!writer_) return;
  shared_->call([this] {
    const std::lock_guard lock(mutex_);
    open_ = false;
    const auto known = shared_->groups.find(log_);
    if (known != shared_->groups.end() && known->second == this) shared_->groups.erase(known);
  });
  writer_->stop();
  shared_->reader.finish(this);
  // After whatever these two have posted.
  shared_->call([this] {
    replica_.reset();
    for (const Replica::Proposal& one : std::exchange(proposals_, {})) one.done(closed_error());
  });
  writer_.reset();
  begun_ = joining_ = false;
  founding_.reset();
  refused_.clear();
  met_.clear();
  lives_at_.clear();
  events_ = {};
}

Result<OffsetRange> Group::append(const ReplicaEntry& batch, Ack ack) {
  constexpr std::size_t envelope_bytes = 4096;  // what else a message has
  if (batch.body.size() > PeerConnection::payload_bytes_max - envelope_bytes)
    return Error(Errc::batch_too_large,
                 "a batch of " + std::to_string(batch.body.size()) +
                     " bytes exceeds the replication message limit of " +
                     std::to_string(PeerConnection::payload_bytes_max - envelope_bytes));
  const net::Pending<OffsetRange> range(
      Error(Errc::indeterminate, "out of memory while waiting for the result of the append"));
  Replica::Proposal proposal{EntryBuffer(batch), ack, range.answer()};
  {
    const std::lock_guard lock(mutex_);
    if (!open_) return closed_error();
    // Whoever comes until the node's thread has looked goes along. Not posted later: stop() may
    // have answered by then, and this be gone.
    if (proposals_.empty()) asio::post(shared_->io, [this] { take_proposals(); });
    proposals_.push_back(std::move(proposal));
  }
  return range.get();
}

void Group::take_proposals() {
  std::vector<Replica::Proposal> proposals;
  {
    const std::lock_guard lock(mutex_);
    proposals.swap(proposals_);
  }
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

std::uint64_t Group::now_ms() {
  return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(
                                        std::chrono::steady_clock::now().time_since_epoch())
                                        .count());
}

std::uint64_t Group::random() {
  std::uint64_t bits = 0;
  while (::getrandom(&bits, sizeof bits, 0) != sizeof bits) {
  }
  return bits;
}

Replication Group::current_status() const { return founding_ ? *founding_ : replica_->status(); }

bool Group::send(const Member& to, std::vector<std::byte> message) {
  return shared_->mesh.send(to.address,
                            {Kind::replica, log_, replica_->id(), to.id, replica_->group()},
                            std::move(message));
}

void Group::run(std::function<void()> work, std::function<void()> done, bool aside) {
  net::Worker& worker = aside ? shared_->reader : *writer_;
  worker.run(this, [this, work = std::move(work), done = std::move(done)] {
    const bool worked = detail::guarded(work);
    // Posted before stop() goes on, so the replica is still there, and waits for this.
    net::insist([&] {
      asio::post(shared_->io, [this, worked, done] {
        if (replica_) worked ? drive(done) : replica_->lack_memory();
        tell_changes();
      });
    });
  });
}

// Has the replica do something.
void Group::drive(const auto& call) {
  if (!detail::guarded(call)) replica_->lack_memory();
}

void Group::tick() {
  if (!replica_ || founding_) return;
  if (begun_) drive([this] { replica_->tick(); });
  if (begun_ && !joining_) arrive();
  if (begun_ && now_ms() - connected_ms_ >= connect_every_ms) {
    // Followers have nothing to say to each other until the leader is gone, and then there is no
    // time to lose.
    connected_ms_ = now_ms();
    for (const Member& member : replica_->members())
      if (member.id != replica_->id()) shared_->mesh.connect_to(member.address);
  }
  if ((!begun_ || joining_) && now_ms() - looked_ms_ >= look_again_ms) find_origin();
  tell_changes();
}

void Group::tell_changes() {
  if (replica_) events_.tell(shared_->options.logger.get(), log_, *replica_, begun_);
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
        drive([&] { replica_->receive(envelope.from, address, envelope.group, payload); });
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

// ---- who looks after the cluster ---------------------------------------------------------------

void Group::ask(const Ask& ask, std::function<void(Answer)> done) {
  const auto told = [this, done](const Result<void>& result) {
    Answer answer;
    if (!result) {
      if (replica_ && !founding_) answer.status.leader = replica_->leader();
      answer.code = number_of(result.error().code());
      answer.text = result.error().context();
    }
    done(std::move(answer));
  };
  if (ask.request == Request::status) {
    Answer answer;
    answer.status = current_status();
    return done(std::move(answer));
  }
  if (founding_) return told(not_begun());
  if (ask.request == Request::identify) {
    if (!begun_ && !joining_)
      return told(Error(Errc::invalid_argument,
                        shared_->mesh.address() + " is about to create the log '" + log_ +
                            "' with the other initial members in Origin::founders"));
    Answer answer;
    answer.self = self();
    answer.is_new = replica_->is_new();
    return done(std::move(answer));
  }
  const Members members = replica_->members();
  const auto member = std::find_if(members.begin(), members.end(), [&](const Member& one) {
    return one.address == ask.member.address;
  });
  if (!replica_->leads()) {
    const std::string leader = replica_->leader();
    return told(
        Error(Errc::not_leader, leader.empty() ? "no leader is known" : "the leader is " + leader));
  }
  if (ask.request == Request::add) {
    if (const auto joins = check_joins(ask.member, ask.is_new); !joins) return told(joins);
    return replica_->add(ask.member, told);
  }
  if (member == members.end() && !(ask.request == Request::transfer && ask.member.address.empty()))
    return told(
        Error(Errc::invalid_argument, ask.member.address + " is not a member of '" + log_ + "'"));
  if (ask.request == Request::remove) return replica_->remove(member->id, told);
  if (ask.member.address.empty()) return replica_->hand_over(0, told);
  if (member->id == replica_->id()) return told({});
  if (member->role != MemberRole::voter)
    return told(Error(Errc::invalid_argument,
                      member->address + " is not a voter, so it cannot become the leader"));
  replica_->hand_over(member->id, told);
}

}  // namespace varve::inline v0::raft
