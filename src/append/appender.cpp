#include "append/appender.hpp"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/thread_buffer.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/policy/retention.hpp"
#include "varve/detail/store/codec.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/detail/store/native_body.hpp"

namespace varve::inline v0::detail {
namespace {

std::uint32_t greatest_body(const Options& options) {
  constexpr std::uint32_t usual = 1u << 20;
  std::uint32_t fits = body_bytes_max(options.segment_bytes);
  if (options.replicator) fits -= compressed_prefix_bytes;  // see replicate()
  return std::min(options.batch_bytes_max.value_or(usual), fits);
}

}  // namespace

Appender::Appender(std::shared_ptr<LogCore> core, std::shared_ptr<ManifestKeeper> manifest,
                   const LogEnd& end, std::shared_ptr<SegmentWriter> active)
    : core_(std::move(core)),
      manifest_(std::move(manifest)),
      body_bytes_max_(greatest_body(core_->options)),
      packed_bytes_(core_->options.replicator
                        ? 0
                        : SegmentWriter::written_body_bytes(core_->options.segment_bytes)),
      epoch_(manifest_->look([](const ManifestFacts& now) { return now.epoch(); })),
      compression_(core_->options.compression.codec ? &core_->options.compression : nullptr),
      has_policy_(core_->options.sync.every_bytes != 0 || core_->options.sync.every.count() > 0),
      end_(end),
      active_(std::move(active)),
      as_closed_(manifest_->look([](const ManifestFacts& now) { return now.clean; })),
      now_ms_(std::max<std::int64_t>(end.append_time_ms, 0)),
      durable_position_(end.next_position),
      next_segment_id_(
          manifest_->look([](const ManifestFacts& now) { return now.next_segment_id; })) {}

void Appender::on_work(std::function<void()> ahead, std::function<void()> chores) {
  const std::lock_guard lock(mutex_);
  call_ahead_ = std::move(ahead);
  call_chores_ = std::move(chores);
}

// ---- append ------------------------------------------------------------------------------------

Result<OffsetRange> Appender::append(std::span<const Record> records,
                                     const AppendOptions& options) {
  if (records.empty()) return Error(Errc::invalid_argument, "an append of no records");
  if (core_->policies.compacts()) VARVE_TRY(check_keys(records));
  // Sizing happens outside the lock.
  if (records.size() == 1) {
    const RecordSize size = measure(records[0]);
    if (body_size(size.total, 1) > body_bytes_max_) return too_large(1, 1, size.total);
    return append(records, {&size, 1}, size.total, options);
  }
  ThreadBuffer<std::vector<RecordSize>> sizes;
  sizes->clear();
  std::uint64_t bytes = 0;
  for (const Record& record : records) {
    sizes->push_back(measure(record));
    bytes += sizes->back().total;
    if (bytes > body_bytes_max_ || body_size(bytes, sizes->size()) > body_bytes_max_)
      return too_large(sizes->size(), records.size(), bytes);
  }
  return append(records, *sizes, bytes, options);
}

Result<OffsetRange> Appender::append(std::span<const Record> records,
                                     std::span<const RecordSize> sizes, std::uint64_t bytes,
                                     const AppendOptions& options) {
  const Ack ack = options.ack.value_or(Ack::disk);
  const Compression* const how =
      options.compression != nullptr ? options.compression : compression_;
  const bool compresses = how != nullptr && how->codec;
  if (compresses || bytes >= packed_bytes_) [[unlikely]] {
    if (core_->options.replicator)
      return replicate(records, sizes, bytes, compresses ? how : nullptr, options.ack);
    VARVE_TRY_ASSIGN(const std::optional<OffsetRange> range,
                     append_packed(records, sizes, bytes, compresses ? how : nullptr, ack));
    if (range) return *range;
  }
  OffsetRange range;
  const auto called =
      ack != Ack::os ? std::chrono::steady_clock::now() : std::chrono::steady_clock::time_point();
  {
    const std::lock_guard lock(mutex_);
    if (core_->failure.happened() || core_->closed.load(std::memory_order_relaxed)) [[unlikely]]
      return check_open().error();
    tick_clock(ack);
    // Nearly every append finds an open frame that takes it as it is.
    const bool joins = writing_ && active_ && active_->takes(bytes, records.size()) &&
                       records.size() <= offset_max.value - active_->next_offset();
    if (!joins) {
      VARVE_TRY(make_room(bytes, records.size()));
      active_->reserve(records.size());
      if (!active_->has_records()) note_first_append();
      if (active_->open_frame_empty() && active_->open_time_ms() != now_ms_) open_frame();
    }

    range = {{active_->next_offset()}, {active_->next_offset() + records.size()}};
    const bool full = active_->append(records, sizes, bytes, now_ms_);
    if (full) seal_and_open_frame();
    VARVE_TRY(check_stored());
    show(range, bytes);
    if (!joins || has_policy_) notice_work();
  }
  core_->marks.appended.notify_all();
  if (ack != Ack::os) VARVE_TRY(wait_disk(range.end.value, called));
  return range;
}

// For an append with Ack::disk that was called then.
Result<void> Appender::wait_disk(std::uint64_t end, std::chrono::steady_clock::time_point called) {
  VARVE_TRY(wait_durable(end, std::nullopt));
  core_->counters.durable_append_time.add(std::chrono::steady_clock::now() - called);
  return {};
}

// Appends the records as a frame of their own, encoded before the lock is taken, if they are many
// or take less room compressed. Nullopt: they are not, or another append moved the log's clock
// meanwhile; nothing was appended, and they belong in the open frame.
Result<std::optional<OffsetRange>> Appender::append_packed(std::span<const Record> records,
                                                           std::span<const RecordSize> sizes,
                                                           std::uint64_t bytes,
                                                           const Compression* how, Ack ack) {
  if (how != nullptr) {
    VARVE_TRY(check_compression(*how));
    if (bytes < BatchPacker::native_bytes_min) return std::optional<OffsetRange>();
  }
  const auto called = std::chrono::steady_clock::now();
  std::int64_t base_time_ms = 0;
  {
    const std::lock_guard lock(mutex_);
    VARVE_TRY(check_open());
    tick_clock(ack);
    base_time_ms = now_ms_;
  }
  ThreadBuffer<BatchPacker> packer;
  if (how == nullptr) {
    packer->pack_plain(records, sizes, bytes, base_time_ms);
  } else {
    VARVE_TRY_ASSIGN(const bool smaller, packer->pack(*how, records, sizes, bytes, base_time_ms));
    if (!smaller && bytes < packed_bytes_) return std::optional<OffsetRange>();
    if (!smaller) packer->stay_plain();
  }
  VARVE_TRY_ASSIGN(
      const std::optional<OffsetRange> range,
      append_frame(*packer, static_cast<std::uint32_t>(records.size()), bytes, base_time_ms, ack));
  if (!range) return range;
  core_->marks.appended.notify_all();
  if (ack != Ack::os) VARVE_TRY(wait_disk(range->end.value, called));
  return range;
}

Result<std::optional<OffsetRange>> Appender::append_frame(const BatchPacker& batch,
                                                          std::uint32_t count, std::uint64_t bytes,
                                                          std::int64_t base_time_ms, Ack ack) {
  const std::lock_guard lock(mutex_);
  VARVE_TRY(check_open());
  // Times of plain records count from that of their frame. It keeps the time at which it was made,
  // unless there are later ones in the log by now.
  if (batch.is_plain() && now_ms_ != base_time_ms) return std::optional<OffsetRange>();
  tick_clock(ack);
  if (batch.is_plain()) now_ms_ = base_time_ms;
  FrameBody body{batch.body(), batch.check(), count, 0, batch.newest_ms()};
  if (!batch.is_plain()) {
    body.flags = flag_compressed;
    body.native_bytes = batch.native_bytes();
  }
  VARVE_TRY_ASSIGN(const OffsetRange range, place_frame(body, bytes));
  return std::optional<OffsetRange>(range);
}

Result<void> Appender::append_at(std::span<const FrameBody>& frames, Offset& end) {
  Result<void> appended;
  {
    const std::lock_guard lock(mutex_);
    VARVE_TRY(check_open());
    const std::uint64_t actual = active_ ? active_->next_offset() : end_.next_offset;
    if (actual != end.value)
      return Error(std::make_error_code(std::errc::resource_unavailable_try_again),
                   "expected_end is " + std::to_string(end.value) + " but the log ends at " +
                       std::to_string(actual) + "; read the new records and submit again");
    tick_clock(Ack::disk);
    for (; !frames.empty(); frames = frames.subspan(1)) {
      const auto placed = place_frame(frames.front(), frames.front().bytes.size());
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
Result<OffsetRange> Appender::place_frame(const FrameBody& body, std::uint64_t counted_bytes) {
  VARVE_TRY(make_room_for_frame(body.bytes.size(), body.records));
  if (!active_->has_records()) note_first_append();
  FrameFields frame = fields();
  frame.flags = body.flags;
  const OffsetRange range{{frame.base_offset}, {frame.base_offset + body.records}};
  auto added = active_->append_frame(frame, body.bytes, body.check, body.records, body.newest_ms,
                                     sync_lag());
  open_frame();
  if (!added) {
    if (!is_transient(added.error())) core_->fail(added.error());
    return added.error();
  }
  VARVE_TRY(check_stored());
  show(range, counted_bytes);
  if (body.native_bytes > 0) {
    core_->counters.bytes_before_compression.add(body.native_bytes);
    core_->counters.bytes_after_compression.add(body.bytes.size());
  }
  notice_work();
  return range;
}

Result<void> Appender::check_compression(const Compression& how) const {
  if (find_codec(core_->options.codecs, how.codec->id()) == nullptr)
    return Error(Errc::invalid_argument,
                 "AppendOptions::compression: " + std::string(to_text(how.codec->id())) +
                     " is not among Options::codecs");
  return check_level(how);
}

// ---- the end of the log ------------------------------------------------------------------------

// From here on the active segment grows old. The chores see it when this append has given back the
// lock.
void Appender::note_first_append() noexcept {
  first_append_ms_ = now_ms_;
  if (core_->policies.roll_age().count() != 0 && call_chores_) call_chores_();
}

// What has no key would never be superseded.
Result<void> Appender::check_keys(std::span<const Record> records) const {
  const auto found = std::find_if(records.begin(), records.end(),
                                  [](const Record& record) { return !record.key; });
  if (found == records.end()) return {};
  return Error(Errc::invalid_argument, "record " + std::to_string(found - records.begin() + 1) +
                                           " of " + std::to_string(records.size()) +
                                           " has no key, which Options::compaction needs");
}

Error Appender::too_large(std::size_t record, std::size_t records, std::uint64_t bytes) {
  return {Errc::batch_too_large,
          "record " + std::to_string(record) + " of " + std::to_string(records) +
              " takes the append to " + std::to_string(body_size(bytes, record)) +
              " encoded bytes; the limit is " + std::to_string(body_bytes_max_)};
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
  if (active_) followers_.watch(active_->word1(), now);
}

Result<void> Appender::check_offsets(std::uint64_t count) const {
  const std::uint64_t next = active_ ? active_->next_offset() : end_.next_offset;
  if (count <= offset_max.value - next) return {};
  return Error(Errc::offset_out_of_range, std::to_string(count) + " records at offset " +
                                              std::to_string(next) +
                                              " would exceed the greatest offset there is");
}

// Makes sure that an append of that size can be stored without any further ado.
Result<void> Appender::make_room(std::uint64_t bytes, std::uint64_t count) {
  VARVE_TRY(check_offsets(count));
  if (!writing_) VARVE_TRY(begin_writing());
  if (active_ && active_->starts_frame(bytes, count)) seal_and_open_frame();
  VARVE_TRY(roll_if(!active_ || !active_->fits(bytes, count)));
  writes_bodies_ = false;
  return wait_ready(active_->reach(bytes, count));
}

// The same for a frame of its own; none is open then.
Result<void> Appender::make_room_for_frame(std::uint64_t body_bytes, std::uint64_t count) {
  VARVE_TRY(check_offsets(count));
  if (!writing_) VARVE_TRY(begin_writing());
  if (active_) seal_and_open_frame();
  VARVE_TRY(roll_if(!active_ || !active_->fits_frame(body_bytes), body_bytes));
  const std::uint64_t reach = active_->reach_frame(body_bytes);
  writes_bodies_ = active_->writes_body(body_bytes);
  if (!writes_bodies_) return wait_ready(reach);
  if (reach > active_->space().ready()) VARVE_TRY(active_->space().claim(reach));
  return {};
}

// Rolls if it has to be, to a segment that holds a frame of `body_bytes`, or if small pages are
// worth it.
Result<void> Appender::roll_if(bool needed, std::uint64_t body_bytes) {
  if (needed) return roll(body_bytes);
  if (flushes_in_large_page_ < flushes_in_large_page_max || !active_->has_records()) return {};
  {
    // Early only if the next segment is there, and the disk had room for it.
    const std::unique_lock spare(spare_mutex_, std::try_to_lock);
    if (!spare || !spare_ || !spare_->space().has_first_room()) return {};
  }
  flushes_in_large_page_ = 0;
  if (!roll(body_bytes)) return check_open();  // there is still room where it is
  return {};
}

// Whether so much waits to be flushed that large pages are worth it: a flush then writes at most a
// quarter more than it has to.
bool Appender::wants_large_pages() const noexcept {
  return unsynced_bytes() >= 4 * large_page_bytes;
}

Result<void> Appender::wait_ready(std::uint64_t reach) {
  reach = std::min(reach, active_->capacity());
  SegmentSpace& space = active_->space();
  if (reach <= space.ready()) return {};
  core_->counters.stalls.fetch_add(1, std::memory_order_relaxed);
  return wants_large_pages() ? space.make_ready_large(reach) : space.make_ready(reach);
}

// The first append since the log was opened: from here on it is not cleanly closed any more.
Result<void> Appender::begin_writing() {
  if (as_closed_) {
    if (auto stored = manifest_->update([](Manifest& manifest) { manifest.clean = false; });
        !stored) {
      if (!is_transient(stored.error())) core_->fail(stored.error());
      return stored.error();
    }
    as_closed_ = false;
  }
  if (active_) {
    VARVE_TRY(active_->space().make_ready(active_->position().value + end_frame_bytes));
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
  return {active_->next_offset(), active_->next_sequence(), now_ms_, epoch().value, 0};
}

std::uint64_t Appender::end_position() const noexcept {
  return active_ ? active_->base_position() + active_->position().value : end_.next_position;
}

std::uint32_t Appender::sync_lag() const noexcept { return lag_to(end_position()); }

// How far before a frame at that position of the log the durable end is.
std::uint32_t Appender::lag_to(std::uint64_t position) const noexcept {
  const std::uint64_t lag = (position - durable_position_) / sync_lag_unit;
  return lag < sync_lag_unknown ? static_cast<std::uint32_t>(lag) : sync_lag_unknown;
}

// ---- chores ------------------------------------------------------------------------------------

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
void Appender::notice_work() noexcept {
  if (!call_chores_) return;
  const std::uint64_t position = active_->end_if_sealed().value;
  const std::uint64_t ready = active_->space().ready();
  bool ahead = false;
  if (!writes_bodies_ && position + ahead_bytes(*active_, unsynced_bytes()) * 3 / 4 > ready &&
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
    if (writes_bodies_) {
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
  return end - durable_position_;
}

bool Appender::has_unsynced() const {
  const std::lock_guard lock(mutex_);
  return end_position() != durable_position_ || (active_ && !active_->open_frame_empty());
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
  meta.end_position = durable_position_ >= meta.base_position + begun ? begun : 0;
  meta.newest_ms = no_time;
  return meta;
}

LogEnd Appender::end() const {
  const std::lock_guard lock(mutex_);
  if (!active_) return end_;
  return {active_->next_offset(), active_->next_sequence(), end_position(), now_ms_,
          active_->id(),          active_->position().value};
}

}  // namespace varve::inline v0::detail
