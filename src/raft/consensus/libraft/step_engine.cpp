#include "raft/consensus/libraft/step_engine.hpp"

#include <algorithm>
#include <array>
#include <limits>
#include <memory>
#include <utility>

namespace varve::inline v0::raft {
namespace {

struct raft_event event_of(enum raft_event_type type) noexcept {
  struct raft_event event {};
  event.type = type;
  return event;
}

// Applies `change` to `members`. Returns libraft's status.
int apply_change(Members& members, const RaftEngine::Change& change) {
  using Kind = RaftEngine::Change::Kind;
  const Member& member = change.member;
  const auto known = std::find_if(members.begin(), members.end(),
                                  [&](const Member& one) { return one.id == member.id; });
  if (change.kind == Kind::add_spare) {
    if (member.id == 0) return RAFT_BADID;
    members.push_back({member.id, member.address, MemberRole::spare});
  } else if (known == members.end()) {
    return RAFT_BADID;
  } else if (change.kind == Kind::assign_role) {
    known->role = member.role;
  } else {
    members.erase(known);
  }
  struct raft_configuration checked {};
  const int status = make_configuration(checked, members);
  raft_configuration_close(&checked);
  return status;
}

}  // namespace

std::unique_ptr<RaftEngine> make_raft_engine(const ReplicaContext& context) {
  return std::make_unique<StepEngine>(context);
}

std::string_view libraft_version() noexcept { return "0.22"; }

Rules guard_rules() noexcept {
  return Rules()
      .set(static_cast<std::size_t>(Rule::known_members))
      .set(static_cast<std::size_t>(Rule::vote_anyway));
}

// ---- lifetime ----------------------------------------------------------------------------------

Result<void> StepEngine::start(std::vector<OwnedEntry> entries) {
  StateStore& state = context_.state;
  window_.assign(std::make_move_iterator(entries.begin()), std::make_move_iterator(entries.end()));
  stored_ = tail_.last_index();
  applied_ = snapshot_index_ = state->index;
  committed_members_index_ = 0;
  raft_ = {};
  int status = raft_init(&raft_, nullptr, nullptr, self(), context_.settings.address.c_str());
  if (status != 0) return engine_error("start", status);
  running_ = true;
  raft_seed(&raft_, static_cast<unsigned>(context_.host.random()));
  raft_set_max_inflight_entries(&raft_, std::numeric_limits<unsigned>::max());
  configure();
  raise_term_if_alone();
  if (is_sole_voter()) {  // see begin_own_term()
    state.enter_term(state->term + 1);
    state.vote_for(self());
  }
  struct raft_snapshot_metadata snapshot {
    state->index, state->index_term, {}, state->configuration_index
  };
  // After an error libraft frees the array and its batch.
  std::unique_ptr<void, decltype(&raft_free)> batch(raft_malloc(1), raft_free);
  std::unique_ptr<struct raft_entry[], decltype(&raft_free)> loaded(
      static_cast<struct raft_entry*>(raft_calloc(window_.size() + 1, sizeof(struct raft_entry))),
      raft_free);
  if (!batch || !loaded) return engine_error("start", RAFT_NOMEM);
  for (std::size_t i = 0; i < window_.size(); ++i)
    loaded[i] = entry_of(window_[i].view(), batch.get());
  if (state->index > 0) status = make_configuration(snapshot.configuration, state->members);
  if (status != 0) return engine_error("start", status);
  struct raft_event event = event_of(RAFT_START);
  event.start = {state->term,
                 state->vote,
                 state->index > 0 ? &snapshot : nullptr,
                 state->index + 1,
                 window_.empty() ? nullptr : loaded.get(),
                 static_cast<unsigned>(window_.size())};
  status = step(event);
  if (status == 0) return {};
  if (!window_.empty()) {
    (void)batch.release();
    (void)loaded.release();
  }
  return engine_error("start", status);
}

void StepEngine::stop(const std::function<void()>& drain) {
  mark_stopped();
  raft_close(&raft_, nullptr);
  window_.clear();
  writes_.clear();
  followers_.clear();
  if (change_) finish_change(RAFT_SHUTDOWN);
  if (transfer_) context_.completions.post(std::exchange(transfer_, std::nullopt)->done);
  drain();
}

// ---- stepping ----------------------------------------------------------------------------------

// Time stands still for a candidate whose requests are held until its vote is durable.
std::uint64_t StepEngine::now() {
  const std::uint64_t host_ms = clock_ms();
  if (role() == EngineRole::candidate && !context_.state.keeps_promises())
    skew_ms_ = now_ms_ - host_ms;
  return now_ms_ = host_ms + skew_ms_;
}

void StepEngine::on_state_durable() {
  if (role() == EngineRole::candidate) skew_ms_ = now_ms_ - clock_ms();
}

// Returns libraft's status. `entries`: those that the event adds to the log.
int StepEngine::step(struct raft_event event, std::vector<OwnedEntry> entries) {
  event.time = now();
  struct raft_update update {};
  const int status = raft_step(&raft_, &event, &update);
  if (status == RAFT_NOMEM && (event.type == RAFT_START || event.type == RAFT_RECEIVE)) {
    // After a failed copy libraft still points to the freed list, and would free it again.
    raft_configuration_init(&raft_.configuration);
    raft_configuration_init(&raft_.configuration_committed);
  }
  if (status != 0) return status;
  StateStore& state = context_.state;
  if (raft_current_term(&raft_) != state->term) state.enter_term(raft_current_term(&raft_));
  if (raft_voted_for(&raft_) != state->vote) state.vote_for(raft_voted_for(&raft_));
  if ((update.flags & (RAFT_UPDATE_STATE)) != 0) followers_.clear();
  try {
    if ((update.flags & (RAFT_UPDATE_ENTRIES)) != 0) store_update(update, std::move(entries));
    for (unsigned i = 0; i < update.messages.n; ++i) send(update.messages.batch[i]);
  } catch (...) {  // libraft is now ahead of the log
    context_.control.lack_memory();
  }
  return 0;
}

// For events that libraft refuses only if it cannot continue.
void StepEngine::check(int status) {
  if (status == RAFT_NOMEM)
    context_.control.lack_memory();
  else if (status != 0)
    fail_stopped(raft_strerror(status));
}

void StepEngine::store_update(const struct raft_update& update, std::vector<OwnedEntry> entries) {
  if (entries.empty()) {  // the barrier that libraft appends after an election
    const std::unique_ptr<void, decltype(&raft_free)> own(update.entries.batch->batch, raft_free);
    const WireEntry barrier = view_of(*update.entries.batch);
    entries.push_back({barrier.term, barrier.type, EntryBuffer::copy_of(barrier.data)});
  }
  if (update.entries.index <= tail_.last_index()) drop_suffix(update.entries.index);
  std::vector<WireEntry> views;
  views.reserve(entries.size());
  for (OwnedEntry& entry : entries) views.push_back(window_.emplace_back(std::move(entry)).view());
  writes_.push_back({tail_.last_index() + views.size(), {}});
  store(views);
}

void StepEngine::drop_suffix(std::uint64_t index) {
  stored_ = std::min(stored_, index - 1);
  for (PendingWrite& write : writes_) write.last_index = std::min(write.last_index, index - 1);
  for (std::uint64_t last = tail_.last_index(); last >= index; --last) {
    if (!writes_.empty()) writes_.back().truncated.push_back(std::move(window_.back()));
    window_.pop_back();
  }
  truncate(index);
}

void StepEngine::complete_appends(std::size_t count) {
  const std::uint64_t before = stored_;
  for (; count > 0; --count, writes_.pop_front())
    stored_ = std::max(stored_, writes_.front().last_index);
  if (stored_ == before) return;
  struct raft_event event = event_of(RAFT_PERSISTED_ENTRIES);
  event.persisted_entries.index = stored_;
  check(step(event));
}

void StepEngine::run_timers() {
  if (context_.control.failed()) return;
  if (role() == EngineRole::leader)
    repeat_contacts();
  else if (now() >= raft_timeout(&raft_) && stored_ == tail_.last_index() && is_sole_voter())
    begin_own_term();
  if (!context_.control.failed()) check(step(event_of(RAFT_TIMEOUT)));
}

bool StepEngine::is_sole_voter() const noexcept {
  if (context_.membership.empty()) return false;
  const Members& all = context_.membership.latest().members;
  const auto votes = [](const Member& one) { return one.role == MemberRole::voter; };
  return std::count_if(all.begin(), all.end(), votes) == 1 &&
         std::find_if(all.begin(), all.end(), votes)->id == self();
}

// libraft makes a sole voter lead in the current term. It may have led in that term before and sent
// entries that its disk never got, or have voted for another member. So it first grants itself a
// vote in the next term. That restarts its election timer, so its clock skips ahead.
void StepEngine::begin_own_term() {
  deliver({self(), context_.settings.address},
          RequestVote{term() + 1, tail_.last_index(), tail_.last().term, true, false});
  skew_ms_ += raft_timeout(&raft_) - now_ms_;
}

void StepEngine::advance() {
  // Readers see only what the local disk has. A leader shows nothing before its own first entry.
  const std::uint64_t visible = std::min(commit_index(), stored_);
  if (visible > applied_ && (role() != EngineRole::leader || tail_.term_of(visible) == term()))
    applied_ = visible;
  commit_members(applied_);
  if (change_) advance_change();
  if (transfer_) advance_transfer();
}

// Tells libraft that the member list in effect after entry `index` is committed.
void StepEngine::commit_members(std::uint64_t index) {
  const Configuration* const committed = context_.membership.as_of(index);
  if (committed == nullptr || committed->index <= committed_members_index_) return;
  struct raft_event event = event_of(RAFT_CONFIGURATION);
  event.configuration.index = committed_members_index_ = committed->index;
  const int status = make_configuration(event.configuration.conf, committed->members);
  check(status != 0 ? status : step(event));
}

// ---- the window --------------------------------------------------------------------------------

void StepEngine::set_window(unsigned threshold, unsigned trailing) {
  threshold_ = std::max(threshold, 1u);
  trailing_ = trailing;
}

void StepEngine::resize_window() {
  if (tail_.committed() - snapshot_index_ >= threshold_) take_snapshot();
  GuardedEngine::resize_window();
}

void StepEngine::take_snapshot() {
  const std::uint64_t index = tail_.committed();
  const Configuration& configuration = context_.membership.oldest();
  note_snapshot(index, configuration);
  struct raft_event event = event_of(RAFT_SNAPSHOT);
  event.snapshot.metadata = {index, *tail_.term_of(index), {}, configuration.index};
  // One more, because the tail also knows the term of the entry before the window.
  event.snapshot.trailing = trailing_ + 1;
  const int status =
      make_configuration(event.snapshot.metadata.configuration, configuration.members);
  check(status != 0 ? status : step(event));
  snapshot_index_ = index;
  if (index > trailing_) tail_.trim(index - trailing_);
  while (window_.size() > tail_.last_index() - tail_.first_index()) window_.pop_front();
}

// ---- leading -----------------------------------------------------------------------------------

std::uint64_t StepEngine::match_of(std::uint64_t id) const noexcept {
  raft_index index = 0;
  return raft_match_index(&raft_, id, &index) == 0 ? index : 0;
}

// libraft appends a barrier itself only if it has uncommitted entries.
void StepEngine::begin_leading() {
  const bool has_own = tail_.last().term == term();
  first_of_term_ = tail_.last_index() + (has_own ? 0 : 1);
  if (!has_own) append_barrier();
}

int StepEngine::submit(std::vector<OwnedEntry> entries) {
  std::vector<struct raft_entry> described;
  described.reserve(entries.size());
  // libraft requires a batch here, but never frees it.
  for (const OwnedEntry& entry : entries) described.push_back(entry_of(entry.view(), this));
  struct raft_event event = event_of(RAFT_SUBMIT);
  event.submit = {described.data(), static_cast<unsigned>(described.size())};
  return step(event, std::move(entries));
}

void StepEngine::append(std::vector<EntryBuffer> batches) {
  std::vector<OwnedEntry> entries;
  entries.reserve(batches.size());
  for (EntryBuffer& batch : batches) entries.push_back({term(), entry_command, std::move(batch)});
  check(submit(std::move(entries)));
}

void StepEngine::append_barrier() {
  constexpr std::array<std::byte, 8> zeros{};
  std::vector<OwnedEntry> entries;
  entries.push_back({term(), entry_barrier, EntryBuffer::copy_of(zeros)});
  check(submit(std::move(entries)));
}

Result<void> StepEngine::change_members(const Change& change, Done<void> done) {
  Members changed = members();
  int status = transfer_ ? RAFT_NOTLEADER : change_ ? RAFT_CANTCHANGE : 0;
  if (status == 0) status = apply_change(changed, change);
  if (status != 0) return engine_error("change membership", status);
  PendingChange pending{encode_members(changed), term(), 0, 0, std::move(done)};
  const Member& member = change.member;
  if (change.kind == Change::Kind::assign_role && member.role == MemberRole::voter &&
      match_of(member.id) < tail_.last_index()) {
    struct raft_event event = event_of(RAFT_CATCH_UP);
    event.catch_up.server_id = pending.promoted = member.id;
    status = step(event);
  } else {
    status = submit_change(pending);
  }
  if (status != 0) return engine_error("change membership", status);
  change_ = std::move(pending);
  return {};
}

int StepEngine::submit_change(PendingChange& change) {
  std::vector<OwnedEntry> entries;
  entries.push_back({term(), entry_change, EntryBuffer::copy_of(change.members)});
  change.index = tail_.last_index() + 1;
  const int status = submit(std::move(entries));
  if (status == RAFT_NOMEM) context_.control.lack_memory();
  return status;
}

void StepEngine::advance_change() {
  if (!leads() || term() != change_->term) return finish_change(RAFT_LEADERSHIPLOST);
  if (change_->index != 0) {
    if (applied_ >= change_->index) finish_change(0);
    return;
  }
  int progress = RAFT_CATCH_UP_ABORTED;
  (void)::raft_catch_up(&raft_, change_->promoted, &progress);
  if (progress == RAFT_CATCH_UP_ABORTED) return finish_change(RAFT_NOCONNECTION);
  if (progress != RAFT_CATCH_UP_FINISHED || transfer_) return;
  if (const int status = submit_change(*change_); status != 0) finish_change(status);
}

void StepEngine::finish_change(int status) {
  context_.completions.post([done = std::move(change_->done), status] {
    done(status == 0 ? Result<void>() : engine_error("change membership", status));
  });
  change_.reset();
}

Result<void> StepEngine::transfer(std::uint64_t id, std::function<void()> done) {
  if (transfer_) return engine_error("transfer leadership", RAFT_BUSY);
  const auto target = find(id);
  if (!target || id == self() || target->role != MemberRole::voter)
    return engine_error("transfer leadership", RAFT_BADID);
  transfer_ = {id, term(), clock_ms() + context_.settings.election_ms, false, std::move(done)};
  return {};
}

// libraft would send its only TimeoutNow at the target's next acknowledgement, even if the target
// still lags and ignores it. So libraft learns of the transfer once the target has every entry.
void StepEngine::advance_transfer() {
  const std::uint64_t now_ms = clock_ms();
  const bool still_leads = leads() && term() == transfer_->term;
  if (still_leads && !transfer_->begun && match_of(transfer_->target) == tail_.last_index()) {
    transfer_->begun = true;
    transfer_->deadline_ms = now_ms + context_.settings.election_ms;
    struct raft_event event = event_of(RAFT_TRANSFER);
    event.transfer.server_id = transfer_->target;
    (void)step(event);  // after an error there is no transferee
  }
  bool finished = now_ms >= transfer_->deadline_ms;
  if (still_leads && transfer_->begun) finished = raft_transferee(&raft_) == 0;
  if (!still_leads) finished = finished || leads() || leader().id == transfer_->target;
  if (!finished) return;
  context_.completions.post(std::move(transfer_->done));
  transfer_.reset();
  if (change_) advance_change();
}

}  // namespace varve::inline v0::raft
