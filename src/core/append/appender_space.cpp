// Appender: makes room for an append in the active segment, in the way that WritePolicy chooses.
#include <algorithm>
#include <utility>

#include "append/appender.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::detail {

// Makes sure that records of that size can be encoded into the open frame.
Result<void> Appender::prepare_records(std::uint64_t bytes, std::uint64_t count) {
  VARVE_TRY(check_offsets(count));
  if (!writing_) VARVE_TRY(begin_writing());
  if (active_ && (active_->starts_frame(bytes, count) || frame_is_old())) seal_and_open_frame();
  if (!active_ || !active_->fits(bytes, count, fill_limit()))
    VARVE_TRY(roll(body_size(bytes, count)));
  else if (wants_early_roll())
    VARVE_TRY(roll_early(body_size(bytes, count)));
  const std::uint64_t reach = std::min(active_->reach(bytes, count), active_->capacity());
  make_plan(reach);
  return prepare_pages(reach);
}

// The same for a frame of its own; none is open then. Returns how to place its body.
Result<BodyPath> Appender::prepare_frame(std::uint64_t body_bytes, std::uint64_t count) {
  VARVE_TRY(check_files());
  VARVE_TRY(check_offsets(count));
  if (!writing_) VARVE_TRY(begin_writing());
  if (active_) seal_and_open_frame();
  if (!active_ || !active_->fits_frame(body_bytes, fill_limit()))
    VARVE_TRY(roll(body_bytes));
  else if (wants_early_roll())
    VARVE_TRY(roll_early(body_bytes));
  const std::uint64_t reach = active_->reach_frame(body_bytes);
  make_plan(reach);
  const bool is_mapped = body_bytes < plan_.written_bytes_min;
  if (is_mapped || plan_.prepares_written_bodies) VARVE_TRY(prepare_pages(reach));
  if (is_mapped) return BodyPath::mapping;
  if (reach > active_->space().ready()) {
    VARVE_TRY(core_->reserve.keep());
    VARVE_TRY(active_->space().claim(reach));
  }
  return BodyPath::write;
}

Result<void> Appender::reserve_append(std::uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  VARVE_TRY(check_open());
  tick_clock(Ack::disk);
  return prepare_records(
      std::min<std::uint64_t>(bytes, body_bytes_max(core_->options.segment_bytes) - 64), 1);
}

// Plans for an append that stores up to `reach` in the active segment.
void Appender::make_plan(std::uint64_t reach) noexcept {
  const SharedSync* const member = flusher_.member();
  const bool journaled = member != nullptr && member->serves(unsynced_bytes());
  plan_ = policy_.plan(active_->base_position() + reach, journaled,
                       /*is_written=*/reach <= active_->space().old().bytes);
  written_bytes_min_.store(plan_.written_bytes_min, std::memory_order_relaxed);
  if (core_->counters.batches.get() != 0) return;
  // The first append may be the only one, so nothing is prepared beyond it.
  plan_.ahead_bytes = plan_.ahead_bytes_min = 0;
  plan_.pages.step_bytes = plan_.pages.page_bytes;
}

Result<void> Appender::prepare_pages(std::uint64_t reach) {
  if (SegmentSpace& space = active_->space(); reach > space.ready()) {
    if (plan_.ahead_bytes != 0) core_->counters.stalls.fetch_add(1, std::memory_order_relaxed);
    VARVE_TRY(core_->reserve.keep());
    VARVE_TRY(space.make_ready(reach, plan_.pages));
  }
  ask_ahead(reach);
  return {};
}

void Appender::ask_ahead(std::uint64_t reach) noexcept {
  const std::uint64_t ready = active_->space().ready();
  if (ready >= std::min(reach + plan_.ahead_bytes_min, active_->capacity())) return;
  asked_.pages_until = std::min(reach + plan_.ahead_bytes, active_->capacity());
  asked_.pages = plan_.pages;
  if (std::exchange(asked_.pages_from, ready) != ready) core_->tasks.wake(Work::prepare);
}

Result<void> Appender::make_ready() {
  std::unique_lock lock(mutex_);
  if (!active_ || !writing_) return {};
  const std::shared_ptr<SegmentWriter> segment = active_;
  const Asked asked = asked_;
  lock.unlock();
  // An append that needs some of the pages waits for one such step.
  constexpr std::uint64_t step_bytes = 1u << 20;
  SegmentSpace& space = segment->space();
  while (space.ready() < asked.pages_until) {
    VARVE_TRY(core_->reserve.keep());
    VARVE_TRY(
        space.make_ready(std::min(space.ready() + step_bytes, asked.pages_until), asked.pages));
  }
  return {};
}

Result<void> Appender::erase_old_bytes() {
  const std::lock_guard lock(mutex_);
  VARVE_TRY(check_open());
  return active_ ? active_->erase_old(/*is_final=*/false) : Result<void>();
}

bool Appender::wants_early_roll() const noexcept {
  return must_leave_large_page() ||
         zeros_.prefers_spare(active_blocks(), allocator_.written_bytes());
}

// Pages cannot be made smaller, so the log leaves large ones by rolling.
bool Appender::must_leave_large_page() const noexcept {
  return active_->ends_in_large_page() && policy_.has_outgrown_large_pages(end_position());
}

// It must not wait for the spare or fill the disk: there is still room in the active segment.
Result<void> Appender::roll_early(std::uint64_t body_bytes) {
  if (!active_->has_records() || !allocator_.has_spare() || roll(body_bytes)) return {};
  return check_open();
}

}  // namespace varve::inline v0::detail
