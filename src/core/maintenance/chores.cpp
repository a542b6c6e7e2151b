#include "maintenance/chores.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/index/index.hpp"
#include "varve/detail/manifest/dropped.hpp"
#include "varve/detail/policy/clock_skew.hpp"
#include "varve/detail/policy/retention.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/state/segment_times.hpp"
#include "varve/detail/store/filename.hpp"

namespace varve::inline v0::detail {

Chores::Chores(std::shared_ptr<LogCore> core, std::shared_ptr<ManifestKeeper> manifest,
               Appender& appender)
    : structure_(std::move(core), std::move(manifest), appender),
      core_(*structure_.core),
      appender_(appender),
      named_pins_(structure_),
      trimmer_(structure_, named_pins_),
      cleaner_(structure_),
      cached_from_(appender.end().next_position) {}

Result<void> Chores::prepare() { return report("preallocation", get_ready(), cannot_prepare_); }

Result<void> Chores::get_ready() {
  const std::lock_guard lock(preparing_);
  if (core_.closed.load()) return {};  // the files may be another process's by now
  if (core_.failure.happened()) return core_.failure.answer();
  reserve_manifest_space();
  auto ready = appender_.make_ready();
  auto spare = appender_.prepare_spare();
  return ready ? std::move(spare) : std::move(ready);
}

Result<void> Chores::run(Deadline& next) {
  if (core_.failure.happened()) return core_.failure.answer();
  warn_of_clock_skew();
  VARVE_TRY(appender_.file_watch().check_sealed());
  Result<void> done = roll_when_old(next);
  if (auto recorded = record_rolled(); !recorded) done = std::move(recorded);
  {
    const std::lock_guard lock(structure_.mutex);
    if (auto kept = named_pins_.rewrite_if_deleted(); !kept) done = std::move(kept);
  }
  if (auto forgot = trimmer_.trim_when_due(next); !forgot) done = std::move(forgot);
  if (auto trimmed = trim_deferred(next); !trimmed) done = std::move(trimmed);
  if (!done) be_called_in(next, std::chrono::seconds(1));
  if (done && core_.room.is_log_full() &&
      (trimmer_.is_held() || trimmer_.has_deferred() || core_.options.delete_consumed))
    be_called_in(next, Room::poll_interval);
  if (auto synced = sync_when_due(next); !synced) done = std::move(synced);
  trimmer_.remove_when_due(next);
  look_for_disk_space(next);
  return report("housekeeping", std::move(done), cannot_record_);
}

// Returns `result`, and reports its error to the host first. `told` is set from the first report
// until the operation succeeds again, so that a lasting error is reported once. Errc::no_space is
// reported every time.
Result<void> Chores::report(std::string_view task, Result<void> result, std::atomic<bool>& told) {
  if (result) {
    if (told.exchange(false))
      core_.tell([&](Observer& one) { one.on_maintenance_recovered(task); });
    return result;
  }
  const Error& error = result.error();
  if (error == Errc::no_space) {
    core_.tell_trouble(error);
  } else if (error != Errc::closed && !core_.failure.happened() && !told.exchange(true)) {
    core_.tell_trouble(error);
    core_.tell([&](Observer& one) { one.on_maintenance_failed(task, error); });
  }
  return result;
}

Result<void> Chores::sync_when_due(Deadline& next) {
  // A larger interval might not fit the clock.
  const auto every =
      std::min<std::chrono::milliseconds>(core_.options.sync.every, std::chrono::hours(24));
  const bool timed = every > every.zero();
  const auto now = std::chrono::steady_clock::now();
  std::chrono::steady_clock::time_point due;
  {
    const std::lock_guard lock(last_sync_mutex_);
    due = last_sync_ + every;
  }
  // While everything is durable there is nothing to wake up for: the next append tells.
  const bool unsynced = timed && appender_.has_unsynced();
  if (!appender_.wants_sync() && !(unsynced && now >= due)) {
    if (unsynced) be_called_at(next, due);
    return {};
  }
  auto synced = appender_.flusher().sync();
  const std::lock_guard lock(last_sync_mutex_);
  last_sync_ = std::chrono::steady_clock::now();
  return synced;
}

// Seals the active segment when it is old, so that retention can remove it even if little is
// appended.
Result<void> Chores::roll_when_old(Deadline& next) {
  const auto limit = core_.policies.roll_age();
  if (limit == limit.zero()) return {};
  const Filling filling = appender_.filling();
  if (!filling.segment) return {};
  auto first = filling.first_append_ms;
  const SegmentFile& file = *filling.segment->shared_file();
  if (!first) first = first_append_ms(file, filling.end);
  const std::int64_t now = now_ms(core_.options.environment.get(), Precision::exact);
  if (!first || is_future(*first, now)) first = file.header.created_ms;
  const auto age = age_at(now, *first);
  // A segment that was also created in the future would not age for as long as the clock was wrong.
  if (age >= limit || is_future(*first, now)) return roll_or_seal(*filling.segment);
  be_called_in(next, limit - age);
  const auto expired_in = expired_roll_in(core_.policies.retention(), filling.segment->newest_ms(),
                                          now, age, !core_.segments.list()->sealed.empty());
  if (expired_in && expired_in->count() == 0) return roll_or_seal(*filling.segment);
  if (expired_in) be_called_in(next, *expired_in);
  return {};
}

// The manifest itself learns of the log's size only when a segment is sealed. A spare that was used
// up on a full disk must also be back before appends take the space that has become free.
void Chores::reserve_manifest_space() {
  if (!space_reserved_ && core_.options.log_bytes_max == 0 && !named_pins_.has_readers() &&
      appender_.end().next_position < ManifestKeeper::spare_from_bytes)
    return;
  const auto spare = core_.storage->stat(manifest_spare_name);
  if (space_reserved_ && spare && spare->size != 0) return;
  // No file is created in a directory that is being removed.
  if (!core_.storage->stat(manifest_name)) return;
  structure_.manifest->reserve_space();
  space_reserved_ = true;
}

void Chores::warn_of_clock_skew() {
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

void Chores::on_sealed(std::function<void()> call) {
  const std::lock_guard lock(sealed_mutex_);
  call_sealed_ = std::move(call);
}

Result<void> Chores::record_rolled() { return record_rolled(std::unique_lock(structure_.mutex)); }

// Does not queue for the lock: the background would take it again for the next segments, and the
// append would wait for those, too.
Result<void> Chores::catch_up() {
  constexpr std::chrono::milliseconds retry{5};  // the holder may be doing something else, or fail
  while (is_behind()) {
    if (std::unique_lock lock(structure_.mutex, std::try_to_lock); lock)
      return record_rolled(std::move(lock));
    const std::uint32_t key = recorded_.prepare();
    if (is_behind())
      recorded_.wait(key, deadline_after(retry));
    else
      recorded_.cancel();
  }
  return {};
}

Result<void> Chores::record_rolled(std::unique_lock<std::mutex> lock) {
  std::vector<RolledSegment> rolled = appender_.rolled();
  if (rolled.empty()) return {};
  if (structure_.retired) return Errc::closed;  // the files may be another's by now
  for (const RolledSegment& one : rolled) {
    one.writer->release_rest();
    one.writer->shared_file()->mapping->finish();
    if (auto file = core_.storage->open(one.meta.name(), OpenMode::read)) (*file)->write_out();
  }
  // Nothing may be called sealed that is not durable, the name of its successor included.
  const auto synced = appender_.flusher().sync_rolled();
  Result<void> recorded = synced.has_value() ? Result<void>() : synced.error();
  if (recorded) {
    const SegmentMeta next = appender_.unrecorded_after(rolled.size());
    const std::int64_t append_time_ms = appender_.end().append_time_ms;
    recorded = structure_.change_manifest([&](Manifest& manifest) {
      for (const RolledSegment& one : rolled) {
        if (!manifest.segments.empty() && manifest.segments.back().id == one.meta.id)
          manifest.segments.pop_back();
        manifest.segments.push_back(one.meta);
      }
      manifest.end_after_last();
      if (manifest.replicated) manifest.note_epoch(appender_.epoch().value);
      manifest.append_time_ms = append_time_ms;
      manifest.segments.push_back(next);
      manifest.next_segment_id = next.id + 1;
    });
  }
  if (recorded) {
    appender_.forget_rolled(rolled.size());
    recorded_.notify_all();
    // Only a convenience; before, they could take the room that the manifest needs.
    for (const RolledSegment& one : rolled)
      if (auto written = write_index(*one.writer, one.meta); !written) break;
    give_back_cache();
    for (RolledSegment& one : rolled) one.writer.reset();  // an observer may take its time
  }
  lock.unlock();
  if (synced.has_value()) appender_.flusher().tell(*synced);
  if (!recorded) return recorded;
  for (const RolledSegment& one : rolled) tell_sealed(one.meta);
  return {};
}

void Chores::tell_sealed(const SegmentMeta& meta) {
  {
    const std::lock_guard calling(sealed_mutex_);
    if (call_sealed_) call_sealed_();
  }
  core_.tell([&](Observer& watching) { watching.on_rolled(meta.info()); });
}

// Drops old segments from the page cache. Endless appending would otherwise fill the memory with
// pages that hardly anybody reads again, and the system would have to free one for each new page.
// The caller holds the structure's lock.
void Chores::give_back_cache() {
  const auto keep = core_.options.page_cache_bytes;
  const std::uint64_t end = appender_.end().next_position;
  if (!keep || end < *keep) return;
  const auto list = core_.segments.list();
  const SegmentTable& sealed = list->sealed;
  const std::size_t before = sealed.count_before(
      [&](const SegmentMeta& meta) { return meta.base_position < cached_from_; });
  for (SegmentTable::Iterator next(sealed, before); next != sealed.end(); ++next) {
    const std::uint64_t after = (*next).next_position();
    if (after > end - *keep) return;
    cached_from_ = after;
    if (auto file = core_.storage->open((*next).name(), OpenMode::read)) (*file)->drop_cache();
  }
}

Result<void> Chores::write_index(const SegmentWriter& writer, const SegmentMeta& meta) {
  return store_index(*core_.storage, *writer.index(), {meta.base_offset},
                     {core_.log, meta.id, meta.end_position});
}

// Gives back the room reserved after the end. The next frame's place stays, for those who look
// there whether there is more.
Result<void> Chores::trim_active(const SegmentWriter& writer) {
  const std::uint64_t used = writer.position().value + frame_header_bytes;
  VARVE_TRY(writer.shared_file()->file->resize(whole_pages(used)));
  return writer.shared_file()->file->sync();
}

// The caller holds the structure's lock.
Result<void> Chores::record_clean() {
  if (structure_.manifest->look([](const ManifestFacts& now) { return now.clean; })) return {};
  if (!appender_.mark_end()) return {};  // opening it recovers it
  const LogEnd end = appender_.end();
  const auto active = appender_.active();
  // A segment that was begun but got no record would stand in the way of one that starts at the
  // same offset.
  const bool empty = active && active->is_blank();
  if (active && !empty) {
    (void)write_index(*active, active->meta(false));  // only a convenience
    if (auto trimmed = trim_active(*active); !trimmed) {
      core_.fail(trimmed.error());
      return trimmed;
    }
  }
  VARVE_TRY(structure_.change_manifest([&](Manifest& manifest) {
    manifest.clean = true;
    manifest.journal = {};
    manifest.next_offset = end.next_offset;
    manifest.next_sequence = end.next_sequence;
    manifest.next_position = empty ? active->base_position() : end.next_position;
    manifest.append_time_ms = end.append_time_ms;
    if (manifest.replicated) manifest.note_epoch(appender_.epoch().value);
    if (!active) return;
    if (!manifest.segments.empty() && !manifest.segments.back().sealed)
      manifest.segments.pop_back();
    manifest.next_segment_id = std::max(manifest.next_segment_id, active->id() + 1);
    if (empty)
      manifest.dropped.push_back({active->id(), active->base_offset()});
    else
      manifest.segments.push_back(active->meta(false));
  }));
  if (empty) {
    // What cannot be removed now is tried again when the log is opened.
    (void)remove_dropped(*core_.storage, structure_.manifest->snapshot(),
                         {{active->id(), active->base_offset()}});
  }
  return {};
}

void Chores::wait_for_others() {
  cleaner_.wait();
  const std::lock_guard lock(preparing_);
}

Result<void> Chores::retire(bool all_recorded) {
  // Both at once: whatever changes the manifest in between would take the mark away again.
  const std::lock_guard lock(structure_.mutex);
  auto marked = all_recorded ? record_clean() : Result<void>();
  if (marked) marked = named_pins_.rewrite_if_deleted();
  structure_.retired = true;
  return marked;
}

Result<void> Chores::exclusively(const std::function<Result<void>()>& change) {
  for (;;) {
    VARVE_TRY(appender_.flusher().sync_files());
    VARVE_TRY(record_rolled());
    const std::lock_guard lock(structure_.mutex);
    if (appender_.rolled_count() != 0) continue;  // sealed for its age, just now
    // The next segments may get the names of files that are to be removed.
    const auto files_stay = trimmer_.pause_removals();
    VARVE_TRY(change());
    trimmer_.queue_removals();
    return {};
  }
}

Result<CompactionReport> Chores::compact(const CompactOptions& options) {
  VARVE_TRY(record_rolled());
  auto report = cleaner_.compact(options);
  if (core_.policies.compaction_or_defaults().expire_when_idle) {  // it may have found tombstones
    const std::lock_guard calling(sealed_mutex_);
    if (call_sealed_) call_sealed_();
  }
  return report;
}

void Chores::resume_compaction(bool log_replaced) {
  cleaner_.resume(log_replaced);
  appender_.wake_maintenance();
  const std::lock_guard calling(sealed_mutex_);
  if (call_sealed_) call_sealed_();
}

Result<void> Chores::compact_when_due(Deadline& next, Pace pace) {
  VARVE_TRY(cleaner_.compact_when_due(next, pace));
  if (!core_.room.is_log_full() || !core_.policies.compacts() || core_.closed.load()) return {};
  // A full log still takes tombstones. They count once they are sealed, and wake nothing.
  be_called_in(next, Room::poll_interval);
  const Filling filling = appender_.filling();
  if (!filling.segment || core_.cleaned.load() < filling.segment->base_offset()) return {};
  VARVE_TRY(roll());
  return cleaner_.compact_when_due(next, pace);
}

}  // namespace varve::inline v0::detail
