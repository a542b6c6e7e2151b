#include "raft/consensus/catch_up.hpp"

#include <algorithm>
#include <utility>

#include "raft/consensus/entry_repair.hpp"

namespace varve::inline v0::raft {
namespace {

// Whether the damaged entry was a different one than the committed entry of that index. Epochs
// never decrease, so a later entry tells. A whole segment may be unreadable, so the steps grow.
bool was_overwritten(const ReplicaLog& log, const FetchedEntry& committed,
                     const ReplicaPoint& damaged) {
  for (std::uint64_t after = 1; damaged.index + after < log.end().index; after += 1 + after / 16)
    if (const auto own = log.read({damaged.index + after, damaged.offset}, 1))
      return own->entries.front().epoch.value < committed.epoch;
  return false;
}

}  // namespace

Result<void> reset_log(ReplicaHost& host, ReplicaLog& log, const PersistentState& state,
                       Bytes first) {
  // A replica that has lagged or restarted does not know how many of its last entries were committed.
  const auto restart = [&](const ReplicaPoint& start) {
    const Offset end = std::min(log.end().offset, start.offset);
    return host.before_reset(log.committed(), end).and_then([&] { return log.restart(start); });
  };
  const auto message = decode_message(first, UnknownFields::refuse);
  const Fetched* const fetched = message ? message->get_if<Fetched>() : nullptr;
  if (fetched == nullptr || fetched->entries.empty()) return restart(state.point());
  std::vector<ReplicaEntry> entries;
  std::uint64_t records = 0;
  for (const FetchedEntry& one : fetched->entries) {
    if (!is_valid(one)) return restart(state.point());
    entries.push_back(stored_form(one));
    records += one.records;
  }
  if (fetched->index + entries.size() != state.index || records > state.offset ||
      entries.back().epoch.value != state.index_term)
    return restart(state.point());
  auto done = restart({fetched->index, {state.offset - records}, state.point().time});
  if (done) done = log.append(entries);
  return done ? log.sync() : done;
}

// ---- starting and ending -----------------------------------------------------------------------

void CatchUp::receive(const Member& from, const InstallSnapshot& message) {
  if (message.term < engine_.term() || message.members.empty() || context_.writes.storing()) return;
  if (session_) {
    session_->source = from;  // the previous leader may be gone
    session_->target = message;
    return report_alive(from, message.term);
  }
  if (!engine_.running()) return;
  const Tail& tail = context_.tail;
  // The log already has that entry; an earlier acknowledgement may have been lost.
  if (message.index <= tail.committed() || tail.term_of(message.index) == message.index_term)
    return engine_.acknowledge(from, message.term, std::max(tail.committed(), message.index));
  if (copy_.pauses()) return;  // the leader repeats its offer
  auto session = std::make_unique<Session>();
  session->source = from;
  session->target = message;
  session->budgeted = context_.host.begin_catch_up();
  if (!session->budgeted) return;
  session_ = std::move(session);
  scrubber_.clear_damage();  // the scrubber finds it again afterwards
  // Only a comparison shows whether the fetched entries continue this log.
  if (const std::uint64_t end = tail.find(tail.committed())->end_offset; end > 0)
    scrubber_.check_next(Offset{end - 1});
  context_.completions.post([this] {
    stop_engine();
    fetch();
  });
}

void CatchUp::stop_engine() {
  state_.set_committed(context_.tail, context_.membership);
  lifecycle_.stop_engine();
  state_.flush_first();
}

// Other replicas know only what was committed there, which can differ if the entries before the
// damage are uncommitted too. So everything from the restart point on is fetched and compared.
void CatchUp::replace_damaged() {
  finish();
  session_ = std::make_unique<Session>();
  session_->target.index = scrubber_.position().index + 1;
  session_->next = state_->point();
  if (!context_.membership.empty()) session_->target.members = context_.membership.latest().members;
  session_->asked_ms = context_.host.now_ms();
}

Member CatchUp::finish() noexcept {
  const std::unique_ptr<Session> session = std::move(session_);
  if (!session) return {};
  if (session->budgeted) context_.host.end_catch_up();
  return std::move(session->source);
}

// Restarts the engine with what the log has now.
void CatchUp::rejoin() {
  if (state_.restart_point().index != state_->index) state_.flush_first();
  session_->busy = true;
  lifecycle_.restart_engine([this](const Member& source) {
    // Committed entries match any leader's.
    if (engine_.running()) engine_.acknowledge(source, state_->term, state_->index);
  });
}

void CatchUp::on_leader_message(const Member& from, std::uint64_t term) {
  // The previous leader may be gone.
  if (session_->source.id != 0 && term >= state_->term) session_->source = from;
  report_alive(from, term);
}

void CatchUp::on_message(const Member& from) {
  if (!session_ || session_->source.id != 0) return;
  session_->source = from;
  if (!session_->busy) fetch();
}

void CatchUp::on_throttled() {
  if (takes_fetched()) session_->asked_ms = context_.host.now_ms();
  copy_.on_throttled();
}

void CatchUp::report_alive(const Member& leader, std::uint64_t term) {
  if (term < state_->term) return;
  if (term > state_->term) state_.enter_term(term);
  context_.outbox.send(leader, AppendResult{term, no_such_entry, 0});
}

// ---- requesting --------------------------------------------------------------------------------

void CatchUp::tick() {
  if (!session_) return repair_by_image();
  if (copy_.active()) return copy_.tick();
  session_->busy ? fetch_ahead() : wait_for_fetched();
}

void CatchUp::fetch() {
  if (state_->index >= session_->target.index) return rejoin();
  session_->asked_ms = context_.host.now_ms();
  session_->asked_others = 0;
  session_->next = state_->point();
  session_->reset.reset();
  ask_for_next();
}

void CatchUp::ask_for_next() {
  session_->asked = true;
  // Stay with the replica that replied, or each request would first wait for a dead leader.
  const Member& peer = session_->answered.id != 0 ? session_->answered : session_->source;
  const ReplicaPoint& next = session_->next;
  if (peer.id != 0) context_.outbox.send(peer, Fetch{next.index, next.offset.value});
}

// Fetches while a job stores, so that a slow disk covers more with each flush. Otherwise a replica
// would never catch up with a steady stream of large entries.
void CatchUp::fetch_ahead() {
  constexpr std::size_t ahead_bytes_max = 4u << 20;
  const Session& now = *session_;
  if (now.storing && !now.asked && !damaged() && now.arrived.bytes < ahead_bytes_max &&
      now.next.index < now.target.index)
    ask_for_next();
}

// The source may be gone or damaged there, so the other members are asked too. If none replies,
// the engine restarts and a later leader starts a new catch-up.
void CatchUp::wait_for_fetched() {
  const std::uint64_t patience_ms =
      context_.patience_ms(session_->answered.id != 0 ? session_->answered : session_->source);
  const std::uint64_t give_up_ms = 4 * patience_ms;
  const std::uint64_t waited = context_.host.now_ms() - session_->asked_ms;
  if (state_->begins) {
    if (waited >= full_disk_retry_ms) begin_reset();
    return;
  }
  if (waited > give_up_ms) return damaged() ? fetch() : rejoin();
  if (waited <= patience_ms * (session_->asked_others + 1)) return;
  ++session_->asked_others;
  session_->answered = {};
  for (const Member& member : session_->target.members)
    if (member.id != state_->id) context_.outbox.send(member, Fetch{state_->index, state_->offset});
}

// ---- storing -----------------------------------------------------------------------------------

void CatchUp::receive(const Member& from, const Fetched& message) {
  const bool expected = takes_fetched() || (session_ && session_->storing);
  if (!expected) return;
  if (message.index != session_->next.index) return stage_first(message);
  session_->reset.reset();
  session_->answered = from;
  session_->asked = false;
  // The message borrows from a buffer that does not outlive this call.
  Arrived& arrived = session_->arrived;
  arrived.messages.push_back(encode_message(message));
  arrived.bytes += arrived.messages.back().size();
  const auto kept = decode_message(arrived.messages.back());
  for (const FetchedEntry& entry : kept->get<Fetched>().entries) {
    arrived.entries.push_back(entry);
    ++session_->next.index;
    session_->next.offset = session_->next.offset + entry.records;
  }
  if (!session_->busy) store_fetched();
}

// The leader of the latest known term has every entry committed until then. So a damaged entry
// after the end of its log was never committed.
void CatchUp::receive(const Member& from, const Ended& message) {
  const bool at_damage = damaged() && scrubber_.position().index == state_->index;
  if (!takes_fetched() || !at_damage || message.index != state_->index) return;
  if (message.term < state_->term) return;
  session_->answered = from;
  store_fetched();
}

void CatchUp::store_fetched() {
  const auto job = std::make_shared<StoreJob>();
  job->arrived = std::exchange(session_->arrived, {});
  job->base = state_->index;
  session_->busy = session_->storing = true;
  const std::vector<FetchedEntry>& arrived = job->arrived.entries;
  std::size_t& known = job->known;
  while (known < arrived.size() &&
         context_.tail.term_of(job->base + known + 1) == arrived[known].epoch)
    ++known;
  if (damaged() && !arrived.empty() && scrubber_.position().index == job->base + known)
    job->damaged = scrubber_.position();
  context_.host.run([this, job] { job->result = write(*job); },
                    [this, job] {
                      if (context_.control.failed()) return;
                      session_->busy = session_->storing = false;
                      session_->lacks_space = !job->result;
                      if (job->result) {
                        note_stored(*job);
                      } else if (job->result.error() == Errc::no_space) {
                        session_->arrived = {};  // requested again after a timeout
                        session_->next = state_->point();
                      } else {
                        return context_.control.fail(job->result.error());
                      }
                      context_.control.settle();
                    },
                    false);
}

// Runs on the host's disk thread.
Result<void> CatchUp::write(StoreJob& job) const {
  if (auto durable = state_.check(); !durable) return durable;
  ReplicaLog& log = context_.log;
  const std::vector<FetchedEntry>& arrived = job.arrived.entries;
  std::vector<ReplicaEntry> entries;
  for (std::size_t i = job.known; i < arrived.size(); ++i)
    entries.push_back(stored_form(arrived[i]));
  if (entries.empty() && !arrived.empty()) return {};
  if (job.damaged && !was_overwritten(log, arrived[job.known], *job.damaged)) {
    // was_overwritten() has answered for one epoch only.
    const auto other = std::find_if(entries.begin(), entries.end(), [&](const ReplicaEntry& one) {
      return one.epoch != entries.front().epoch;
    });
    const auto repaired = repair_entries(log, *job.damaged, {entries.begin(), other});
    if (repaired.has_value()) {
      job.repaired = *repaired;
      return {};
    }
    // Errc::invalid_argument: a different entry was there, so the rest conflicts too.
    if (repaired.error() != Errc::invalid_argument) return repaired.error();
  }
  Result<void> result;
  if (log.end().index > job.base + job.known) {
    context_.host.before_overwrite(log, job.base + job.known);
    result = log.truncate(job.base + job.known);
  }
  if (result) result = log.append(entries);
  return result ? log.sync() : result;
}

void CatchUp::note_stored(StoreJob& job) {
  Tail& tail = context_.tail;
  std::vector<FetchedEntry>& entries = job.arrived.entries;
  if (job.repaired > 0) entries.resize(job.known + job.repaired);
  const std::uint64_t term = state_->term;
  note_fetched(entries);
  context_.log.commit(state_.restart_point().offset);  // a restart could replace the later entries
  bool healed = false;
  if (job.known < entries.size() || entries.empty()) {
    tail.truncate(job.base + job.known + 1);
    healed = damaged();  // the entry is replaced or truncated
    scrubber_.clear_damage();
  }
  for (std::size_t i = job.known; i < entries.size(); ++i)
    tail.append(entries[i].epoch, entries[i].records, 0);
  tail.trim(state_->index);
  scrubber_.count_repairs(job.repaired);
  session_->bytes_since_flush += job.arrived.bytes;
  if (state_.restart_point_is_due(session_->bytes_since_flush) || state_->term != term) {
    state_.flush_first();
    session_->bytes_since_flush = 0;
  }
  if (healed)
    rejoin();
  else if (!session_->arrived.entries.empty())
    store_fetched();
  else if (session_->asked)
    session_->asked_ms = context_.host.now_ms();  // the reply is on its way
  else
    fetch();
}

// Moves the state's commit position over `entries`.
void CatchUp::note_fetched(const std::vector<FetchedEntry>& entries) {
  PersistentState& state = *state_;
  for (const FetchedEntry& entry : entries) {
    if (const auto table = readers_in(stored_form(entry))) state_.adopt_readers(*table);
    ++state.index;
    state.offset += entry.records;
    state.index_term = entry.epoch;
    // The source may know a later leader than this replica does.
    if (entry.epoch > state.term) state.enter(entry.epoch);
    if (entry.records > 0) continue;
    if (auto members = decode_change(entry.body)) {
      state.configuration_index = state.index;
      state.members = std::move(*members);
    }
  }
  // A sole member that has moved has another address than the last list in the log says.
  const InstallSnapshot& target = session_->target;
  if (target.configuration_index >= state.configuration_index &&
      state.index >= target.configuration_index && target.configuration_index != 0) {
    state.configuration_index = target.configuration_index;
    state.members = target.members;
  }
}

// ---- when the source has deleted the entries ---------------------------------------------------

void CatchUp::receive(const Member& from, const Forgotten& message) {
  if (!takes_fetched()) return;
  if (auto& reset = session_->reset;
      reset && reset->source == from.id && message.index == reset->first_index + 1) {
    // A source without committed entries repeats its reply. So does one that still had earlier
    // requests to answer, but not this often: it reads for four at a time.
    constexpr int repeats_max = 8;
    if (!message.next.empty() || ++reset->repeats < repeats_max) return ask_for_first(from);
    return continue_at(reset->after, true);
  }
  if (may_skip_to(from, message)) skip_deleted(from, message, false);
}

void CatchUp::receive(const Member& from, const Compacted& message) {
  if (!takes_fetched() || copy_.pauses()) return;
  if (may_skip_to(from, message.start)) skip_deleted(from, message.start, true);
}

// Another replica may still have the entries, above all the leader.
bool CatchUp::may_skip_to(const Member& from, const Forgotten& start) const noexcept {
  const bool nobody_has_it = damaged() && session_->asked_others > 1;
  return start.index > state_->index && !start.members.empty() &&
         (from.id == session_->source.id || nobody_has_it);
}

// Continues where the source's log begins. If this log has the same entry there, it also has the
// earlier ones, possibly damaged, and keeps the later ones. Otherwise it is reset, or replaced by
// an image if the source is `compacted`. If the local entry is unreadable, the next one decides.
void CatchUp::skip_deleted(const Member& from, const Forgotten& message, bool compacted) {
  struct Place {
    Forgotten others;
    Result<ReplicaEntries> own = ReplicaEntries{};
  };
  session_->busy = true;
  const auto place = std::make_shared<Place>(Place{message});
  context_.host.run(
      [this, place] {
        Forgotten& others = place->others;
        place->own = context_.log.read({others.index - 1, {}}, 1);
        for (const EntryHead& entry : others.next) {
          if (place->own || place->own.error() != Errc::corrupt) return;
          ++others.index;
          others.offset += entry.records;
          others.epoch = entry.epoch;
          place->own = context_.log.read({others.index - 1, {}}, 1);
        }
      },
      [this, place, from, compacted, first_index = message.index - 1] {
        if (context_.control.failed()) return;
        session_->busy = false;
        if (!place->own && compacted) return copy_image(from, context_.log.end().index);
        if (!place->own) return;  // all are damaged: another log may begin elsewhere
        const Forgotten& others = place->others;
        const std::vector<ReplicaEntry>& entries = place->own->entries;
        const bool resets = entries.empty() || entries[0].epoch.value != others.epoch;
        if (resets && compacted) {
          copy_image(from, others.index);  // local entries from there on were never committed
        } else if (resets && others.offset > state_->offset) {
          session_->reset = Reset{from.id, first_index, others};
          ask_for_first(from);
        } else {
          continue_at(others, resets);
        }
        context_.control.settle();
      },
      false);
}

// An ordinary Fetch, so that every version answers it. Its offset is only a hint for the index.
void CatchUp::ask_for_first(const Member& from) {
  session_->asked_ms = context_.host.now_ms();
  context_.outbox.send(from, Fetch{session_->reset->first_index, 0});
}

// The first entries are made durable before the state says that the log is to be reset. A crash
// after that point resets the log without asking another replica.
void CatchUp::stage_first(const Fetched& message) {
  const std::optional<Reset>& reset = session_->reset;
  if (!takes_fetched() || !reset || message.index != reset->first_index) return;
  const std::uint64_t count = reset->after.index - reset->first_index;
  if (message.entries.size() < count) return continue_at(reset->after, true);
  Fetched first = message;
  first.entries.resize(static_cast<std::size_t>(count));
  session_->first = encode_message(std::move(first));
  session_->busy = true;
  const auto staged = std::make_shared<Result<void>>();
  context_.host.run(
      [this, staged, bytes = Bytes(session_->first)] {
        *staged = state_.check();
        if (*staged) *staged = context_.log.stage(bytes);
      },
      [this, staged] {
        if (context_.control.failed()) return;
        session_->busy = false;
        // On a full disk the reset is what frees space, so it goes ahead with the copy in memory.
        if (!*staged && staged->error() != Errc::no_space)
          context_.control.fail(staged->error());
        else
          continue_at(session_->reset->after, true);
        context_.control.settle();
      },
      false);
}

// Takes everything up to `position` as committed. `resets`: this log does not have that entry.
void CatchUp::continue_at(const Forgotten& position, bool resets) {
  state_->begins = resets;
  move_commit_position(*state_, position);
  session_->reset.reset();  // `position` may be part of it
  state_.flush_first();
  resets ? begin_reset() : rejoin();
}

// The state already says that the log is to be reset, so a restart would finish this. Nothing else
// is stored until it is done.
void CatchUp::begin_reset() {
  session_->busy = true;
  session_->asked_ms = context_.host.now_ms();
  const auto result = std::make_shared<Result<void>>();
  context_.host.run(
      [this, result, state = *state_, first = Bytes(session_->first)] {
        *result = state_.check();
        if (*result) context_.host.before_overwrite(context_.log, 0);
        if (*result) *result = reset_log(context_.host, context_.log, state, first);
      },
      [this, result] {
        if (context_.control.failed()) return;
        session_->busy = false;
        if (!*result) {
          // wait_for_fetched() retries on a full disk.
          if (result->error() != Errc::no_space) context_.control.fail(result->error());
          return context_.control.settle();
        }
        state_->begins = false;
        scrubber_.clear_damage();
        context_.tail.reset(state_->index, state_->index_term, state_->offset);
        state_.flush_first();
        if (!std::exchange(session_->first, {}).empty())
          context_.host.run([this] { (void)(state_.check() && context_.log.stage({})); }, [] {},
                            false);
        fetch();
        context_.control.settle();
      },
      false);
}

// ---- images ------------------------------------------------------------------------------------

// Any local entry may have helped to commit, so the image must reach the last one.
void CatchUp::repair_by_image() {
  if (context_.writes.storing()) return;
  const std::optional<Member> source = scrubber_.image_source();
  if (!source) return;
  auto session = std::make_unique<Session>();
  session->source = *source;
  session->target.members = engine_.running() ? engine_.members() : state_->members;
  session->budgeted = context_.host.begin_catch_up();
  if (!session->budgeted) return;
  session_ = std::move(session);
  scrubber_.on_image_started();
  if (engine_.running()) stop_engine();
  copy_image(*source, std::max(context_.tail.last_index(), context_.log.end().index));
}

void CatchUp::copy_image(const Member& source, std::uint64_t least_index) {
  session_->busy = true;
  session_->reset.reset();
  copy_.start(source, least_index);
}

void CatchUp::on_copied(bool installed) {
  session_->busy = false;
  scrubber_.on_image_finished(installed);
  installed ? fetch() : rejoin();
}

}  // namespace varve::inline v0::raft
