#include "maintenance/maintenance.hpp"

#include <algorithm>
#include <utility>

#include "storage/sigbus_guard.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/policy/clock_skew.hpp"
#include "varve/detail/policy/retention.hpp"
#include "varve/detail/state/segment_times.hpp"

namespace varve::inline v0::detail {

Result<void> Maintenance::prepare() {
  warn_if_sigbus_handler_replaced(core_.events);
  return report("preallocation", prepare_files(), prepare_failed_);
}

Result<void> Maintenance::prepare_files() {
  const std::lock_guard lock(preparing_);
  if (core_.closed.load()) return {};  // the files may belong to another process by now
  if (core_.failure.happened()) return core_.failure.answer();
  auto ready = appender_.make_ready();
  auto spare = appender_.prepare_spare();
  return ready ? std::move(spare) : std::move(ready);
}

Result<void> Maintenance::run(Deadline& next) {
  if (core_.failure.happened()) return core_.failure.answer();
  warn_of_clock_skew();
  VARVE_TRY(appender_.file_watch().check_sealed());
  Result<void> done;
  const auto note = [&](Result<void> step) {
    if (!step) done = std::move(step);
  };
  note(store_clock_step(next));
  note(roll_when_due(next));
  note(log_.sealer.seal_rolled());
  note(log_.pins.rewrite_if_deleted(MutexLock(log_.versions.locks.change)));
  note(log_.trimmer.apply_retention(next));
  note(log_.trimmer.continue_deferred(next));
  const bool ahead =
      core_.options.drop_oldest && core_.tasks.has_threads() && appender_.will_roll();
  if (const auto dropped = log_.trimmer.drop_oldest(ahead); !dropped.has_value())
    note(dropped.error());
  note(log_.drop_commits(next));
  if (!done) be_called_in(next, std::chrono::seconds(1));
  if (done && core_.room.is_log_full() &&
      (log_.trimmer.is_held() || log_.trimmer.has_deferred() || core_.options.delete_consumed))
    be_called_in(next, Room::poll_interval);
  note(sync_when_due(next));
  look_for_disk_space(next);
  return report("housekeeping", std::move(done), run_failed_);
}

// Returns `result`. A lasting error is reported once, but Errc::no_space every time.
Result<void> Maintenance::report(std::string_view task, Result<void> result,
                                 std::atomic<bool>& failed) {
  if (result) {
    if (failed.exchange(false))
      core_.tell([&](Observer& one) { one.on_maintenance_recovered(task); });
    return result;
  }
  const Error& error = result.error();
  if (error == Errc::no_space) {
    core_.tell_trouble(error);
  } else if (error != Errc::closed && !core_.failure.happened() && !failed.exchange(true)) {
    core_.tell_trouble(error);
    core_.tell([&](Observer& one) { one.on_maintenance_failed(task, error); });
  }
  return result;
}

// Only this boot can tell that the clock was set, so the step must be stored before a power loss.
Result<void> Maintenance::store_clock_step(Deadline& next) {
  ClockSteps clock = core_.current.facts()->clock;
  const OffsetRange records{{core_.marks.start.load()}, {core_.marks.end.load()}};
  const bool has_stepped = core_.clock.update(clock, records);
  if (core_.policies.retention().age.count() > 0 && core_.clock.boot() &&
      std::max(clock.first_offset, records.begin.value) < records.end.value)
    be_called_in(next, std::chrono::minutes(1));
  return has_stepped ? log_.versions.commit(FactsEdit{}) : Result<void>();
}

// A replica's group has a say in what it deletes.
bool Maintenance::deletes_unasked() const {
  return !core_.replicated && (core_.options.drop_oldest || core_.options.delete_consumed ||
                               forgets(core_.policies.retention()));
}

// The next append would end a segment that has outgrown a new Options::segment_bytes. But what
// that makes due must not wait for an append.
Result<void> Maintenance::roll_when_due(Deadline& next) {
  if (deletes_unasked())
    if (const Filling filling = appender_.filling();
        filling.segment && filling.end.value > core_.options.segment_bytes)
      return log_.sealer.roll(*filling.segment);
  return roll_when_old(next);
}

// Retention can then remove the records of a log that gets few appends.
Result<void> Maintenance::roll_when_old(Deadline& next) {
  const auto age_max = core_.policies.roll_age();
  if (age_max.count() == 0) return {};
  const Filling filling = appender_.filling();
  if (!filling.segment) return {};
  auto first = filling.first_append_ms;
  const SegmentFile& file = *filling.segment->shared_file();
  if (!first) first = first_append_ms(file, filling.end);
  const std::int64_t now = now_ms(core_.options.environment.get(), Precision::exact);
  if (!first || is_future(*first, now)) first = file.header.created_ms;
  const auto age = age_at(now, *first);
  // A segment that was also created in the future would not age for as long as the clock was wrong.
  if (age >= age_max || is_future(*first, now)) return log_.sealer.roll(*filling.segment);
  be_called_in(next, age_max - age);
  const auto expired_in = expired_roll_in(core_.policies.retention(), filling.segment->newest_ms(),
                                          now, age, !core_.current.list()->sealed.empty());
  if (expired_in && expired_in->count() == 0) return log_.sealer.roll(*filling.segment);
  if (expired_in) be_called_in(next, *expired_in);
  return {};
}

Result<void> Maintenance::sync_when_due(Deadline& next) {
  // A larger interval might not fit the clock.
  const auto every =
      std::min<std::chrono::milliseconds>(core_.options.sync.every, std::chrono::hours(24));
  const Steady::time_point due = last_sync_.load() + every;
  // While all is durable no timer is needed, because the next append wakes maintenance.
  const bool unsynced = every.count() > 0 && appender_.has_unsynced();
  if (!appender_.wants_sync() && !(unsynced && Steady::now() >= due)) {
    if (unsynced) be_called_at(next, due);
    return {};
  }
  auto synced = appender_.flusher().sync();
  last_sync_ = Steady::now();
  return synced;
}

// For Log::watch_room and append_async, which do not try the append again themselves.
void Maintenance::look_for_disk_space(Deadline& next) {
  Room& room = core_.room;
  if (!room.is_disk_full()) return;
  // A later append has succeeded, so the refused one may have been given up.
  const std::uint64_t end = core_.marks.end.load();
  if (!room.await_disk(end)) return room.note_disk_free();
  const std::uint64_t wanted = room.disk_wanted();
  if (core_.replicated) {
    // Only an append finds out about the other replicas' disks, so the wait ends after a pause.
    constexpr std::uint64_t pausing = ~std::uint64_t{0};
    if (wanted == pausing) return room.note_disk_free();
    room.note_no_space(end, pausing);
    return be_called_in(next, Room::poll_interval);
  }
  const auto has_space = [&] {
    const auto reserved = appender_.reserve_append(wanted);
    return reserved || reserved.error() != Errc::no_space;  // the append reports other errors
  };
  if (!room.is_log_full() && (has_space() || (log_.reclaimer.free_now() && has_space())))
    room.note_disk_free();
  else
    be_called_in(next, Room::poll_interval);
}

bool Maintenance::trim_now() {
  Deadline ignored;
  (void)log_.sealer.seal_rolled();
  (void)log_.trimmer.apply_retention(ignored);
  (void)log_.trimmer.continue_deferred(ignored);
  const bool has_dropped = log_.trimmer.drop_oldest().value_or(false);
  log_.reclaimer.remove_dropped();
  Feature* const compaction = features_.find(Slot::compaction);
  if (core_.room.is_log_full() && core_.options.background == Background::manual &&
      !core_.replicated && compaction != nullptr && !compaction->runs_here())
    (void)compaction->tick();
  return has_dropped;
}

bool Maintenance::free_disk(bool is_first) {
  if (!is_first || !deletes_unasked()) return log_.reclaimer.free_now();
  Deadline ignored;
  (void)roll_when_due(ignored);
  (void)log_.sealer.seal_rolled();
  (void)log_.trimmer.apply_retention(ignored);
  (void)log_.trimmer.drop_oldest();
  // The background may have done all of it since the append failed.
  return log_.reclaimer.free_now() || core_.marks.start.load() != opened_start_;
}

void Maintenance::after_opening() {
  Deadline ignored;
  if (covers_short_opens()) (void)roll_when_due(ignored);
}

void Maintenance::at_closing() {
  if (!covers_short_opens()) return;
  (void)guarded([&] {
    core_.pins.restore_released();
    Deadline ignored;
    (void)log_.trimmer.apply_retention(ignored);
    (void)log_.trimmer.continue_deferred(ignored);
    if (Feature* const compaction = features_.find(Slot::compaction))
      compaction->close(CloseStep::upkeep);
  });
}

void Maintenance::warn_of_clock_skew() {
  // The system clock is read even without a logger: a jump shows only against an earlier reading.
  if (core_.options.environment && !core_.events.has_logger()) return;
  const std::int64_t log_ms = appender_.end().append_time_ms;
  const std::int64_t now = core_.clock.read().now_ms;
  if (const auto jump = core_.clock.take_jump(); jump.count() != 0)
    core_.events.write(events::clock_jumped, jump);
  const bool skewed = is_future(log_ms, now);
  if (!clock_skewed_.exchange(skewed) && skewed)
    core_.events.write(events::clock_skew, age_at(log_ms, now));
}

void Maintenance::wait_for_others() { const std::lock_guard lock(preparing_); }

}  // namespace varve::inline v0::detail
