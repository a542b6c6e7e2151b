#include "raft/consensus/loss_watch.hpp"

#include <algorithm>
#include <utility>

#include "common/legacy_error_texts.hpp"
#include "varve/detail/base/error_facts.hpp"

namespace varve::inline v0::raft {
namespace {

// Together they fit in ReplicaLog::notes_bytes_max.
constexpr std::size_t holdings_max = 100;
constexpr std::size_t reason_bytes_max = 512;

std::string to_text(OffsetRange offsets) {
  return "[" + std::to_string(offsets.begin.value) + ", " + std::to_string(offsets.end.value) + ")";
}

}  // namespace

Result<void> LossWatch::open(std::uint64_t lost_term) {
  lost_term_ = lost_term;
  const std::vector<std::byte> stored = context_.log.notes();
  Decoder decoder(stored);
  decoder(notes_);
  if (!decoder.done() || notes_.version != LossNotes::current_version ||
      notes_.id != context_.state->id || notes_.group != context_.state->group)
    notes_ = {};
  if (notes_.verdict == LossNotes::Verdict::lost && legacy::is_old_copy(notes_.reason))
    context_.host.on_old_copy();
  if (notes_.verdict != LossNotes::Verdict::none) return verdict_error();

  std::erase_if(notes_.holdings, [this](const Holding& one) {
    return one.member == context_.state->id && is_void(one);
  });
  const Holding* const own = find(context_.state->id);
  const std::uint64_t durable = std::max(
      {context_.log.synced_index(), context_.state->index, own != nullptr ? own->index : 0});
  const std::uint64_t end = context_.log.end().index;
  if (end >= durable) return {};
  notes_.verdict = LossNotes::Verdict::lost;
  notes_.reason = "the log ends at entry " + std::to_string(end) + " (offset " +
                  std::to_string(context_.log.end().offset.value) + "), but entry " +
                  std::to_string(durable) + " was durable";
  return verdict_error();
}

const Holding* LossWatch::find(std::uint64_t member) const noexcept {
  const auto found = std::ranges::find(notes_.holdings, member, &Holding::member);
  return found != notes_.holdings.end() ? &*found : nullptr;
}

std::uint64_t LossWatch::stored_by_all() const {
  std::uint64_t least = context_.tail.committed();
  for (const RaftEngine::Peer& peer : engine_.peers()) {
    const Holding* const holding = find(peer.id);
    least = std::min(least, std::max(peer.stored, holding != nullptr ? holding->index : 0));
  }
  return least;
}

// ---- remembering -------------------------------------------------------------------------------

bool LossWatch::merge(const Holding& holding) {
  const auto known = std::ranges::find(notes_.holdings, holding.member, &Holding::member);
  if (known == notes_.holdings.end()) {
    if (notes_.holdings.size() < holdings_max) notes_.holdings.push_back(holding);
    return true;
  }
  if (holding.index <= known->index) return false;
  *known = holding;
  return true;
}

// `stored`: the member's last durable entry that matches this log.
bool LossWatch::advance(std::uint64_t member, std::uint64_t stored) {
  const std::uint64_t index = std::min(stored, context_.tail.committed());
  const auto term = context_.tail.term_of(index);
  return index > 0 && term && merge({member, index, *term});
}

// A copy of a directory is most often one from before a restart, so a member's first entry of a
// term is announced at once. Later entries wait for tick().
void LossWatch::note_progress() {
  // After a crash, a leader of an earlier term might still overwrite the entry.
  if (!context_.state.keeps_promises()) return;
  const Holding* const own = find(context_.state->id);
  const std::uint64_t own_term = own != nullptr ? own->term : 0;
  bool changed = advance(context_.state->id, engine_.stored());
  if (engine_.leads()) {
    if (std::exchange(led_term_, engine_.term()) != engine_.term()) {
      for (const RaftEngine::Peer& peer : engine_.peers()) merge({peer.id, 0, 0});
      due_ms_ = 0;
    }
    // The followers can commit an entry before the leader has stored it.
    bool entered = changed && own_term < led_term_;
    for (const Holding& one : notes_.holdings) {  // advance() adds none
      const auto peer = one.term < led_term_ ? engine_.find(one.member) : std::nullopt;
      if (peer && advance(peer->id, peer->stored)) entered = entered || one.term == led_term_;
    }
    unannounced_ = unannounced_ || changed;
    if (entered) announce();
    changed = changed || entered;
  }
  if (changed) store();
}

void LossWatch::tick() {
  if (!engine_.leads() || context_.host.now_ms() < due_ms_) return;
  due_ms_ = context_.host.now_ms() + context_.settings.holdings_every_ms;
  std::erase_if(notes_.holdings, [this](const Holding& one) { return !engine_.find(one.member); });
  for (const RaftEngine::Peer& peer : engine_.peers())
    if (advance(peer.id, peer.stored)) unannounced_ = true;
  if (!unannounced_) return;
  store();
  announce();
}

bool LossWatch::is_settled() const {
  if (!engine_.leads()) return true;
  return !unannounced_ && std::ranges::all_of(engine_.peers(), [this](const auto& peer) {
    const Holding* const holding = find(peer.id);
    return (holding != nullptr ? holding->index : 0) >= peer.stored;
  });
}

void LossWatch::announce() {
  unannounced_ = false;
  for (const Member& member : engine_.members())
    if (member.id != context_.state->id) context_.outbox.send(member, Holdings{notes_.holdings});
}

void LossWatch::remind(const Member& member) {
  if (const Holding* const holding = find(member.id); holding != nullptr && holding->index > 0)
    context_.outbox.send(member, Holdings{{*holding}});
}

void LossWatch::store() {
  notes_.id = context_.state->id;
  notes_.group = context_.state->group;
  context_.log.set_notes(Encoder::encode_all(notes_));
}

// ---- checking ----------------------------------------------------------------------------------

void LossWatch::receive(const Member& from, const Holdings& message) {
  // Only the leader's list has every member, including those that this log does not have yet.
  if (engine_.running() && engine_.leader().id == from.id && message.all.size() > 1) {
    std::erase_if(notes_.holdings, [&](const Holding& one) {
      return one.member != context_.state->id && !engine_.find(one.member) &&
             std::ranges::count(message.all, one.member, &Holding::member) == 0;
    });
  }
  for (const Holding& one : message.all) {
    if (one.member == context_.state->id)
      check_own(from.address, one);
    else
      merge(one);
  }
  store();
}

void LossWatch::check_own(const std::string& witness, const Holding& claim) {
  if (is_void(claim)) return;
  const Tail& tail = context_.tail;
  // The tail is shorter than the log while damage is repaired, and both are while the log is reset.
  // The log is asked last, because a write to a hung disk holds its lock.
  const bool is_reached = claim.index <= std::max(tail.last_index(), context_.state->index) ||
                          claim.index <= context_.log.end().index;
  const auto term = claim.index > context_.state->index ? tail.term_of(claim.index) : std::nullopt;
  if (is_reached && term.value_or(claim.term) == claim.term) return;
  const std::string reason = witness + " knows that this replica had stored entry " +
                             std::to_string(claim.index) + ", which it lacks now; " +
                             legacy::old_copy_mark;
  // Later terms without that entry belong to another history, which the others will not have.
  if (tail.last().term <= claim.term) {
    if (!context_.control.failed()) context_.host.on_old_copy();
    return condemn(LossNotes::Verdict::lost, reason);
  }
  condemn(LossNotes::Verdict::diverged, reason +
                                            "; it has begun another history, with the offsets " +
                                            to_text(committed_after(claim.term)));
}

// Offsets that include all committed records of later terms.
OffsetRange LossWatch::committed_after(std::uint64_t term) const noexcept {
  const Tail& tail = context_.tail;
  const std::uint64_t first = tail.first_index();
  std::uint64_t index = std::clamp(committed(), first, tail.last_index());
  const Offset end{tail.find(index)->end_offset};
  while (index > first && *tail.term_of(index) > term) --index;
  return {{*tail.term_of(index) > term ? 0 : tail.find(index)->end_offset}, end};
}

std::uint64_t LossWatch::committed() const noexcept {
  const Holding* const own = find(context_.state->id);
  return std::max(context_.tail.committed(), own != nullptr ? own->index : 0);
}

bool LossWatch::admits(const Member& from, std::uint64_t index, std::uint64_t term) {
  return admits(from, index, term, /*follows_match=*/false);
}

// `follows_match`: the leader has the same entry before this one, and so all earlier ones. Without
// that, the logs may differ from any earlier entry on.
bool LossWatch::admits(const Member& from, std::uint64_t index, std::uint64_t term,
                       bool follows_match) {
  const Tail& tail = context_.tail;
  const std::uint64_t last = std::min(committed(), tail.last_index());
  if (index == 0 || index > last) return true;
  // Terms never decrease along a log, which says something even of entries before the tail.
  const std::uint64_t first = tail.first_index();
  if (index < first ? term <= *tail.term_of(first) : term == *tail.term_of(index)) return true;
  const Offset begin{follows_match && index > first ? tail.find(index - 1)->end_offset : 0};
  Offset end{tail.find(std::max(last, first))->end_offset};
  // Later records may have been committed too, so they must not be discarded.
  if (end == begin) end = {tail.find(tail.last_index())->end_offset};
  diverge(from.address, {begin, end});
  return false;
}

bool LossWatch::admits(const Member& from, const AppendEntries& message) {
  std::uint64_t index = message.prev_index;
  if (!admits(from, index, message.prev_term)) return false;
  for (const WireEntry& entry : message.entries) {
    if (++index > committed()) break;
    if (!admits(from, index, entry.term, /*follows_match=*/true)) return false;
  }
  return true;
}

void LossWatch::diverge(const std::string& leader, OffsetRange offsets) {
  if (offsets.empty())
    return condemn(LossNotes::Verdict::lost,
                   leader + " lacks entries without records that were committed here");
  condemn(
      LossNotes::Verdict::diverged,
      leader + " lacks records that were committed here, within the offsets " + to_text(offsets));
}

void LossWatch::condemn(LossNotes::Verdict verdict, std::string reason) {
  if (context_.control.failed()) return;
  notes_.verdict = verdict;
  notes_.reason = std::move(reason);
  notes_.reason.resize(std::min(notes_.reason.size(), reason_bytes_max));
  store();
  context_.control.fail(verdict_error());
}

Error LossWatch::verdict_error() const {
  if (notes_.verdict == LossNotes::Verdict::diverged) {
    return detail::advised(
        detail::make_error(std::make_error_code(std::errc::protocol_error), notes_.reason,
                           {.cause = detail::Cause::diverged}),
        "; this replica may have their only copy, so move its directory aside and join "
        "the group again with an empty one");
  }
  return detail::advised({Errc::corrupt, notes_.reason},
                         "; once the other replicas have a leader, delete this one's directory "
                         "and join the group again");
}

}  // namespace varve::inline v0::raft
