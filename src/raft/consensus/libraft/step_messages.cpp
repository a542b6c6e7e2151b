// Converts between varve's messages and those of libraft 0.22. libraft only asserts what it expects
// of a message, so what would break an assertion is corrected or dropped here.
#include <algorithm>
#include <memory>
#include <utility>

#include "raft/consensus/libraft/step_engine.hpp"

namespace varve::inline v0::raft {
namespace {

struct raft_message message_of(enum raft_message_type type) noexcept {
  struct raft_message message {};
  message.type = type;
  return message;
}

}  // namespace

// ---- receiving ---------------------------------------------------------------------------------

int StepEngine::pass(const Member& from, struct raft_message message,
                     std::vector<OwnedEntry> entries) {
  message.server_id = from.id;
  message.server_address = from.address.c_str();
  struct raft_event event {};
  event.type = RAFT_RECEIVE;
  event.receive.message = &message;
  return step(event, std::move(entries));
}

void StepEngine::acknowledge(const Member& leader, std::uint64_t term, std::uint64_t index) {
  context_.outbox.send(leader, AppendResult{term, 0, index});
}

void StepEngine::deliver(const Member& from, const AppendEntries& message, bool) {
  // libraft's reply to an earlier term has an uninitialized last index.
  if (message.term < term()) {
    send_result(from, {term(), message.prev_index, message.prev_index > 0 ? stored_ : 0});
    return;
  }
  if (message.prev_index > 0 && message.prev_term == 0) return;
  // libraft takes the index of a message's first entry for that of any member list in it, so each
  // list starts a message. It also remembers only one list to roll back to, so it is told that the
  // previous one is committed: no leader appends a list before that.
  const bool splits = has(Rule::known_members);
  const auto is_change = [&](const WireEntry& one) { return splits && one.type == entry_change; };
  AppendEntries head{message.term, message.prev_index, message.prev_term, message.commit, {}};
  std::span<const WireEntry> rest = message.entries;
  if (rest.empty()) pass_entries(from, head, rest);
  while (!rest.empty()) {
    const std::span<const WireEntry> part(rest.begin(),
                                          std::find_if(rest.begin() + 1, rest.end(), is_change));
    if (is_change(part.front())) commit_members(head.prev_index);
    head.commit = std::min<std::uint64_t>(message.commit, head.prev_index + part.size());
    if (context_.control.failed() || !pass_entries(from, head, part)) return;
    head.prev_index += part.size();
    head.prev_term = part.back().term;
    rest = rest.subspan(part.size());
  }
}

// Returns whether libraft took the entries, which must all be new.
bool StepEngine::pass_entries(const Member& from, const AppendEntries& head,
                              std::span<const WireEntry> entries) {
  // libraft frees the batch of entries that it does not take. It is only a token here.
  std::unique_ptr<void, decltype(&raft_free)> batch(entries.empty() ? nullptr : raft_malloc(1),
                                                    raft_free);
  if (!entries.empty() && !batch) return false;  // the leader resends them
  std::vector<OwnedEntry> copies;
  std::vector<struct raft_entry> described;
  copies.reserve(entries.size());
  described.reserve(entries.size());
  for (const WireEntry& entry : entries) {
    copies.push_back({entry.term, entry.type, EntryBuffer::copy_of(entry.data)});
    described.push_back(entry_of(entry, batch.get()));
  }
  struct raft_message message = message_of(RAFT_APPEND_ENTRIES);
  message.append_entries = {0,
                            head.term,
                            head.prev_index,
                            head.prev_term,
                            head.commit,
                            described.data(),
                            static_cast<unsigned>(described.size())};
  const int status = pass(from, message, std::move(copies));
  const bool taken = status == 0 && raft_last_index(&raft_) == head.prev_index + entries.size();
  if (!taken) (void)batch.release();
  check(status);
  return taken && !context_.control.failed();
}

void StepEngine::pass_result(const Member& from, const AppendResult& message) {
  struct raft_message heard = message_of(RAFT_APPEND_ENTRIES_RESULT);
  heard.append_entries_result = {0, message.term, message.rejected, message.last_index, 0, 0};
  check(pass(from, heard));
}

void StepEngine::deliver(const Member& from, const AppendResult& message) {
  if (!leads() || message.term != term() || !find(from.id)) return pass_result(from, message);
  if (from.id == self()) return;
  Follower& follower = followers_[from.id];
  follower.replied_ms = clock_ms();
  const std::uint64_t match = match_of(from.id);
  AppendResult result = message;
  if (result.rejected == 0 && std::min(result.last_index, tail_.last_index()) > match) {
    follower.pipelining = true;
    follower.sent_until.reset();
  } else if (result.rejected > 0) {
    // A late rejection must not take libraft below what the member has acknowledged since.
    if (result.rejected <= match) result.rejected = 0;
    result.last_index = result.rejected > 0 ? std::max(result.last_index, match) : 0;
  }
  pass_result(from, result);
}

// At each timeout libraft falls back to probing every member that has not replied since the last
// one, which is only a heartbeat ago. So recent replies are repeated, as empty acknowledgements.
void StepEngine::repeat_contacts() {
  const std::uint64_t now_ms = clock_ms();
  for (const auto& [id, follower] : followers_)
    if (follower.replied_ms && now_ms - *follower.replied_ms < context_.settings.election_ms / 2)
      pass_result({id}, {term(), 0, 0});
}

void StepEngine::deliver(const Member& from, const RequestVote& message) {
  struct raft_message heard = message_of(RAFT_REQUEST_VOTE);
  heard.request_vote = {2,
                        message.term,
                        from.id,
                        message.last_index,
                        message.last_term,
                        message.disrupt,
                        message.pre_vote};
  check(pass(from, heard));
}

void StepEngine::deliver(const Member& from, const VoteResult& message) {
  // libraft reads its candidate state in any role.
  if (role() != EngineRole::candidate || (message.granted && message.term > term() + 1)) return;
  const unsigned char version = message.pre_vote != 0 ? 2 : 1;  // 2 says which kind of vote it is
  struct raft_message heard = message_of(RAFT_REQUEST_VOTE_RESULT);
  heard.request_vote_result = {
      version, message.term, message.granted, message.pre_vote == is_pre_vote, 0, 0};
  check(pass(from, heard));
}

void StepEngine::deliver(const Member& from, const TimeoutNow& message) {
  if (is_sole_voter()) return;  // it would lead without a term of its own
  struct raft_message heard = message_of(RAFT_TIMEOUT_NOW);
  heard.timeout_now = {0, message.term, message.last_index, message.last_term};
  check(pass(from, heard));
}

// ---- sending -----------------------------------------------------------------------------------

// A message that is not sent counts as lost. The member rejects the next one.
void StepEngine::send(const struct raft_message& message) {
  if (message.server_id == self()) return;
  const Member to{message.server_id, message.server_address, MemberRole::voter};
  switch (message.type) {
    case RAFT_APPEND_ENTRIES:
      send_entries_of(to, message.append_entries);
      break;
    case RAFT_APPEND_ENTRIES_RESULT: {
      const auto& said = message.append_entries_result;
      send_result(to, {said.term, said.rejected, said.last_log_index});
      break;
    }
    case RAFT_REQUEST_VOTE: {
      const auto& said = message.request_vote;
      context_.outbox.send(to, RequestVote{said.term, said.last_log_index, said.last_log_term,
                                           said.disrupt_leader, said.pre_vote});
      break;
    }
    case RAFT_REQUEST_VOTE_RESULT: {
      const auto& said = message.request_vote_result;
      send_vote(to, {said.term, said.vote_granted, said.pre_vote ? is_pre_vote : is_real_vote});
      break;
    }
    case RAFT_INSTALL_SNAPSHOT:
      send_snapshot(to);
      break;
    case RAFT_TIMEOUT_NOW: {
      const auto& said = message.timeout_now;
      context_.outbox.send(to, TimeoutNow{said.term, said.last_log_index, said.last_log_term});
      break;
    }
  }
}

void StepEngine::send_entries_of(const Member& to, const struct raft_append_entries& message) {
  const std::uint64_t previous = message.prev_log_index;
  // libraft offers entry 1 whenever it knows its term, even if only from a snapshot.
  if (previous < tail_.first_index()) return send_snapshot(to);
  // libraft does not say whether it probes. It does from the moment that it goes back.
  Follower& follower = followers_[to.id];
  if (follower.sent_until && *follower.sent_until != previous) follower.pipelining = false;
  follower.sent_until = previous + message.n_entries;
  std::vector<WireEntry> entries;
  entries.reserve(message.n_entries);
  for (std::uint64_t i = 0; i < message.n_entries; ++i)
    entries.push_back(window_[previous - tail_.first_index() + i].view());
  send_entries(to, {message.term, previous, message.prev_log_term, message.leader_commit, {}},
               entries, !follower.pipelining);
}

void StepEngine::send_snapshot(const Member& to) {
  const PersistentState& state = *context_.state;
  context_.outbox.send(to, InstallSnapshot{term(), state.index, state.index_term,
                                           state.configuration_index, state.members});
}

}  // namespace varve::inline v0::raft
