#include "maintenance/trimmer.hpp"

#include <algorithm>
#include <utility>

#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/dropped.hpp"
#include "varve/detail/policy/retention.hpp"
#include "varve/detail/state/checkpoint_rules.hpp"

namespace varve::inline v0::detail {

namespace {

// The end of the last segment that has no record from `offset` on, or zero.
std::uint64_t whole_segments_below(const std::vector<SegmentMeta>& sealed, std::uint64_t offset) {
  std::uint64_t end = 0;
  for (const SegmentMeta& meta : sealed)
    if (meta.end_offset <= offset) end = meta.end_offset;
  return end;
}

std::optional<std::uint64_t> lower_of(std::optional<std::uint64_t> one,
                                      std::optional<std::uint64_t> other) {
  return one && other ? std::min(one, other) : one ? one : other;
}

}  // namespace

Trimmer::Trimmer(LogStructure& structure, const NamedPins& named_pins)
    : structure_(structure), core_(*structure.core), named_pins_(named_pins) {
  queue_removals();
}

Result<void> Trimmer::trim_when_due(Deadline& next) {
  VARVE_TRY(trim_sealed());
  const Retention retention = core_.policies.retention();
  if (!forgets(retention) && !core_.options.delete_consumed) return {};
  const LogTime time = core_.clock.read();
  time.poll_while_delayed(next);
  Forgotten forgotten;
  std::optional<Held> held;
  bool hold_changed = false;
  std::uint64_t expired = 0;
  {
    const auto pins_stay = core_.pins.lock();
    const std::vector<SegmentMeta> sealed = structure_.sealed();
    const auto list = core_.segments.list();  // not older, so that its active one comes after them
    const LogEnd end = structure_.appender.end();
    const SegmentAges::View log{sealed, list->active.get(), end.append_time_ms, time.now_ms};
    const auto last_append = [&](std::size_t i) { return structure_.ages.last_append(log, i); };
    const Expiry expiry =
        expire(retention, {sealed, end.next_position, time.expiry_ms, last_append});
    if (expiry.next_in) be_called_in(next, *expiry.next_in);
    if (expiry.segments != 0) expired = sealed[expiry.segments - 1].end_offset;
    VARVE_TRY_ASSIGN(const std::uint64_t consumed, consumed_below(sealed, time, next));
    if (expiry.segments == 0 && consumed == 0) return {};
    std::uint64_t start = std::max(expired, consumed);
    VARVE_TRY_ASSIGN(const TrimPass pass, named_pins_.begin_trim());
    VARVE_TRY_ASSIGN(auto pinned, lowest_pin(time));
    if (const auto checkpoint = core_.checkpoint.get())
      pinned = std::min(pinned.value_or(checkpoint->offset), checkpoint->offset);
    auto lowest = pinned;
    if (core_.replicated) {
      expired_below_ = std::min(start, pinned.value_or(start));
      const std::uint64_t needed = core_.needed_offset.load();
      lowest = std::min(lowest.value_or(needed), needed);
    }
    if (lowest && *lowest < start) {
      // Replicas soon agree on more, and on a full disk only that makes room for the next record.
      const std::chrono::milliseconds again = core_.replicated || named_pins_.has_readers()
                                                  ? std::chrono::seconds(1)
                                                  : std::chrono::minutes(1);
      be_called_in(next, retention.age.count() > 0
                             ? std::clamp<std::chrono::milliseconds>(retention.age,
                                                                     std::chrono::seconds(1), again)
                             : again);
      if (pinned && *pinned < expired) held = Held{*pinned, expired};
      start = whole_segments_below(sealed, *lowest);
    }
    const std::lock_guard lock(structure_.mutex);
    VARVE_TRY_ASSIGN(forgotten, forget_below(start));
    // Before a pin can move again, because a move wakes maintenance only if is_held().
    hold_changed = note_held(held);
  }
  tell_forgotten(forgotten, forgotten.start <= expired ? "retention" : "delete_consumed");
  if (held && hold_changed) core_.events.write(events::retention_held, held->pinned, held->wanted);
  if (!held)
    warned_bytes_ = 0;
  else if (hold_changed)
    warn_of_growth(retention, *held);
  return {};
}

// Warns at twice the size that retention would leave, and again at each doubling. A bounded log
// gets that large only as a replica, which stores what the others have proposed.
void Trimmer::warn_of_growth(const Retention& retention, const Held& held) {
  if (retention.bytes == 0 || !core_.events.has_logger()) return;
  std::uint64_t bytes = 0;
  for (const SegmentMeta& meta : structure_.sealed()) bytes += meta.end_position;
  if (bytes / 2 <= std::max({retention.bytes, std::uint64_t{2} * core_.options.segment_bytes,
                             core_.options.log_bytes_max, warned_bytes_.load()}))
    return;
  warned_bytes_ = bytes;
  core_.events.write(events::retention_exceeded, held.pinned, bytes, retention.bytes);
}

Result<std::optional<std::uint64_t>> Trimmer::lowest_position(LogTime time) const {
  if (!core_.replicated) return named_pins_.lowest(time);
  if (core_.replica_positions) return core_.replica_positions->lowest(time);
  return std::optional<std::uint64_t>();
}

// The lowest offset that a pin or a position protects.
Result<std::optional<std::uint64_t>> Trimmer::lowest_pin(LogTime time) const {
  auto lowest = core_.pins.lowest(core_.policies.retention(), time.expiry_ms);
  if (core_.replicated) {  // its named pins are not positions
    VARVE_TRY_ASSIGN(const auto named, named_pins_.lowest(time));
    lowest = lower_of(lowest, named);
  }
  VARVE_TRY_ASSIGN(const auto position, lowest_position(time));
  return lower_of(lowest, position);
}

// Where Options::delete_consumed wants the log to start, or zero.
Result<std::uint64_t> Trimmer::consumed_below(const std::vector<SegmentMeta>& sealed, LogTime time,
                                              Deadline& next) const {
  if (!core_.options.delete_consumed || sealed.empty()) return std::uint64_t{0};
  VARVE_TRY_ASSIGN(const auto position, lowest_position(time));
  const std::uint64_t consumed = whole_segments_below(sealed, position.value_or(0));
  // A commit in another process wakes nothing here.
  if (consumed < sealed.back().end_offset) be_called_in(next, std::chrono::seconds(1));
  return consumed;
}

bool Trimmer::is_consumed(std::uint64_t offset) const {
  const auto pins_stay = core_.pins.lock();
  const LogTime time = core_.clock.read();
  const auto reached = [&](const auto& lowest) { return lowest.has_value() && *lowest >= offset; };
  return reached(lowest_position(time)) && reached(lowest_pin(time));
}

std::uint64_t Trimmer::allowed_start(std::uint64_t wanted) const {
  const auto lowest = lowest_pin(core_.clock.read());
  if (!lowest.has_value()) return 0;  // an unreadable pin may protect any record
  const auto pinned = *lowest;
  wanted = std::min(wanted, pinned.value_or(wanted));
  return core_.replicated ? std::min(wanted, core_.needed_offset.load()) : wanted;
}

Result<void> Trimmer::replace_checkpoint(const std::optional<CheckpointMeta>& checkpoint,
                                         const Check& check,
                                         std::unique_lock<std::mutex> no_compaction) {
  Forgotten forgotten;
  std::optional<CheckpointMeta> previous;
  {
    const auto pins_stay = core_.pins.lock();
    const std::lock_guard lock(structure_.mutex);
    VARVE_TRY(check());
    previous = core_.checkpoint.get();
    if (!previous && !checkpoint) return {};
    const NewCheckpoint replacement{checkpoint};
    VARVE_TRY_ASSIGN(const TrimPass pass, named_pins_.begin_trim());
    const std::uint64_t start = checkpoint ? allowed_start(checkpoint->trim_offset) : 0;
    VARVE_TRY_ASSIGN(forgotten, forget_below(start, &replacement));
  }
  no_compaction.unlock();
  remove_replaced_checkpoint(core_, previous);
  tell_forgotten(forgotten, "checkpoint");
  remove_all();
  return {};
}

// A replica may have received an earlier checkpoint since the request.
std::uint64_t Trimmer::requested_start() const {
  const auto checkpoint = core_.checkpoint.get();
  return std::min(core_.requested_start.load(), checkpoint ? checkpoint->offset : offset_max.value);
}

bool Trimmer::has_deferred() const {
  const auto checkpoint = core_.checkpoint.get();
  return std::max(requested_start(), checkpoint ? checkpoint->trim_offset : 0) >
         core_.marks.start.load(std::memory_order_acquire);
}

// Pins do not hold back truncate_prefix. Following a pin record by record would cost a manifest
// each time, so a partial move must free a segment.
std::optional<std::uint64_t> Trimmer::deferred_start() const {
  const auto checkpoint = core_.checkpoint.get();
  const std::uint64_t replaced = checkpoint ? checkpoint->trim_offset : 0;
  const std::uint64_t requested = requested_start();
  const std::uint64_t allowed =
      std::max(allowed_start(replaced), std::min(requested, core_.needed_offset.load()));
  if (allowed <= core_.marks.start.load(std::memory_order_acquire)) return std::nullopt;
  const auto list = core_.segments.list();
  const bool frees = !list->sealed.empty() && list->sealed.front().end_offset <= allowed;
  if (!frees && allowed != replaced && allowed != requested) return std::nullopt;
  return allowed;
}

Result<void> Trimmer::trim_deferred() {
  Forgotten forgotten;
  {
    const auto pins_stay = core_.pins.lock();
    const std::lock_guard lock(structure_.mutex);
    VARVE_TRY_ASSIGN(const TrimPass pass, named_pins_.begin_trim());
    const auto start = deferred_start();
    if (!start) return {};
    VARVE_TRY_ASSIGN(forgotten, forget_below(std::min(*start, core_.marks.durable.load())));
  }
  tell_forgotten(forgotten,
                 forgotten.start <= requested_start() ? "truncate_prefix" : "checkpoint");
  return {};
}

// Whether the first sealed segment holds nothing that the log still has: it was truncated while it
// was written to.
bool Trimmer::has_spent() const {
  const auto list = core_.segments.list();
  if (list->sealed.empty()) return false;
  const SegmentMeta first = list->sealed.front();
  return first.end_offset <= core_.marks.start.load(std::memory_order_acquire) &&
         !(core_.replicated && first.end_sequence > core_.needed_entry.load());
}

Result<void> Trimmer::trim_sealed() {
  if (!has_spent()) return {};
  Forgotten forgotten;
  {
    const std::lock_guard lock(structure_.mutex);
    VARVE_TRY_ASSIGN(forgotten, forget_below(0));
  }
  tell_forgotten(forgotten, "truncate_prefix");
  return {};
}

// How far the start of a replicated log may move. Others go by the offset that its replicator still
// needs. But a segment may end in entries without records, and these would be deleted with it.
std::uint64_t Trimmer::spare_entries(std::uint64_t new_start) const {
  const std::uint64_t needed = core_.needed_entry.load();
  const SegmentTable segments = structure_.manifest->segments();
  for (const SegmentMeta& meta : segments)
    if (meta.end_sequence > needed && meta.end_offset <= new_start)
      return std::max<std::uint64_t>(meta.end_offset, 1) - 1;
  return new_start;
}

// Moves the log's start there, which is durable and recorded, if it is not there yet; the files of
// what is wholly before may then be removed. The caller holds the structure's lock.
Result<Trimmer::Forgotten> Trimmer::forget_below(std::uint64_t new_start,
                                                 const NewCheckpoint* replacement) {
  Watermarks& marks = core_.marks;
  if (core_.failure.happened()) return core_.failure.answer();
  const std::uint64_t old_start = marks.start.load(std::memory_order_acquire);
  const auto checkpoint = replacement != nullptr ? replacement->meta : core_.checkpoint.get();
  // The caller may have chosen the start before this checkpoint was stored.
  if (checkpoint) new_start = std::min(new_start, checkpoint->offset);
  new_start = std::max(new_start, old_start);
  if (core_.replicated) new_start = spare_entries(new_start);
  Forgotten forgotten{old_start, std::max(new_start, old_start), {}};
  std::vector<SegmentMeta>& gone = forgotten.segments;
  if (new_start <= old_start && replacement == nullptr) {
    const SegmentTable recorded = structure_.manifest->segments();
    if (recorded.empty() || !recorded.front().sealed || recorded.front().end_offset > new_start) {
      if (has_spent()) structure_.show_sealed();  // memory may have run out when they went
      return Forgotten{};
    }
  }
  VARVE_TRY(structure_.free_by_manifest([&](Manifest& manifest) {
    gone.clear();
    manifest.start_offset = forgotten.start;
    manifest.checkpoint = checkpoint;
    // A reader's pin is capped by later epochs. One must still begin below the start, or a pin that
    // the start has passed could appear to be at it.
    std::vector<EpochStart>& epochs = manifest.epochs;
    while (epochs.size() > 1 && epochs[1].offset < forgotten.start) epochs.erase(epochs.begin());
    if (!named_pins_.has_readers()) manifest.forget_epochs();
    std::erase_if(manifest.segments, [&](const SegmentMeta& meta) {
      if (!meta.sealed || meta.end_offset > new_start) return false;
      gone.push_back(meta);
      manifest.dropped.push_back({meta.id, meta.base_offset});
      return true;
    });
  }));
  {
    const auto checkpoint_waits = core_.checkpoint.set(checkpoint);
    marks.start.store(forgotten.start, std::memory_order_release);
  }
  structure_.show_sealed();
  core_.segments.forget_below(new_start);
  core_.counters.removed.fetch_add(gone.size(), std::memory_order_relaxed);
  queue_removals();
  return forgotten;
}

Result<void> Trimmer::trim_to(std::uint64_t new_start) {
  Forgotten forgotten;
  {
    const std::lock_guard lock(structure_.mutex);
    VARVE_TRY_ASSIGN(forgotten, forget_below(new_start));
  }
  tell_forgotten(forgotten, "truncate_prefix");
  remove_all();
  return {};
}

bool Trimmer::remove_all() {
  const bool under_way = !std::unique_lock(removing_, std::try_to_lock);
  const bool any = under_way || has_removals();
  while (remove_some()) {  // which waits for whoever is at it
  }
  return any;
}

void Trimmer::tell_forgotten(const Forgotten& forgotten, std::string_view why) const {
  if (forgotten.old_start != forgotten.start)
    core_.events.write(events::records_forgotten, why, forgotten.old_start, forgotten.start,
                       std::uint64_t{forgotten.segments.size()});
  for (const SegmentMeta& meta : forgotten.segments)
    core_.tell([&](Observer& watching) { watching.on_removed(meta.info()); });
}

bool Trimmer::is_held() const {
  const std::lock_guard lock(mutex_);
  return held_.has_value();
}

// Returns whether it differs from the last one, so that each is reported once.
bool Trimmer::note_held(const std::optional<Held>& held) {
  const std::lock_guard lock(mutex_);
  return std::exchange(held_, held) != held;
}

// Everything that the manifest says is to go. Not what begins where the log's next segment might,
// or where a compacted one stands or will: between looking at such a file and removing it, it could
// become another. Compaction removes what it replaces, and opening what is left.
void Trimmer::queue_removals() {
  const std::uint64_t start = core_.marks.start.load(std::memory_order_acquire);
  const Manifest manifest = structure_.manifest->snapshot();
  std::vector<DroppedSegment> removals = manifest.dropped;
  std::erase_if(removals, [&](const DroppedSegment& one) {
    return one.base_offset >= start || manifest.lists(one.base_offset);
  });
  std::reverse(removals.begin(), removals.end());
  const std::lock_guard lock(mutex_);
  removals_ = std::move(removals);
}

bool Trimmer::has_removals() const {
  const std::lock_guard lock(mutex_);
  return !removals_.empty();
}

// Removes the next few files. Whether there are more. What cannot be removed is tried again when
// more is forgotten, or the log is opened: the manifest remembers it.
bool Trimmer::remove_some() {
  const std::lock_guard removing(removing_);
  std::vector<DroppedSegment> some;
  {
    const std::lock_guard lock(mutex_);
    // Small ones come by the thousand, and each time takes a flush.
    const std::size_t most = std::max(removals_max, removals_.size() / 8);
    for (; !removals_.empty() && some.size() < most; removals_.pop_back())
      some.push_back(removals_.back());
  }
  if (some.empty()) return false;
  (void)structure_.remove_files(some);  // the log remembers a failure
  return has_removals();
}

// Deletes files for no more than a quarter of the time, unless the log forgets segments faster than
// that: then it would fill the disk.
void Trimmer::remove_when_due(Deadline& next) {
  const auto begin = std::chrono::steady_clock::now();
  if (core_.options.background ==
      Background::thread) {  // whose turns come whenever there is other work, too
    const std::lock_guard lock(mutex_);
    if (begin < next_removal_) {
      if (!removals_.empty()) be_called_at(next, next_removal_);
      return;
    }
  }
  const bool more = remove_some();
  const auto end = std::chrono::steady_clock::now();
  const std::lock_guard lock(mutex_);
  const bool behind = removals_.size() > removals_max;
  next_removal_ = behind ? end : end + 3 * (end - begin);
  if (more) be_called_at(next, next_removal_);
}

}  // namespace varve::inline v0::detail
