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
  if (member.state_.is_watched() && start(member, lock, /*task_ends=*/true)) return;
  if (std::exchange(member.scheduled_, true)) return;
  const std::lock_guard list_lock(mutex_);
  delayed_.emplace_back(&member, member.owner_.weak_from_this());
  if (delayed_.size() == 1)
    context_.executor.at(Clock::now() + context_.options.flush_delay, [this] { start_delayed(); });
}

void Flusher::start_delayed() {
  Lock list_lock(mutex_);
  const auto delayed = std::exchange(delayed_, {});
  list_lock.unlock();
  for (const auto& [member, weak] : delayed) {
    const auto owner = weak.lock();
    if (!owner) continue;
    Lock lock(member->mutex_);
    member->scheduled_ = false;
    start(*member, lock);
  }
}

void Flusher::when_visible(Member& member, std::int64_t end, Done<Status> done) {
  Lock lock(member.mutex_);
  if (!member.state_.status().ok() || end <= member.state_.high_watermark()) {
    lock.unlock();
    return done(member.state_.status());
  }
  member.waiters_.emplace(end, std::move(done));
  start(member, lock, /*task_ends=*/true);
}

void Flusher::hurry(Member& member) {
  Lock lock(member.mutex_);
  start(member, lock);
}

// If it starts a sync, it releases the lock and returns true. Waiters need one even if a snapshot
// has made their records visible, because only a sync wakes them.
bool Flusher::start(Member& member, Lock& lock, bool task_ends) {
  const bool due = member.state_.end() > member.state_.high_watermark() || !member.waiters_.empty();
  if (!member.log_ || !due || member.syncing_) return false;
  Lock list_lock(mutex_);
  due_.push_back({&member, member.owner_.shared_from_this(), member.log_});
  member.syncing_ = true;
  const bool is_posted = std::exchange(sharing_, true);
  list_lock.unlock();
  lock.unlock();
  if (is_posted) return true;
  // Behind the appends that are queued, so that it covers them.
  if (task_ends)
    context_.executor.post_next([this] { sync_shared(); });
  else
    context_.executor.post([this] { sync_shared(); });
  return true;
}

void Flusher::sync_shared() {
  Lock lock(mutex_);
  std::vector<Due> round = std::exchange(due_, {});
  lock.unlock();
  for (Due& one : round) one.end = one.log->end_offset();
  context_.journal.flush();
  lock.lock();
  const bool more = sharing_ = !due_.empty();
  lock.unlock();
  if (more) context_.executor.post([this] { sync_shared(); });
  for (const Due& one : round) {
    // A log that has failed ends at its durable offset, and only its own sync reports why.
    const std::int64_t durable = as_number(one.log->core().durable_offset());
    if (durable >= one.end && durable > one.member->state_.high_watermark())
      finish(one);
    else
      context_.executor.post_flush([this, one] { sync_alone(one); });
  }
}

void Flusher::sync_alone(const Due& due) {
  if (const auto synced = due.log->core().sync(); !synced)
    return due.member->on_failure_(due.log, synced.error());
  finish(due);
}

void Flusher::finish(const Due& due) {
  Member& member = *due.member;
  ++context_.counters.flushes;
  member.state_.publish(*due.log);
  wake_waiters(member);
  Lock lock(member.mutex_);
  if (due.log != member.log_) return;
  member.syncing_ = false;
  if (!member.waiters_.empty() || member.state_.is_watched() || !member.scheduled_)
    start(member, lock);
}

void Flusher::wake_waiters(Member& member) {
  decltype(member.waiters_) ready;  // moving the nodes allocates nothing
  Lock lock(member.mutex_);
  auto& waiters = member.waiters_;
  while (!waiters.empty() && waiters.begin()->first <= member.state_.high_watermark())
    ready.insert(ready.end(), waiters.extract(waiters.begin()));
  lock.unlock();
  for (const auto& waiter : ready) (void)detail::guarded([&] { waiter.second(Status()); });
}

}  // namespace varve::inline v0::stream
