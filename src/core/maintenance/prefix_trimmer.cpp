#include "maintenance/prefix_trimmer.hpp"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/policy/retention.hpp"
#include "varve/detail/state/checkpoint_rules.hpp"
#include "varve/detail/version/edits.hpp"

namespace varve::inline v0::detail {
namespace {

// With Options::drop_oldest a reader's position can be below the start, and the epochs after its
// own say from where it counts the dropped records.
constexpr std::size_t buffer_epochs_min = 256;

// The end of the last segment that has no record from `offset` on, or zero.
std::uint64_t whole_segments_below(const std::vector<SegmentMeta>& sealed, std::uint64_t offset) {
  std::uint64_t end = 0;
  for (const SegmentMeta& meta : sealed)
    if (meta.end_offset <= offset) end = meta.end_offset;
  return end;
}

// Options::delete_consumed deletes nothing while there is no named reader.
std::uint64_t consumed_offset(const HoldList& holds) {
  const auto reader = std::ranges::find(holds, HoldKind::reader, &Hold::kind);
  return reader != holds.end() ? reader->offset : 0;
}

std::optional<Hold> holder_below(const DeletionLimit& allowed, std::uint64_t wanted) {
  return allowed.offset < wanted ? std::optional(*allowed.hold) : std::nullopt;
}

// Replicas and named readers soon release more, and on a full disk only that frees space.
std::chrono::milliseconds hold_poll_interval(const Retention& retention, bool moves_soon) {
  constexpr std::chrono::milliseconds shortest = std::chrono::seconds(1);
  const std::chrono::milliseconds longest = moves_soon ? shortest : std::chrono::minutes(1);
  return retention.age.count() > 0 ? std::clamp(retention.age, shortest, longest) : longest;
}

}  // namespace

// ---- on request --------------------------------------------------------------------------------

Result<void> PrefixTrimmer::truncate_prefix(Offset new_start) {
  for (;;) {
    const Offset start{core_.marks.start.load()};
    const Offset end{core_.marks.end.load()};
    if (new_start > end)
      return range_error("cannot truncate the prefix up to offset " +
                             std::to_string(new_start.value) + ": the log ends at " +
                             std::to_string(end.value),
                         {start, end});
    VARVE_TRY(check_start_keeps_checkpoint(core_, new_start));
    const std::uint64_t allowed = limit(Deletion::truncation, structural_holds(core_)).offset;
    const Offset target = std::max(std::min(new_start, Offset{allowed}), start);
    if (target == start && !is_worth_sealing(target) && !has_spent()) return {};
    VARVE_TRY(make_removable(target));
    auto trimmed = trim_to(target.value);
    if (trimmed || !is_conflict(trimmed.error())) return trimmed;
  }
}

// Makes the records below `new_start` durable, and seals their segments.
Result<void> PrefixTrimmer::make_removable(Offset new_start) {
  if (is_worth_sealing(new_start)) VARVE_TRY(sealer_.seal_all());
  VARVE_TRY(appender_.flusher().wait_durable(new_start.value, std::nullopt, /*appended=*/true));
  return sealer_.seal_rolled();
}

// Whether so much of the active segment is below `new_start` that deleting it is worth a new
// segment. The threshold keeps a log that is trimmed after every record from rolling each time.
// It is lower where space is short.
bool PrefixTrimmer::is_worth_sealing(Offset new_start) const {
  constexpr std::uint64_t worth_bytes = 1u << 20;
  constexpr std::uint64_t worth_bytes_min = 32u << 10;
  const Filling filling = appender_.filling();
  if (!filling.segment || new_start.value <= filling.segment->base_offset()) return false;
  const auto entry = filling.segment->index()->find(new_start);
  if (!entry) return false;
  if (entry->position >= worth_bytes) return true;
  const bool all = new_start.value >= core_.marks.end.load();
  const std::uint64_t freed = all ? filling.end.value : entry->position;
  if (freed < worth_bytes_min) return false;
  const auto available = core_.storage->available_bytes();
  return available && freed >= *available / 32;
}

Result<void> PrefixTrimmer::trim_to(std::uint64_t new_start) {
  VARVE_TRY(trim(Deletion::truncation, [&] { return Wanted{new_start, "truncate_prefix"}; }));
  return {};
}

// ---- checkpoints -------------------------------------------------------------------------------

Result<void> PrefixTrimmer::replace_checkpoint(const std::optional<CheckpointMeta>& checkpoint,
                                               const Check& check) {
  if (checkpoint) {
    VARVE_TRY(check());
    VARVE_TRY(make_removable({checkpoint_limit(*checkpoint)}));
    VARVE_TRY(appender_.flusher().wait_durable(checkpoint->offset, std::nullopt, true));
  }
  const auto wanted = [&]() -> Result<Wanted> {
    VARVE_TRY(check());
    Wanted replaced{checkpoint ? checkpoint_limit(*checkpoint) : 0, "checkpoint"};
    if (checkpoint || core_.checkpoint.get()) replaced.checkpoint.emplace(checkpoint);
    return replaced;
  };
  VARVE_TRY(trim(Deletion::checkpoint, wanted, /*replaces_checkpoint=*/true));
  if (!checkpoint || has_deferred()) core_.tasks.wake(Work::maintain);
  return {};
}

// How far the start may move towards the checkpoint's trim offset now. A result below `enough`
// may be too high.
std::uint64_t PrefixTrimmer::checkpoint_limit(const CheckpointMeta& checkpoint,
                                              std::uint64_t enough) const {
  const auto holds = with_pin_holds(with_replication_holds({}, core_), core_, pins_,
                                    core_.clock.read(), enough, Deletion::checkpoint);
  if (!holds) return 0;  // an unreadable pin may protect any record
  const DeletionLimit allowed = limit(Deletion::checkpoint, *holds);
  core_.room.set_holder(Deletion::checkpoint, holder_below(allowed, checkpoint.trim_offset));
  return std::min(checkpoint.trim_offset, allowed.offset);
}

// A replica may have received an earlier checkpoint since the request.
std::uint64_t PrefixTrimmer::requested_start() const {
  return std::min(core_.requested_start.load(),
                  limit(Deletion::truncation, checkpoint_holds(core_.checkpoint.get())).offset);
}

bool PrefixTrimmer::has_deferred() const {
  const auto facts = core_.current.facts();
  return std::max(requested_start(), facts->checkpoint ? facts->checkpoint->trim_offset : 0) >
         facts->start_offset;
}

// Following a hold record by record would cost a manifest each time, so a move that stops short of
// its goal must free a segment.
std::optional<std::uint64_t> PrefixTrimmer::deferred_start() const {
  const auto checkpoint = core_.checkpoint.get();
  const std::uint64_t requested = requested_start();
  const auto list = core_.current.list();
  const std::uint64_t first_end =
      list->sealed.empty() ? offset_max.value : list->sealed.front().end_offset;
  const std::uint64_t allowed = std::max(
      checkpoint ? checkpoint_limit(*checkpoint, std::min(first_end, checkpoint->trim_offset)) : 0,
      std::min(requested, limit(Deletion::truncation, structural_holds(core_)).offset));
  if (allowed <= core_.marks.start.load()) return std::nullopt;
  const bool frees = first_end <= allowed;
  const bool is_goal = allowed == requested || (checkpoint && allowed == checkpoint->trim_offset);
  return frees || is_goal ? std::optional(allowed) : std::nullopt;
}

Result<void> PrefixTrimmer::continue_deferred(Deadline& next) {
  if (!has_deferred()) {
    core_.room.set_holder(Deletion::checkpoint, {});
    return {};
  }
  const auto start = deferred_start();
  auto trimmed = start ? make_removable({*start}) : Result<void>();
  const auto wanted = [&] {
    const std::uint64_t to = std::min(deferred_start().value_or(0), core_.marks.durable.load());
    return Wanted{to, to <= requested_start() ? "truncate_prefix" : "checkpoint"};
  };
  if (trimmed)
    if (const auto changes = trim(Deletion::checkpoint, wanted); !changes)
      trimmed = changes.error();
  // Nothing wakes this when the replicator releases entries or a Pin moves.
  if (has_deferred()) be_called_in(next, std::chrono::seconds(1));
  return trimmed;
}

// ---- retention ---------------------------------------------------------------------------------

bool PrefixTrimmer::has_spent() const {
  const auto list = core_.current.list();
  if (list->sealed.empty() || list->sealed.front().end_offset > core_.marks.start.load())
    return false;
  return list->sealed.front().end_offset <=
         limit(Deletion::truncation, structural_holds(core_)).offset;
}

bool PrefixTrimmer::is_consumed(std::uint64_t offset) const {
  const auto holds = with_pin_holds({}, core_, pins_, core_.clock.read(), offset);
  return holds && consumed_offset(*holds) >= offset &&
         limit(Deletion::consumption, *holds).offset >= offset;
}

// Reads segments and readers' files, so it runs without the change lock.
Result<PrefixTrimmer::Due> PrefixTrimmer::find_due(const Retention& retention, LogTime time,
                                                   Deadline& next) {
  Due due{.truncations = core_.truncations.completed()};
  const auto version = versions_.current();
  due.sealed = version->recorded();
  const LogEnd end = appender_.end();
  const SegmentAges::View log{due.sealed, version->segments->active.get(), end.append_time_ms,
                              time.now_ms};
  const auto last_append = [&](std::size_t i) { return ages_.last_append(log, i); };
  // A step of the clock counts before it is stored.
  ClockSteps clock = version->facts->clock;
  core_.clock.update(clock, {{version->facts->start_offset}, {end.next_offset}});
  const Expiry expiry = expire(retention, {due.sealed, end.next_position, time.expiry_ms,
                                           last_append, std::move(clock), time.now_ms});
  if (expiry.next_in) be_called_in(next, *expiry.next_in);
  if (expiry.segments != 0) due.expired = due.sealed[expiry.segments - 1].end_offset;
  if (!core_.options.delete_consumed || due.sealed.empty()) {
    if (due.expired == 0) core_.room.set_holder(Deletion::retention, {});
    return due;
  }

  VARVE_TRY_ASSIGN(const HoldList holds, with_reader_holds(structural_holds(core_), core_, pins_,
                                                           time, due.sealed.front().end_offset));
  const std::uint64_t all = due.sealed.back().end_offset;
  due.consumed = whole_segments_below(due.sealed, consumed_offset(holds));
  core_.room.set_holder(Deletion::consumption,
                        holder_below(limit(Deletion::consumption, holds), all));
  // A commit in another process wakes nothing here.
  if (due.consumed < all) be_called_in(next, std::chrono::seconds(1));
  return due;
}

Result<void> PrefixTrimmer::apply_retention(Deadline& next) {
  if (has_spent()) VARVE_TRY(drop_spent());
  const Retention retention = core_.policies.retention();
  if (!forgets(retention) && !core_.options.delete_consumed) {
    expired_below_ = 0;
    core_.room.set_holder(Deletion::retention, {});
    return {};
  }
  const LogTime time = core_.clock.read();
  time.poll_while_delayed(next);
  VARVE_TRY_ASSIGN(const Due due, find_due(retention, time, next));
  const std::uint64_t wanted = std::max(due.expired, due.consumed);
  if (wanted == 0) {
    expired_below_ = 0;
    return {};
  }
  const Deletion cause = due.consumed > due.expired ? Deletion::consumption : Deletion::retention;

  std::optional<Held> new_hold;
  const auto changes = trim(cause, [&]() -> Result<Wanted> {
    versions_.locks.change.assume_held();
    const auto checkpoint = core_.checkpoint.get();
    VARVE_TRY_ASSIGN(HoldList holds, with_pin_holds(checkpoint_holds(checkpoint), core_, pins_,
                                                    time, due.sealed.front().end_offset));
    const std::uint64_t pinned = limit(cause, holds).offset;
    if (core_.replicated) expired_below_ = std::min(wanted, pinned);
    holds = with_replication_holds(std::move(holds), core_);
    const DeletionLimit allowed = limit(cause, holds);
    if (allowed.offset < wanted || !core_.options.delete_consumed)
      core_.room.set_holder(cause, holder_below(allowed, wanted));
    if (allowed.offset < wanted)
      be_called_in(next, hold_poll_interval(retention, core_.replicated || pins_.has_readers()));

    // Before a named pin can move again, because a move wakes maintenance only if is_held().
    const auto held =
        pinned < due.expired ? std::optional(Held{pinned, due.expired}) : std::nullopt;
    core_.retention_held = held.has_value();
    if (!held) warned_bytes_ = 0;
    if (std::exchange(held_, held) != held) new_hold = held;
    const std::uint64_t start = whole_segments_below(due.sealed, std::min(wanted, allowed.offset));
    return Wanted{start, start <= due.expired ? "retention" : "delete_consumed", due.truncations};
  });
  if (!changes && !is_conflict(changes.error())) return changes.error();
  if (!changes) be_called_in(next, std::chrono::milliseconds(1));
  if (new_hold) warn_of_hold(retention, *new_hold);
  return {};
}

Result<bool> PrefixTrimmer::drop_oldest(bool ahead) {
  if (!core_.options.drop_oldest) return false;
  const auto end_of_excess = [&] {
    return core_.room.end_of_excess(core_.current.list()->sealed, ahead);
  };
  for (; core_.room.is_log_full() || (ahead && end_of_excess() != 0); ahead = false) {
    VARVE_TRY(sealer_.seal_rolled());
    std::uint64_t consumed = 0;
    bool is_held = false;
    const auto wanted = [&] {
      const std::vector<SegmentMeta> sealed = versions_.current()->recorded();
      const std::uint64_t end = end_of_excess();  // zero if other threads were faster
      const HoldList holds = structural_holds(core_);
      const DeletionLimit allowed = limit(Deletion::truncation, holds);
      core_.room.set_holder(Deletion::retention, holder_below(allowed, end));
      is_held = allowed.offset < end;
      const auto pinned = with_pin_holds({}, core_, pins_, core_.clock.read());
      consumed = pinned ? consumed_offset(*pinned) : 0;
      return Wanted{whole_segments_below(sealed, std::min(end, allowed.offset)), "drop_oldest"};
    };
    VARVE_TRY_ASSIGN(const Changes changes, trim(Deletion::truncation, wanted));
    core_.counters.dropped.add(changes.start -
                               std::clamp(consumed, changes.old_start, changes.start));
    if (is_held) return !core_.room.is_log_full();
  }
  return true;
}

// Also warns at twice the size that retention would leave, and again at each doubling. A bounded log
// gets that large only as a replica, which stores what the others have proposed.
void PrefixTrimmer::warn_of_hold(const Retention& retention, const Held& held) {
  core_.events.write(events::retention_held, held.pinned, held.wanted);
  if (retention.bytes == 0 || !core_.events.has_logger()) return;
  std::uint64_t bytes = 0;
  for (const SegmentMeta& meta : versions_.current()->recorded()) bytes += meta.end_position;
  if (bytes / 2 <= std::max({retention.bytes, std::uint64_t{2} * core_.options.segment_bytes,
                             core_.options.log_bytes_max, warned_bytes_.load()}))
    return;
  warned_bytes_ = bytes;
  core_.events.write(events::retention_exceeded, held.pinned, bytes, retention.bytes);
}

// ---- committing --------------------------------------------------------------------------------

Result<Changes> PrefixTrimmer::trim(Deletion cause, const std::function<Result<Wanted>()>& wanted,
                                    bool replaces_checkpoint) {
  Changes changes;
  std::string_view event;
  {
    // A running pass may reach beyond the checkpoint.
    std::optional<MutexLock> no_compaction;
    if (replaces_checkpoint)
      no_compaction.emplace(versions_.locks.compaction, core_.compactions_waiting);
    const MutexLock lock(versions_.locks.change);
    std::optional<StructureLocks::Deleting> deleting;
    if (stops(HoldKind::pin, cause)) deleting.emplace(versions_.locks);
    VARVE_TRY_ASSIGN(const TrimPass pass, deleting ? pins_.begin_trim() : TrimPass());
    VARVE_TRY_ASSIGN(const Wanted asked, wanted());
    VARVE_TRY_ASSIGN(changes, commit(asked));
    event = asked.event;
  }
  if (changes.old_start != changes.start)
    core_.events.write(events::records_forgotten, event, changes.old_start, changes.start,
                       std::uint64_t{changes.removed.size()});
  sealer_.report(changes);
  return changes;
}

// What stops a truncation stops every trim.
Result<Changes> PrefixTrimmer::commit(const Wanted& wanted) {
  if (core_.failure.happened()) return core_.failure.answer();
  const auto previous = core_.checkpoint.get();
  const HoldList holds =
      with_replication_holds(checkpoint_holds(wanted.checkpoint.value_or(previous)), core_);
  VersionEdit edit =
      trim_edit(*versions_.current(), wanted.start, limit(Deletion::truncation, holds).offset);
  edit.keeps_epoch = pins_.has_readers();
  if (core_.options.drop_oldest) edit.epochs_min = buffer_epochs_min;
  edit.truncations = wanted.truncations;
  edit.checkpoint = wanted.checkpoint;
  if (edit.start == core_.marks.start.load() && edit.removed.empty() && !edit.checkpoint)
    return Changes{};
  VARVE_TRY_ASSIGN(Changes changes, versions_.commit(edit));
  if (edit.checkpoint) (void)guarded([&] { core_.reserve.release(previous); });
  return changes;
}

}  // namespace varve::inline v0::detail
