#include "stream/partition/flusher.hpp"

#include "stream/partition/partition.hpp"

namespace varve::inline v0::stream {

void Flusher::log_replaced(Member& member) {
  wake_waiters(member);
  Deferred after;
  std::shared_ptr<PartitionLog> log = member.state_.log();
  Lock lock(member.mutex_);
  member.log_.swap(log);
  member.syncing_ = false;
  if (!member.log_) {
    for (auto& [end, done] : member.waiters_) after.reply(done, member.state_.status());
    member.waiters_.clear();
  }
  if (!member.waiters_.empty()) start(member, lock);
}

void Flusher::appended(Member& member) {
  Lock lock(member.mutex_);
  if (member.state_.is_watched() && start(member, lock)) return;
  if (std::exchange(member.scheduled_, true)) return;
  context_.executor.at(Clock::now() + context_.options.flush_delay,
                       [this, &member, owner = member.owner_.shared_from_this()] {
                         Lock timer_lock(member.mutex_);
                         member.scheduled_ = false;
                         start(member, timer_lock);
                       });
}

void Flusher::when_visible(Member& member, std::int64_t end, Done<Status> done) {
  Lock lock(member.mutex_);
  if (!member.state_.status().ok() || end <= member.state_.high_watermark()) {
    lock.unlock();
    return done(member.state_.status());
  }
  member.waiters_.emplace(end, std::move(done));
  start(member, lock);
}

void Flusher::hurry(Member& member) {
  Lock lock(member.mutex_);
  start(member, lock);
}

// If it starts a sync, it releases the lock and returns true. Waiters need one even if a snapshot
// has made their records visible, because only a sync wakes them.
bool Flusher::start(Member& member, Lock& lock) {
  const bool due = member.state_.end() > member.state_.high_watermark() || !member.waiters_.empty();
  if (!member.log_ || !due || std::exchange(member.syncing_, true)) return false;
  Task task = [this, &member, owner = member.owner_.shared_from_this(), log = member.log_] {
    sync(member, log);
  };
  lock.unlock();
  context_.executor.post_flush(std::move(task));
  return true;
}

void Flusher::sync(Member& member, const std::shared_ptr<PartitionLog>& log) {
  const auto synced = log->core().sync();
  ++context_.counters.flushes;
  if (!synced) return member.on_failure_(log, synced.error());
  member.state_.publish(*log);
  wake_waiters(member);
  Lock lock(member.mutex_);
  if (log != member.log_) return;
  member.syncing_ = false;
  if (!member.waiters_.empty() || member.state_.is_watched() || !member.scheduled_)
    start(member, lock);
}

void Flusher::wake_waiters(Member& member) {
  Deferred after;
  const std::lock_guard lock(member.mutex_);
  auto& waiters = member.waiters_;
  while (!waiters.empty() && waiters.begin()->first <= member.state_.high_watermark())
    after.reply(waiters.extract(waiters.begin()).mapped(), Status());
}

}  // namespace varve::inline v0::stream
