#include "raft/consensus/libraft/guarded_engine.hpp"

#include <algorithm>
#include <string>
#include <system_error>

#include "raft/consensus/prefetch.hpp"

namespace varve::inline v0::raft {
namespace {

// While a write is running, a follower drops entries beyond this. The leader resends them.
constexpr std::uint64_t storing_bytes_max = 32u << 20;

// The most bytes of entries in a probe, and in any other AppendEntries.
constexpr std::size_t probe_bytes = 64u << 10;
constexpr std::size_t message_bytes = 1u << 20;
// Up to this, entries need no budget, so that light traffic continues beside heavy traffic.
constexpr std::size_t small_bytes_max = 4u << 10;

// Terms in a log never decrease, and never exceed the leader's.
bool has_valid_entries(const AppendEntries& message) {
  std::uint64_t previous = std::max<std::uint64_t>(message.prev_term, 1);
  return std::all_of(message.entries.begin(), message.entries.end(), [&](const WireEntry& entry) {
    return entry.term >= std::exchange(previous, entry.term) && entry.term <= message.term &&
           is_valid(entry);
  });
}

}  // namespace

void GuardedEngine::configure() {
  const ReplicaSettings& settings = context_.settings;
  raft_set_election_timeout(&raft_, settings.election_ms);
  raft_set_heartbeat_timeout(&raft_, settings.heartbeat_ms);
  raft_set_install_snapshot_timeout(&raft_, 3 * settings.election_ms);
  raft_set_pre_vote(&raft_, true);
  raft_set_max_catch_up_round_duration(&raft_, 100 * settings.election_ms);
  const auto half = static_cast<unsigned>(settings.window_entries / 2);
  set_window(half, half);
}

void GuardedEngine::prefetch_state() const noexcept {
  prefetch(this);
  if (!running_) return;
  const struct raft_configuration& all = raft_.configuration;
  for (unsigned i = 0; i < all.n; ++i) prefetch(all.servers[i].address);
}

void GuardedEngine::mark_stopped() noexcept {
  running_ = releases_replicated_ = false;
  replicated_ = 0;
  asked_to_lead_.reset();
}

void GuardedEngine::fail_stopped(const char* reason) {
  context_.control.fail({std::make_error_code(std::errc::state_not_recoverable),
                         "the replication engine stopped: " + std::string(reason)});
}

void GuardedEngine::resume_clock(std::uint64_t elapsed_ms) noexcept {
  behind_ms_ = context_.host.now_ms() - (clock_ms() + elapsed_ms);
  paused_at_ms_.reset();
}

// ---- input -------------------------------------------------------------------------------------

// A candidate states the length of its log, so all of it must be stored. Time also stands still
// while its messages are held: otherwise nobody would win where a flush takes an election timeout.
void GuardedEngine::tick() {
  if (paused_at_ms_) return;
  const bool unstored = context_.writes.storing() && has(Rule::store_before_vote);
  const bool waits = unstored || !context_.state.keeps_promises();
  if (role() == EngineRole::leader) backoff_.note_leader(term());
  if (!waits && backoff_.holds(term(), context_.host, context_.settings.election_ms)) return;
  if (role() == EngineRole::follower &&
      context_.contacts.leader_silence_ms() >= context_.settings.election_ms / 2 &&
      is_delayed(leader()))
    return;
  if (leads()) count_delayed_followers();
  if (role() == EngineRole::leader || !waits) run_timers();
  if (role() == EngineRole::leader) knew_leader_ = true;
}

// Whether a saturated link explains the member's silence.
bool GuardedEngine::is_delayed(const Member& member) const {
  const std::uint64_t silence_ms = leads() ? context_.contacts.silence_ms(member.id).value_or(0)
                                           : context_.contacts.leader_silence_ms();
  return silence_ms < timeout_stretch_max * context_.settings.election_ms &&
         context_.host.is_saturated(member.address);
}

// Otherwise the leader would step down for lack of a majority, or resend what is still on its way.
// That includes a member that has just sent another kind of message. The reply acknowledges nothing.
void GuardedEngine::count_delayed_followers() {
  for (const Member& member : members())
    if (leads() && is_delayed(member)) deliver(member, AppendResult{term(), 0, 0});
}

// Removes the entries that the log already has. Returns whether the rest follow an entry of it.
bool GuardedEngine::drop_known(AppendEntries& message) const {
  std::vector<WireEntry>& entries = message.entries;
  std::size_t known = 0;
  // Entries before the tail are committed, so they match the leader's.
  if (const std::uint64_t first = tail_.first_index(); message.prev_index <= first) {
    known = std::min<std::size_t>(entries.size(), first - message.prev_index);
    message.prev_index = first;
    message.prev_term = *tail_.term_of(first);
  }
  if (tail_.term_of(message.prev_index) != message.prev_term) return false;
  while (known < entries.size() && tail_.term_of(message.prev_index + 1) == entries[known].term) {
    message.prev_term = entries[known++].term;
    ++message.prev_index;
  }
  entries.erase(entries.begin(), entries.begin() + static_cast<std::ptrdiff_t>(known));
  return true;
}

bool GuardedEngine::receive(const Member& from, AppendEntries& message) {
  // Nobody else can lead in this replica's own term.
  if ((leads() && message.term == term()) || !has_valid_entries(message)) return false;
  const bool current = message.term >= term();
  knew_leader_ = knew_leader_ || current;
  if (current) backoff_.note_leader(message.term);
  const bool follows = current && drop_known(message);
  const WriteQueue& writes = context_.writes;
  const bool truncates = tail_.last_index() > message.prev_index;
  std::size_t bytes = writes.unstored_bytes();
  for (const WireEntry& entry : message.entries) bytes += entry.data.size();
  const bool must_wait =
      (bytes > small_bytes_max && (writes.disk_is_full() || !context_.host.may_buffer())) ||
      (truncates && writes.storing() && has(Rule::store_before_truncation)) ||
      (writes.has_job() && tail_.bytes() > storing_bytes_max + context_.settings.window_bytes);
  if (!follows || must_wait) message.entries.clear();
  // Local entries after these may not match the leader's.
  if (follows)
    message.commit =
        std::min<std::uint64_t>(message.commit, message.prev_index + message.entries.size());
  deliver(from, message, follows);
  return current;
}

void GuardedEngine::receive(const Member& from, const RequestVote& message) {
  // A candidate counts voters by its own log. The one vote that it lacks may be that of a member
  // that has not received its promotion yet.
  const bool helps = has(Rule::vote_anyway) && role() == EngineRole::follower;
  struct raft_server* server = helps ? find_server(self()) : nullptr;
  if (server != nullptr && server->role == RAFT_VOTER) server = nullptr;
  // libraft refuses to vote while it has a leader. It notices that the leader is gone only by
  // standing for election, which a non-voter and a follower with pending writes never do.
  RequestVote request = message;
  if (helps && context_.contacts.leader_silence_ms() >= context_.settings.election_ms)
    request.disrupt = true;
  const int real_role = server != nullptr ? std::exchange(server->role, RAFT_VOTER) : 0;
  deliver(from, request);
  if (server != nullptr) server->role = real_role;
}

// 0: there is nothing to skip.
std::uint64_t GuardedEngine::pending_floor() const {
  if (knew_leader_ || (tail_.last().term <= 1 && !context_.host.floors_first_term())) return 0;
  const std::uint64_t floor =
      std::min(context_.host.term_floor(), skipped_term_max(tail_.last().term));
  return floor > term() ? floor : 0;
}

void GuardedEngine::raise_term_if_alone() {
  const std::uint64_t floor = pending_floor();
  if (floor == 0 || context_.membership.empty()) return;
  if (std::ranges::all_of(context_.membership.latest().members, [this](const Member& one) {
        return (one.role == MemberRole::voter) == (one.id == self());
      }))
    context_.state.enter_term(floor);
}

// The term skips ahead only when a pre-vote is won, so it deposes no working leader.
void GuardedEngine::receive(const Member& from, const VoteResult& message) {
  const bool counts = message.granted && message.pre_vote == is_pre_vote &&
                      message.term >= term() && message.term <= term() + 1 &&
                      role() == EngineRole::candidate && raft_.candidate_state.in_pre_vote;
  const std::uint64_t floor = counts ? pending_floor() : 0;
  if (floor == 0) return deliver(from, message);
  const std::uint64_t now_ms = context_.host.now_ms();
  pre_votes_[from.id] = now_ms;
  std::erase_if(pre_votes_, [&](const auto& one) {
    return now_ms - one.second > std::uint64_t{2} * context_.settings.election_ms;
  });
  VoteResult result = message;
  if (pre_votes_.size() + 1 > voters() / 2) {
    result.term += floor - term();
    raft_.current_term = floor;
    raft_.voted_for = 0;
    context_.state.enter_term(floor);
  }
  deliver(from, result);
}

// TimeoutNow usually arrives right after the last entries, and only once.
void GuardedEngine::receive(const Member& from, const TimeoutNow& message) {
  const bool unguarded =
      context_.settings.without[static_cast<std::size_t>(Rule::store_before_vote)];
  if (context_.writes.storing() && !unguarded)
    asked_to_lead_ = {from, message};
  else
    deliver(from, message);
}

void GuardedEngine::on_synced(std::size_t appends) {
  complete_appends(appends);
  if (!context_.writes.storing() && asked_to_lead_) {
    const auto [from, message] = *std::exchange(asked_to_lead_, std::nullopt);
    deliver(from, message);
  }
}

// Two uncommitted changes, of this leader and an earlier one, could have disjoint majorities.
bool GuardedEngine::may_change_members() const noexcept {
  return tail_.committed() >= first_of_term_ || !has(Rule::known_members);
}

// ---- output ------------------------------------------------------------------------------------

void GuardedEngine::store(std::span<const WireEntry> entries) {
  for (const WireEntry& entry : entries) {
    // A failed replica starts no write.
    context_.control.ensure(entry.term >= tail_.last().term && entry.term <= term(),
                            "an entry's term is between its predecessor's and the current one");
    note_entry(tail_, context_.membership, entry);
  }
  context_.writes.append(entries, tail_.last_index());
  if (releases_replicated_) keep_unreplicated();
}

bool GuardedEngine::truncate(std::uint64_t index) {
  if (!context_.control.ensure(index > tail_.committed(), "committed entries are never truncated"))
    return false;
  tail_.truncate(index);
  context_.writes.truncate(index);
  return context_.membership.truncate(index);
}

void GuardedEngine::note_snapshot(std::uint64_t index, Configuration configuration) {
  context_.state.set_committed(tail_, index, std::move(configuration));
  context_.state.persist_if_large(tail_);
}

// The window is counted back from the next commit, which can reach the last entry. libraft also needs
// the entry before the first that it sends.
void GuardedEngine::keep_unreplicated() {
  const std::uint64_t kept = tail_.last_index() - std::min(replicated_, tail_.last_index()) + 1;
  set_window(1, static_cast<unsigned>(
                    std::min<std::uint64_t>(kept, context_.settings.window_entries / 2)));
}

void GuardedEngine::release_window() {
  releases_replicated_ = false;
  set_window(1, 0);
}

// libraft limits the number of entries; varve limits their size. Entries that no member needs go
// early, so that a busy node reuses its memory instead of filling the whole limit.
void GuardedEngine::resize_window() {
  const auto usual = static_cast<unsigned>(context_.settings.window_entries / 2);
  const std::uint64_t limit = context_.host.window_bytes(context_.settings.window_bytes);
  const std::uint64_t committed = tail_.committed();
  const std::uint64_t unneeded = std::min(replicated_, committed);
  releases_replicated_ = tail_.bytes() <= limit && unneeded > tail_.first_index() + 1 &&
                         tail_.bytes() - tail_.bytes_after(unneeded) > context_.settings.idle_bytes;
  if (releases_replicated_) return keep_unreplicated();
  if (tail_.bytes() <= limit) return set_window(usual, usual);
  unsigned kept = 0;
  while (kept < usual && committed - kept > tail_.first_index() &&
         tail_.bytes_after(committed - kept - 1) < limit / 2)
    ++kept;
  set_window(1, std::max(kept, 1u));
}

// libraft repeats a probe at each heartbeat, also while the last one is on its way or being stored.
bool GuardedEngine::may_send_large(const Member& to, const AppendEntries& part, bool probe) {
  if (!context_.host.has_room_for(to, part.prev_index >= tail_.committed())) return false;
  if (!probe) return true;
  const std::uint64_t now_ms = context_.host.now_ms();
  Probe& last = probes_[to.id];
  if (last.term == part.term && last.prev_index == part.prev_index &&
      now_ms - last.sent_ms < context_.patience_ms(to) / 4)
    return false;
  last = {part.term, part.prev_index, now_ms};
  return true;
}

bool GuardedEngine::send_entries(const Member& to, const AppendEntries& head,
                                 std::span<const WireEntry> entries, bool probe) {
  AppendEntries part = head;
  std::size_t bytes = 0;
  for (const WireEntry& entry : entries) {
    if (bytes > 0 && bytes + entry.data.size() > (probe ? probe_bytes : message_bytes)) {
      if (probe) break;
      if (!context_.outbox.send(to, part)) return false;
      part.prev_term = part.entries.back().term;
      part.prev_index += part.entries.size();
      part.entries.clear();
      bytes = 0;
    }
    // To libraft this is a lost message: the member rejects the next one.
    const bool becomes_large =
        bytes <= small_bytes_max && bytes + entry.data.size() > small_bytes_max;
    if (becomes_large && !may_send_large(to, part, probe)) break;
    if (part.prev_index + part.entries.size() < tail_.committed() &&
        !context_.host.may_resend(to, entry.data.size()))
      break;
    part.entries.push_back(entry);
    bytes += entry.data.size();
  }
  return context_.outbox.send(to, std::move(part));
}

// After a rejection libraft's leader goes back one entry per round trip. The follower knows where
// the conflicting term begins.
bool GuardedEngine::send_result(const Member& to, AppendResult result) {
  if (result.rejected > 0 && tail_.term_of(result.rejected))
    result.last_index = std::max(tail_.before_run(result.rejected), tail_.committed());
  return context_.outbox.send(to, result);
}

// libraft refuses a pre-vote in the candidate's term, so the candidate would not learn a later one.
bool GuardedEngine::send_vote(const Member& to, VoteResult result) {
  if (!result.granted) result.term = std::max(result.term, term());
  return context_.outbox.send(to, result);
}

// ---- state -------------------------------------------------------------------------------------

EngineRole GuardedEngine::role() const noexcept {
  if (!running_) return EngineRole::stopped;
  const int state = ::raft_state(&raft_);
  return state == RAFT_LEADER      ? EngineRole::leader
         : state == RAFT_CANDIDATE ? EngineRole::candidate
         : state == RAFT_FOLLOWER  ? EngineRole::follower
                                   : EngineRole::stopped;
}

bool GuardedEngine::leads() const noexcept {
  return role() == EngineRole::leader && !context_.control.failed();
}

// Every change of libraft's term goes through the state.
std::uint64_t GuardedEngine::term() const noexcept { return context_.state->term; }

Member GuardedEngine::leader() const {
  raft_id id = 0;
  const char* address = nullptr;
  if (running_) ::raft_leader(&raft_, &id, &address);
  return {id, address != nullptr ? address : "", MemberRole::voter};
}

std::uint64_t GuardedEngine::leader_id() const noexcept {
  raft_id id = 0;
  const char* address = nullptr;
  if (running_) ::raft_leader(&raft_, &id, &address);
  return id;
}

Members GuardedEngine::members() const {
  return running_ ? members_of(raft_.configuration) : context_.state->members;
}

std::uint64_t GuardedEngine::stored_at(unsigned place) const noexcept {
  if (!leads()) return 0;
  return raft_.configuration.servers[place].id == self() ? stored() : match_index(place);
}

RaftEngine::Peer GuardedEngine::peer_at(unsigned place) const noexcept {
  const struct raft_server& server = raft_.configuration.servers[place];
  return {server.id, server.address, static_cast<MemberRole>(server.role), stored_at(place)};
}

std::vector<std::uint64_t> GuardedEngine::stored_by_peers() const {
  std::vector<std::uint64_t> all(running_ ? raft_.configuration.n : 0);
  for (unsigned i = 0; i < all.size(); ++i) all[i] = stored_at(i);
  return all;
}

std::vector<RaftEngine::Peer> GuardedEngine::peers() const {
  std::vector<Peer> all;
  if (running_) all.reserve(raft_.configuration.n);
  for (unsigned i = 0; running_ && i < raft_.configuration.n; ++i) all.push_back(peer_at(i));
  return all;
}

struct raft_server* GuardedEngine::find_server(std::uint64_t id) const noexcept {
  const struct raft_configuration& all = raft_.configuration;
  for (unsigned i = 0; running_ && i < all.n; ++i)
    if (all.servers[i].id == id) return &all.servers[i];
  return nullptr;
}

std::optional<RaftEngine::Peer> GuardedEngine::find(std::uint64_t id) const noexcept {
  const struct raft_server* const server = find_server(id);
  if (server == nullptr) return std::nullopt;
  return peer_at(static_cast<unsigned>(server - raft_.configuration.servers));
}

std::size_t GuardedEngine::voters() const noexcept {
  std::size_t count = 0;
  for (unsigned i = 0; running_ && i < raft_.configuration.n; ++i)
    if (raft_.configuration.servers[i].role == RAFT_VOTER) ++count;
  return count;
}

}  // namespace varve::inline v0::raft
