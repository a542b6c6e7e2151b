#include "raft/consensus/replica.hpp"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <string>
#include <utility>

#include "raft/consensus/members.hpp"
#include "raft/consensus/prefetch.hpp"
#include "varve/detail/base/error_facts.hpp"

namespace varve::inline v0::raft {
namespace {

// No more is given to the engine while this much is uncommitted.
constexpr std::uint64_t uncommitted_bytes_max = 32u << 20;

// Durations in election timeouts.
constexpr std::uint64_t in_sync_elections = 10;   // an in-sync member lags at most this long
constexpr std::uint64_t stalled_elections = 10;   // a leader whose disk takes this long steps down
constexpr std::uint64_t patient_elections = 100;  // requests wait this long without a commit

}  // namespace

// ---- lifetime ----------------------------------------------------------------------------------

Replica::Replica(ReplicaHost& host, ReplicaLog& log, ReplicaSettings settings)
    : host_(host),
      log_(log),
      settings_(std::move(settings)),
      completions_(*this),
      state_(host, log, settings_, *this, [this] { on_state_durable(); }),
      contacts_(host, settings_.election_ms),
      outbox_(
          host, *this, state_,
          [this] {
            return Outbox::Standing{engine_->running() ? term() : 0, engine_->role()};
          },
          [this](const Member& to) {
            losses_.remind(to);
            keys_.send_sample(to);
          }),
      writes_(host, log, state_, *this, *this),
      context_{host,  log,         settings_, *this,   completions_, state_,
               tail_, membership_, contacts_, outbox_, writes_},
      engine_(make_raft_engine(context_)),
      losses_(context_, *engine_),
      quorum_(completions_, settings_.write_quorum_timeout_ms),
      proposals_(tail_, quorum_, completions_),
      barriers_(tail_, completions_, patient_elections * settings_.election_ms),
      leaders_(context_, *engine_),
      changes_(context_, *engine_, leaders_,
               [this] { return proposals_.has_waiting() || !quorum_.empty(); }),
      keys_(context_, *engine_, changes_),
      fetch_server_(context_, *engine_),
      image_server_(context_, *engine_),
      scrubber_(context_, *engine_, leaders_, changes_, *this),
      catch_up_(context_, *engine_, scrubber_, *this),
      quiescence_(context_, *engine_) {}

Replica::~Replica() {
  forward_server_.close();
  try {
    reader_requests_.fail({Errc::closed, "the replicated log was closed"});  // or they would send
    stop_engine();
  } catch (...) {  // out of memory: the engine leaks what it has
  }
}

Result<void> Replica::open(std::uint64_t given_id) {
  had_entries_ = log_.end().index != 0;
  const Bytes saved = log_.saved();
  if (saved.empty()) {
    if (const std::uint64_t first = log_.end().offset.value; first != 0 && is_new())
      return Error(Errc::invalid_argument,
                   "the log starts at offset " + std::to_string(first) +
                       "; Options::first_offset must be 0 for a replicated log");
    if (given_id != 0 && is_new()) {
      state_->id = given_id;
      return cache_.open();
    }
    // libraft takes ids for signed numbers here and there; zero is nobody.
    state_->id = (host_.random() >> 1) | 1;
    if (auto kept = log_.save(encode(*state_)); !kept) return kept;
    return cache_.open();
  }
  Decoder decoder(saved);
  decoder(*state_);
  if (!decoder.done())
    return detail::advised({Errc::corrupt, "REPLICA: the state is invalid"},
                           "; delete the directory and join the group again");
  if (state_->begins) {
    const auto first = log_.staged();
    if (!first) return first.error();
    if (auto begun = reset_log(host_, log_, *state_, *first); !begun) return begun;
    state_->begins = false;
    if (auto kept = log_.save(encode(*state_)); !kept) return kept;
  }
  const auto adopted = adopt_installed_image(log_, *state_);
  if (!adopted.has_value()) return adopted.error();
  if (*adopted)
    if (auto kept = log_.save(encode(*state_)); !kept) return kept;
  (void)log_.stage({});
  if (auto intact = losses_.open(cache_.find_lost_term()); !intact) return intact;
  if (auto noted = cache_.open(); !noted) return noted;
  const ReplicaPoint committed = state_->point();
  reader_keeper_.publish();
  log_.release(committed);
  suffix_ = read_suffix(log_, committed);
  if (auto current = check_voters(); !current) return current;
  return check_address();
}

Members Replica::latest_members() const {
  Members members = state_->members;
  for (const OwnedEntry& entry : suffix_->entries)
    if (entry.type == entry_change)
      if (auto changed = decode_members(entry.buffer.bytes()))
        members = std::move(changed->members);
  return members;
}

// An only voter elects itself before any member can remind it of what it has lost.
Result<void> Replica::check_voters() const {
  if (!settings_.has_other_voters) return {};
  if (!is_only_voter(latest_members(), id())) return {};
  return detail::make_error(
      std::error_code(ESTALE, std::generic_category()),
      "this replica is an old copy from a time when it was the only voter, and may have "
      "accepted records by itself since",
      {.cause = detail::Cause::old_copy});
}

// Members ignore a member that sends from another address than the one in their list.
Result<void> Replica::check_address() {
  const Members members = latest_members();
  const auto self = std::find_if(members.begin(), members.end(),
                                 [&](const Member& one) { return one.id == id(); });
  if (self == members.end() || self->address == settings_.address) return {};
  if (members.size() > 1)
    return Error(
        Errc::invalid_argument,
        "the other members know this replica as " + self->address + ", and this node is " +
            settings_.address +
            ". Check that this is not another node's directory. To move one member, join it "
            "again with an empty directory while the others are running. If all members have "
            "moved, first run `varve cluster recover` on one of them");
  if (auto moved = make_alone(log_, *state_, settings_.address); !moved) return moved;
  suffix_ = read_suffix(log_, state_->point());
  return {};
}

void Replica::arrive() {
  if (!std::exchange(state_->arrived, true)) state_.changed();
}

Result<void> Replica::bootstrap(const Members& members, bool is_invited) {
  if (!is_new()) return Error(Errc::invalid_argument, "this replica already belongs to a group");
  const std::vector<std::byte> encoded = encode_members(members);
  if (encoded.empty())
    return Error(Errc::invalid_argument, "two members have the same id or address");
  const std::vector<std::byte> body = own_body({1, entry_change, encoded});
  // Ids are random, so no other group has the same sum.
  state_->group = 0;
  for (const Member& member : members) state_->group += member.id;
  state_->term = 1;  // that of the first entry
  if (auto saved = log_.save(encode(*state_)); !saved) return saved;
  suffix_.reset();
  const ReplicaEntry first{{1}, 0, 0, body};
  if (auto appended = log_.append({&first, 1}); !appended) return appended;
  had_entries_ = true;
  if (auto synced = log_.sync(); !synced) return synced;
  if (is_invited) state_->arrived = true;
  arrive();  // not earlier, or it would not join a group that has started meanwhile
  return {};
}

Result<void> Replica::start() {
  tail_.reset(state_->index, state_->index_term, state_->offset);
  tail_.set_committed(state_->index);
  membership_.clear();
  if (state_->index > 0) membership_.append({state_->configuration_index, state_->members});
  applied_ms_ = host_.now_ms();
  state_.reset_restart_point();
  log_.commit({state_->offset});
  ends_.fill({host_.now_ms(), log_.end().index});
  leaders_.on_start();
  scrubber_.clear_damage();
  LogSuffix suffix = suffix_ ? std::move(*suffix_) : read_suffix(log_, restart_point());
  suffix_.reset();
  for (const OwnedEntry& entry : suffix.entries) note_entry(tail_, membership_, entry.view());
  if (suffix.damage) {
    scrubber_.on_start_failed(*suffix.damage);
    if (!scrubber_.blocks_start()) catch_up_.replace_damaged();
  } else if (suffix.failure) {
    fail(*suffix.failure);
    return *suffix.failure;
  } else if (auto started = engine_->start(std::move(suffix.entries)); !started) {
    stop_engine();
    return started;
  } else {
    scrubber_.on_started();
  }
  settle();
  return {};
}

// Completes every pending request. The result of a running write is ignored.
void Replica::stop_engine() {
  if (!engine_->running()) return;
  wake();
  writes_.clear();
  engine_->stop([this] {
    was_deposed("the replica stopped");
    forwarder_.abandon("the replica stopped");
    while (!completions_.empty()) completions_.run();
  });
}

void Replica::restart_engine(std::function<void(const Member& source)> then) {
  const auto suffix = std::make_shared<LogSuffix>();
  host_.run([this, suffix, from = state_->point()] { *suffix = read_suffix(log_, from); },
            [this, suffix, then = std::move(then)] {
              if (failure_) return;
              const Member source = catch_up_.finish();
              suffix_ = std::move(*suffix);
              if (const auto started = start(); !started)
                fail(started.error());
              else
                then(source);
              settle();
            },
            false);
}

void Replica::fail(Error error) {
  if (failure_) return;
  failure_ = std::move(error);
  wake();
  was_deposed("the replica failed");
}

// Completing the pending requests needs memory, so the next tick does it.
void Replica::lack_memory() noexcept {
  if (!failure_) failure_.emplace(std::make_error_code(std::errc::not_enough_memory));
  wake();
}

void Replica::prefetch_state() const noexcept {
  prefetch(this);
  prefetch(&tail_.last());
  if (!membership_.empty()) prefetch(&membership_.oldest());
  prefetch(&log_);
  engine_->prefetch_state();
}

void Replica::tick() {
  if (only_scrubs_ && asleep() && !damage()) return scrubber_.tick();
  if (failure_) {
    was_deposed("the replica failed");
    return settle();
  }
  if (host_.now_ms() - ends_[1].ms > in_sync_elections * settings_.election_ms / 2)
    ends_ = {ends_[1], {host_.now_ms(), tail_.last_index()}};
  catch_up_.tick();
  image_server_.tick();
  writes_.tick();
  state_.tick();
  // Nothing is acknowledged before the leader's own disk has it.
  if (writes_.job_age_ms() > stalled_elections * settings_.election_ms && has_faster_voter())
    yield_leadership();
  if (!proposals_.has_waiting()) progress_ms_ = host_.now_ms();
  if (commits_stalled()) {
    proposals_.abandon_waiting(no_majority);
    proposals_.fail_queued({Errc::no_space, no_majority});
  }
  quorum_.expire(host_.now_ms());
  if (engine_->running()) engine_->tick();
  leaders_.tick();
  if (!barriers_.empty()) ask_to_confirm();
  if (active()) {
    state_.persist_if_old(tail_, membership_, stored());
    engine_->note_replicated(losses_.stored_by_all());
    release_window_if_idle();
    losses_.tick();
    cache_.tick();
    keys_.tick();
  }
  reader_keeper_.tick();
  scrubber_.tick();
  if (leads()) quiescence_.tick(quiet());
  settle();
  only_scrubs_ =
      asleep() && idle() && tail_.bytes() <= settings_.idle_bytes && losses_.is_settled();
}

void Replica::on_reminder() {
  notices_.send_due();
  settle();
}

// ---- after each event --------------------------------------------------------------------------

void Replica::settle() {
  if (std::exchange(settling_, true)) return;
  only_scrubs_ = false;
  try {
    settle_all();
    if (quiescence_.engaged()) quiescence_.check(quiet());
  } catch (...) {
    lack_memory();
  }
  settling_ = false;
}

void Replica::settle_all() {
  for (;;) {
    if (active()) engine_->advance();
    if (active() && led_ != leads())
      leads() ? was_elected() : was_deposed("this replica is no longer the leader");
    if (active()) {
      note_applied();
      losses_.note_progress();
      release_waiters();
      changes_.advance_transfer();
      submit_proposals();
      if (leads()) notices_.schedule();
    }
    if (!forwarder_.empty()) forwarder_.advance();
    advance_readers();
    if (!failure_) state_.flush();  // before the entries that depend on it
    if (!failure_ && writes_.can_start()) writes_.start(proposals_.waits_for(Ack::os));
    if (completions_.empty()) return;
    completions_.run();
  }
}

void Replica::advance_readers() {
  if (!failure_) reader_keeper_.publish();
  reader_requests_.watch_leader();
  if (reader_requests_.empty()) return;
  if (failure_) return reader_requests_.fail({Errc::failed, failure_->message()});
  reader_requests_.advance();
}

void Replica::was_elected() {
  led_ = true;
  progress_ms_ = host_.now_ms();
  notices_.on_elected();
  engine_->begin_leading();
  cache_.on_elected();
  reader_keeper_.on_elected();
}

void Replica::was_deposed(const char* why) {
  led_ = false;
  quorum_.abandon(why);
  proposals_.abandon_waiting(why);
  proposals_.clear_waiting();
  const Error error = leaders_.not_leader();
  proposals_.fail_queued(error);
  changes_.resume();
  changes_.cancel_transfer();
  barriers_.fail(error);
}

void Replica::note_applied() {
  const std::uint64_t index = engine_->applied();
  if (index <= applied()) return;
  if (!ensure(index <= tail_.last_index(), "only entries of its log are committed")) return;
  tail_.set_committed(index);
  applied_ms_ = progress_ms_ = host_.now_ms();
  log_.commit({tail_.find(index)->end_offset});
  reader_keeper_.on_committed(index);
  proposals_.committed(index, applied_ms_);
  membership_.commit(index);
  if (leads() && index >= engine_->first_of_term()) changes_.resume();
  engine_->resize_window();
}

void Replica::submit_proposals() {
  while (proposals_.has_queued() && leads() && !changes_.transferring() &&
         tail_.bytes_after(applied()) <= uncommitted_bytes_max) {
    notices_.on_append();
    engine_->append(proposals_.take());
  }
}

void Replica::release_waiters() {
  if (!quorum_.empty()) quorum_.release(applied(), engine_->stored_by_peers());
  if (!barriers_.empty()) barriers_.release(members(), host_.now_ms());
}

void Replica::on_state_durable() {
  outbox_.release();
  if (engine_->running()) engine_->on_state_durable();
}

void Replica::on_written(std::uint64_t last_index) { proposals_.stored(last_index, Ack::os); }

void Replica::on_synced(std::uint64_t last_index, std::size_t appends) {
  proposals_.stored(last_index, Ack::disk);
  engine_->on_synced(appends);
}

// Followers whose disks are full or stuck still reply to heartbeats.
bool Replica::commits_stalled() const {
  return proposals_.has_waiting() &&
         host_.now_ms() - progress_ms_ > patient_elections * settings_.election_ms;
}

bool Replica::has_faster_voter() const {
  return std::ranges::any_of(engine_->peers(), [this](const RaftEngine::Peer& peer) {
    return peer.role == MemberRole::voter && peer.stored > stored();
  });
}

// For a leader whose disk is full or stuck.
void Replica::yield_leadership() {
  if (!leads() || changes_.transferring()) return;
  changes_.transfer_now(0, [this](const Result<void>& transferred) {
    if (!transferred && writes_.disk_is_full())
      proposals_.abandon_waiting("the leader's disk is full and the leadership transfer failed");
  });
}

// The engine releases entries only at a commit. So the leader appends an empty entry, once every
// member that responds has seen the log idle and has all of it. Others can fetch what they lack.
void Replica::release_window_if_idle() {
  const std::uint64_t idle_ms = host_.now_ms() - applied_ms_;
  if (idle_ms < settings_.idle_ms || tail_.bytes() <= settings_.idle_bytes) return;
  engine_->release_window();
  if (idle_ms < 2 * settings_.idle_ms || !leads() || changes_.transferring() ||
      applied() < tail_.last_index())
    return;
  for (const RaftEngine::Peer& peer : engine_->peers())
    if (peer.id != id() && responds(peer.id) && peer.stored < tail_.last_index()) return;
  engine_->append_barrier();
}

// ---- state -------------------------------------------------------------------------------------

bool Replica::responds(std::uint64_t member) const {
  return member == id() || contacts_.responds(member);
}

bool Replica::idle() const {
  return quiet() && restart_point().index >= tail_.last_index() && state_.is_durable() &&
         !scrubber_.busy() && !fetch_server_.busy() && !image_server_.busy() &&
         (!leads() || tail_.bytes() <= settings_.idle_bytes);
}

// Whether nothing is pending that needs heartbeats or frequent ticks.
bool Replica::quiet() const {
  const std::uint64_t last = tail_.last_index();
  if (!active() || applied() < last || !state_.keeps_promises() || writes_.storing() ||
      installing() || damage() || changes_.transferring())
    return false;
  if (cache_.is_suspect()) return false;
  if (!forwarder_.empty() || !reader_requests_.empty()) return false;
  if (!leads()) return !leader().empty();
  if (keys_.lacks_key()) return false;
  if (proposals_.has_queued() || !quorum_.empty() || !barriers_.empty() ||
      changes_.has_postponed() || engine_->changing_members())
    return false;
  const std::vector<RaftEngine::Peer> peers = engine_->peers();
  return std::all_of(peers.begin(), peers.end(), [&](const RaftEngine::Peer& peer) {
    return peer.role == MemberRole::spare || peer.stored == last;
  });
}

bool Replica::votes(std::uint64_t member) const noexcept {
  if (const auto peer = engine_->find(member)) return peer->role == MemberRole::voter;
  return std::ranges::any_of(state_->members, [&](const Member& one) {
    return one.id == member && one.role == MemberRole::voter;
  });
}

bool Replica::has_nothing(std::uint64_t id) const noexcept {
  const auto peer = leads() ? engine_->find(id) : std::nullopt;
  return !peer || (peer->role != MemberRole::voter && peer->stored == 0);
}

Replication Replica::status() const {
  using Role = Replication::Role;
  Replication now;
  now.id = std::to_string(id());
  now.failure = failure_;
  if (!failure_ && !removed_by().empty())
    now.failure = detail::make_error(std::make_error_code(std::errc::operation_not_permitted),
                                     leaders_.removal_text(), {.cause = detail::Cause::rejected});
  now.repaired = repaired();
  now.differences = differences();
  now.epoch = {static_cast<std::uint32_t>(term())};
  now.high_watermark = log_.committed();
  if (active()) {
    now.role = leads()                                    ? Role::leader
               : engine_->role() == EngineRole::candidate ? Role::candidate
                                                          : Role::follower;
    now.leader = leader();
  }
  const std::uint64_t last = tail_.last_index();
  for (const Member& one : members()) {
    Replication::Member& member = now.members.emplace_back();
    member.id = std::to_string(one.id);
    member.address = one.address;
    member.votes = one.role == MemberRole::voter;
    member.leads = !now.leader.empty() && one.address == now.leader;
    if (!leads()) continue;
    const std::uint64_t has = engine_->find(one.id)->stored;
    // A member's position is unknown until it has replied to this leader.
    if (has > 0 || responds(one.id)) member.lag = last - std::min(has, last);
    if (one.id == id())
      member.last_contact = std::chrono::milliseconds(0);
    else if (const auto silence_ms = contacts_.silence_ms(one.id))
      member.last_contact = std::chrono::milliseconds(*silence_ms);
    const auto owed = owed_.find(one.id);
    member.in_sync = responds(one.id) && has >= std::min(ends_[0].index, last) &&
                     (owed == owed_.end() || has >= owed->second);
  }
  return now;
}

}  // namespace varve::inline v0::raft
