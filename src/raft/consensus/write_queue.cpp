#include "raft/consensus/write_queue.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "raft/consensus/entries.hpp"
#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::raft {

void WriteQueue::append(std::span<const WireEntry> entries, std::uint64_t last_index) {
  has_appended_ = true;
  Write write;
  write.last_index = last_index;
  write.needs_sync = !std::ranges::all_of(entries, allows_caching) || !host_.may_cache();
  write.entries.reserve(entries.size());
  for (const WireEntry& entry : entries) {
    if (records_of(entry) > 0) {
      write.entries.push_back(batch_of(entry));
    } else {
      const Bytes body = write.bodies.emplace_back(own_body(entry));
      write.entries.push_back({{static_cast<std::uint32_t>(entry.term)}, 0, 0, body});
    }
    write.bytes += write.entries.back().body.size();
  }
  unstored_bytes_ += writes_.emplace_back(std::move(write)).bytes;
}

void WriteQueue::truncate(std::uint64_t index) {
  Write& write = writes_.emplace_back();
  write.truncate = index;
  write.last_index = index - 1;
}

void WriteQueue::start(bool reports_written) {
  auto job = std::make_shared<Job>(*this);
  auto after = writes_.begin();
  for (std::uint64_t bytes = 0; after != writes_.end() && bytes < batch_bytes_max; ++after)
    bytes += after->bytes;
  job->last_index = std::prev(after)->last_index;
  std::vector<Write> rest(std::make_move_iterator(after), std::make_move_iterator(writes_.end()));
  writes_.erase(after, writes_.end());
  job->writes = std::exchange(writes_, std::move(rest));
  job->reports_written = reports_written;
  job_ = std::move(job);
  job_since_ms_ = host_.now_ms();
  run();
}

void WriteQueue::tick() {
  if (retry_at_ms_ == 0 || host_.now_ms() < retry_at_ms_) return;
  retry_at_ms_ = 0;
  run();
}

void WriteQueue::clear() noexcept {
  writes_.clear();
  unstored_bytes_ = 0;
  job_.reset();
  disk_is_full_ = false;
  retry_at_ms_ = 0;
}

void WriteQueue::Job::finish() {
  if (this != queue.job_.get() || queue.control_.failed()) return;
  queue.finish(*this);
  queue.control_.settle();
}

// Runs on the host's disk thread. A retry continues where the disk was full.
void WriteQueue::write(Job& job) {
  job.result = state_.check();
  if (!job.result) return;
  if (!job.written) {
    for (Write& write : job.writes) {
      if (write.truncate) {
        if (!std::exchange(write.announced, true))
          host_.before_overwrite(log_, *write.truncate - 1);
        job.result = log_.truncate(*write.truncate - 1);
        if (job.result) write.truncate.reset();
      } else if (write.appended < write.entries.size()) {
        const std::uint64_t before = log_.end().index;
        job.result = log_.append(std::span(write.entries).subspan(write.appended));
        write.appended += log_.end().index - before;
      }
      if (!job.result) return;
    }
    job.written = true;
  }
}

void WriteQueue::sync(Job& job) {
  if (!job.result || job.reports_written) return;
  if (std::ranges::any_of(job.writes, &Write::needs_sync) || !host_.cache_owner()->keeps_unsynced())
    job.result = log_.sync();
}

void WriteQueue::finish(Job& job) {
  if (!job.result) {
    if (job.result.error() != Errc::no_space) return control_.fail(job.result.error());
    disk_is_full_ = true;
    if (!detail::guarded([&] { shortage_ = job.result.error().context(); })) shortage_.clear();
    retry_at_ms_ = host_.now_ms() + full_disk_retry_ms;
    return listener_.on_disk_full();
  }
  disk_is_full_ = false;
  if (std::exchange(job.reports_written, false)) {
    listener_.on_written(job.last_index);
    return run();
  }
  job_.reset();
  for (const Write& write : job.writes) unstored_bytes_ -= write.bytes;
  const auto appends = std::count_if(job.writes.begin(), job.writes.end(),
                                     [](const Write& write) { return !write.entries.empty(); });
  listener_.on_synced(job.last_index, static_cast<std::size_t>(appends));
}

}  // namespace varve::inline v0::raft
