// Appender: what it asks of the background threads, and the state that they read.
#include <algorithm>
#include <utility>

#include "append/appender.hpp"

namespace varve::inline v0::detail {

// Tells the background, once, when the active segment will soon want something.
[[gnu::noinline]] void Appender::notice_work() noexcept {
  if (SharedSync* const member = flusher_.member()) member->note_append();
  Tasks& tasks = core_->tasks;
  if (!tasks.has_threads()) return;
  // The first append may be the only one.
  if (!asked_.spare && wants_spare() && (core_->counters.batches.get() > 1 || core_->replicated)) {
    asked_.spare = true;
    tasks.wake(Work::prepare);
    if (core_->options.drop_oldest) tasks.wake(Work::maintain);  // makes room for the next segment
  }
  if (plan_.writes_out && !asked_.write_out && unwritten_bytes() != 0) {
    asked_.write_out = true;
    tasks.wake(Work::write_out);
  }
  if (!has_policy_) return;
  const std::uint64_t every = core_->options.sync.every_bytes;
  bool sync = every != 0 && unsynced_bytes() >= every;
  // From the first record that is not durable on, time counts. A log that is idle wakes nobody.
  if (!sync_noticed_ && core_->options.sync.every.count() > 0) sync_noticed_ = sync = true;
  if (sync) tasks.wake(Work::maintain);
}

std::uint64_t Appender::unwritten_begin() const noexcept {
  const std::uint64_t base = active_->base_position();
  return std::max(asked_.written_out, std::max(flusher_.files().synced_position(), base) - base);
}

// Zero if they are too few to be worth a write. The last page is left out, because appends still
// store into it. Without a SyncPolicy, so is what the journal does not have: its sync is near.
std::uint64_t Appender::unwritten_bytes() const noexcept {
  if (!plan_.writes_out) return 0;
  const std::uint64_t base = active_->base_position();
  const std::uint64_t end = has_policy_ ? end_position() : flusher_.files().durable_position();
  const std::uint64_t whole = (std::max(end, base) - base) / medium_page_bytes * medium_page_bytes;
  const std::uint64_t begin = unwritten_begin();
  return whole >= begin + WritePolicy::large_sync_bytes ? whole - begin : 0;
}

Unwritten Appender::take_unwritten(std::uint64_t bytes_max) noexcept {
  const std::lock_guard lock(mutex_);
  asked_.write_out = false;
  if (written_segment() == nullptr || core_->closed.load() || core_->failure.happened()) return {};
  const std::uint64_t bytes = std::min(unwritten_bytes(), bytes_max);
  if (bytes == 0) return {};
  const Position begin{unwritten_begin()};
  asked_.written_out = begin.value + bytes;
  asked_.write_out = unwritten_bytes() != 0;
  return {active_->shared_file(), begin, begin + bytes, asked_.write_out};
}

bool Appender::wants_sync() const {
  const std::uint64_t every = core_->options.sync.every_bytes;
  const std::lock_guard lock(mutex_);
  return (every != 0 && unsynced_bytes() >= every) || flusher_.files().owes_sync();
}

std::uint64_t Appender::unsynced_bytes() const noexcept {
  const std::uint64_t end =
      active_ ? active_->base_position() + active_->end_if_sealed().value : end_.next_position;
  return end - flusher_.files().durable_position();
}

bool Appender::has_unsynced() const {
  const std::lock_guard lock(mutex_);
  return end_position() != flusher_.files().durable_position() ||
         (active_ && !active_->open_frame_empty());
}

std::shared_ptr<SegmentWriter> Appender::active() const {
  const std::lock_guard lock(mutex_);
  return active_;
}

Filling Appender::filling() const {
  const std::lock_guard lock(mutex_);
  if (!active_ || !active_->has_records()) return {};
  return {active_, active_->position(), first_append_ms_};
}

SegmentMeta Appender::active_meta() const {
  const std::lock_guard lock(mutex_);
  return active_ ? active_->meta(false) : SegmentMeta{};
}

SegmentMeta Appender::unrecorded_after(std::size_t rolled) const {
  const std::lock_guard lock(mutex_);
  const auto version = core_->current.get();
  SegmentMeta meta =
      version->rolled.size() > rolled ? version->rolled[rolled].meta : active_->meta(false);
  meta.sealed = false;
  meta.end_offset = meta.base_offset;
  meta.end_sequence = meta.base_sequence;
  // As far as it is known to be durable: its begin, or nothing yet.
  constexpr auto begun = static_cast<std::uint32_t>(after_begin.value);
  meta.end_position = flusher_.files().synced_position() >= meta.base_position + begun ? begun : 0;
  meta.newest_ms = no_time;
  return meta;
}

LogEnd Appender::end() const {
  const std::lock_guard lock(mutex_);
  return end_locked();
}

LogEnd Appender::end_locked() const noexcept {
  if (!active_) return end_;
  return {active_->next_offset(), active_->next_sequence(), end_position(), now_ms_,
          active_->id(),          active_->position().value};
}

}  // namespace varve::inline v0::detail
