#include "stream/node/append_pacer.hpp"

namespace varve::inline v0::stream {

// Large batches are worth a sync of their own file, where they are written only once.
bool AppendPacer::must_wait(const Lane& lane, const Permit& permit) const noexcept {
  return lanes_over_limit_ > unpaced_partitions_max && permit.bytes > 0 &&
         permit.bytes <= limit_ / 3 && lane.started_bytes + permit.bytes > limit_;
}

void AppendPacer::set_bytes(Lane& lane, std::size_t bytes) noexcept {
  if (lane.bytes > limit_) --lanes_over_limit_;
  lane.bytes = bytes;
  if (lane.bytes > limit_) ++lanes_over_limit_;
}

void AppendPacer::count_start(Lane& lane, Permit& permit) noexcept {
  ++lane.started;
  lane.started_bytes += permit.bytes;
  permit.is_started = true;
}

bool AppendPacer::try_start(Permit& permit) {
  const Lock lock(mutex_);
  Lane& lane = lanes_[permit.partition];
  if (!lane.held.empty() || lane.is_releasing || must_wait(lane, permit)) return false;
  set_bytes(lane, lane.bytes + permit.bytes);
  count_start(lane, permit);
  return true;
}

// The lane may have emptied since try_start().
void AppendPacer::hold(Held held) {
  const void* const partition = held.permit->partition;
  const std::size_t bytes = held.permit->bytes;
  std::list<Held> one;
  one.push_back(std::move(held));
  Lock lock(mutex_);
  Lane& lane = lanes_[partition];
  lane.held.splice(lane.held.end(), one);
  set_bytes(lane, lane.bytes + bytes);
  release(partition, lane, lock);
}

void AppendPacer::finish(const Permit& permit) noexcept {
  Lock lock(mutex_);
  Lane& lane = lanes_.find(permit.partition)->second;
  --lane.started;
  lane.started_bytes -= permit.bytes;
  set_bytes(lane, lane.bytes - permit.bytes);
  release(permit.partition, lane, lock);
}

// One thread at a time starts a lane's batches, without the lock, because they may finish at once.
void AppendPacer::release(const void* partition, Lane& lane, Lock& lock) noexcept {
  if (std::exchange(lane.is_releasing, true)) return;
  while (!lane.held.empty() && !must_wait(lane, *lane.held.front().permit)) {
    Held next = std::move(lane.held.front());
    lane.held.pop_front();
    count_start(lane, *next.permit);
    lock.unlock();
    (void)detail::guarded([&] { next.start(next.permit); });
    next = {};
    lock.lock();
  }
  lane.is_releasing = false;
  if (lane.started == 0) lanes_.erase(partition);
}

}  // namespace varve::inline v0::stream
