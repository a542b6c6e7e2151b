// Appender: which file the next records go to. When a segment is full the next one is there: a
// spare, made in advance.
#include <algorithm>
#include <memory>
#include <utility>

#include "append/appender.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/segment/control_frame.hpp"

namespace varve::inline v0::detail {

// Makes the spare the active segment, with room for a frame of `body_bytes`. On a transient error
// everything stays as it was.
Result<void> Appender::roll(std::uint64_t body_bytes) {
  flusher_.files().unsettle();  // a shared sync must not wait for the new file
  if (active_ && !active_->has_records()) return enlarge(body_bytes);
  VARVE_TRY(versions_.reserve_for_roll());
  VARVE_TRY(allocator_.prepare(body_bytes, plan_.first_pages));

  // All memory first: after the rename nothing may fail.
  flusher_.files().reserve_roll();
  const auto view = new_shared<ActiveView>();
  CurrentVersion::Roll draft(core_->current);
  VARVE_TRY_ASSIGN(auto next, allocator_.take({next_offset()}, body_bytes));
  const std::optional<RolledSegment> previous = install(std::move(next));
  publish_active(previous, view, draft);
  if (previous || core_->replicated) core_->tasks.wake(Work::maintain);
  return check_open();
}

// A segment is named after its first offset, which entries without records do not move: the next
// one would have the same name. Where they fill a segment it gets a larger file instead, with the
// same in it.
Result<void> Appender::enlarge(std::uint64_t body_bytes) {
  const auto view = new_shared<ActiveView>();
  CurrentVersion::Roll draft(core_->current);
  asked_ = {};
  VARVE_TRY_ASSIGN(auto larger, allocator_.enlarge(*active_, body_bytes));
  // Before its open frame can prove the segment idle, because recovery then syncs no names.
  if (const auto named = keep_failure([&] { return core_->storage->sync_names(); }); !named) {
    core_->fail(named.error());
    return core_->failure.answer();
  }
  active_ = std::move(larger);
  open_frame();
  // Readers in other processes open the file again when the manifest changes.
  flusher_.files().note_new_file(nullptr);
  publish_active(std::nullopt, view, draft);
  return check_open();
}

// Shows the new active segment to readers, in memory that was allocated before.
void Appender::publish_active(const std::optional<RolledSegment>& previous,
                              const std::shared_ptr<ActiveView>& view,
                              CurrentVersion::Roll& roll) noexcept {
  *view = view_of(active_);
  if (!guarded([&] { roll.publish(previous, view); }))
    core_->fail(std::make_error_code(std::errc::not_enough_memory));
}

Result<void> Appender::roll_if_active(const SegmentWriter& segment) {
  const std::lock_guard lock(mutex_);
  VARVE_TRY(check_open());
  if (active_.get() != &segment) return {};
  if (!writing_) VARVE_TRY(begin_writing());
  return roll();
}

std::optional<RolledSegment> Appender::install(std::shared_ptr<SegmentWriter> next) noexcept {
  std::optional<RolledSegment> previous;
  BeginBody begin{end_.next_position, end_.segment_id, end_.segment_end};
  FrameFields first{end_.next_offset, end_.next_sequence, now_ms_, epoch().value, 0};
  flusher_.files().note_new_file(active_ ? active_->shared_file() : nullptr);
  if (active_) {
    active_->seal_frame(sync_lag());
    active_->end(fields(), sync_lag());
    begin = {end_position(), active_->id(), active_->position().value};
    first = fields();
    previous = {active_->meta(true), active_};
    core_->counters.rolled.add(1);
  }
  next->begin(first, begin, flusher_.files().lag_to(begin.base_position + segment_header_bytes));
  active_ = std::move(next);
  open_frame();
  asked_ = {};
  first_append_ms_.reset();
  return previous;
}

bool Appender::wants_spare() const noexcept {
  const std::uint64_t full = std::min(active_->capacity(), fill_limit());
  return active_->end_if_sealed().value > full / 2 || must_leave_large_page();
}

bool Appender::will_roll() const {
  const std::lock_guard lock(mutex_);
  return active_ && wants_spare();
}

Result<void> Appender::prepare_spare() {
  std::unique_lock lock(mutex_);
  const bool is_wanted = active_ && wants_spare();
  const PageShape first_pages = plan_.first_pages;
  lock.unlock();
  if (is_wanted) VARVE_TRY(allocator_.prepare(/*body_bytes=*/0, first_pages));
  return write_zeros();
}

ActiveBlocks Appender::active_blocks() const noexcept {
  return {active_->position().value, active_->space().old().bytes, active_->capacity()};
}

// One piece at a time, because other logs need this thread too.
Result<void> Appender::write_zeros() {
  using Zeros = SegmentAllocator::Zeros;
  std::unique_lock lock(mutex_);
  if (!active_ || !zeros_.is_earned() || zeros_.debit_if_large(unsynced_bytes())) return {};
  // A replica has its leader's time, which may be ahead.
  const std::int64_t used_ms =
      std::min(zeros_.used_ms(), now_ms(core_->options.environment.get(), Precision::exact));
  active_->space().keep_zeros(used_ms);
  const ActiveBlocks active = active_blocks();
  const std::uint64_t wanted = zeros_.wanted_bytes(active);
  const std::uint64_t piece_bytes = zeros_.piece_bytes();
  lock.unlock();
  if (wanted == 0 || !core_->space.may_add_zeros({ZeroPolicy::goal_bytes(active), used_ms}))
    return {};

  const Result<Zeros> zeros = allocator_.add_zeros(wanted, piece_bytes, used_ms);
  lock.lock();
  if (!zeros || *zeros == Zeros::unsupported) zeros_.back_off();
  if (!zeros) return zeros.error();
  if (*zeros == Zeros::too_few) core_->tasks.wake(Work::prepare);
  return {};
}

bool Appender::mark_end() {
  const std::lock_guard lock(mutex_);
  // A log that was closed has such a frame. If there is no room for one now, the next append opens
  // it.
  return !active_ || writing_ || as_closed_ || begin_writing().has_value();
}

}  // namespace varve::inline v0::detail
