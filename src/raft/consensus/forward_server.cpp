#include "raft/consensus/forward_server.hpp"

#include "varve/detail/base/key_sample.hpp"

namespace varve::inline v0::raft {
namespace {

ForwardOutcome outcome_of(const Error& error) {
  if (error == Errc::not_leader) return ForwardOutcome::not_leader;
  if (error == Errc::no_space) return ForwardOutcome::no_space;
  if (error == Errc::conflict) return ForwardOutcome::conflict;
  return ForwardOutcome::unknown;
}

}  // namespace

// A follower encrypts its batches itself, and has not passed the key check of an election.
std::string ForwardServer::objection(const Member& from, const OpenForwarding& message) const {
  if (!context_.settings.forwards) return "set Origin::forwards on every replica";
  if (!engine_.find(from.id)) return "this replica is not a member";
  const Cipher* const cipher = context_.log.configured_cipher();
  if (message.key_sample.empty() && cipher != nullptr && cipher->encrypts_new_data())
    return "this replica does not encrypt; give all replicas the same keys";
  const std::string reason = detail::key_sample_objection(cipher, message.key_sample);
  return reason.empty() ? "" : "it cannot decrypt what this replica writes (" + reason + ")";
}

void ForwardServer::receive(const Member& from, const OpenForwarding& message) {
  if (!engine_.leads() || message.term != engine_.term()) return;
  if (std::exchange(term_, message.term) != message.term) {
    // Random, because a term can repeat after all replicas were restored.
    first_session_ = next_session_ = (context_.host.random() >> 1) + 1;
    last_.clear();
  }
  ForwardingOpened opened{term_, message.nonce, 0, objection(from, message)};
  if (opened.refusal.empty()) opened.session = next_session_++;
  context_.outbox.send(from, std::move(opened));
}

std::optional<Proposal> ForwardServer::admit(const Member& from, const Forward& message) {
  if (message.term != term_ || message.session < first_session_ ||
      message.session >= next_session_ || !engine_.find(from.id))
    return std::nullopt;
  const WireEntry entry{term_, entry_command, message.batch};
  if (message.ack > static_cast<std::uint8_t>(Ack::quorum) ||
      (!message.batch.empty() && (records_of(entry) == 0 || !is_valid(entry))))
    return std::nullopt;
  const std::pair number(message.session, message.sequence);
  if (number <= last_[from.id]) return std::nullopt;
  last_[from.id] = number;

  Proposal proposal{EntryBuffer::copy_of(message.batch), static_cast<Ack>(message.ack)};
  proposal.done = [this, from, head = Forwarded{term_, message.session, message.sequence}](
                      const Result<OffsetRange>& result) { reply(from, head, result); };
  // In a later term it could follow what the sender has appended through another leader since.
  proposal.expected_epoch = Epoch{static_cast<std::uint32_t>(term_)};
  if (message.has_end) proposal.conditions.end = Offset{message.expected_end};
  if (message.has_epoch) proposal.conditions.epoch = Epoch{message.expected_epoch};
  return proposal;
}

void ForwardServer::reply(const Member& to, Forwarded message,
                          const Result<OffsetRange>& result) const {
  if (closed_) return;
  if (result) {
    message.begin = result->begin.value;
    message.end = result->end.value;
  } else {
    message.outcome = outcome_of(result.error());
    message.context = result.error().context();
    if (const auto end = result.error().actual_end()) message.set_actual_end(*end);
  }
  // A leader that was just deposed is still storing the new term, and the follower waits briefly.
  context_.outbox.send_at_once(to, std::move(message));
}

}  // namespace varve::inline v0::raft
