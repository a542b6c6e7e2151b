// What comes in from other replicas, and what becomes of it before libraft hears of it.
#include <algorithm>
#include <cstring>
#include <functional>
#include <utility>

#include "raft/consensus/members.hpp"
#include "raft/consensus/replica.hpp"

namespace varve::inline v0::raft {
namespace {

// More entries than that are not taken up while earlier ones are being stored: the leader sends
// them again.
constexpr std::uint64_t storing_bytes_max = 32u << 20;

// More elections than there can have been since a replica was last heard of: weeks of nothing else.
constexpr std::uint64_t missed_terms_max = 1u << 24;

// The entries of a message for libraft, which copies what it keeps and frees these: their bytes are
// one batch. Null: there is no memory.
struct raft_entry* entries_of(const std::vector<WireEntry>& from) noexcept {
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

// Another group may have founded a log with the same name. A replica that belongs to none yet joins
// the one that speaks to it first.
bool Replica::belongs_to(std::uint64_t group, const std::string& address) {
  if (state_.group == 0 && group != 0) {
    state_.group = group;
    keeper_.promised();
  }
  if (group == state_.group) return true;
  if (group != 0) stranger_ = address;
  return false;
}

// A term that nobody can have come to would end all elections, for there is a last one.
bool Replica::is_possible(const Message& message) const noexcept {
  const std::uint64_t known = started_ ? raft_.current_term : state_.term;
  const std::uint64_t latest = is_new() ? term_max : std::min(term_max, known + missed_terms_max);
  return std::visit(
      [&](const auto& one) {
        if constexpr (requires { one.term; }) return one.term <= latest;
        return true;
      },
      message);
}

void Replica::receive(std::uint64_t from, const std::string& address, std::uint64_t group,
                      Bytes bytes) {
  if (failure_) return;
  auto message = decode_message(bytes);
  if (!message || !is_possible(*message) || !belongs_to(group, address)) return;
  // Addresses are what certificates vouch for: nobody speaks for a member that is at another one.
  const struct raft_server* const known = find_server(from);
  if (known != nullptr && address != known->address) return;
  if (known != nullptr) heard_ms_[from] = host_.now_ms();
  const Member sender{from, address, MemberRole::voter};
  std::visit([&](auto& one) { handle(sender, one); }, *message);
  if (installing_ && installing_->source.id == 0) {
    installing_->source = sender;
    if (!installing_->busy) fetch();
  }
  settle();
}

void Replica::deliver(struct raft_message message, const Member& from) {
  message.server_id = from.id;
  message.server_address = from.address.c_str();
  receive_(&io_, &message);
}

// Takes out of a message the entries that are here already. Whether the others follow those.
bool Replica::drop_known(AppendEntries& message) const {
  std::vector<WireEntry>& entries = message.entries;
  std::size_t known = 0;
  // What is so old that it is not in memory was committed, so the leader has it, too.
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

void Replica::handle(const Member& from, AppendEntries& message) {
  if (installing_) {
    // Who led before may be gone.
    if (installing_->source.id != 0 && message.term >= state_.term) installing_->source = from;
    return answer_while_installing(from, message.term);
  }
  if (!started_) return;
  // Nobody else can lead in the term that this replica leads in.
  if (leads() && message.term == raft_.current_term) return;
  std::vector<WireEntry>& entries = message.entries;
  if (!std::all_of(entries.begin(), entries.end(), [&](const WireEntry& entry) {
        return entry.term <= message.term && makes_sense(entry);
      }))
    return;
  bool fits = false;
  if (message.term < raft_.current_term) {
    entries.clear();
  } else {
    led_ms_ = host_.now_ms();
    removed_by_.clear();
    fits = drop_known(message);
    const bool cuts = tail_.last_index() > message.prev_index;
    const bool must_wait =
        (cuts && storing() && has(Rule::store_before_truncation)) ||
        (job_ != nullptr && tail_.bytes() > storing_bytes_max + settings_.window_bytes);
    if (!fits || must_wait) entries.clear();
  }
  struct raft_entry* const taken = entries.empty() ? nullptr : entries_of(entries);
  if (!entries.empty() && taken == nullptr) return;  // it will be sent again
  if (fits) {
    if (matching_term_ != message.term) matching_ = 0;
    matching_term_ = message.term;
    matching_ = std::max<std::uint64_t>(matching_, message.prev_index + entries.size());
    // libraft would commit whatever comes after it.
    message.commit = std::min<std::uint64_t>(message.commit, message.prev_index + entries.size());
  }
  struct raft_message heard {};
  heard.type = RAFT_IO_APPEND_ENTRIES;
  auto& said = heard.append_entries;
  said.term = message.term;
  said.prev_log_index = message.prev_index;
  said.prev_log_term = message.prev_term;
  said.leader_commit = message.commit;
  said.entries = taken;
  said.n_entries = static_cast<unsigned>(entries.size());
  // A leader that is none any more gives way and takes entries back in one go, so settle() comes
  // too late for that.
  if (message.term > raft_.current_term && has(Rule::known_members))
    raft_.configuration_uncommitted_index = 0;
  deliver(heard, from);
}

void Replica::handle(const Member& from, const AppendResult& message) {
  if (!started_) return;
  struct raft_message heard {};
  heard.type = RAFT_IO_APPEND_ENTRIES_RESULT;
  heard.append_entries_result = {message.term, message.rejected, message.last_index};
  const bool counts = leads() && message.rejected == 0 && message.term == raft_.current_term;
  // libraft looks only whether all that the leader has stored is committed, which it never is while
  // more keeps coming: it is shown what a majority has.
  const raft_index stored = raft_.last_stored;
  if (counts) raft_.last_stored = majority_with(from.id, message.last_index);
  deliver(heard, from);
  if (counts) raft_.last_stored = stored;
}

// The last entry that a majority has stored once that member has those up to `index`, if it may be
// committed: what earlier leaders left counts only together with an entry of this leader's own.
std::uint64_t Replica::majority_with(std::uint64_t id, std::uint64_t index) const {
  std::vector<std::uint64_t> stored;
  for (unsigned i = 0; i < raft_.configuration.n; ++i) {
    const struct raft_server& server = raft_.configuration.servers[i];
    if (server.role != RAFT_VOTER) continue;
    std::uint64_t has = raft_.leader_state.progress[i].match_index;
    if (server.id == id) has = std::max(has, std::min(index, tail_.last_index()));
    if (server.id == state_.id) has = raft_.last_stored;
    stored.push_back(has);
  }
  std::sort(stored.begin(), stored.end(), std::greater<>());
  const std::uint64_t common =
      std::min<std::uint64_t>(stored[stored.size() / 2], raft_.last_stored);
  const bool own = tail_.term_of(common) == raft_.current_term || !has(Rule::commit_own_term);
  return own ? common : raft_.commit_index;
}

bool Replica::hears(std::uint64_t id, unsigned elections) const {
  const auto heard = heard_ms_.find(id);
  return heard != heard_ms_.end() &&
         host_.now_ms() - heard->second < std::uint64_t{elections} * settings_.election_ms;
}

void Replica::handle(const Member& from, const RequestVote& message) {
  if (!started_) return;
  // Who is no member here may have become one since, and then has entries that are missing here.
  // Else it has no say.
  const bool has_more = std::pair(message.last_term, message.last_index) >
                        std::pair(tail_.last().term, tail_.last_index());
  if (find_server(from.id) == nullptr && !has_more) {
    // What is not agreed on may be taken back.
    if (leads() && configurations_.back().index <= applied_)
      tell(from, encode_message(Removed{raft_.current_term}));
    return;
  }
  // libraft votes once more for whom it handed over to, also when it has voted for another in that
  // term: two would lead.
  const bool voted =
      message.term == raft_.current_term && raft_.voted_for != 0 && raft_.voted_for != from.id;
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
  // A candidate counts those who vote by its own log, and the only vote that it lacks may be that
  // of one who was not told yet.
  const bool helps = has(Rule::vote_anyway) && raft_.state == RAFT_FOLLOWER;
  struct raft_server* self = helps ? find_server(state_.id) : nullptr;
  if (self != nullptr && self->role == RAFT_VOTER) self = nullptr;
  const int role = self != nullptr ? std::exchange(self->role, RAFT_VOTER) : 0;
  // Nor does libraft notice there, or while entries are being stored, that the leader is gone for
  // whose sake it would refuse.
  const bool led = host_.now_ms() - led_ms_ < settings_.election_ms;
  if (helps && !led) said.disrupt_leader = true;
  deliver(heard, from);
  if (self != nullptr) self->role = role;
}

void Replica::handle(const Member& from, const VoteResult& message) {
  if (!started_) return;
  // Whoever asks whether it may stand names the term after its own, and is told if the voter has a
  // later one. libraft stays where it is: if only its log is long enough, nobody is ever elected. A
  // vote that it cannot get brings it there.
  if (message.term > raft_.current_term + 1 && !message.granted && raft_.state == RAFT_CANDIDATE)
    return handle(from, RequestVote{message.term, 0, 0, false, false});
  struct raft_message heard {};
  heard.type = RAFT_IO_REQUEST_VOTE_RESULT;
  heard.request_vote_result = {message.term, message.granted,
                               static_cast<raft_tribool>(message.pre_vote)};
  deliver(heard, from);
}

// Only told: a leader that is none any more may not have heard yet who was taken in since.
void Replica::handle(const Member& from, const Removed& message) {
  const bool asked = started_ && (raft_.state == RAFT_CANDIDATE || misses_leader());
  if (asked && message.term >= raft_.current_term) removed_by_ = from.address;
}

// Leaders only say so to those that ask for votes, which a member without one never does. So it
// asks whether it might stand for election, in the term that there is: no answer changes anything.
void Replica::ask_whether_removed() {
  if (!started_ || failure_ || !removed_by_.empty() || !misses_leader()) return;
  const struct raft_server* const self = find_server(state_.id);
  if ((self != nullptr && self->role == RAFT_VOTER) || host_.now_ms() < ask_removed_ms_) return;
  ask_removed_ms_ = host_.now_ms() + 2 * settings_.election_ms;
  for (const Member& member : members())
    if (member.id != state_.id)
      tell(member, encode_message(RequestVote{raft_.current_term, tail_.last_index(),
                                              tail_.last().term, false, true}));
}

void Replica::handle(const Member& from, const TimeoutNow& message) {
  if (!started_) return;
  // It mostly comes right after the last entries, and only once.
  if (storing() && has(Rule::store_before_vote)) {
    asked_to_lead_ = {from, message};
    return;
  }
  struct raft_message heard {};
  heard.type = RAFT_IO_TIMEOUT_NOW;
  heard.timeout_now = {message.term, message.last_index, message.last_term};
  deliver(heard, from);
}

// ---- reads that must not be stale --------------------------------------------------------------

void Replica::read_barrier(Done<Offset> done) {
  if (!leads()) {
    answer([done = std::move(done), error = not_leader()] { done(error); });
  } else {
    barriers_.push_back({++rounds_,
                         std::max<std::uint64_t>(raft_.commit_index, own_term_index_),
                         host_.now_ms(),
                         {},
                         std::move(done)});
    ask_to_confirm();
  }
  settle();
}

// Who confirms the last question confirms all before it.
void Replica::ask_to_confirm() {
  for (const Member& member : members())
    if (member.id != state_.id && member.role == MemberRole::voter)
      tell(member, encode_message(Confirm{raft_.current_term, rounds_}));
}

// A majority that knows of no later leader after the question came: nobody else can have
// acknowledged anything before it.
void Replica::confirm_barriers() {
  if (barriers_.empty()) return;
  const Members all = members();
  const auto majority = voters() / 2 + 1;
  std::erase_if(barriers_, [&](Barrier& barrier) {
    const auto for_it = std::count_if(all.begin(), all.end(), [&](const Member& member) {
      const bool confirmed =
          member.id == state_.id || std::find(barrier.confirmed.begin(), barrier.confirmed.end(),
                                              member.id) != barrier.confirmed.end();
      return member.role == MemberRole::voter && confirmed;
    });
    const bool agreed = for_it >= majority && applied_ >= barrier.index;
    if (!agreed && !patience_is_over(barrier.asked_ms)) return false;
    const Result<Offset> end = agreed ? Result<Offset>(Offset{tail_.find(applied_)->end_offset})
                                      : Error(Errc::timed_out, no_majority);
    answer([done = std::move(barrier.done), end] { done(end); });
    return true;
  });
}

void Replica::handle(const Member& from, const Confirm& message) {
  if (started_ && raft_.current_term == message.term)
    tell(from, encode_message(Confirmed{message.term, message.round}));
}

void Replica::handle(const Member& from, const Confirmed& message) {
  if (!leads() || message.term != raft_.current_term) return;
  for (Barrier& barrier : barriers_) {
    const bool counted = std::find(barrier.confirmed.begin(), barrier.confirmed.end(), from.id) !=
                         barrier.confirmed.end();
    if (barrier.round <= message.round && !counted) barrier.confirmed.push_back(from.id);
  }
}

}  // namespace varve::inline v0::raft
