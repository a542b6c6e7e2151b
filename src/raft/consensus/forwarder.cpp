#include "raft/consensus/forwarder.hpp"

#include <utility>

#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/key_sample.hpp"

namespace varve::inline v0::raft {
namespace {

// Limits what one follower adds to its connection and to the leader's queue.
constexpr std::uint64_t forwarded_bytes_max = 4u << 20;

constexpr const char* leader_lost =
    "the leader changed or was lost while the request was forwarded";

Errc code_of(ForwardOutcome outcome, bool is_barrier) {
  if (outcome == ForwardOutcome::not_leader) return Errc::not_leader;
  if (outcome == ForwardOutcome::no_space) return Errc::no_space;
  if (outcome == ForwardOutcome::conflict) return Errc::conflict;
  return is_barrier ? Errc::timed_out : Errc::indeterminate;
}

}  // namespace

void Forwarder::append(Proposal proposal) {
  follow_leader();
  const std::size_t size = proposal.batch.size();
  queued_.push_back({std::move(proposal), size, context_.host.now_ms()});
}

void Forwarder::read_barrier(Done<Offset> done) {
  append({EntryBuffer(), Ack::quorum, [done = std::move(done)](const Result<OffsetRange>& range) {
            done(range ? Result<Offset>(range->end) : range.error());
          }});
}

void Forwarder::follow_leader() {
  Member now = target();
  if (now.id == leader_.id && engine_.term() == term_) return;
  strand_appends();
  abandon_session(leader_lost);
  leader_ = std::move(now);
  term_ = engine_.term();
  nonce_ = context_.host.random();
  session_ = send_at_ms_ = 0;
}

// After a transfer, the former leader runs and answers every request. One that has been silent for
// an election timeout is taken for lost, so a fail-over does not wait for it.
void Forwarder::strand_appends() {
  const std::uint64_t election_ms = context_.settings.election_ms;
  const std::uint64_t silence_ms = context_.contacts.silence_ms(leader_.id).value_or(election_ms);
  if (silence_ms >= election_ms) return;
  const std::uint64_t deadline_ms = context_.host.now_ms() + election_ms - silence_ms;
  for (auto& [sequence, request] : sent_) {
    if (request.is_barrier()) continue;
    Stranded& stranded = stranded_[sequence];
    stranded = {std::exchange(request, {}), leader_.id, term_, session_, deadline_ms};
  }
}

void Forwarder::advance() {
  while (!confirmed_.empty() && confirmed_.begin()->first <= context_.log.committed()) {
    auto& [end, barrier] = *confirmed_.begin();
    finish(barrier, OffsetRange{end, end});
    confirmed_.erase(confirmed_.begin());
  }
  follow_leader();
  expire();
  if (queued_.empty() || context_.host.now_ms() < send_at_ms_) return;
  session_ == 0 ? open_session() : send_queued();
}

void Forwarder::open_session() {
  const std::uint64_t now_ms = context_.host.now_ms();
  if (now_ms - queued_.front().since_ms > 2 * context_.patience_ms(leader_))
    return refuse_queued("does not reply");
  send_at_ms_ = now_ms + context_.settings.election_ms / 2;
  context_.outbox.send(
      leader_,
      OpenForwarding{term_, nonce_, detail::make_key_sample(context_.log.configured_cipher())});
}

void Forwarder::send_queued() {
  const std::uint64_t now_ms = context_.host.now_ms();
  for (; !queued_.empty(); queued_.pop_front()) {
    Request& next = queued_.front();
    if (!sent_.empty() && sent_bytes_ + next.bytes > forwarded_bytes_max) return;
    // It counts as sent first, so that an exception cannot make it look unsent.
    Request& request = sent_.try_emplace(++sequence_).first->second;
    std::swap(request, next);
    const auto& [end, epoch] = request.proposal.conditions;
    const Forward message{term_,
                          session_,
                          sequence_,
                          static_cast<std::uint8_t>(request.proposal.ack),
                          end.has_value(),
                          epoch.has_value(),
                          end.value_or(Offset{}).value,
                          epoch.value_or(Epoch{}).value,
                          request.proposal.batch.bytes()};
    if (!context_.outbox.send(leader_, message)) {
      std::swap(request, next);
      sent_.erase(sequence_);
      send_at_ms_ = now_ms + context_.settings.heartbeat_ms;
      return;
    }
    request.proposal.batch = EntryBuffer();
    request.since_ms = now_ms;
    sent_bytes_ += request.bytes;
  }
}

bool Forwarder::is_overdue(const Request& request) const {
  return context_.host.now_ms() - request.since_ms >
         context_.settings.forward_elections * context_.settings.election_ms;
}

void Forwarder::expire() {
  for (; !stranded_.empty() && context_.host.now_ms() >= stranded_.begin()->second.deadline_ms;
       stranded_.erase(stranded_.begin()))
    finish(stranded_.begin()->second.request, Error(Errc::indeterminate, leader_lost));
  for (; !sent_.empty() && is_overdue(sent_.begin()->second); sent_.erase(sent_.begin())) {
    Request& request = sent_.begin()->second;
    finish(request, Error(code_of(ForwardOutcome::unknown, request.is_barrier()),
                          "the leader " + leader_.address + " did not reply"));
    sent_bytes_ -= request.bytes;
  }
  for (; !confirmed_.empty() && is_overdue(confirmed_.begin()->second);
       confirmed_.erase(confirmed_.begin()))
    finish(confirmed_.begin()->second,
           Error(Errc::timed_out, "this replica has not caught up with the leader"));
  if (!queued_.empty() && is_overdue(queued_.front())) refuse_queued("is unreachable or too slow");
}

void Forwarder::receive(const Member& from, const ForwardingOpened& message) {
  if (session_ != 0 || from.id != leader_.id || message.term != term_ || message.nonce != nonce_)
    return;
  session_ = message.session;
  send_at_ms_ = 0;
  if (session_ == 0) refuse_queued("refuses forwarded requests: " + message.refusal);
}

void Forwarder::receive(const Member& from, const Forwarded& message) {
  if (const auto late = stranded_.find(message.sequence); late != stranded_.end()) {
    Stranded& one = late->second;
    if (from.id != one.leader || message.term != one.term || message.session != one.session) return;
    finish_as_replied(one.request, from, message);
    stranded_.erase(late);
    return;
  }
  const auto found = sent_.find(message.sequence);
  if (found == sent_.end() || from.id != leader_.id || message.term != term_ ||
      message.session != session_)
    return;
  Request& request = found->second;
  sent_bytes_ -= request.bytes;
  finish_as_replied(request, from, message);
  sent_.erase(found);
}

void Forwarder::finish_as_replied(Request& request, const Member& from, const Forwarded& message) {
  if (message.outcome != ForwardOutcome::done)
    finish(request, detail::make_error(code_of(message.outcome, request.is_barrier()),
                                       "forwarded to " + from.address + ": " + message.context,
                                       {.actual_end = message.actual_end()}));
  else if (request.is_barrier())
    confirmed_.emplace(Offset{message.end}, std::move(request));
  else
    finish(request, OffsetRange{{message.begin}, {message.end}});
}

void Forwarder::abandon(const char* why) {
  for (auto& [sequence, one] : stranded_) finish(one.request, Error(Errc::indeterminate, why));
  stranded_.clear();
  abandon_session(why);
}

void Forwarder::abandon_session(const char* why) {
  for (auto& [sequence, request] : sent_)
    finish(request, Error(request.is_barrier() ? Errc::not_leader : Errc::indeterminate, why));
  for (auto& [end, barrier] : confirmed_) finish(barrier, Error(Errc::not_leader, why));
  for (Request& request : queued_) finish(request, Error(Errc::not_leader, why));
  sent_.clear();
  confirmed_.clear();
  queued_.clear();
  sent_bytes_ = 0;
}

void Forwarder::refuse_queued(const std::string& why) {
  const Error error =
      detail::make_error(Errc::not_leader, "the leader is " + leader_.address + ", and it " + why,
                         {.leader = leader_.address});
  // A learner remembers a dead leader for long. Its barrier names none, and so waits for the next.
  const bool is_lost = !context_.contacts.responds(leader_.id);
  for (Request& request : queued_)
    finish(request, is_lost && request.is_barrier() ? Error(Errc::not_leader, leader_lost) : error);
  queued_.clear();
}

// After an exception, a request may still be listed although it is finished.
void Forwarder::finish(Request& request, Result<OffsetRange> result) {
  if (!request.proposal.done) return;
  context_.completions.post([done = std::exchange(request.proposal.done, nullptr),
                             result = std::move(result)] { done(result); });
}

}  // namespace varve::inline v0::raft
