// Watchers: tells the listeners of one log what has changed.
#pragma once

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "varve/detail/base/guard.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0::raft {

// The node's thread only.
class Watchers {
 public:
  bool empty() const noexcept { return listeners_.empty(); }

  // Adds a listener and tells it `state`, which the others must have been told.
  void add(ReplicationListener listener, const Replication& state) {
    const ReplicationListener& added = listeners_.emplace_back(std::move(listener));
    committed_ = state.high_watermark;
    call(added.on_changed, state);
    call(added.on_committed, state.high_watermark);
  }

  void tell_committed(Offset high_watermark) {
    if (high_watermark <= committed_) return;
    committed_ = high_watermark;
    for (const auto& listener : listeners_) call(listener.on_committed, high_watermark);
  }

  // Returns whether `state` differs from the previous one, and was told.
  bool tell_state(const Replication& state) {
    if (told_ && same(*told_, state)) return false;
    told_ = state;
    for (const auto& listener : listeners_) call(listener.on_changed, state);
    return true;
  }

  static void call(const auto& callback, const auto&... arguments) noexcept {
    if (callback) detail::guarded([&] { callback(arguments...); });
  }

 private:
  static bool same(const Replication& a, const Replication& b) noexcept {
    const auto same_member = [](const Replication::Member& x, const Replication::Member& y) {
      return x.id == y.id && x.address == y.address && x.votes == y.votes && x.in_sync == y.in_sync;
    };
    return a.role == b.role && a.epoch == b.epoch && a.leader == b.leader &&
           a.failure.has_value() == b.failure.has_value() &&
           std::equal(a.members.begin(), a.members.end(), b.members.begin(), b.members.end(),
                      same_member);
  }

  std::vector<ReplicationListener> listeners_;
  Offset committed_{};
  std::optional<Replication> told_;
};

}  // namespace varve::inline v0::raft
