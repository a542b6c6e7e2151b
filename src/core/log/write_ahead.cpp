// The functions of varve/write_ahead.hpp.
#include "varve/write_ahead.hpp"

#include <algorithm>
#include <mutex>
#include <optional>

#include "log/log_impl.hpp"
#include "varve/detail/base/guard.hpp"

namespace varve::inline v0 {

namespace detail {
namespace {

// Applies the records from `next` to the high watermark, and moves `next` past them.
Result<void> apply_records(const Log& log, Offset& next, const RecordHandler& apply,
                           const ReplayOptions& options) {
  LogImpl& impl = LogAccess::impl(log);
  VARVE_TRY(impl.check_in_range(next));
  if (impl.core->refresher) (void)impl.core->refresher->refresh();  // the reader reports errors
  // Not high_watermark(): the reader would then wait for syncs that the caller knows nothing of.
  const Offset end{impl.core->visible_end(Visible::committed)};
  Reader reader = log.reader(next, {.until = std::max(next, end)});
  for (;;) {
    while (reader.advance()) {
      next = reader.record().offset + 1;
      if (!apply(reader.record())) return {};
    }
    auto status = reader.status();
    const bool passes = !status && status.error() == Errc::corrupt && options.on_damage &&
                        options.on_damage(status.error());
    if (!status && !passes) return status;
    next = reader.next_offset();
    if (status) return {};
  }
}

// About where the record at `offset` begins, counted through all segments. Nullopt if it is gone.
std::optional<std::uint64_t> position_of(const Log& log, Offset offset) {
  auto& impl = LogAccess::impl(log);
  const auto list = impl.core->current.list();
  if (const auto& active = list->active;
      active && offset.value >= active->segment.meta().base_offset) {
    const auto entry = active->segment.find(offset);
    return active->writer->base_position() + (entry ? entry->position : 0);
  }
  const auto meta = list->find(offset.value);
  if (!meta) return std::nullopt;
  if (offset.value == meta->base_offset) return meta->base_position;
  // The segment must not stay mapped for this.
  auto& known = impl.replay_start;
  const std::lock_guard lock(known.mutex);
  if (known.segment_id != meta->id || known.offset != offset) {
    const auto segment = impl.core->segments.open(*meta);
    const auto entry = segment ? segment->find(offset) : std::nullopt;
    known.segment_id = meta->id;
    known.offset = offset;
    known.position = meta->base_position + (entry ? entry->position : 0);
  }
  return known.position;
}

bool is_checkpoint_due(const Log& log, std::uint64_t bytes_min) {
  // A checkpoint frees nothing for less than this; see PrefixTrimmer::is_worth_sealing.
  constexpr std::uint64_t freed_bytes_min = 32u << 10;
  auto& impl = LogAccess::impl(log);
  if (!impl.check_writable() || !impl.appender->check_open()) return false;
  LogCore& core = *impl.core;
  core.reserve.expect_checkpoints();
  const auto checkpoint = core.checkpoint.get();
  const Offset from{checkpoint ? checkpoint->offset : core.marks.start.load()};
  const LogEnd end = impl.appender->end();
  if (from.value >= end.next_offset) return false;
  if (core.room.is_log_full() || impl.full_at.load() == end.next_offset) return true;
  const auto position = position_of(log, from);
  if (!position) return false;  // another checkpoint has just been stored
  const std::uint64_t bytes = end.next_position - std::min(end.next_position, *position);
  core.reserve.expect_checkpoints(bytes);
  if (bytes >= std::max(bytes_min, checkpoint ? checkpoint->bytes : 0)) return true;
  if (bytes < freed_bytes_min) return false;
  const auto available = core.storage->available_bytes();
  return available && bytes >= *available / 4;
}

}  // namespace
}  // namespace detail

Result<Offset> replay_now(const Log& log, const RestoreHandler& restore, const RecordHandler& apply,
                          const ReplayOptions& options) {
  if (!restore || !apply) return Error(Errc::invalid_argument, "replay_now: a handler is empty");
  VARVE_TRY(detail::LogAccess::impl(log).check_open());
  VARVE_TRY(detail::LogAccess::impl(log).await_queued(options.from));
  Offset next = options.from;
  for (std::optional<Error> overtaken;;) {
    VARVE_TRY_ASSIGN(auto checkpoint, log.last_checkpoint());
    if (checkpoint && (checkpoint->info().offset > next || (!overtaken && next == Offset{0}))) {
      next = checkpoint->info().offset;
      VARVE_TRY(restore(*checkpoint));
    } else if (overtaken) {
      return *overtaken;
    } else if (next == Offset{0}) {
      next = replay_start(log);
    }
    checkpoint.reset();  // a replaced file keeps its disk space while it is open
    const auto applied = detail::apply_records(log, next, apply, options);
    if (applied) return next;
    if (applied.error() != Errc::offset_out_of_range) return applied.error();
    overtaken = applied.error();
  }
}

// Sequences count the frames since the log's creation, also deleted ones.
Offset replay_start(const Log& log) noexcept {
  if (!detail::LogAccess::impl(log).here()) return {0};
  const auto version = detail::LogAccess::impl(log).core->current.get();
  const detail::SegmentList& list = *version->segments;
  const detail::ManifestFacts& facts = *version->facts;
  const auto begins_at = [&](std::uint64_t offset, std::uint64_t sequence) {
    return Offset{!facts.replicated && sequence == 0 && offset == facts.start_offset ? offset : 0};
  };
  // A frame that has lost its first records keeps its sequence, but its epoch has begun earlier.
  if (!list.sealed.empty() && list.sealed.front().is_compacted() && !facts.epochs.empty() &&
      facts.epochs.front().offset < facts.start_offset)
    return {0};
  if (!list.sealed.empty())
    return begins_at(list.sealed.front().base_offset, list.sealed.front().base_sequence);
  if (list.active)
    return begins_at(list.active->segment.meta().base_offset, list.active->base_sequence);
  return begins_at(facts.next_offset, facts.next_sequence);
}

bool checkpoint_due(const Log& log, std::uint64_t bytes_min) noexcept {
  bool due = false;
  (void)detail::guarded([&] { due = detail::is_checkpoint_due(log, bytes_min); });
  return due;
}

}  // namespace varve::inline v0
