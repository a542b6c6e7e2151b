#include "append/appender.hpp"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "varve/detail/append/conditions.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/thread_buffer.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/policy/clock_skew.hpp"

namespace varve::inline v0::detail {

Appender::Appender(std::shared_ptr<LogCore> core, VersionSet& versions, const BatchEncoder& encoder,
                   const LogEnd& end, std::shared_ptr<SegmentWriter> active,
                   const std::shared_ptr<OpenJournal>& journal)
    : core_(std::move(core)),
      versions_(versions),
      encoder_(encoder),
      epoch_(core_->current.facts()->epoch()),
      has_policy_(core_->options.sync.every_bytes != 0 || core_->options.sync.every.count() > 0),
      end_(end),
      active_(std::move(active)),
      as_closed_(core_->current.facts()->clean),
      now_ms_(std::max<std::int64_t>(end.append_time_ms, 0)),
      policy_(core_->options, /*has_journal=*/journal != nullptr, end.next_position),
      zeros_(core_->options, /*has_journal=*/journal != nullptr),
      plan_(policy_.plan(end.next_position, /*journaled=*/false)),
      written_bytes_min_(plan_.written_bytes_min),
      allocator_(*core_, core_->current.facts()->next_segment_id),
      flusher_(versions, *this, mutex_, end.next_position, journal) {}

// ---- append ------------------------------------------------------------------------------------

// Whether there is an open frame that takes the records as it is, as for nearly every append.
inline bool Appender::joins(std::uint64_t bytes, std::uint64_t count) const noexcept {
  return writing_ && active_ && active_->takes(bytes, count) &&
         count <= offset_max.value - active_->next_offset();
}

[[gnu::flatten]] Result<bool> Appender::try_join(const Record& record, Offset& offset) {
  const RecordSize size = measure(record);
  if (!encoder_.stays_plain(size)) return false;
  {
    const std::lock_guard lock(mutex_);
    if (core_->failure.happened() || core_->closed.load(std::memory_order_relaxed) ||
        core_->room.is_log_full() || !joins(size.total, 1))
      return false;
    tick_clock(Ack::os);
    if (frame_is_old()) [[unlikely]]
      return false;
    if (files_.time_moved()) [[unlikely]]
      VARVE_TRY(check_files());
    offset = {active_->next_offset()};
    active_->append({&record, 1}, {&size, 1}, size.total, timestamp_ms_);
    VARVE_TRY(check_stored());
    show({offset, offset + 1}, size.total);
    if (has_policy_) notice_work();
  }
  core_->marks.appended.notify_all();
  return true;
}

Result<OffsetRange> Appender::append(const MeasuredBatch& batch, const AppendOptions& options,
                                     bool held) {
  const Ack ack = options.ack.value_or(Ack::disk);
  held = held || ack != Ack::os;
  const Compression* const how = encoder_.compression_of(options);
  if (how != nullptr || encoder_.encrypts() ||
      batch.bytes >= written_bytes_min_.load(std::memory_order_relaxed)) [[unlikely]] {
    VARVE_TRY_ASSIGN(const std::optional<OffsetRange> range,
                     append_packed(batch, how, options, held));
    if (range) return *range;
  }
  const auto [records, sizes, bytes] = batch;
  OffsetRange range;
  const auto called =
      ack != Ack::os ? std::chrono::steady_clock::now() : std::chrono::steady_clock::time_point();
  {
    const std::lock_guard lock(mutex_);
    if (core_->failure.happened() || core_->closed.load(std::memory_order_relaxed)) [[unlikely]]
      return check_open().error();
    if (is_conditional(options) || core_->room.is_log_full()) [[unlikely]]
      VARVE_TRY(admit(options, records));
    tick_clock(ack);
    if (files_.time_moved()) [[unlikely]]
      VARVE_TRY(check_files());
    const bool joined = joins(bytes, records.size()) && !frame_is_old();
    if (!joined) {
      VARVE_TRY(prepare_records(bytes, records.size()));
      active_->reserve(records.size());
      if (!active_->has_records()) note_first_append();
      if (active_->open_frame_empty() && active_->open_time_ms() != now_ms_) open_frame();
    }

    range = {{active_->next_offset()}, {active_->next_offset() + records.size()}};
    if (held) {
      flusher_.files().hold(range);
      active_->mark_held(flusher_.files().held_mark());
    }
    const bool full = active_->append(records, sizes, bytes, timestamp_ms_);
    if (full || core_->options.keep_batch_ends) seal_and_open_frame();
    VARVE_TRY(check_stored());
    show(range, bytes);
    if (!joined || has_policy_) notice_work();
  }
  core_->marks.appended.notify_all();
  if (ack != Ack::os) VARVE_TRY(wait_disk(range.end.value, called));
  return range;
}

// Checks the append's conditions and the size limit. The caller holds mutex_ until it has appended.
Result<void> Appender::admit(const AppendOptions& options, std::span<const Record> records) const {
  VARVE_TRY(check_conditions(options, {next_offset()}, epoch()));
  if (core_->room.refuses(records, core_->policies.compacts())) return core_->room.refusal();
  return {};
}

// For an append with Ack::disk that was called then.
Result<void> Appender::wait_disk(std::uint64_t end, std::chrono::steady_clock::time_point called) {
  VARVE_TRY(flusher_.wait_durable(end, std::nullopt, /*appended=*/true));
  core_->counters.durable_append_time.add(std::chrono::steady_clock::now() - called);
  return {};
}

// Appends the records as a frame of their own, encoded before the lock is taken, if they are many
// or take less room compressed. Nullopt: they are not, or another append moved the log's clock
// meanwhile; nothing was appended, and they belong in the open frame.
Result<std::optional<OffsetRange>> Appender::append_packed(const MeasuredBatch& batch,
                                                           const Compression* how,
                                                           const AppendOptions& options,
                                                           bool held) {
  const Ack ack = options.ack.value_or(Ack::disk);
  if (how != nullptr) {
    VARVE_TRY(encoder_.check_compression(*how));
    if (batch.bytes < BatchPacker::native_bytes_min && !encoder_.encrypts())
      return std::optional<OffsetRange>();
  }
  const auto called = std::chrono::steady_clock::now();
  std::int64_t base_time_ms = 0;
  std::int64_t timestamp_ms = 0;
  {
    const std::lock_guard lock(mutex_);
    VARVE_TRY(check_open());
    tick_clock(ack);
    base_time_ms = now_ms_;
    timestamp_ms = timestamp_ms_;
  }
  ThreadBuffer<BatchPacker> packer;
  VARVE_TRY_ASSIGN(const auto body,
                   encoder_.encode_frame(*packer, batch, how, base_time_ms, timestamp_ms));
  if (!body) return std::optional<OffsetRange>();
  VARVE_TRY_ASSIGN(const std::optional<OffsetRange> range,
                   append_frame(*body, batch, base_time_ms, options, held));
  if (!range) return range;
  core_->marks.appended.notify_all();
  if (ack != Ack::os) VARVE_TRY(wait_disk(range->end.value, called));
  return range;
}

Result<std::optional<OffsetRange>> Appender::append_frame(const FrameBody& body,
                                                          const MeasuredBatch& batch,
                                                          std::int64_t base_time_ms,
                                                          const AppendOptions& options, bool held) {
  const std::lock_guard lock(mutex_);
  VARVE_TRY(check_open());
  VARVE_TRY(admit(options, batch.records));
  // Times of plain records count from that of their frame. It keeps the time at which it was made,
  // unless there are later ones in the log by now.
  if (body.is_plain() && now_ms_ != base_time_ms) return std::optional<OffsetRange>();
  tick_clock(options.ack.value_or(Ack::disk));
  if (body.is_plain()) now_ms_ = base_time_ms;
  VARVE_TRY_ASSIGN(const OffsetRange range, place_frame(body, batch.bytes, held));
  return std::optional<OffsetRange>(range);
}

Result<void> Appender::append_at(std::span<const FrameBody>& frames, Offset& end, bool held) {
  Result<void> appended;
  {
    const std::lock_guard lock(mutex_);
    VARVE_TRY(check_open());
    const std::uint64_t actual = next_offset();
    if (actual != end.value)
      return make_error(std::make_error_code(std::errc::resource_unavailable_try_again),
                        "expected_end is " + std::to_string(end.value) + " but the log ends at " +
                            std::to_string(actual) + "; read the new records and submit again",
                        {.actual_end = Offset{actual}});
    VARVE_TRY(admit({}));
    tick_clock(Ack::disk);
    for (; !frames.empty(); frames = frames.subspan(1)) {
      const auto placed = place_frame(frames.front(), frames.front().size(), held);
      if (!placed) {
        appended = placed.error();
        break;
      }
      end = placed->end;
    }
  }
  core_->marks.appended.notify_all();
  return appended;
}

// Stores a body as a sealed frame at the end. The caller holds mutex_.
Result<OffsetRange> Appender::place_frame(const FrameBody& body, std::uint64_t counted_bytes,
                                          bool held) {
  VARVE_TRY_ASSIGN(const BodyPath path, prepare_frame(body.size(), body.records));
  if (!active_->has_records()) note_first_append();
  FrameFields frame = fields();
  frame.flags = body.flags;
  const OffsetRange range{{frame.base_offset}, {frame.base_offset + body.records}};
  auto added = active_->append_frame(frame, body.bytes, body.check, body.records, body.newest_ms,
                                     sync_lag(), body.head, path);
  // Other processes take a sealed frame for acknowledged only by the mark of a later open one.
  if (added && held) flusher_.files().hold(range);
  open_frame();
  if (!added) {
    if (!is_transient(added.error())) core_->fail(added.error());
    return added.error();
  }
  VARVE_TRY(check_stored());
  show(range, counted_bytes);
  if (body.native_bytes > 0) {
    core_->counters.bytes_before_compression.add(body.native_bytes);
    core_->counters.bytes_after_compression.add(body.size());
  }
  notice_work();
  return range;
}

// ---- the end of the log ------------------------------------------------------------------------

// From here on the active segment grows old. The chores see it when this append has given back the
// lock.
void Appender::note_first_append() noexcept {
  first_append_ms_ = now_ms_;
  if (core_->policies.roll_age().count() != 0) core_->tasks.wake(Work::maintain);
}

[[gnu::noinline]] Error Appender::fail_not_stored() {
  core_->fail(not_stored(*active_->shared_file()));
  return core_->failure.answer();
}

Result<void> Appender::check_open() const {
  if (core_->failure.happened()) return core_->failure.answer();
  if (core_->closed.load(std::memory_order_relaxed)) return Errc::closed;
  return {};
}

void Appender::tick_clock(Ack ack) noexcept {
  // A flush takes far longer than looking at the exact time does; a cheap append does not.
  const auto precision = ack == Ack::os ? Precision::tick : Precision::exact;
  const std::int64_t now = now_ms(core_->options.environment.get(), precision);
  now_ms_ = std::max(now_ms_, now);
  timestamp_ms_ = now_ms_;
  if (now < now_ms_) [[unlikely]]
    note_clock_behind(now);
  files_.note_time(now);
  if (active_) followers_.watch(active_->word1(), now);
}

// The caller holds mutex_.
[[gnu::noinline]] Result<void> Appender::check_files() {
  auto checked = files_.check(active_ ? active_->shared_file().get() : nullptr);
  if (files_.take_sealed_request()) core_->tasks.wake(Work::maintain);
  return checked;
}

[[gnu::noinline]] void Appender::note_clock_behind(std::int64_t clock_ms) noexcept {
  timestamp_ms_ = default_timestamp(now_ms_, clock_ms);
  // Maintenance logs the warning, because no logger may be called under this lock.
  if (timestamp_ms_ != now_ms_ && std::exchange(skew_noticed_ms_, now_ms_) != now_ms_)
    core_->tasks.wake(Work::maintain);
}

Result<void> Appender::check_offsets(std::uint64_t count) const {
  const std::uint64_t next = next_offset();
  if (count <= offset_max.value - next) return {};
  return Error(Errc::offset_out_of_range,
               std::to_string(count) + " records at offset " + std::to_string(next) +
                   " would exceed the greatest offset (2^63 - 1); start a new log");
}

// The first append since the log was opened: from here on it is not cleanly closed any more.
Result<void> Appender::begin_writing() {
  if (as_closed_) {
    VARVE_TRY(versions_.commit(FactsEdit{.clean = false}));
    as_closed_ = false;
  }
  if (active_) {
    VARVE_TRY(active_->space().make_ready(active_->position().value + end_frame_bytes,
                                          {small_page_bytes, small_page_bytes}));
    open_frame();
  }
  writing_ = true;
  return {};
}

void Appender::seal_and_open_frame() noexcept {
  if (active_->open_frame_empty()) return;
  active_->seal_frame(sync_lag());
  open_frame();
}

FrameFields Appender::fields() const noexcept {
  return {active_->next_offset(),      active_->next_sequence(), now_ms_, epoch().value, 0,
          flusher_.files().held_mark()};
}

std::uint64_t Appender::end_position() const noexcept {
  return active_ ? active_->base_position() + active_->position().value : end_.next_position;
}

std::uint32_t Appender::sync_lag() const noexcept {
  return flusher_.files().lag_to(end_position());
}

}  // namespace varve::inline v0::detail
