#include "compaction/cleaner.hpp"

#include <algorithm>
#include <utility>

#include "maintenance/log_holds.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/policy/clock_skew.hpp"
#include "varve/detail/policy/compaction.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/state/segment_times.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/detail/version/edits.hpp"

namespace varve::inline v0::detail {

namespace {

// Whether a pass was given up for an image, which is no failure.
bool is_busy(const Error& error) noexcept {
  return error.code() == std::errc::device_or_resource_busy;
}

// Adds another pass to the report of those before it.
void add_pass(CompactionReport& all, const CompactionReport& pass) {
  ++all.passes;
  all.records_before = pass.records_before + all.records_removed + all.tombstones_removed;
  all.cleaned_offset = pass.cleaned_offset;
  all.segments_after = pass.segments_after;
  all.bytes_after = pass.bytes_after;
  all.records_removed += pass.records_removed;
  all.tombstones_removed += pass.tombstones_removed;
  all.tombstones_kept = pass.tombstones_kept;
  all.segments_left_alone = pass.segments_left_alone;
  all.keys = std::max(all.keys, pass.keys);
  all.key_map_bytes = std::max(all.key_map_bytes, pass.key_map_bytes);
}

// The first ones of `sealed`, as far as the holds let them be compacted.
std::span<const SegmentMeta> not_held(const HoldList& holds, std::span<const SegmentMeta> sealed) {
  const std::uint64_t allowed = limit(Deletion::compaction, holds).offset;
  while (!sealed.empty() && sealed.back().end_offset > allowed)
    sealed = sealed.first(sealed.size() - 1);
  return sealed;
}

// What a roll would make of the active segment of a read-only log.
Result<SegmentMeta> as_if_sealed(const LogCore& core, const SegmentList& list) {
  const Segment& segment = list.active->segment;
  const std::uint64_t end = core.marks.end.load();
  SegmentMeta meta = segment.meta();
  meta.base_sequence = list.active->base_sequence;
  if (!list.sealed.empty()) meta.base_position = list.sealed.back().next_position();
  meta.sealed = true;
  VARVE_TRY_ASSIGN(const FileStatus file, core.storage->stat(meta.name()));
  const SegmentFrames frames(*segment.file(), std::min(segment.end(), Position{file.size}),
                             meta.start());
  SegmentWalk walk = frames.walk();
  while (walk.state().next_offset < end) {
    VARVE_TRY_ASSIGN(const Frame frame, walk.read());
    if (!frame.good()) break;
    walk.accept(frame);
  }
  meta.end_at(walk.state());
  meta.end_offset = std::max(meta.end_offset, end);  // so that damage counts as such
  return meta;
}

}  // namespace

void Cleaner::suspend() {
  core_.compaction_suspended.store(true);
  const MutexLock lock(versions_.locks.compaction);
}

void Cleaner::resume(bool log_replaced) {
  const MutexLock lock(versions_.locks.compaction);
  if (log_replaced) {
    left_alone_from_ = Compactor::Done{}.left_alone_from;
    first_held_.reset();
    core_.cleaned.store(0);
  }
  core_.compaction_suspended.store(false);
}

std::span<const SegmentMeta> Cleaner::compactable(const Compaction& how,
                                                  std::span<const SegmentMeta> sealed) const {
  return below_limit(how, not_held(structural_holds(core_), sealed));
}

// Whoever holds a record against retention may have an older value of its key, and needs the
// tombstone. A reader that is newer than this call has none, because an earlier pass removed it.
// A result below `enough` may be too high.
std::uint64_t Cleaner::pinned_offset(LogTime time, std::uint64_t enough) const {
  const auto holds = with_pin_holds({}, core_, pins_, time, enough);
  return holds ? limit(Deletion::retention, *holds).offset : 0;  // an unreadable pin may hold any
}

Result<CompactionReport> Cleaner::compact(const CompactOptions& options) {
  MutexLock lock(versions_.locks.compaction, core_.compactions_waiting);
  const auto begin = std::chrono::steady_clock::now();
  const Compaction how = core_.policies.compaction_or_defaults();
  std::vector<SegmentMeta> sealed = versions_.current()->recorded();
  sealed.resize(compactable(how, sealed).size());
  const std::uint64_t end = sealed.empty() ? 0 : sealed.back().end_offset;
  const Goal goal{how, end, Pace::free, options.dry_run, options.progress};
  CompactionReport all;
  for (bool first = true;; first = false) {
    const auto compacted = compact_once(goal);
    if (!compacted.has_value()) {
      lock.unlock();
      if (!first) tell_compacted(all);  // earlier passes have replaced segments
      return compacted.error();
    }
    const std::optional<CompactionReport>& pass = *compacted;
    if (!pass) break;  // nothing is left to compact
    if (first)
      all = *pass;
    else
      add_pass(all, *pass);
    if (options.dry_run || pass->cleaned_offset.value >= end) break;
  }
  all.dry_run = options.dry_run;
  all.took = std::chrono::duration_cast<std::chrono::milliseconds>(
      std::chrono::steady_clock::now() - begin);
  lock.unlock();
  tell_compacted(all);
  return all;
}

Result<void> Cleaner::run_due(Deadline& next, Pace pace) {
  VARVE_TRY(compact_when_due(next, pace));
  if (!core_.room.is_log_full() || !core_.policies.compacts() || core_.closed.load()) return {};
  // A full log still takes tombstones. They count once they are sealed, and wake nothing.
  be_called_in(next, Room::poll_interval);
  const Filling filling = appender_.filling();
  if (!filling.segment || core_.cleaned.load() < filling.segment->base_offset()) return {};
  VARVE_TRY(sealer_.roll_and_seal());
  return compact_when_due(next, pace);
}

Result<void> Cleaner::compact_when_due(Deadline& next, Pace pace) {
  const auto settings = core_.policies.compaction();
  if (core_.failure.happened() || (core_.closed.load() && pace != Pace::closing)) return {};
  if (!settings) {
    tell_recovered();
    return {};
  }
  // Other logs wait for this thread, too.
  if (!versions_.locks.compaction.try_lock()) {
    be_called_in(next, std::chrono::seconds(1));
    return {};
  }
  MutexLock lock(versions_.locks.compaction, std::adopt_lock);
  if (core_.compaction_suspended.load()) {
    be_called_in(next, std::chrono::seconds(1));
    return {};
  }
  if (std::chrono::steady_clock::now() < next_pass_) {
    be_called_at(next, next_pass_);
    return {};
  }
  const Compaction& how = *settings;
  const std::vector<SegmentMeta> sealed = versions_.current()->recorded();
  const auto list = core_.current.list();  // not older, so that its active one comes after them
  const LogTime time = core_.clock.read();
  time.poll_while_delayed(next);
  const SegmentAges::View log{sealed, list->active.get(), appender_.end().append_time_ms,
                              time.now_ms};
  const auto first_append = [&](std::size_t i) {
    const auto first = first_append_ms(core_.segments, sealed[i]);
    return first && is_future(*first, log.now_ms) ? std::nullopt : first;
  };
  const auto allowed = compactable(how, sealed);
  if (allowed.size() < sealed.size()) be_called_in(next, std::chrono::seconds(1));
  const Due due_now = due(
      how, {allowed, core_.cleaned.load(), time.expiry_ms, first_append,
            [&](std::size_t i) { return ages_.last_append(log, i); }, core_.room.is_log_full()});
  if (due_now.next_in) be_called_in(next, *due_now.next_in);
  if (!due_now.now && !has_expired(how, allowed.first(due_now.segments), next)) {
    lock.unlock();
    tell_recovered();
    return {};
  }
  const std::size_t count = pace == Pace::closing
                                ? share_at_closing(how, allowed.first(due_now.segments))
                                : due_now.segments;
  if (count == 0) return {};
  const std::uint64_t end = sealed[count - 1].end_offset;
  const Progress nobody;
  auto pass = compact_once({how, end, pace, false, nobody});
  if (!pass.has_value()) {
    if (pass.error() == Errc::closed) return {};
    if (is_busy(pass.error())) {
      be_called_in(next, std::chrono::seconds(1));
      return {};
    }
    next_pass_ = std::chrono::steady_clock::now() + back_off(failed_passes_++);
    be_called_at(next, next_pass_);
    lock.unlock();
    core_.events.write_error(events::compaction_failed, pass.error());
    if (!is_failing_.exchange(true))
      core_.tell([&](Observer& one) { one.on_maintenance_failed("compaction", pass.error()); });
    return pass.error();
  }
  failed_passes_ = 0;
  if (*pass && ((**pass).cleaned_offset.value < end || has_expired(how, allowed, next)))
    be_called_at(next, std::chrono::steady_clock::now());
  lock.unlock();
  tell_recovered();
  if (*pass) tell_compacted(**pass);
  return {};
}

// Also when no pass is needed any more.
void Cleaner::tell_recovered() {
  if (is_failing_.exchange(false))
    core_.tell([](Observer& one) { one.on_maintenance_recovered("compaction"); });
}

// Whether a pass is due for Compaction::expire_when_idle, which a full log implies. Otherwise sets `next`.
bool Cleaner::has_expired(const Compaction& how, std::span<const SegmentMeta> allowed,
                          Deadline& next) {
  const std::uint64_t cleaned = core_.cleaned.load();
  if ((!how.expire_when_idle && !core_.room.is_log_full()) || allowed.empty() ||
      cleaned <= allowed.front().base_offset || allowed.back().end_offset < cleaned)
    return false;
  const LogTime time = core_.clock.read();
  const auto wait = expiry_.wait(how.delete_retention, time.expiry_ms);
  if (wait && wait->count() > 0) be_called_in(next, *wait);
  if (!wait || wait->count() > 0) return false;
  if (!first_held_ || pinned_offset(time, *first_held_ + 1) > *first_held_) return true;
  be_called_in(next, std::chrono::seconds(1));  // nothing wakes this when a pin moves
  return false;
}

void Cleaner::close(CloseStep step) {
  if (step == CloseStep::finish && !runs_here()) const MutexLock lock(versions_.locks.compaction);
  if (step == CloseStep::upkeep) compact_at_closing();
}

// A failure is reported like one of the background.
void Cleaner::compact_at_closing() {
  const auto how = core_.policies.compaction();
  // Hooks may use what the application is destroying, or has locked.
  if (!how || how->limit || how->discard || how->batches) return;
  const Counters& counters = core_.counters;
  // A writer that stays open long enough for a pass does not hold up its shutdown for the next.
  if (counters.compactions.load() == 0) debt_ = {counters.bytes.get(), counters.rolled.get() != 0};
  Deadline ignored;
  if (!compact_when_due(ignored, Pace::closing)) return;
  if (core_.cleaned.load() > core_.current.facts()->cleaned_offset)  // it has met damage
    (void)compact_when_due(ignored, Pace::closing);
}

std::size_t Cleaner::share_at_closing(const Compaction& how,
                                      std::span<const SegmentMeta> due) const {
  // The manifest keeps no progress beyond damage, so shares would never get any further.
  const bool has_damage = left_alone_from_ != Compactor::Done{}.left_alone_from;
  if (has_damage && debt_.has_rolled) return due.size();
  return closing_share(how, due, core_.cleaned.load(), debt_);
}

void Cleaner::tell_compacted(const CompactionReport& report) const {
  if (report.dry_run || (report.records_removed + report.tombstones_removed == 0 &&
                         report.segments_after == report.segments_before))
    return;
  core_.tell([&](Observer& watching) { watching.on_compacted(report); });
}

// A pass, counted. Nullopt: there is nothing to compact.
Result<std::optional<CompactionReport>> Cleaner::compact_once(const Goal& goal) {
  const auto begin = std::chrono::steady_clock::now();
  Counters& counters = core_.counters;
  if (core_.compaction_suspended.load()) return suspended_for_image();
  const Runner::Scope running(runner_);
  std::vector<SegmentMeta> sealed = versions_.current()->recorded();
  std::erase_if(sealed, [&](const SegmentMeta& meta) { return meta.end_offset > goal.end; });
  if (sealed.empty()) return std::optional<CompactionReport>();
  auto pass = run_pass(goal, std::move(sealed));
  if (!pass) {
    if (pass.error() != Errc::closed && !is_busy(pass.error()))
      counters.compactions_failed.fetch_add(1, std::memory_order_relaxed);
    return pass.error();
  }
  CompactionReport& report = *pass;
  if (goal.dry_run) return std::optional<CompactionReport>(report);
  report.took = std::chrono::duration_cast<std::chrono::milliseconds>(
      std::chrono::steady_clock::now() - begin);
  counters.compactions.fetch_add(1, std::memory_order_relaxed);
  counters.compaction_records.fetch_add(report.records_removed + report.tombstones_removed,
                                        std::memory_order_relaxed);
  if (report.bytes_after < report.bytes_before)
    counters.compaction_bytes.fetch_add(report.bytes_before - report.bytes_after,
                                        std::memory_order_relaxed);
  counters.compaction_map_bytes.store(report.key_map_bytes, std::memory_order_relaxed);
  counters.compaction_ms.store(static_cast<std::uint64_t>(report.took.count()),
                               std::memory_order_relaxed);
  return std::optional<CompactionReport>(report);
}

Result<CompactionReport> Cleaner::run_pass(const Goal& goal, std::vector<SegmentMeta> sealed) {
  const auto begin = std::chrono::steady_clock::now();
  Compactor compactor(core_, std::move(sealed), {core_.cleaned.load(), left_alone_from_}, goal.how,
                      goal.pace, goal.progress);
  compactor.hold_tombstones(pinned_offset(compactor.time()));
  VARVE_TRY(compactor.plan(/*may_spill=*/!goal.dry_run));
  CompactionReport report = compactor.report();
  if (goal.dry_run) return report;
  report.segments_after = report.segments_before;
  report.bytes_after = report.bytes_before;
  for (const Compactor::Group& group : compactor.groups()) {
    std::size_t at_once = group.last - group.first;
    for (std::size_t i = group.first; i < group.last;) {
      const Compactor::Group part{i, std::min(i + at_once, group.last)};
      if (compactor.is_forgotten(compactor.segment(i++))) continue;
      VARVE_TRY_ASSIGN(const auto made, rewrite(compactor, part));
      if (!made) {  // retention was faster, and would be again if there were as much to write
        at_once = (at_once + 1) / 2;
        continue;
      }
      i = part.last;
      report.segments_after -= made->replaced.size() - 1;
      report.bytes_after += made->meta.end_position;
      for (const SegmentMeta& old : made->replaced) report.bytes_after -= old.end_position;
    }
  }
  ExpirySchedule expiry;
  // A shorter pass has not seen all tombstones.
  if ((goal.how.expire_when_idle || core_.room.is_log_full()) &&
      goal.end >= compactor.done().cleaned) {
    expiry.note_pass(
        compactor.next_expiry_ms(), goal.how.delete_retention, core_.clock.read().expiry_ms,
        std::chrono::ceil<std::chrono::milliseconds>(std::chrono::steady_clock::now() - begin));
  }
  VARVE_TRY(note_done(compactor.done(), expiry.pass_ms()));
  compactor.finish();
  expiry_ = expiry;
  first_held_ = compactor.first_held();
  return report;
}

// Replaces these segments by one. Nullopt: the log has forgotten the first of them meanwhile.
Result<std::optional<Rewritten>> Cleaner::rewrite(Compactor& compactor,
                                                  const Compactor::Group& group) {
  const SegmentMeta& first = compactor.segment(group.first);
  VARVE_TRY(free_scratch_name(versions_, first));
  auto made = compactor.rewrite(group);
  if (!made) {
    const MutexLock lock(versions_.locks.change);
    discard_rewritten(first);
    if (compactor.is_forgotten(first)) return std::optional<Rewritten>();
    return made.error();
  }
  VARVE_TRY_ASSIGN(const bool replaced, replace(*made));
  return replaced ? std::optional<Rewritten>(*std::move(made)) : std::nullopt;
}

Result<void> Cleaner::rewrite_each(OffsetRange offsets, const Rewrite& rewrite_one) {
  const MutexLock no_compaction(versions_.locks.compaction, core_.compactions_waiting);
  if (core_.closed.load()) return Errc::closed;
  if (core_.compaction_suspended.load()) return suspended_for_image();
  const Runner::Scope running(runner_);
  std::vector<SegmentMeta> sealed = versions_.current()->recorded();
  std::erase_if(sealed, [&](const SegmentMeta& meta) {
    return meta.end_offset <= offsets.begin.value || meta.base_offset >= offsets.end.value;
  });
  for (const SegmentMeta& meta : sealed) {
    if (core_.replicated) VARVE_TRY(check_released(meta, sealed.back().end_offset));
    VARVE_TRY(free_scratch_name(versions_, meta));
    const auto made = rewrite_one(meta);
    if (made) {
      VARVE_TRY(replace(*made));
      continue;
    }
    const MutexLock lock(versions_.locks.change);
    discard_rewritten(meta);
    // Otherwise retention has deleted it meanwhile.
    if (std::ranges::count(versions_.current()->recorded(), meta) != 0) return made.error();
  }
  return {};
}

// Rewritten entries differ from those of other replicas, so they join the compacted prefix, and its
// limits apply. `end`: of all segments that are to be rewritten.
Result<void> Cleaner::check_released(const SegmentMeta& meta, std::uint64_t end) const {
  if (!compactable({}, {&meta, 1}).empty()) return {};
  return Error(std::make_error_code(std::errc::device_or_resource_busy),
               "this replica cannot rewrite offsets [" + std::to_string(meta.base_offset) + ", " +
                   std::to_string(end) + ") yet: " +
                   (not_held(checkpoint_holds(core_.checkpoint.get()), {&meta, 1}).empty()
                        ? "store a checkpoint that includes them, and try again"
                        : "replication still needs them; try again in some seconds"));
}

// Notes how far compaction has come. A damaged segment is not tried again until the log is opened
// anew: it may be readable by then, and hold records that later tombstones delete.
Result<void> Cleaner::note_done(const Compactor::Done& done, std::int64_t expiry_pass_ms) {
  left_alone_from_ = done.left_alone_from;
  const std::uint64_t known = std::min(done.cleaned, done.left_alone_from);
  const MutexLock lock(versions_.locks.change);
  const auto facts = core_.current.facts();
  if (known != facts->cleaned_offset || expiry_pass_ms != facts->expiry_pass_ms) {
    VersionEdit edit;
    edit.cleaned_offset = known;
    edit.expiry_pass_ms = expiry_pass_ms;
    VARVE_TRY(versions_.commit(edit));
  }
  core_.cleaned.store(done.cleaned);
  return {};
}

// Nobody knows of the file.
void Cleaner::discard_rewritten(const SegmentMeta& first) {
  if (!versions_.is_retired()) (void)core_.storage->remove(compact_name({first.base_offset}));
}

// Makes a rewritten segment part of the log, in place of those that it replaces. False: the log has
// forgotten some of them.
Result<bool> Cleaner::replace(const Rewritten& made) {
  const MutexLock lock(versions_.locks.change);
  VersionEdit edit = rewrite_edit(*versions_.current(), made.meta, made.replaced);
  if (!core_.replicated) edit.compared_offset = made.compared_offset;  // a replica has its prefix
  if (core_.failure.happened() || !versions_.applies(edit)) {
    discard_rewritten(made.meta);
    if (core_.failure.happened()) return core_.failure.answer();
    return false;
  }
  // The manifest must not speak of a name that a loss of power could take.
  VARVE_TRY(versions_.sync_names());
  if (auto changed = versions_.commit(edit); !changed) {
    if (!core_.failure.happened()) discard_rewritten(made.meta);
    return changed.error();
  }
  // From here on it counts. Readers with the new list find it under either name, those with the old
  // one look for a newer when they do not find theirs.
  VARVE_TRY(put_in_place(versions_, made));
  return true;
}

Result<CompactionReport> preview_compaction(LogCore& core, const Progress& progress,
                                            bool with_active) {
  VARVE_TRY(core.refresher->refresh());
  for (int attempt = 1;; ++attempt) {
    const auto list = core.current.list();
    const std::vector<SegmentMeta> sealed = list->sealed.all();
    std::vector<SegmentMeta> included = sealed;
    if (with_active && list->active) {
      VARVE_TRY_ASSIGN(const SegmentMeta last, as_if_sealed(core, *list));
      if (last.end_offset > last.base_offset) included.push_back(last);
    }
    included.resize(not_held(checkpoint_holds(core.checkpoint.get()), included).size());
    included.resize(below_limit(core.policies.compaction_or_defaults(), included).size());
    const auto pins = read_all_pins(*core.storage, core.log);
    const auto lowest =
        pins ? lowest_unexpired(*pins, HoldKind::reader, core.clock.read()) : Hold();
    auto found =
        preview_compaction(core, included, lowest ? lowest->offset : offset_max.value, progress);
    if (found && found->segments_left_alone == 0) return found;
    // What the writer replaced or removed meanwhile looks like damage.
    VARVE_TRY(core.refresher->refresh_structure());
    const std::vector<SegmentMeta> now = core.current.list()->sealed.all();
    const bool all_there =
        std::includes(now.begin(), now.end(), sealed.begin(), sealed.end(),
                      [](const SegmentMeta& a, const SegmentMeta& b) {
                        return std::pair(a.base_offset, a.id) < std::pair(b.base_offset, b.id);
                      });
    if (all_there || attempt == attempts_beside_writer) return found;
  }
}

}  // namespace varve::inline v0::detail
