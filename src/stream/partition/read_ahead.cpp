#include "stream/partition/read_ahead.hpp"

#include <algorithm>

namespace varve::inline v0::stream {

struct ReadAhead::Part {
  // Does nothing the second time.
  void read_once() {
    const std::lock_guard lock(mutex);
    if (std::exchange(begun, true)) return;
    const ReadProgress progress = read_batches(view, offset, limits, fetched);
    // Less would not complete a fetch, which would then hold it while it waits.
    good = progress.status.ok() && fetched.size_bytes() >= BatchLender::result_bytes_min;
    full = progress.full;
  }

  bool serves(const PartitionView& now, const ReadLimits& wanted) const {
    return good && offset <= wanted.end && fetched.size_bytes() <= wanted.bytes_max &&
           now.leader_epoch == view.leader_epoch && now.aborted_revision == view.aborted_revision &&
           limits.lender->is_current();
  }

  PartitionView view{};
  ReadLimits limits{};

  std::mutex mutex{};
  std::int64_t offset = 0;  // after `fetched`
  FetchedPartition fetched{};
  bool begun = false;
  bool good = false;
  bool full = false;
};

std::shared_ptr<ReadAhead> make_read_ahead(Context& context) {
  return std::make_shared<ReadAhead>(context);
}

void ReadAhead::start(PartitionView view, std::int64_t offset, std::int64_t end,
                      std::size_t bytes_max) {
  if (!view.status.ok() || !view.log || offset < view.local_start || offset >= end) return;
  const Key key{view.log.get(), offset};
  const auto part = std::make_shared<Part>();
  part->view = std::move(view);
  part->view.damage = nullptr;
  part->view.archive = nullptr;
  part->offset = offset;
  part->limits = {.end = end,
                  .bytes_max = bytes_max,
                  .lender = std::make_shared<BatchLender>(context_.executor),
                  .other_bytes = BatchLender::result_bytes_min};
  // The timer's thread must not be the one that closes its files.
  const Task expire = [self = shared_from_this(), key, part] {
    self->context_.executor.post([self, key, part] { (void)self->take(key); });
  };
  {
    const std::lock_guard lock(mutex_);
    if (bytes_ + bytes_max > context_.options.fetch_bytes_max || entries_.contains(key)) return;
    const Executor::Timer timer = context_.executor.at(Clock::now() + lifetime_, expire);
    entries_.emplace(key, Entry{part, bytes_max, timer});
    bytes_ += bytes_max;
  }
  strand_.post([weak = std::weak_ptr(part)] {
    if (const auto wanted = weak.lock()) wanted->read_once();
  });
}

ReadProgress ReadAhead::read(const PartitionView& view, std::int64_t& offset,
                             const ReadLimits& limits, FetchedPartition& out) {
  const bool may_take =
      limits.lender && out.batches.empty() && offset >= std::max(view.start, view.local_start);
  if (const auto part = may_take ? take({view.log.get(), offset}) : nullptr) {
    const std::lock_guard lock(part->mutex);
    part->begun = true;
    if (part->serves(view, limits)) {
      out.batches = std::move(part->fetched.batches);
      out.borrowed = std::move(part->fetched.borrowed);
      offset = part->offset;
      if (part->full && limits.bytes_max <= part->limits.bytes_max) return {{}, true};
    }
  }
  return read_batches(view, offset, limits, out);
}

std::shared_ptr<ReadAhead::Part> ReadAhead::take(const Key& key) {
  std::unique_lock lock(mutex_);
  const auto entry = entries_.extract(key);
  if (!entry) return nullptr;
  bytes_ -= entry.mapped().bytes_max;
  lock.unlock();
  std::shared_ptr<Part> part = entry.mapped().part.lock();
  context_.executor.cancel(entry.mapped().timer);
  return part;
}

}  // namespace varve::inline v0::stream
