// Appender: what a flush covers and how it is made durable. GroupCommit chooses who runs it.
#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "append/appender.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/segment/segment.hpp"

namespace varve::inline v0::detail {

Result<bool> Appender::wait_durable(std::uint64_t end, const Deadline& deadline, bool appended) {
  return commit_.wait_durable(
      end, deadline, [this](GroupCommit::Lead lead) { return flush_all(std::move(lead)); },
      appended);
}

Result<void> Appender::sync() { return flush_all(commit_.become_leader()); }

Result<void> Appender::flush_all(GroupCommit::Lead lead) {
  VARVE_TRY_ASSIGN(const auto synced, lead_flush(std::move(lead), Reach::all));
  tell(synced);
  return {};
}

Result<std::optional<Appender::Synced>> Appender::sync_rolled() {
  return lead_flush(commit_.become_leader(), Reach::rolled);
}

void Appender::tell(const std::optional<Synced>& synced) const noexcept {
  if (!synced) return;
  core_->tell([&](Observer& watching) { watching.on_synced({synced->end_offset}, synced->took); });
}

// Flushes, and gives up the lead before it returns.
Result<std::optional<Appender::Synced>> Appender::lead_flush(GroupCommit::Lead lead, Reach reach) {
  std::optional<Synced> synced;
  bool first = false;
  {
    const GroupCommit::Lead leading = std::move(lead);
    VARVE_TRY_ASSIGN(synced, flush(reach));
    if (!synced) return synced;
    constexpr std::uint32_t many = 6;
    // A replicated log may be cut as soon as nobody leads, and then there must be nothing after
    // its end.
    first = commit_.covered_waiters() >= many || core_->closed.load() ||
            core_->options.replicator != nullptr;
    if (first) prove_durable(true);
  }
  if (!first) prove_durable(false);
  return synced;
}

// Writes into the open frame how far the log is durable, so that recovery can tell a torn tail from
// lost data. This is not synced: what was just acknowledged does not depend on it. The flush has
// write-protected the page, so the store causes a page fault. A few waiting appends are woken
// before it. Many are woken after it, or all of them would run into that fault with their next
// append.
void Appender::prove_durable(bool leading) noexcept {
  const std::lock_guard lock(mutex_);
  // Closing waits for who leads, but for nobody else, and then the file may be another process's.
  const bool ours = leading || !core_->closed.load();
  if (ours && active_ && writing_) active_->certify(sync_lag());
}

// What one flush makes durable.
struct Appender::Unsynced {
  std::vector<std::shared_ptr<SegmentFile>> files{};  // older ones first
  bool names = false;                                 // and the names of new files
  bool list_active = false;      // after which the manifest is to list the active segment
  std::uint64_t end_offset = 0;  // of the log that is durable then,
  std::uint64_t position = 0;    // and the same in bytes through all segments
};

// Seals what there is to flush and takes it: nobody else will flush it. False: there is nothing.
Result<bool> Appender::take_unsynced(Reach reach, Unsynced& taken) {
  const bool all = reach == Reach::all;
  const std::lock_guard lock(mutex_);
  (void)check_files();  // a lack of space does not stop a flush
  if (core_->failure.happened()) return core_->failure.answer();
  if (!writing_) return false;
  if (active_ && all) seal_and_open_frame();
  if (active_ && !all) {
    taken.end_offset = active_->base_offset();
    taken.position = active_->base_position();
  } else {
    taken.end_offset = next_offset();
    taken.position = end_position();
  }
  const bool listed = !all || !list_active_;
  if (taken.position <= durable_position_ && unsynced_.empty() && !names_unsynced_ && listed)
    return false;
  unsynced_.reserve(unsynced_.size() + 1);  // before anything is taken: it may throw
  if (active_ && all) unsynced_.push_back(active_->shared_file());
  taken.files = std::exchange(unsynced_, {});
  commit_.cover(taken.end_offset);
  taken.names = std::exchange(names_unsynced_, false);
  if (all) {
    commit_.begin_full_flush();
    sync_noticed_ = false;
    taken.list_active = std::exchange(list_active_, false);
  }
  return true;
}

// Makes durable what there is. Nullopt if there was nothing to do.
Result<std::optional<Appender::Synced>> Appender::flush(Reach reach) {
  Unsynced taken;
  VARVE_TRY_ASSIGN(const bool any, take_unsynced(reach, taken));
  if (!any) return std::optional<Synced>();
  const bool all = reach == Reach::all;
  const auto begin = std::chrono::steady_clock::now();
  if (!all)  // there may have been another roll since the chores saw to that
    for (const auto& file : taken.files) file->mapping->finish();
  Result<void> synced;
  // From here on a failure must not be forgotten, not even for want of memory to tell of it.
  if (!guarded([&] { synced = sync_files(taken.files, taken.names); }))
    synced = Error(std::make_error_code(std::errc::not_enough_memory));
  if (!synced) {
    core_->fail(synced.error());
    return core_->failure.answer();
  }
  {
    const std::lock_guard lock(mutex_);
    if (all && taken.position > durable_position_) notice_flush(taken.position - durable_position_);
    durable_position_ = std::max(durable_position_, taken.position);
  }
  bool unlisted = taken.list_active;
  if (unlisted) (void)guarded([&] { unlisted = !list_first_segment(); });
  const auto took = std::chrono::steady_clock::now() - begin;
  if (unlisted) {
    const std::lock_guard lock(mutex_);
    // Again with the next flush. Closing lists it itself, and a flush that waited for that must not
    // write any more: the log may be another's by then.
    if (!core_->closed.load()) list_active_ = true;
  }
  core_->counters.sync_time.add(took);
  if (all) commit_.end_full_flush(took);
  if (taken.end_offset > core_->marks.durable.load(std::memory_order_relaxed))
    core_->marks.durable.store(taken.end_offset, std::memory_order_release);
  return std::optional<Synced>({taken.end_offset, took});
}

// Tells the background, once, when the pages ahead were made for more than is flushed now.
void Appender::notice_flush(std::uint64_t bytes) noexcept {
  if (!active_ || bytes >= large_page_bytes / 2 || !active_->ends_in_large_page())
    flushes_in_large_page_ = 0;
  else if (++flushes_in_large_page_ == 1 && call_ahead_)
    call_ahead_();
}

// The background records every segment that was rolled, and its successor with it. Nothing does
// that for the first segment since the log was opened, so the first flush lists it, as begun and
// durable: otherwise its file, or what is in it, could go missing unnoticed. False: it could not be
// done now.
bool Appender::list_first_segment() {
  const SegmentMeta first = unrecorded_after(0);
  auto stored = manifest_->update([&](Manifest& manifest) {
    if (!manifest.segments.empty() && !manifest.segments.back().sealed) return;
    manifest.segments.push_back(first);
    manifest.next_segment_id = std::max(manifest.next_segment_id, first.id + 1);
  });
  if (!stored && !is_transient(stored.error())) core_->fail(stored.error());
  return stored.has_value();
}

// Older files first: what is durable is then always a prefix of the log.
Result<void> Appender::sync_files(const std::vector<std::shared_ptr<SegmentFile>>& files,
                                  bool names) {
  for (const auto& file : files) {
    if (auto synced = file->file->sync(); !synced) return file->named(synced.error());
  }
  for (const auto& file : files) {
    if (file->mapping->faulted()) return not_stored(*file);
  }
  if (names) VARVE_TRY(core_->storage->sync_names());
  return {};
}

Result<void> Appender::close() {
  {
    const std::lock_guard lock(mutex_);
    files_.expire();
    (void)guarded([&] { (void)check_files(); });
    core_->closed.store(true);
  }
  auto synced = sync();
  core_->marks.appended.notify_all();
  return synced;
}

}  // namespace varve::inline v0::detail
