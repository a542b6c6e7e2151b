#include "raft/consensus/state_store.hpp"

#include <algorithm>
#include <memory>

namespace varve::inline v0::raft {

void StateStore::enter_term(std::uint64_t term) noexcept {
  if (!control_.ensure(term > state_.term, "terms only rise")) return;
  state_.enter(term);
  promised();
}

void StateStore::vote_for(std::uint64_t id) noexcept {
  if (!control_.ensure(state_.vote == 0 || state_.vote == id, "it votes once in a term")) return;
  state_.vote = id;
  promised();
}

void StateStore::adopt_readers(const ReaderTable& table) {
  if (table.generation > state_.readers.table.generation) changed();
  state_.readers.adopt(table);
}

void StateStore::flush() {
  if (!keeper_.queue(state_)) return;
  const auto written = std::make_shared<StateKeeper::Written>();
  host_.keep([this, written] { *written = keeper_.write_next(host_.may_cache()); },
             [this, written] {
               if (control_.failed()) return;
               if (written->result || written->result.error() != Errc::no_space)
                 note_written(*written);
               else  // until the retry nothing is sent or stored
                 retry_at_ms_ = host_.now_ms() + full_disk_retry_ms;
               control_.settle();
             });
}

void StateStore::flush_first() {
  promised();
  flush();
}

void StateStore::tick() {
  if (retry_at_ms_ == 0 || host_.now_ms() < retry_at_ms_) return;
  retry_at_ms_ = 0;
  changed();
}

void StateStore::note_written(const StateKeeper::Written& written) {
  if (!written.result) return control_.fail(written.result.error());
  keeper_.note(written);
  restart_point_ = durable_ = written.point;
  release_entries();
  if (keeps_promises()) on_durable_();
}

void StateStore::hold_entries(const std::optional<ReplicaPoint>& point) noexcept {
  held_ = point;
  release_entries();
}

void StateStore::release_entries() noexcept {
  ReplicaPoint needed = durable_;
  if (held_)
    needed = {std::min(needed.index, held_->index), std::min(needed.offset, held_->offset)};
  log_.release(needed);
}

void StateStore::reset_restart_point() noexcept {
  restart_point_ = state_.point();
  restart_point_bytes_ = 0;
}

void StateStore::set_committed(const Tail& tail, std::uint64_t index, Configuration configuration) {
  const Tail::Entry& last = *tail.find(index);
  if (const ReaderTable* table = tail.readers_at(index)) adopt_readers(*table);
  state_.index = index;
  state_.index_term = last.term;
  state_.offset = last.end_offset;
  state_.configuration_index = configuration.index;
  state_.members = std::move(configuration.members);
}

void StateStore::set_committed(const Tail& tail, const Membership& membership) {
  set_committed(tail, tail.committed(), membership.empty() ? Configuration{} : membership.oldest());
}

bool StateStore::restart_point_is_due(std::uint64_t bytes) const noexcept {
  return state_.index - restart_point_.index >= 8 * settings_.window_entries ||
         bytes >= 8 * settings_.window_bytes;
}

void StateStore::persist_if_large(const Tail& tail) {
  const std::uint64_t bytes = tail.find(state_.index)->total_bytes;
  if (!restart_point_is_due(bytes - restart_point_bytes_)) return;
  changed();
  restart_point_bytes_ = bytes;
}

void StateStore::persist_if_old(const Tail& tail, const Membership& membership,
                                std::uint64_t stored) {
  const std::uint64_t now_ms = host_.now_ms();
  const std::uint64_t every_ms =
      settings_.restart_point_every_ms / (log_.awaits_release() ? 50 : 1);
  if (now_ms - restart_point_ms_ < every_ms) return;
  // A new group is about to elect a leader. Its first entry alone is not worth a write before that.
  const bool is_new = state_.term <= 1 && tail.committed() <= 1;
  if (std::exchange(restart_point_ms_, now_ms) == 0 && is_new) return;
  // An entry can commit before the local disk has it.
  if (tail.committed() <= restart_point_.index || stored < tail.committed()) return;
  set_committed(tail, membership);
  changed();
  restart_point_bytes_ = tail.find(tail.committed())->total_bytes;
}

}  // namespace varve::inline v0::raft
