#include "raft/consensus/key_watch.hpp"

#include <utility>

#include "varve/detail/base/key_sample.hpp"

namespace varve::inline v0::raft {
namespace {

// A member that restarts without encryption sends no sample that could end its mismatch.
constexpr std::uint64_t key_mismatch_elections = 5;
constexpr std::size_t key_mismatches_max = 256;

}  // namespace

void KeyWatch::send_sample(const Member& to) {
  if (lacks_key()) return;
  std::string sample = detail::make_key_sample(context_.log.configured_cipher());
  if (!sample.empty()) context_.outbox.send(to, KeySample{std::move(sample)});
}

void KeyWatch::receive(const Member& from, const KeySample& message) {
  mismatches_.erase(from.id);
  std::string reason =
      detail::key_sample_objection(context_.log.configured_cipher(), message.sample);
  if (reason.empty() || mismatches_.size() == key_mismatches_max) return;
  mismatches_[from.id] = {
      from.address, std::move(reason),
      context_.host.now_ms() + key_mismatch_elections * context_.settings.election_ms};
}

bool KeyWatch::may_vote_for(const Member& candidate) const {
  return !mismatches_.contains(candidate.id) || lacks_key();
}

// Every voter can read plain text, so such a candidate must notice itself that the others encrypt.
bool KeyWatch::may_count_vote_of(const Member& voter) const {
  const Cipher* const cipher = context_.log.configured_cipher();
  return (cipher != nullptr && cipher->encrypts_new_data()) || may_vote_for(voter);
}

void KeyWatch::tick() {
  const std::uint64_t now_ms = context_.host.now_ms();
  std::erase_if(mismatches_, [&](const auto& one) { return one.second.until_ms <= now_ms; });
  if (!engine_.leads() || changes_.transferring() || now_ms < transfer_at_ms_ || !lacks_key())
    return;
  Members others = engine_.members();
  std::erase_if(others, [this](const Member& one) {
    return one.id == context_.state->id || one.role != MemberRole::voter ||
           !context_.contacts.hears(one.id);
  });
  if (others.empty()) return;
  transfer_at_ms_ = now_ms + 2 * std::uint64_t{context_.settings.election_ms};
  // In turn, because another voter may lack the key too.
  changes_.transfer(others[transfers_++ % others.size()].id, [](const Result<void>&) {});
}

}  // namespace varve::inline v0::raft
