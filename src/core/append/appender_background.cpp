// Appender: what it asks of the background threads, and the state that they read.
#include <algorithm>
#include <bit>
#include <utility>

#include "append/appender.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::detail {

namespace {
// How far ahead of the end pages are populated; more are when the end comes nearer than three
// quarters of that. The next flush writes them as well, so they are in proportion to what it has to
// write anyway.
std::uint64_t ahead_bytes(SegmentWriter& segment, std::uint64_t unsynced) {
  const std::uint64_t most = std::min<std::uint64_t>(segment.capacity() / 4, 16u << 20);
  std::uint64_t least = std::min<std::uint64_t>(most, 128u << 10);
  if (const std::uint64_t reserve = segment.space().reserve_bytes(); reserve != 0)
    least = std::min(least, reserve / 2);
  return std::clamp(4 * unsynced, least, most);
}
}  // namespace

// Tells the background, once, when the active segment will soon want something.
[[gnu::noinline]] void Appender::notice_work() noexcept {
  if (JournalMember* const member = flusher_.member()) member->note_append();
  if (!call_chores_) return;
  streaming_.store(wants_large_pages() && core_->options.background == Background::thread,
                   std::memory_order_relaxed);
  const std::uint64_t position = active_->end_if_sealed().value;
  const std::uint64_t ready = active_->space().ready();
  bool ahead = false;
  if (page_demand()) {
    // The background still reserves space for the manifest once the segment has grown.
    const std::uint64_t size = std::bit_floor(active_->position().value);
    ahead = std::exchange(size_noticed_, size) != size;
  } else if (!writes_bodies_ &&
             position + ahead_bytes(*active_, unsynced_bytes()) * 3 / 4 > ready &&
             ready < active_->capacity() && noticed_at_ != ready) {
    noticed_at_ = ready;
    ahead = true;
  }
  if (!spare_noticed_ && position > active_->capacity() / 2) spare_noticed_ = ahead = true;
  if (ahead) call_ahead_();
  if (!has_policy_) return;
  const std::uint64_t every = core_->options.sync.every_bytes;
  bool sync = every != 0 && unsynced_bytes() >= every;
  // From the first record that is not durable on, time counts. A log that is idle wakes nobody.
  if (!sync_noticed_ && core_->options.sync.every.count() > 0) sync_noticed_ = sync = true;
  if (sync) call_chores_();
}

Result<void> Appender::make_ready() {
  const std::shared_ptr<SegmentWriter> segment = active();
  if (!segment) return {};
  std::uint64_t wanted = 0;
  bool large = false;
  {
    const std::lock_guard lock(mutex_);
    if (!writing_) return {};
    if (writes_bodies_ || page_demand()) {
      noticed_at_ = 0;  // the next small append asks again
      return {};
    }
    wanted = segment->end_if_sealed().value + ahead_bytes(*segment, unsynced_bytes());
    large = wants_large_pages();
  }
  wanted = std::min(wanted, segment->capacity());
  // An append that needs some of them waits for one such step.
  constexpr std::uint64_t step_bytes = 1u << 20;
  SegmentSpace& space = segment->space();
  while (space.ready() < wanted) {
    const std::uint64_t next = std::min(space.ready() + step_bytes, wanted);
    VARVE_TRY(large ? space.make_ready_large(next) : space.make_ready(next));
  }
  return {};
}

std::vector<RolledSegment> Appender::rolled() const {
  const std::lock_guard lock(mutex_);
  return rolled_;
}

void Appender::forget_rolled(std::size_t count) noexcept {
  const std::lock_guard lock(mutex_);
  rolled_.erase(rolled_.begin(), rolled_.begin() + static_cast<std::ptrdiff_t>(count));
  count_rolled();
}

// The caller holds mutex_.
void Appender::count_rolled() noexcept {
  std::uint64_t bytes = 0;
  for (const RolledSegment& one : rolled_) bytes += one.meta.end_position;
  rolled_bytes_.store(bytes, std::memory_order_relaxed);
  rolled_count_.store(rolled_.size(), std::memory_order_relaxed);
}

bool Appender::wants_sync() const {
  const std::uint64_t every = core_->options.sync.every_bytes;
  const std::lock_guard lock(mutex_);
  return every != 0 && unsynced_bytes() >= every;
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
  SegmentMeta meta = rolled_.size() > rolled ? rolled_[rolled].meta : active_->meta(false);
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
