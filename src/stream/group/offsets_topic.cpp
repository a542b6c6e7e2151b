#include "stream/group/offsets_topic.hpp"

#include <algorithm>
#include <utility>

#include "stream/format/wire.hpp"

namespace varve::inline v0::stream {
namespace {

// Offsets stay below 2^53, so that they are exact as the doubles of JavaScript.
constexpr int offsets_generation_shift = 27;
constexpr std::int64_t offsets_clock_minutes_max = (std::int64_t{1} << 26) / 8 * 7;  // in 2081

// The stored one covers a wrong clock, and the clock covers a restore.
std::int64_t next_offsets_generation(const std::optional<std::string>& stored,
                                     std::int64_t now_ms) {
  constexpr std::int64_t most = (INT64_MAX >> offsets_generation_shift) - 1;
  const std::int64_t previous = stored ? WireReader::versioned(*stored).i64() : 0;
  return std::max(std::clamp<std::int64_t>(previous, 0, most) + 1,
                  std::min(now_ms / 60'000, offsets_clock_minutes_max));
}

}  // namespace

void OffsetsTopic::when_open(Done<Status> next) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  if (is_closed_) return after.reply(next, {Errc::not_coordinator});
  if (is_open_) return after.reply(next, {});
  opening_.push_back(std::move(next));
  if (opening_.size() > 1) return;
  after.add([this] {
    const auto generation =
        next_offsets_generation(metadata_.get(generation_key), context_.now_ms());
    metadata_.write(
        {{generation_key, WireWriter::versioned().i64(generation).take()}},
        [this, generation](const Status& stored) { finish_opening(stored, generation); });
  });
}

void OffsetsTopic::finish_opening(const Status& stored, std::int64_t generation) {
  Deferred after;
  std::unique_lock lock(mutex_);
  if (stored.ok()) {
    log_.emplace(generation << offsets_generation_shift, bytes_max_);
    lock.unlock();
    subscribe_();
    lock.lock();
    is_open_ = true;
  }
  for (Done<Status>& next : std::exchange(opening_, {})) after.reply(next, stored);
}

void OffsetsTopic::handle(SeekOffsetsTopic request, Done<OffsetResult> done) {
  when_open([this, request, done = std::move(done)](const Status& opened) mutable {
    Deferred after;
    const std::lock_guard lock(mutex_);
    after.reply(done, opened.ok() ? log_->seek(request.timestamp) : OffsetResult{opened});
  });
}

void OffsetsTopic::handle(FetchOffsetsTopic request, Done<FetchedPartition> done) {
  when_open([this, request = std::move(request), done = std::move(done)](const Status& opened) {
    opened.ok() ? fetch(request, done) : done({opened});
  });
}

// The limit bounds how long a commit waits for the lock.
FetchedPartition OffsetsTopic::read(const FetchOffsetsTopic& request) const {
  if (is_closed_) return {{Errc::not_coordinator}};
  return log_->read(request.offset, std::min(request.bytes_max, 1 << 20));
}

void OffsetsTopic::fetch(const FetchOffsetsTopic& request, Done<FetchedPartition> done) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  FetchedPartition fetched = read(request);
  const Task wake = waker(next_waiter_, next_waiter_ + 1);
  if (!fetched.status.ok() || !fetched.batches.empty() || request.wait <= Millis(0) ||
      (request.interruption && !request.interruption->arm(wake)))
    return after.reply(done, std::move(fetched));
  const auto timer = context_.executor.at(Clock::now() + request.wait, wake);
  waiters_.emplace(next_waiter_++, Waiter{request, std::move(done), timer});
}

Task OffsetsTopic::waker(std::uint64_t begin, std::uint64_t end) {
  return [weak = weak_from_this(), begin, end] {
    const auto self = weak.lock();
    while (self && self->wake_one(begin, end)) continue;
  };
}

// One at a time, so that each reply is counted by its server before the next one is read.
bool OffsetsTopic::wake_one(std::uint64_t begin, std::uint64_t end) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  const auto found = waiters_.lower_bound(begin);
  if (found == waiters_.end() || found->first >= end) return false;
  context_.executor.cancel(found->second.timer);
  after.reply(found->second.done, read(found->second.request));
  waiters_.erase(found);
  return true;
}

void OffsetsTopic::append(OffsetsRecord record) {
  const std::lock_guard lock(mutex_);
  if (!log_->append(std::move(record)) || woken_end_ == next_waiter_) return;
  woken_end_ = next_waiter_;
  context_.executor.at(Clock::now(), waker(0, woken_end_));
}

void OffsetsTopic::close() {
  Deferred after;
  const std::lock_guard lock(mutex_);
  is_closed_ = true;
  after.add(waker(0, next_waiter_));
}

}  // namespace varve::inline v0::stream
