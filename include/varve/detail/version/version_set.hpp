// VersionSet: commits edits. It is the only writer of an open log's manifest.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <system_error>
#include <utility>
#include <vector>

#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/dropped.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/detail/manifest/truncate_suffix.hpp"
#include "varve/detail/segment/segment_writer.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/detail/version/version_edit.hpp"

namespace varve::inline v0::detail {

// What a commit has changed. Its caller reports that once it holds no lock.
struct Changes {
  std::vector<SegmentMeta> sealed{};
  std::vector<SegmentMeta> removed{};
  std::uint64_t old_start = 0;
  std::uint64_t start = 0;
  std::uint64_t old_end = 0;
  std::shared_ptr<SegmentWriter> reopened{};
};

// Whether a commit was refused because the log is no longer as its edit assumed.
inline bool is_conflict(const Error& error) noexcept {
  return error.code() == std::errc::resource_unavailable_try_again;
}

inline ActiveView view_of(const std::shared_ptr<SegmentWriter>& writer) noexcept {
  return {writer->segment(), writer, writer->meta(false).base_sequence};
}

// Thread-safe.
class VersionSet {
 public:
  // `log` has its recovered version, and outlives this. See ManifestCommit for `has_durable_names`.
  explicit VersionSet(LogCore& log, bool has_durable_names = false)
      : core(log),
        locks(log.locks),
        has_durable_names_(has_durable_names),
        generation_(log.current.facts()->generation),
        settings_(log.current.facts()->settings) {}

  CurrentVersion::Pointer current() const { return core.current.get(); }

  // Stores the manifest of the edited version, and publishes that. The edit assumes that the
  // segments which it drops are still there, and that the records below its start are durable.
  //
  // Nothing has changed after a conflict, a transient error, Errc::closed or an exception. Any
  // other error has failed the log, because it is unknown which manifest the disk has.
  Result<Changes> commit(const VersionEdit& edit) VARVE_REQUIRES(locks.change) {
    // Key markers must be durable before records that have their keys are deleted.
    if (core.options.cipher && !is_retired() && !core.failure.happened()) VARVE_TRY(sync_names());
    return store_and_publish(edit);
  }
  Result<void> commit(const FactsEdit& edit) {
    VARVE_TRY(store_and_publish(VersionEdit{edit}));
    return {};
  }

  // Stores them unless the manifest has them. After an error they go with the next commit. See
  // FactsEdit for `clean`. One call at a time.
  Result<void> commit_settings(const StoredSettings& settings, bool clean) {
    {
      const MutexLock lock(locks.manifest);
      settings_ = settings;
      if (core.current.facts()->settings == settings) return {};
    }
    return commit(FactsEdit{.clean = clean});
  }

  // Whether the assumptions of the edit hold.
  bool applies(const VersionEdit& edit) const {
    if (edit.moves_end) return true;  // nothing else has run since it was made
    const auto version = current();
    if (edit.truncations && *edit.truncations != core.truncations.count().load()) return false;
    if (edit.start > std::max(version->facts->start_offset, core.marks.durable.load()))
      return false;
    return edit.clean ||
           std::all_of(edit.replaced.begin(), edit.replaced.end(), [&](const SegmentMeta& one) {
             return version->segments->find(one.base_offset) == one;
           });
  }

  // Runs steps that a committed edit makes necessary. An error or exception fails the log, and
  // recovery then completes them.
  template <class Steps>
  Result<void> complete(const Steps& steps) {
    Result<void> done = Error(std::make_error_code(std::errc::not_enough_memory));
    (void)guarded([&] { done = steps(); });
    if (done) return done;
    core.fail(done.error());
    return core.failure.answer();
  }

  // Makes the names of files durable. Any error fails the log, because other names may be lost too.
  Result<void> sync_names() {
    auto synced = keep_failure([&] { return core.storage->sync_names(); });
    if (!synced) core.fail(synced.error());
    return synced;
  }

  // No opening looks for old bytes after the end of a sealed segment. So a reused file takes these
  // two steps before the commit that seals it. Only a transient error of the first does not fail the
  // log. `is_final`: no append follows, even if that commit fails.
  Result<void> erase_reused(SegmentWriter& segment, bool is_final) {
    auto erased = segment.erase_old(is_final);
    if (erased || is_transient(erased.error())) return erased;
    return complete([&] { return erased; });
  }
  // Its records must be durable already, because the system reports a failed write only once.
  Result<void> sync_reused(const SegmentWriter& segment) {
    const SegmentFile& file = *segment.shared_file();
    if (!file.header.is_reused()) return {};
    return complete([&]() -> Result<void> {
      const auto synced = file.file->sync();
      return synced ? synced : Result<void>(file.named(synced.error()));
    });
  }

  // Passes the files of dropped segments to DiskSpace, or deletes them, and returns how many are gone.
  // The others stay in the manifest for a later attempt. Only a failed sync is an error, and fails the log.
  Result<std::size_t> remove_files(const std::vector<DroppedSegment>& dropped) {
    const auto gone = remove_dropped(*core.storage, current()->manifest(), dropped, taker());
    if (!gone) {
      core.fail(gone.error());
      return gone.error();
    }
    unlist(*gone);
    return gone->size();
  }

  // The same for those from the end on, whose names new segments will need. Each must go.
  Result<void> remove_truncated() {
    Manifest manifest = current()->manifest();
    std::vector<DroppedSegment> gone = manifest.dropped;
    std::erase_if(gone, [&](const auto& one) { return one.base_offset < manifest.next_offset; });
    VARVE_TRY(remove_in_the_way(*core.storage, manifest, manifest.next_offset, taker()));
    unlist(gone);
    return {};
  }

  // Gives the manifest's files disk blocks of their own, if the disk has any.
  Result<void> claim_room() {
    const MutexLock lock(locks.manifest);
    auto claimed = reserve_manifest(*core.storage, wanted_room());
    if (claimed || is_transient(claimed.error())) return {};
    return claimed;
  }

  // Reserves the room to list one more segment. It does not wait for a commit, which reserves too.
  Result<void> reserve_for_roll() {
    const std::uint64_t room = wanted_room();
    if (room <= room_.load() || !locks.manifest.try_lock()) return {};
    const MutexLock lock(locks.manifest, std::adopt_lock);
    VARVE_TRY(reserve_manifest(*core.storage, room));
    room_.store(room);
    return {};
  }

  // Refuses all later commits, because the files may then belong to another writer.
  void retire() noexcept VARVE_REQUIRES(locks.change) { core.retired.store(true); }
  bool is_retired() const noexcept { return core.retired.load(); }

  // Calls `stored` now, after each manifest, and after deleting files. It runs under the manifest
  // lock, and must not throw.
  void on_stored(std::function<void(const ManifestFacts&)> stored) {
    const MutexLock lock(locks.manifest);
    on_stored_ = std::move(stored);
    on_stored_(*core.current.facts());
  }

  LogCore& core;
  StructureLocks& locks;

 private:
  TakeFile taker() const { return std::bind_front(&DiskSpace::take_file, &core.space); }

  // Leaves segments whose files are gone out of the next manifest.
  void unlist(const std::vector<DroppedSegment>& gone) {
    if (gone.empty()) return;
    core.space.note_gone(gone);
    const MutexLock lock(locks.manifest);
    auto facts = new_shared<ManifestFacts>(*core.current.facts());
    facts->forget_dropped(gone);
    const auto base = current();
    publish({}, base, new_shared<LogVersion>(*base), facts, {});
    if (on_stored_) on_stored_(*facts);
  }

  Result<Changes> store_and_publish(const VersionEdit& edit) {
    const MutexLock lock(locks.manifest);
    if (is_retired()) return Errc::closed;
    if (core.failure.happened()) return core.failure.answer();
    const CurrentVersion::Pointer base = current();
    if (!applies(edit))
      return Error(std::make_error_code(std::errc::resource_unavailable_try_again));

    // Everything is allocated before the commit point.
    const auto next = new_shared<LogVersion>(apply_edit(*base, edit));
    Manifest manifest = next->manifest();
    manifest.truncating = edit.cuts_files;
    manifest.settings = settings_;
    const std::uint64_t end = edit.moves_end ? edit.end->next_offset : core.marks.end.load();
    core.clock.update(manifest.clock, {{manifest.start_offset}, {end}});
    const auto facts = new_shared<ManifestFacts>();
    Changes changes{
        {}, edit.removed, base->facts->start_offset, manifest.start_offset, core.marks.end.load()};
    for (const RolledSegment& one : edit.sealed) changes.sealed.push_back(one.meta);
    const NewBounds bounds = bounds_of(edit, changes.old_end);
    if (bounds.truncation) core.truncations.reserve();

    VARVE_TRY(store(manifest));
    if (edit.cuts_files) VARVE_TRY(complete_cut(edit, manifest, *next, changes));
    *facts = std::move(manifest);
    VARVE_TRY(complete([&] {
      publish(edit, base, next, facts, bounds);
      release_dropped(edit);
      return Result<void>();
    }));
    return changes;
  }

  // `next` is `base` with the edit. If a segment has rolled since, applies the edit again.
  void publish(const VersionEdit& edit, CurrentVersion::Pointer base,
               std::shared_ptr<LogVersion> next, const std::shared_ptr<ManifestFacts>& facts,
               const NewBounds& bounds) {
    for (;;) {
      next->facts = facts;
      if (core.current.publish(base.get(), next, bounds)) return;
      base = current();
      next = new_shared<LogVersion>(apply_edit(*base, edit));
    }
  }

  // A replica's readers see only committed records, which are never truncated.
  static NewBounds bounds_of(const VersionEdit& edit, std::uint64_t old_end) noexcept {
    if (!edit.moves_end) return {};
    const std::uint64_t end = edit.end->next_offset;
    if (edit.cuts_files || end == old_end) return {end, end};
    return {end, end, Truncations::Range{end}};
  }

  Result<void> store(Manifest& manifest) VARVE_REQUIRES(locks.manifest) {
    manifest.generation = ++generation_;  // a failed write may have reached the disk too
    // Each writer and epoch has its own stamp before it gets records. A restore that overwrites the
    // files in place would otherwise bring back a manifest whose stamp is still valid.
    if (draws_epochs(core.options)) {
      if (std::exchange(stamped_epoch_, manifest.epoch()) != manifest.epoch())
        stamp_ = core.storage->renew_stamp();
      manifest.stamp = stamp_;
    }
    auto stored = commit_manifest(*core.storage, manifest, has_durable_names_);
    generation_ = manifest.generation;
    // A commit gives back room that is far more than it needs.
    room_.store(std::min(room_.load(), manifest_room(manifest, manifest.segments.size())));
    if (!stored) {
      if (!is_transient(stored.error())) core.fail(stored.error());
      return stored;
    }
    if (on_stored_) on_stored_(manifest);
    return {};
  }

  // Cuts the files as `manifest` says, and stores it again without that request.
  Result<void> complete_cut(const VersionEdit& edit, Manifest& manifest, LogVersion& next,
                            Changes& changes) VARVE_REQUIRES(locks.manifest) {
    // The disk ends there already, and the cut takes two more syncs.
    core.marks.durable.store(std::min(core.marks.durable.load(), edit.end->next_offset));
    return complete([&]() -> Result<void> {
      locks.manifest.assume_held();
      VARVE_TRY(truncate_files(*core.storage, manifest,
                               edit.reopened ? edit.reopened->old_end : std::nullopt));
      VARVE_TRY(store(manifest));
      if (!edit.reopened) return {};
      VARVE_TRY_ASSIGN(changes.reopened, reopen(*edit.reopened));
      next.segments = new_shared<SegmentList>(
          SegmentList{next.segments->sealed, new_shared<ActiveView>(view_of(changes.reopened))});
      return {};
    });
  }

  Result<std::shared_ptr<SegmentWriter>> reopen(const ReopenedSegment& last) const {
    if (last.writer) return last.writer->rewind(last.meta, last.end, last.index);
    VARVE_TRY_ASSIGN(auto file, SegmentFile::open(*core.storage, last.meta.name(), OpenMode::write,
                                                  core.log, last.meta.id));
    return SegmentWriter::resume(std::move(file), last.meta, last.end, last.index,
                                 core.options.reserve_bytes);
  }

  void release_dropped(const VersionEdit& edit) {
    if (edit.moves_end) core.cleaned.store(std::min(core.cleaned.load(), edit.end->next_offset));
    core.counters.removed.fetch_add(edit.removed.size(), std::memory_order_relaxed);
    if (edit.start && !edit.moves_end) core.segments.forget_below(*edit.start);
    core.segments.forget(edit.added);  // a shortened one is mapped up to its old end
    core.segments.forget(edit.removed);
    core.segments.forget(edit.replaced);
    if (edit.reopened) core.segments.forget({edit.reopened->meta});
    if (edit.start || edit.moves_end) core.space.note();
  }

  std::uint64_t wanted_room() const {
    const auto version = current();
    return manifest_room(*version->facts, version->segments->sealed.size() + 2);
  }

  const bool has_durable_names_;
  std::uint64_t generation_ VARVE_GUARDED_BY(locks.manifest);  // the last one that was written
  StoredSettings settings_ VARVE_GUARDED_BY(locks.manifest);
  std::optional<std::uint32_t> stamped_epoch_ VARVE_GUARDED_BY(locks.manifest);
  std::uint64_t stamp_ VARVE_GUARDED_BY(locks.manifest) = 0;
  std::function<void(const ManifestFacts&)> on_stored_ VARVE_GUARDED_BY(locks.manifest);
  std::atomic<std::uint64_t> room_{manifest_page_bytes};  // that rolls have reserved in each copy
};

}  // namespace varve::inline v0::detail
