// Checks incoming messages and passes each to the part that handles it.
#include <algorithm>

#include "raft/consensus/replica.hpp"

namespace varve::inline v0::raft {

// Another group may have a log with the same name. A new replica joins the first that contacts it.
bool Replica::belongs_to(std::uint64_t group, const std::string& address) {
  if (state_->group == 0 && group != 0) {
    state_->group = group;
    state_.promised();
  }
  if (group == state_->group) return true;
  if (group != 0) stranger_ = address;
  return false;
}

// Terms are limited to 32 bits, so accepting an absurd one could end all elections.
bool Replica::is_possible(const Message& message) const noexcept {
  const std::uint64_t known = term();
  const std::uint64_t latest =
      is_new() ? term_max : std::min(term_max, std::max(known, clock_term_max) + missed_terms_max);
  return message.visit([&](const auto& one) {
    if constexpr (requires { one.term; }) return one.term <= latest;
    return true;
  });
}

void Replica::receive(std::uint64_t from, const std::string& address, std::uint64_t group,
                      Bytes bytes) {
  if (failure_) return;
  auto message = decode_message(bytes);
  if (!message || !is_possible(*message) || !belongs_to(group, address)) return;
  // Certificates vouch for addresses, so a member's id is accepted only from its address.
  const auto known = engine_->find(from);
  if (known && address != known->address) return;
  if (known && contacts_.silence_ms(from).value_or(UINT64_MAX) >= settings_.election_ms / 2)
    owed_[from] = applied();
  if (known) contacts_.note(from);
  const Member sender{from, address, MemberRole::voter};
  message->visit([&](auto& one) { handle(sender, one); });
  catch_up_.on_message(sender);
  scrubber_.note_sender(sender);
  settle();
}

void Replica::note_throttled(std::uint64_t member) {
  catch_up_.on_throttled();
  image_server_.on_throttled(member);
}

// As if a member had replied in that term.
void Replica::observe_term(std::uint64_t later) {
  const AppendResult reply{later};
  if (!leads() || later <= term() || !is_possible(reply)) return;
  for (const Member& member : members())
    if (member.id != id() && leads()) engine_->receive(member, reply);
  settle();
}

void Replica::remind(const std::string& address, const Holding& claim) {
  if (failure_ || claim.member != id()) return;
  losses_.check_own(address, claim);
  settle();
}

void Replica::handle(const Member& from, AppendEntries& message) {
  if (message.term >= term() && !losses_.admits(from, message)) return;
  if (installing()) return catch_up_.on_leader_message(from, message.term);
  if (engine_->running() && engine_->receive(from, message)) leaders_.on_leader_message();
}

void Replica::handle(const Member& from, const AppendResult& message) {
  // Before any entry that would hide from the member what it has lost.
  if (leads() && message.rejected != 0 && message.rejected <= tail_.last_index())
    losses_.remind(from);
  if (message.rejected == no_such_entry && engine_->find(from.id)) owed_[from.id] = applied();
  if (engine_->running()) engine_->receive(from, message);
}

void Replica::handle(const Member& from, const RequestVote& message) {
  if (engine_->running() && leaders_.admits(from, message) && keys_.may_vote_for(from))
    engine_->receive(from, message);
}

void Replica::handle(const Member& from, const VoteResult& message) {
  if (engine_->running() && keys_.may_count_vote_of(from))
    cache_.receive(from, message, /*from_suspect=*/false);
}

void Replica::handle(const Member& from, const SuspectVote& message) {
  if (!engine_->running() || !keys_.may_count_vote_of(from)) return;
  cache_.receive(from, {message.term, true, message.pre_vote}, /*from_suspect=*/true);
}

void Replica::handle(const Member& from, const AskCaughtUp& message) {
  if (engine_->running()) cache_.receive(from, message);
}

void Replica::handle(const Member& /*from*/, const CaughtUp& message) {
  if (engine_->running()) cache_.receive(message);
}

void Replica::handle(const Member& from, const TimeoutNow& message) {
  if (cache_.is_suspect()) return;
  if (engine_->running() && !damage() && !keys_.lacks_key()) engine_->receive(from, message);
}

void Replica::handle(const Member& from, const Confirm& message) {
  if (engine_->running() && term() == message.term)
    outbox_.send(from, Confirmed{message.term, message.round});
}

void Replica::handle(const Member& from, const Confirmed& message) {
  if (leads() && message.term == term()) barriers_.confirm(from.id, message.round);
}

void Replica::handle(const Member& from, const OpenForwarding& message) {
  forward_server_.receive(from, message);
}

void Replica::handle(const Member& from, const ForwardingOpened& message) {
  forwarder_.receive(from, message);
}

// A former leader refuses the request, and does not pass it on.
void Replica::handle(const Member& from, const Forward& message) {
  auto request = forward_server_.admit(from, message);
  if (!request) return;
  if (message.batch.empty())
    return add_barrier([reply = std::move(request->done)](const Result<Offset>& end) {
      reply(end ? Result<OffsetRange>(OffsetRange{*end, *end}) : end.error());
    });
  std::vector<Proposal> alone;
  alone.push_back(*std::move(request));
  append(std::move(alone));
}

void Replica::handle(const Member& from, const ChangeReader& message) {
  if (std::ranges::count(members(), from.id, &Member::id) != 0)
    reader_keeper_.receive(from, message);
}

void Replica::handle(const Member& from, const AskReader& message) {
  reader_requests_.receive(from, message);
}

void Replica::handle(const Member& from, const ReaderReport& message) {
  reader_keeper_.receive(message);
  reader_requests_.receive(from, message);
}

void Replica::handle(const Member& from, const Removed& message) {
  leaders_.receive(from, message);
}

void Replica::handle(const Member& from, const InstallSnapshot& message) {
  if (message.term >= term() && !losses_.admits(from, message.index, message.index_term)) return;
  catch_up_.receive(from, message);
}

void Replica::handle(const Member& from, const Fetch& message) {
  image_server_.on_fetch(from, message);
  fetch_server_.receive(from, message);
}

void Replica::handle(const Member& from, const Fetched& message) {
  if (message.entries.empty() ||
      !std::all_of(message.entries.begin(), message.entries.end(),
                   [](const FetchedEntry& entry) { return is_valid(entry); }))
    return;
  std::uint64_t index = message.index;
  for (const FetchedEntry& entry : message.entries)
    if (!losses_.admits(from, ++index, entry.epoch)) return;
  if (installing())
    catch_up_.receive(from, message);
  else if (scrubber_.damage() && message.index == scrubber_.position().index)
    scrubber_.repair(message.entries);
}

void Replica::handle(const Member& from, const Forgotten& message) {
  if (!losses_.admits(from, message.index, message.epoch)) return;
  if (installing())
    catch_up_.receive(from, message);
  else if (scrubber_.damage() && scrubber_.note_deleted(message))
    catch_up_.replace_damaged();
}

void Replica::handle(const Member& from, const Compacted& message) {
  if (!losses_.admits(from, message.start.index, message.start.epoch)) return;
  if (installing())
    catch_up_.receive(from, message);
  else if (scrubber_.damage())
    scrubber_.note_compacted(from);
}

void Replica::handle(const Member& from, const FetchImage& message) {
  image_server_.receive(from, message);
}

void Replica::handle(const Member& from, const ImagePart& message) {
  catch_up_.receive(from, message);
}

void Replica::handle(const Member& from, const Ended& message) { catch_up_.receive(from, message); }

void Replica::handle(const Member& from, const Compare& message) {
  scrubber_.receive(from, message);
}

void Replica::handle(const Member& from, const Differs& message) {
  scrubber_.receive(message);
  if (const auto offsets = scrubber_.compared_offsets(message); offsets && !leads())
    losses_.diverge(from.address, *offsets);
}

void Replica::handle(const Member& from, const Holdings& message) {
  losses_.receive(from, message);
}

void Replica::handle(const Member& from, const Sleep& message) {
  if (quiet()) quiescence_.receive(from, message);
}

void Replica::handle(const Member& from, const Asleep& message) {
  if (quiet()) quiescence_.receive(from, message);
}

}  // namespace varve::inline v0::raft
