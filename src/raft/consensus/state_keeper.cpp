#include "raft/consensus/state_keeper.hpp"

#include <utility>

#include "raft/protocol/archive.hpp"

namespace varve::inline v0::raft {

bool StateKeeper::queue(const PersistentState& state) {
  if (queued_ == version_) return false;
  Queued latest{version_, state.point(), encode(state)};
  queued_ = version_;
  const std::lock_guard lock(next_mutex_);
  return !std::exchange(next_, std::move(latest)).has_value();
}

StateKeeper::Written StateKeeper::write_next(bool is_cached) {
  Queued what;
  {
    const std::lock_guard lock(next_mutex_);
    what = *std::exchange(next_, std::nullopt);
  }
  Written written{what.version, what.point};
  if (is_cached && log_.synced_index() < what.point.index) written.result = log_.sync();
  if (written.result) written.result = log_.save(what.bytes);
  if (failure_ == Errc::no_space) failure_.reset();
  if (!written.result) failure_ = written.result.error();
  return written;
}

Result<void> StateKeeper::check() const {
  if (failure_) return *failure_;
  return {};
}

}  // namespace varve::inline v0::raft
