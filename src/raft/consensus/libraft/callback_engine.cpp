#include "raft/consensus/libraft/callback_engine.hpp"

#include <algorithm>
#include <cstring>
#include <memory>
#include <tuple>
#include <utility>

namespace varve::inline v0::raft {
namespace {

// Copies a message's entries into one batch, which libraft frees. Null: there is no memory.
struct raft_entry* copy_entries(const std::vector<WireEntry>& from) noexcept {
  std::size_t bytes = 0;
  for (const WireEntry& entry : from) bytes += entry.data.size();
  auto* const entries =
      static_cast<struct raft_entry*>(raft_calloc(from.size(), sizeof(struct raft_entry)));
  auto* at = static_cast<std::byte*>(raft_malloc(std::max<std::size_t>(bytes, 1)));
  if (entries == nullptr || at == nullptr) {
    raft_free(entries);
    raft_free(at);
    return nullptr;
  }
  void* const batch = at;
  for (std::size_t i = 0; i < from.size(); ++i) {
    const Bytes data = from[i].data;
    if (!data.empty()) std::memcpy(at, data.data(), data.size());
    entries[i].term = from[i].term;
    entries[i].type = from[i].type;
    entries[i].buf = {at, data.size()};
    entries[i].batch = batch;
    at += data.size();
  }
  return entries;
}

}  // namespace

std::unique_ptr<RaftEngine> make_raft_engine(const ReplicaContext& context) {
  return std::make_unique<CallbackEngine>(context);
}

std::string_view libraft_version() noexcept { return "0.15"; }

Rules guard_rules() noexcept { return Rules().set(); }

CallbackEngine::CallbackEngine(const ReplicaContext& context) : GuardedEngine(context) {
  connect_io();
  connect_storage();
  connect_fsm();
}

Result<void> CallbackEngine::start(std::vector<OwnedEntry> entries) {
  matching_ = matching_term_ = 0;
  raft_ = {};
  int status = raft_init(&raft_, &io_, &fsm_, self(), context_.settings.address.c_str());
  if (status != 0) return engine_error("start", status);
  configure();
  raise_term_if_alone();
  running_ = true;
  loaded_ = std::move(entries);
  status = raft_start(&raft_);
  loaded_ = std::vector<OwnedEntry>();
  if (status != 0) return engine_error("start", status);
  return {};
}

void CallbackEngine::stop(const std::function<void()>& drain) {
  mark_stopped();
  raft_close(&raft_, nullptr);
  // libraft now only frees what these hold. After a failure a leader would truncate its log again.
  complete_appends(appends_.size());
  drain();
  std::exchange(closed_, nullptr)(&io_);
}

// Other replicas hear of the candidacy only now.
void CallbackEngine::on_state_durable() {
  if (role() == EngineRole::candidate) raft_.election_timer_start = clock_ms();
}

void CallbackEngine::advance() {
  if (raft_.state == RAFT_UNAVAILABLE) return fail_stopped(raft_errmsg(&raft_));
  // Otherwise libraft would roll a change back itself, from entries that it may have released.
  if (raft_.state == RAFT_FOLLOWER && has(Rule::known_members))
    raft_.configuration_uncommitted_index = 0;
}

void CallbackEngine::complete_appends(std::size_t count) {
  for (; count > 0; --count) {
    struct raft_io_append* const request = appends_.front();
    appends_.pop_front();
    request->cb(request, 0);
  }
}

void CallbackEngine::set_window(unsigned threshold, unsigned trailing) {
  raft_set_snapshot_threshold(&raft_, threshold);
  raft_set_snapshot_trailing(&raft_, trailing);
}

void CallbackEngine::resize_window() {
  // A pending snapshot must release the entries that it was started for.
  if (raft_.snapshot.pending.term == 0) GuardedEngine::resize_window();
}

// ---- messages ----------------------------------------------------------------------------------

void CallbackEngine::pass(const Member& from, struct raft_message message) {
  message.server_id = from.id;
  message.server_address = from.address.c_str();
  receive_(&io_, &message);
}

void CallbackEngine::note_matching(std::uint64_t term, std::uint64_t index) noexcept {
  if (std::exchange(matching_term_, term) != term) matching_ = 0;
  matching_ = std::max(matching_, index);
}

void CallbackEngine::acknowledge(const Member& leader, std::uint64_t term, std::uint64_t index) {
  note_matching(term, index);
  context_.outbox.send(leader, AppendResult{term, 0, matching_});
}

void CallbackEngine::deliver(const Member& from, const AppendEntries& message, bool follows) {
  const std::vector<WireEntry>& entries = message.entries;
  struct raft_entry* const copied = entries.empty() ? nullptr : copy_entries(entries);
  if (!entries.empty() && copied == nullptr) return;  // the leader resends them
  if (follows) note_matching(message.term, message.prev_index + entries.size());
  struct raft_message heard {};
  heard.type = RAFT_IO_APPEND_ENTRIES;
  auto& said = heard.append_entries;
  said.term = message.term;
  said.prev_log_index = message.prev_index;
  said.prev_log_term = message.prev_term;
  said.leader_commit = message.commit;
  said.entries = copied;
  said.n_entries = static_cast<unsigned>(entries.size());
  // A deposed leader steps down and truncates in one call, before advance() runs.
  if (message.term > term() && has(Rule::known_members)) raft_.configuration_uncommitted_index = 0;
  pass(from, heard);
}

void CallbackEngine::deliver(const Member& from, const AppendResult& message) {
  struct raft_message heard {};
  heard.type = RAFT_IO_APPEND_ENTRIES_RESULT;
  heard.append_entries_result = {message.term, message.rejected, message.last_index};
  const bool counts = leads() && message.rejected == 0 && message.term == term();
  // libraft only tests whether the leader's last stored entry has a majority, which under steady
  // load it never has. So it is shown the last entry that does.
  const raft_index last_stored = raft_.last_stored;
  if (counts) raft_.last_stored = majority_with(from.id, message.last_index);
  pass(from, heard);
  if (counts) raft_.last_stored = last_stored;
}

// Returns the last entry that may commit once member `id` has the entries up to `index`.
std::uint64_t CallbackEngine::majority_with(std::uint64_t id, std::uint64_t index) const {
  std::vector<std::uint64_t> last;
  last.reserve(raft_.configuration.n);
  for (unsigned i = 0; i < raft_.configuration.n; ++i) {
    const struct raft_server& server = raft_.configuration.servers[i];
    if (server.role != RAFT_VOTER) continue;
    std::uint64_t position = match_index(i);
    if (server.id == id) position = std::max(position, std::min(index, tail_.last_index()));
    last.push_back(server.id == self() ? stored() : position);
  }
  std::sort(last.begin(), last.end(), std::greater<>());
  const std::uint64_t common = std::min(last[last.size() / 2], stored());
  const bool own = tail_.term_of(common) == term() || !has(Rule::commit_own_term);
  return own ? common : commit_index();
}

void CallbackEngine::deliver(const Member& from, const RequestVote& message) {
  // libraft votes for the target of its transfer even after another vote in that term.
  const bool voted = message.term == term() && raft_.voted_for != 0 && raft_.voted_for != from.id;
  if (voted && !message.pre_vote) return;
  struct raft_message heard {};
  heard.type = RAFT_IO_REQUEST_VOTE;
  auto& said = heard.request_vote;
  said.term = message.term;
  said.candidate_id = from.id;
  said.last_log_index = message.last_index;
  said.last_log_term = message.last_term;
  said.disrupt_leader = message.disrupt;
  said.pre_vote = message.pre_vote;
  pass(from, heard);
}

void CallbackEngine::deliver(const Member& from, const VoteResult& message) {
  // libraft ignores a later term in a refused pre-vote. If only this log is long enough, nobody
  // would ever be elected. A request that it must refuse makes it adopt the term.
  if (message.term > term() + 1 && !message.granted && role() == EngineRole::candidate) {
    if (find(from.id)) deliver(from, RequestVote{message.term, 0, 0, false, false});
    return;
  }
  struct raft_message heard {};
  heard.type = RAFT_IO_REQUEST_VOTE_RESULT;
  heard.request_vote_result = {message.term, message.granted,
                               static_cast<raft_tribool>(message.pre_vote)};
  pass(from, heard);
}

void CallbackEngine::deliver(const Member& from, const TimeoutNow& message) {
  struct raft_message heard {};
  heard.type = RAFT_IO_TIMEOUT_NOW;
  heard.timeout_now = {message.term, message.last_index, message.last_term};
  pass(from, heard);
}

// ---- leading -----------------------------------------------------------------------------------

void CallbackEngine::begin_leading() {
  // libraft makes a sole voter lead in the current term. It may have led in that term before and
  // sent entries that its disk never got, or have voted for another member. So it starts a new one.
  if (voters() == 1) {
    context_.state.enter_term(++raft_.current_term);
    context_.state.vote_for(raft_.voted_for = self());
  }
  // It can be elected while its own transfer is still pending, and libraft would refuse entries.
  if (struct raft_transfer* const open = std::exchange(raft_.transfer, nullptr)) open->cb(open);
  first_of_term_ = tail_.last_index() + 1;
  if (has(Rule::commit_own_term)) append_barrier();
}

void CallbackEngine::append_barrier() {
  auto request = std::make_unique<struct ::raft_barrier>();
  const int status =
      ::raft_barrier(&raft_, request.get(), [](struct raft_barrier* done, int) { delete done; });
  if (status != 0) return context_.control.fail(engine_error("append", status));
  std::ignore = request.release();
}

void CallbackEngine::append(std::vector<EntryBuffer> batches) {
  auto request = std::make_unique<struct ::raft_apply>();
  std::vector<struct raft_buffer> buffers(batches.size());
  for (std::size_t i = 0; i < batches.size(); ++i)
    buffers[i] = {batches[i].release(), batches[i].size()};
  const std::uint64_t last = tail_.last_index();
  const int status =
      ::raft_apply(&raft_, request.get(), buffers.data(), static_cast<unsigned>(buffers.size()),
                   [](struct raft_apply* applied, int, void*) { delete applied; });
  if (status != 0) {
    // Out of memory. libraft frees the entries that it took; they must never be sent.
    for (std::size_t i = raft_last_index(&raft_) - last; i < buffers.size(); ++i)
      raft_free(buffers[i].base);
    return context_.control.fail(engine_error("append", status));
  }
  std::ignore = request.release();
}

Result<void> CallbackEngine::change_members(const Change& change, Done<void> done) {
  struct Request {
    struct raft_change request {};
    Completions* completions = nullptr;
    Done<void> done{};
  };
  auto owner = std::make_unique<Request>(Request{{}, &context_.completions, std::move(done)});
  struct raft_change* const request = &owner->request;
  request->data = owner.get();
  const raft_change_cb finished = [](struct raft_change* ended, int result) {
    const std::unique_ptr<Request> own(static_cast<Request*>(ended->data));
    own->completions->post([callback = std::move(own->done), result] {
      callback(result == 0 ? Result<void>() : engine_error("change membership", result));
    });
  };
  const struct raft_server* const servers = raft_.configuration.servers;
  const Member& member = change.member;
  int status = 0;
  if (change.kind == Change::Kind::add_spare)
    status = raft_add(&raft_, request, member.id, member.address.c_str(), finished);
  else if (change.kind == Change::Kind::assign_role)
    status = raft_assign(&raft_, request, member.id, static_cast<int>(member.role), finished);
  else
    status = raft_remove(&raft_, request, member.id, finished);
  if (status == 0) {
    std::ignore = owner.release();
    return {};
  }
  if (status == RAFT_NOMEM) {
    // libraft may have half the entry, still point to the request, and have freed its members.
    if (raft_.leader_state.change == request) raft_.leader_state.change = nullptr;
    if (raft_.configuration.servers != servers) raft_configuration_init(&raft_.configuration);
    context_.control.lack_memory();
  }
  return engine_error("change membership", status);
}

Result<void> CallbackEngine::transfer(std::uint64_t id, std::function<void()> done) {
  if (transferring()) return engine_error("transfer leadership", RAFT_BUSY);
  transfer_ = {};
  transfer_.data = this;
  transfer_done_ = std::move(done);
  const int status = ::raft_transfer(&raft_, &transfer_, id, [](struct raft_transfer* request) {
    auto& engine = *static_cast<CallbackEngine*>(request->data);
    engine.context_.completions.post(std::exchange(engine.transfer_done_, nullptr));
  });
  if (status == 0) return {};
  transfer_done_ = nullptr;
  return engine_error("transfer leadership", status);
}

}  // namespace varve::inline v0::raft
