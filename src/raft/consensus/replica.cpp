#include "raft/consensus/replica.hpp"

#include <algorithm>
#include <cstring>
#include <string>
#include <utility>

#include "raft/consensus/members.hpp"

namespace varve::inline v0::raft {
namespace {

// So many entries are given to libraft at once, and no more while so many bytes are not committed.
constexpr std::size_t batch_max = 256;
constexpr std::uint64_t uncommitted_bytes_max = 32u << 20;

// Entries of about so many bytes are stored, and then told of, together. Were it all that waits, a
// disk on which that has no room would never get any: what is committed makes room.
constexpr std::uint64_t batch_bytes_max = 4u << 20;

constexpr std::uint64_t in_sync_elections = 10;   // who has what the log had that long ago
constexpr std::uint64_t stalled_elections = 10;   // a leader whose disk takes that long gives way
constexpr std::uint64_t silent_elections = 10;    // then a leader is no longer taken for one
constexpr std::uint64_t patient_elections = 100;  // so long appends wait while nothing is committed

}  // namespace

// ---- life --------------------------------------------------------------------------------------

Replica::Replica(ReplicaHost& host, ReplicaLog& log, ReplicaSettings settings)
    : host_(host), log_(log), settings_(std::move(settings)) {
  connect();
}

Replica::~Replica() {
  try {
    shut();
  } catch (...) {  // for want of memory: the engine keeps what it has
  }
}

Result<void> Replica::open() {
  has_entries_ = log_.end().index != 0;
  const Bytes saved = log_.saved();
  if (saved.empty()) {
    if (const std::uint64_t first = log_.end().offset.value; first != 0 && is_new())
      return Error(Errc::invalid_argument,
                   "the log starts at offset " + std::to_string(first) +
                       "; Options::first_offset must be 0 for a replicated log");
    // libraft takes ids for signed numbers here and there; zero is nobody.
    state_.id = (host_.random() >> 1) | 1;
    return log_.save(encode(state_));
  }
  Decoder decoder(saved);
  decoder(state_);
  if (!decoder.done())
    return Error(Errc::corrupt,
                 "REPLICA: the state is invalid; delete the directory and join the group again");
  const ReplicaPoint committed = state_.point();
  if (state_.begins) {
    const auto first = log_.staged();
    if (!first) return first.error();
    if (auto begun = reset_log(state_, *first); !begun) return begun;
    state_.begins = false;
    if (auto kept = log_.save(encode(state_)); !kept) return kept;
  }
  (void)log_.stage({});
  if (log_.end().index < state_.index)
    return Error(Errc::corrupt, "the log ends at entry " + std::to_string(log_.end().index) +
                                    ", but this replica has committed up to entry " +
                                    std::to_string(state_.index));
  log_.release(committed);
  rest_ = read_rest(committed);
  return check_address();
}

// Members know each other by their addresses, and do not hear who speaks from another one.
Result<void> Replica::check_address() {
  Members members = state_.members;
  for (const Rest::Entry& entry : rest_->entries)
    if (entry.type == RAFT_CHANGE)
      if (auto changed = decode_members(entry.buffer.bytes()))
        members = std::move(changed->members);
  const auto self = std::find_if(members.begin(), members.end(),
                                 [&](const Member& one) { return one.id == state_.id; });
  if (self == members.end() || self->address == settings_.address) return {};
  if (members.size() > 1)
    return Error(
        Errc::invalid_argument,
        "the other members know this replica as " + self->address + ", and this node is " +
            settings_.address +
            ". Check that this is not another node's directory. To move one member, join it "
            "again with an empty directory while the others are running. If all members have "
            "moved, first run `varve cluster recover` on one of them");
  if (auto moved = make_alone(log_, state_, settings_.address); !moved) return moved;
  rest_ = read_rest(state_.point());
  return {};
}

Members Replica::committed_members() const {
  const bool committed = !configurations_.empty() && configurations_.front().index <= applied_;
  return committed ? configurations_.front().members : Members{};
}

void Replica::arrive() {
  if (!std::exchange(state_.arrived, true)) keeper_.changed();
}

Result<void> Replica::bootstrap(const Members& members) {
  if (!is_new()) return Error(Errc::invalid_argument, "this replica already belongs to a group");
  const std::vector<std::byte> encoded = encode_members(members);
  if (encoded.empty())
    return Error(Errc::invalid_argument, "two members have the same id or address");
  std::vector<std::byte> body(own_head_bytes);
  body[0] = std::byte{RAFT_CHANGE};
  body.insert(body.end(), encoded.begin(), encoded.end());
  // Ids are random, so no other group has the same sum.
  state_.group = 0;
  for (const Member& member : members) state_.group += member.id;
  state_.term = 1;  // that of the first entry
  if (auto saved = log_.save(encode(state_)); !saved) return saved;
  rest_.reset();
  const ReplicaEntry first{{1}, 0, 0, body};
  if (auto appended = log_.append({&first, 1}); !appended) return appended;
  has_entries_ = true;
  if (auto synced = log_.sync(); !synced) return synced;
  arrive();  // not before: else it would not join whoever has begun meanwhile
  return {};
}

Result<void> Replica::start() {
  tail_.reset(state_.index, state_.index_term, state_.offset);
  configurations_.clear();
  if (state_.index > 0) configurations_.push_back({state_.configuration_index, state_.members});
  applied_ = state_.index;
  applied_ms_ = host_.now_ms();
  checkpoint_ = state_.point();
  checkpoint_bytes_ = 0;
  log_.commit({state_.offset});
  matching_ = matching_term_ = 0;
  ends_.fill({host_.now_ms(), log_.end().index});
  ask_removed_ms_ = host_.now_ms() + silent_elections * settings_.election_ms;
  damage_.reset();
  if (!rest_) rest_ = read_rest(checkpoint_);
  raft_ = {};
  if (const int status = raft_init(&raft_, &io_, &fsm_, state_.id, settings_.address.c_str());
      status != 0)
    return engine_error("start", status);
  raft_set_election_timeout(&raft_, settings_.election_ms);
  raft_set_heartbeat_timeout(&raft_, settings_.heartbeat_ms);
  raft_set_install_snapshot_timeout(&raft_, 3 * settings_.election_ms);
  raft_set_pre_vote(&raft_, true);
  raft_set_snapshot_threshold(&raft_, static_cast<unsigned>(settings_.window_entries / 2));
  raft_set_snapshot_trailing(&raft_, static_cast<unsigned>(settings_.window_entries / 2));
  raft_set_max_catch_up_round_duration(&raft_, 100 * settings_.election_ms);
  started_ = true;
  const int status = raft_start(&raft_);
  if (status != 0) {
    const Error why = failure_.value_or(engine_error("start", status));
    shut();
    if (!damage_) return why;
    if (!asked_before_start_) fetch_damaged();
  } else {
    unrepaired_ = 0;
  }
  settle();
  return {};
}

// Ends the engine and answers everybody. Nothing is being stored, or what is will not be heard of.
void Replica::shut() {
  if (!started_) return;
  started_ = false;
  led_ = false;
  raft_close(&raft_, nullptr);
  // libraft ignores these by now, but frees what they hold. Told of a failure, a leader would cut
  // its log once more.
  for (Write& write : std::exchange(writes_, {}))
    if (write.request != nullptr) write.request->cb(write.request, 0);
  if (job_ != nullptr)
    for (Write& write : job_->writes)
      if (write.request != nullptr) write.request->cb(write.request, 0);
  job_.reset();
  asked_to_lead_.reset();
  lacks_room_ = false;
  retry_at_ms_ = 0;
  was_deposed("the replica stopped");
  while (!answers_.empty())
    for (auto& call : std::exchange(answers_, {})) call();
  std::exchange(closed_, nullptr)(&io_);
}

void Replica::fail(Error error) {
  if (failure_) return;
  failure_ = std::move(error);
  was_deposed("the replica failed");
}

// tick() tells who waits: that takes memory.
void Replica::lack_memory() noexcept {
  if (!failure_) failure_.emplace(std::make_error_code(std::errc::not_enough_memory));
}

void Replica::tick() {
  if (failure_) {  // whoever still waits is answered
    was_deposed("the replica failed");
    return settle();
  }
  if (host_.now_ms() - ends_[1].ms > in_sync_elections * settings_.election_ms / 2)
    ends_ = {ends_[1], {host_.now_ms(), tail_.last_index()}};
  if (installing_) installing_->busy ? fetch_ahead() : wait_for_fetched();
  if (retry_at_ms_ != 0 && host_.now_ms() >= retry_at_ms_) {
    retry_at_ms_ = 0;
    run(job_);
  }
  if (keep_again_ms_ != 0 && host_.now_ms() >= keep_again_ms_) {
    keep_again_ms_ = 0;
    keeper_.changed();
  }
  // Nothing is committed that the leader's own disk does not have, however many others do.
  if (job_ != nullptr && host_.now_ms() - job_since_ms_ > stalled_elections * settings_.election_ms)
    have_another_lead();
  if (waiting_.empty()) committed_ms_ = host_.now_ms();
  if (nobody_stores()) {
    leave_open(no_majority);
    answer_queue({Errc::no_space, no_majority});
  }
  // Who stands for election tells how long its log is: all of it must be stored. Nor does time run
  // for who waits until others may hear of it: where a flush takes as long as an election, nobody
  // would be elected.
  const bool early = raft_.state != RAFT_LEADER &&
                     ((storing() && has(Rule::store_before_vote)) || !keeper_.keeps_promises());
  if (started_ && !early) tick_(&io_);
  ask_whether_removed();
  if (!barriers_.empty()) ask_to_confirm();
  if (started_ && !failure_) {
    checkpoint_if_due();
    forget_when_idle();
  }
  if (asked_before_start_) ask_again();
  scrub();
  settle();
}

// ---- after anything that libraft did -----------------------------------------------------------

void Replica::settle() {
  if (std::exchange(settling_, true)) return;
  try {
    settle_all();
  } catch (...) {
    lack_memory();
  }
  settling_ = false;
}

void Replica::settle_all() {
  for (;;) {
    if (started_ && !failure_) {
      if (raft_.state == RAFT_UNAVAILABLE)
        fail({std::make_error_code(std::errc::state_not_recoverable),
              "the replication engine stopped: " + std::string(raft_errmsg(&raft_))});
      else if (led_ != leads())
        leads() ? was_elected() : was_deposed("this replica is no longer the leader");
    }
    if (started_ && !failure_) {
      // Else libraft would take changes of members back by itself, from entries that it may not
      // have any more.
      if (raft_.state == RAFT_FOLLOWER && has(Rule::known_members))
        raft_.configuration_uncommitted_index = 0;
      note_applied();
      pump();
      confirm_barriers();
      release_quorum_waits();
    }
    if (!failure_) keep();
    start_writing();
    if (answers_.empty()) return;
    for (auto& call : std::exchange(answers_, {})) call();
  }
}

void Replica::was_elected() {
  // libraft makes the only voter lead in whatever term there is. It may have led in that before,
  // and told others what its disk never got; or it gave another its vote. Entries of one term are
  // taken for the same, so it begins a term of its own.
  if (voters() == 1) {
    state_.term = ++raft_.current_term;
    state_.vote = raft_.voted_for = state_.id;
    keeper_.promised();
  }
  // It may be handed the lead while it still waits for what became of handing it over, and libraft
  // would refuse its first entry.
  if (struct raft_transfer* const open = std::exchange(raft_.transfer, nullptr)) open->cb(open);
  led_ = true;
  committed_ms_ = host_.now_ms();
  own_term_index_ = tail_.last_index() + 1;
  if (has(Rule::commit_own_term)) append_barrier();
}

// An entry that says nothing.
void Replica::append_barrier() {
  auto* const request = new struct ::raft_barrier();
  const int status =
      ::raft_barrier(&raft_, request, [](struct raft_barrier* done, int) { delete done; });
  if (status == 0) return;
  delete request;
  fail(engine_error("append", status));
}

void Replica::was_deposed(const char* why) {
  led_ = false;
  leave_open(why);
  waiting_.clear();
  release_quorum_waits();
  answer_queue(not_leader());
  for (auto& change : std::exchange(early_changes_, {})) answer(std::move(change));
  for (Barrier& one : std::exchange(barriers_, {}))
    answer([done = std::move(one.done), error = not_leader()] { done(error); });
}

// Followers whose disks are full, or stuck, live all the same.
bool Replica::nobody_stores() const { return !waiting_.empty() && patience_is_over(committed_ms_); }

bool Replica::patience_is_over(std::uint64_t since_ms) const {
  return host_.now_ms() - since_ms > patient_elections * settings_.election_ms;
}

// Tells everybody whose entries are not committed yet that these may turn out either way.
void Replica::leave_open(const char* why) {
  for (Append& one : waiting_)
    if (one.done)
      answer([done = std::exchange(one.done, nullptr), why] {
        done(Error(Errc::indeterminate, why));
      });
}

// Of these nothing was appended.
void Replica::answer_queue(const Error& error) {
  for (Proposal& one : std::exchange(queue_, {}))
    answer([done = std::move(one.done), error] { done(error); });
}

// Where nobody else can, whoever waits for a disk without room has an answer.
void Replica::have_another_lead() {
  if (!leads() || handing_over_) return;
  hand_over(0, [this](const Result<void>& handed) {
    if (!handed && lacks_room_)
      leave_open("the leader's disk is full and the leadership transfer failed");
  });
}

void Replica::note_applied() {
  const std::uint64_t applied = applied_index();
  if (applied <= applied_) return;
  applied_ = applied;
  applied_ms_ = committed_ms_ = host_.now_ms();
  log_.commit({tail_.find(applied)->end_offset});
  while (!waiting_.empty() && waiting_.front().index <= applied_) {
    Append& first = waiting_.front();
    if (first.done) answer([done = std::move(first.done), range = first.range] { done(range); });
    waiting_.pop_front();
  }
  while (configurations_.size() > 1 && configurations_[1].index <= applied_)
    configurations_.pop_front();
  if (leads() && applied_ >= own_term_index_)
    for (auto& change : std::exchange(early_changes_, {})) answer(std::move(change));
  resize_window();
}

// libraft counts the entries that it keeps in memory; what matters is their size.
void Replica::resize_window() {
  if (raft_.snapshot.pending.term != 0) return;  // it is about to let go of what it was told to
  const std::uint64_t usual = settings_.window_entries / 2;
  const std::uint64_t window_bytes = host_.window_bytes(settings_.window_bytes);
  if (tail_.bytes() <= window_bytes) {
    raft_set_snapshot_threshold(&raft_, static_cast<unsigned>(usual));
    raft_set_snapshot_trailing(&raft_, static_cast<unsigned>(usual));
    return;
  }
  std::uint64_t kept = 0;
  while (kept < usual && applied_ - kept > tail_.first_index() &&
         tail_.bytes_after(applied_ - kept - 1) < window_bytes / 2)
    ++kept;
  raft_set_snapshot_trailing(&raft_, static_cast<unsigned>(std::max<std::uint64_t>(kept, 1)));
  raft_set_snapshot_threshold(&raft_, 1);
}

// libraft lets go of entries only when it applies another one. So the leader gives it one, once all
// replicas that answer have seen that nobody appends any more, and lack nothing.
void Replica::forget_when_idle() {
  const std::uint64_t idle_ms = host_.now_ms() - applied_ms_;
  if (idle_ms < settings_.idle_ms || tail_.bytes() <= settings_.idle_bytes) return;
  raft_set_snapshot_trailing(&raft_, 0);
  raft_set_snapshot_threshold(&raft_, 1);
  if (idle_ms >= 2 * settings_.idle_ms && leads() && raft_.transfer == nullptr && all_have_all())
    append_barrier();
}

// ---- storing -----------------------------------------------------------------------------------

void Replica::start_writing() {
  if (job_ != nullptr || writes_.empty() || failure_) return;
  const auto job = std::make_shared<Job>();
  auto after = writes_.begin();
  for (std::uint64_t bytes = 0; after != writes_.end() && bytes < batch_bytes_max; ++after)
    bytes += after->bytes;
  job->last_index = std::prev(after)->last_index;
  job->writes.assign(std::make_move_iterator(writes_.begin()), std::make_move_iterator(after));
  writes_.erase(writes_.begin(), after);
  job->answers_first = std::any_of(waiting_.begin(), waiting_.end(), [](const Append& one) {
    return one.done && one.ack == Ack::os;
  });
  job_ = job;
  job_since_ms_ = host_.now_ms();
  run(job);
}

void Replica::run(std::shared_ptr<Job> job) {
  host_.run([this, job] { write(*job); }, [this, job] { wrote(job); }, false);
}

// Elsewhere. Entries stay where they are until libraft has heard that they are stored.
void Replica::write(Job& job) {
  job.result = keeper_.check();
  if (!job.result) return;
  if (!job.written) {
    for (Write& write : job.writes) {
      if (write.truncate) {
        job.result = log_.truncate(*write.truncate - 1);
        if (job.result) write.truncate.reset();
      } else if (write.appended < write.entries.size()) {
        const std::uint64_t before = log_.end().index;
        job.result = log_.append(std::span(write.entries).subspan(write.appended));
        write.appended += log_.end().index - before;
      }
      if (!job.result) return;
    }
    job.written = true;
    if (job.answers_first) return;
  }
  job.result = log_.sync();
}

void Replica::wrote(const std::shared_ptr<Job>& job) {
  if (job != job_ || failure_) return;
  if (!job->result) {
    if (job->result.error() != Errc::no_space) {
      fail(job->result.error());
    } else {
      // Whoever has no room cannot lead: nothing would be committed.
      lacks_room_ = true;
      retry_at_ms_ = host_.now_ms() + full_disk_ms;
      have_another_lead();
    }
    return settle();
  }
  lacks_room_ = false;
  if (std::exchange(job->answers_first, false)) {
    answer_stored(job->last_index, Ack::os);
    run(job);
    return settle();
  }
  job_.reset();
  answer_stored(job->last_index, Ack::disk);
  for (Write& write : job->writes)
    if (write.request != nullptr) write.request->cb(write.request, 0);
  if (!storing() && asked_to_lead_) {
    const auto [from, message] = *std::exchange(asked_to_lead_, std::nullopt);
    handle(from, message);
  }
  settle();
}

void Replica::answer_stored(std::uint64_t last_index, Ack ack) {
  for (Append& one : waiting_) {
    if (one.index > last_index) break;
    if (one.done && one.ack <= ack)
      answer([done = std::exchange(one.done, nullptr), range = one.range] { done(range); });
  }
}

// ---- what hosts ask for ------------------------------------------------------------------------

bool Replica::leads() const noexcept { return started_ && !failure_ && raft_.state == RAFT_LEADER; }

// Who does not vote does not stand for election either, and so libraft never lets go of a leader
// that is silent.
bool Replica::misses_leader() const {
  return !leads() && host_.now_ms() - led_ms_ > silent_elections * settings_.election_ms;
}

Member Replica::known_leader() const {
  raft_id id = 0;
  const char* address = nullptr;
  if (started_ && !failure_ && !misses_leader())
    ::raft_leader(const_cast<struct ::raft*>(&raft_), &id, &address);
  return {id, address != nullptr ? address : "", MemberRole::voter};
}

std::string Replica::told_removed() const {
  return removed_by_ +
         " is the leader and reports that this replica was removed; to join again, start with "
         "an empty directory";
}

Error Replica::not_leader() const {
  const std::string known = leads() ? std::string() : leader();
  if (!known.empty()) return {Errc::not_leader, "the leader is " + known};
  return {Errc::not_leader, removed_by_.empty() ? "no leader is known" : told_removed()};
}

void Replica::append(std::vector<Proposal> proposals) {
  std::optional<Error> why;
  if (failure_)
    why.emplace(Errc::failed, failure_->message());
  else if (!leads())
    why = not_leader();
  else if (lacks_room_)
    why.emplace(Errc::no_space,
                "the leader's disk is full and it is transferring leadership; try again");
  else if (nobody_stores())
    why.emplace(Errc::no_space, no_majority);
  if (!why && !proposals.empty() && proposals.front().expected_end) {
    std::uint64_t end = tail_.last().end_offset;
    for (const Proposal& queued : queue_) {
      std::uint32_t records = 0;
      std::memcpy(&records, queued.batch.bytes().data(), sizeof records);
      end += records;
    }
    if (end != proposals.front().expected_end->value)
      why.emplace(std::make_error_code(std::errc::resource_unavailable_try_again),
                  "the log ends at offset " + std::to_string(end));
  }
  for (Proposal& one : proposals) {
    if (write_quorum_ > 1 && one.ack == Ack::quorum)
      one.done = [this, done = std::move(one.done)](const Result<OffsetRange>& range) {
        if (!range) return done(range);
        await_write_quorum(range->end, [done, range](const Result<void>& stored) {
          done(stored ? range : Error(Errc::indeterminate, stored.error().context()));
        });
      };
    if (why)
      answer([done = std::move(one.done), error = *why] { done(error); });
    else
      queue_.push_back(std::move(one));
  }
  settle();
}

void Replica::await_write_quorum(Offset end, Done<void> done) {
  if (!leads()) return done(not_leader());
  std::uint64_t index = tail_.last_index();
  while (index > tail_.first_index() && tail_.find(index - 1)->end_offset >= end.value) --index;
  quorum_waits_.push_back({index, host_.now_ms(), std::move(done)});
  settle();
}

void Replica::release_quorum_waits() {
  constexpr std::uint64_t timeout_ms = 10'000;
  std::erase_if(quorum_waits_, [&](QuorumWait& wait) {
    unsigned stored = 0;
    for (unsigned i = 0; leads() && i < raft_.configuration.n; ++i) {
      const bool self = raft_.configuration.servers[i].id == state_.id;
      if ((self ? raft_.last_stored : raft_.leader_state.progress[i].match_index) >= wait.index)
        ++stored;
    }
    const bool reached = leads() && applied_ >= wait.index && stored >= write_quorum_;
    if (!reached && leads() && host_.now_ms() - wait.since_ms < timeout_ms) return false;
    answer([done = std::move(wait.done), reached] {
      done(reached ? Result<void>() : Error(Errc::indeterminate, "no write quorum"));
    });
    return true;
  });
}

// Gives libraft what it may have.
void Replica::pump() {
  while (!queue_.empty() && leads() && raft_.transfer == nullptr) {
    if (tail_.bytes_after(applied_) > uncommitted_bytes_max) return;
    auto request = std::make_unique<struct ::raft_apply>();
    const std::size_t earlier = waiting_.size();
    const std::uint64_t last = tail_.last_index();
    std::size_t count = 0;
    for (std::uint64_t bytes = 0;
         count < std::min(queue_.size(), batch_max) && bytes < batch_bytes_max; ++count)
      bytes += queue_[count].batch.size();
    std::vector<struct raft_buffer> buffers(count);
    waiting_.resize(earlier + buffers.size());
    for (std::size_t i = 0; i < buffers.size(); ++i) {
      Proposal& next = queue_.front();
      waiting_[earlier + i] = {next.ack, std::move(next.done), last + i + 1, {}};
      buffers[i] = next.batch.give();
      queue_.pop_front();
    }
    const int status =
        ::raft_apply(&raft_, request.get(), buffers.data(), static_cast<unsigned>(buffers.size()),
                     [](struct raft_apply* applied, int, void*) { delete applied; });
    if (status != 0) {
      // For want of memory. What it has taken up all the same is its own to free, and must never be
      // sent.
      for (std::size_t i = raft_last_index(&raft_) - last; i < buffers.size(); ++i)
        raft_free(buffers[i].base);
      return fail(engine_error("append", status));
    }
    (void)request.release();
    if (failure_) return;
    for (std::size_t i = earlier; i < waiting_.size(); ++i) {
      Append& one = waiting_[i];
      one.range = {{tail_.find(one.index - 1)->end_offset}, {tail_.find(one.index)->end_offset}};
    }
  }
}

}  // namespace varve::inline v0::raft
