#include "maintenance/sealer.hpp"

#include <algorithm>
#include <chrono>
#include <cstring>
#include <memory>
#include <utility>
#include <vector>

#include "maintenance/start_file.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/index/index.hpp"
#include "varve/detail/store/checked_write.hpp"
#include "varve/detail/version/edits.hpp"

namespace varve::inline v0::detail {
namespace {

bool has_writer(const std::vector<RolledSegment>& rolled, const RolledSegment& wanted) {
  return std::ranges::count(rolled, wanted.writer, &RolledSegment::writer) != 0;
}

// Adds the new entries to the index of an earlier closing. Those that readers have mapped stay as
// they are, and a torn index fails its checksum. False: the index must be written anew.
bool extend_index(const LogCore& core, const SegmentWriter& writer, const SegmentMeta& meta) {
  const auto file = core.storage->open(index_name({meta.base_offset}), OpenMode::write);
  if (!file) return false;
  const auto encoded = encode_index(*writer.index(), {core.log, meta.id, meta.end_position});
  const Bytes wanted(encoded);
  const std::uint64_t size = (*file)->size().value_or(0);
  if (size < index_header_bytes || size > wanted.size()) return false;
  std::vector<std::byte> stored(static_cast<std::size_t>(size));
  if ((*file)->read_at({0}, stored).value_or(0) != size ||
      std::memcmp(stored.data() + index_header_bytes, wanted.data() + index_header_bytes,
                  stored.size() - index_header_bytes) != 0)
    return false;
  return (size == wanted.size() || (*file)->write_at({size}, wanted.subspan(stored.size()))) &&
         (*file)->write_at({0}, wanted.first(index_header_bytes));
}

// A page that a stream has left partly filled stays large in the cache, also in a shortened file, and
// each sync of the next writer would write all of it. A direct write after the end takes it out of
// the cache, even where readers have mapped it.
void evict_large_page(SegmentWriter& writer, Position end) {
  if (!writer.space().is_large(end)) return;
  const SegmentFile& file = *writer.shared_file();
  file.mapping->finish();  // without direct I/O, only unmapped pages go
  const std::byte zero{};
  (void)write_pages(*file.file, end, {&zero, 1});
}

}  // namespace

// The last writer dropped the cache when it sealed a segment, so not before the last one began.
void Sealer::recover(std::uint64_t recovered_bytes) {
  const MutexLock lock(versions_.locks.change);
  const auto list = core_.current.list();
  const std::uint64_t end = appender_.end().next_position;
  const std::uint64_t known =
      std::min(end - std::min(end, recovered_bytes),
               list->sealed.empty() ? 0 : list->sealed.back().base_position);
  cached_from_ = known - std::min(known, core_.options.page_cache_bytes.value_or(0));
  if (recovered_bytes != 0) drop_old_cache();
}

Result<void> Sealer::seal_rolled() {
  std::optional<Synced> synced;
  const Result<Changes> changes = sync_and_commit(synced);
  appender_.flusher().tell(synced);
  if (!changes) return changes.error();
  report(*changes);
  return {};
}

// The disk is waited for outside the change lock, so another thread may seal some segments first.
Result<Changes> Sealer::sync_and_commit(std::optional<Synced>& synced) {
  const auto leave = [](Sealer* self) {
    --self->sealing_;
    self->sealed_.notify_all();
  };
  ++sealing_;
  const std::unique_ptr<Sealer, decltype(leave)> running(this, leave);
  VARVE_TRY_ASSIGN(const std::vector<RolledSegment> written, write_out_rolled());
  if (written.empty()) return Changes{};
  // A sealed segment must be durable, and so must the name of its successor.
  VARVE_TRY_ASSIGN(synced, appender_.flusher().sync_rolled());
  for (const RolledSegment& one : written) VARVE_TRY(versions_.sync_reused(*one.writer));

  const MutexLock lock(versions_.locks.change);
  const auto version = versions_.current();
  const auto count = static_cast<std::size_t>(std::ranges::count_if(
      version->rolled, [&](const RolledSegment& one) { return has_writer(written, one); }));
  if (count == 0) return Changes{};
  VersionEdit edit = seal_rolled_edit(*version, count, appender_.unrecorded_after(count),
                                      appender_.end().append_time_ms);
  edit.epoch = appender_.epoch().value;
  VARVE_TRY_ASSIGN(Changes changes, versions_.commit(edit));
  sealed_.notify_all();
  for (const RolledSegment& one : edit.sealed)
    if (!write_index(*one.writer, one.meta)) break;
  drop_old_cache();
  return changes;
}

// Starts to write the rolled segments to the disk, and returns them.
Result<std::vector<RolledSegment>> Sealer::write_out_rolled() {
  std::vector<RolledSegment> rolled;
  {
    const MutexLock lock(versions_.locks.change);  // the last sealing has then written its indexes
    rolled = versions_.current()->rolled;
  }
  for (const RolledSegment& one : rolled) {
    {
      // Once it is sealed, a replica may continue in it, and the file must keep its size.
      const MutexLock lock(versions_.locks.change);
      if (!has_writer(versions_.current()->rolled, one)) continue;
      if (versions_.is_retired()) return Errc::closed;
      VARVE_TRY(versions_.erase_reused(*one.writer, /*is_final=*/true));
      one.writer->release_rest();
    }
    one.writer->shared_file()->mapping->finish();
    if (auto file = core_.storage->open(one.meta.name(), OpenMode::read)) (*file)->write_out();
  }
  return rolled;
}

Result<void> Sealer::catch_up() {
  while (is_behind()) {
    const std::uint32_t key = sealed_.prepare();
    if (sealing_.load() != 0 && is_behind()) {
      sealed_.wait(key, std::nullopt);
      continue;
    }
    sealed_.cancel();
    if (is_behind()) return seal_rolled();
  }
  return {};
}

Result<void> Sealer::seal_all() {
  Changes changes;
  std::vector<RolledSegment> unrecorded;
  MutexLock lock(versions_.locks.change);
  VARVE_TRY(appender_.paused(lock, [&](Appender::Pause& pause) -> Result<void> {
    const auto version = versions_.current();
    unrecorded = pause.end().unrecorded(*version);
    if (unrecorded.empty() || unrecorded.back().meta.info().offsets.empty()) return {};
    VARVE_TRY_ASSIGN(changes, pause.commit(seal_all_edit(*version, pause.end())));
    core_.counters.rolled.add(1);
    return {};
  }));
  (void)guarded([&] { finish(unrecorded, changes); });  // appends need not wait for it
  unrecorded.clear();
  appender_.discard_spare();
  lock.unlock();
  report(changes);
  return {};
}

Result<void> Sealer::roll(const SegmentWriter& segment) {
  {
    const MutexLock lock(versions_.locks.change);
    auto rolled = appender_.roll_if_active(segment);
    if (rolled || rolled.error() != Errc::no_space) return rolled;
  }
  return seal_all();
}

Result<Offset> Sealer::roll_and_seal() {
  if (core_.failure.happened()) return core_.failure.answer();
  if (const Filling filling = appender_.filling(); filling.segment)
    VARVE_TRY(roll(*filling.segment));
  VARVE_TRY(seal_rolled());
  core_.tasks.wake(Work::maintain);
  const std::vector<SegmentMeta> sealed = versions_.current()->recorded();
  return Offset{sealed.empty() ? core_.marks.start.load() : sealed.back().end_offset};
}

void Sealer::finish(const std::vector<RolledSegment>& unrecorded, const Changes& changes) const {
  for (const auto& [meta, writer] : unrecorded) {
    if (!has_segment(changes.sealed, meta.id)) continue;  // DiskSpace frees the others
    writer->release_rest();
    (void)write_index(*writer, meta);
  }
}

Result<void> Sealer::retire(bool all_sealed, NamedPins& pins) {
  const MutexLock lock(versions_.locks.change);  // any commit in between would remove the mark
  auto closed = all_sealed ? mark_clean() : Result<void>();
  if (closed) closed = pins.rewrite_if_deleted(lock);
  if (closed && core_.current.facts()->start_offset != 0 && !versions_.is_retired())
    (void)guarded([&] { (void)store_start_hint(*core_.storage, versions_.current()->manifest()); });
  versions_.retire();
  return closed;
}

Result<void> Sealer::mark_clean() {
  if (core_.current.facts()->clean) return {};
  if (!appender_.mark_end()) return {};  // the next open recovers the log
  const auto active = appender_.active();
  const auto meta = active ? std::optional(active->meta(false)) : std::nullopt;
  const bool is_blank = active && active->is_blank();
  if (active && !is_blank) {
    if (!extend_index(core_, *active, *meta)) (void)write_index(*active, *meta);
    // The next frame's header stays, because tailers look there for more.
    StorageFile& file = *active->shared_file()->file;
    auto trimmed = active->erase_old(/*is_final=*/true);
    const Position end{whole_pages(active->position().value + frame_header_bytes)};
    if (trimmed) evict_large_page(*active, end);
    if (trimmed) trimmed = file.resize(end.value);
    // The sync of the last frame has covered that header, and only zeros follow it. But a recovered
    // replica may have just got the header, and old bytes must not return to a reused file.
    const bool needs_sync = core_.replicated || active->shared_file()->header.is_reused();
    if (trimmed && needs_sync) trimmed = file.sync();
    if (!trimmed) {
      core_.fail(trimmed.error());
      return trimmed;
    }
  }
  VersionEdit edit = close_edit(appender_.end(), meta, is_blank);
  edit.epoch = appender_.epoch().value;
  VARVE_TRY(versions_.commit(edit));
  if (is_blank)  // otherwise the next open deletes it
    (void)remove_dropped(*core_.storage, versions_.current()->manifest(),
                         {{active->id(), active->base_offset()}});
  return {};
}

Result<void> Sealer::write_index(const SegmentWriter& writer, const SegmentMeta& meta) const {
  return store_index(*core_.storage, *writer.index(), {meta.base_offset},
                     {core_.log, meta.id, meta.end_position});
}

// Endless appending would otherwise fill the memory with pages that are rarely read again, and the
// system would have to free one for each new page.
void Sealer::drop_old_cache() {
  const auto keep = core_.options.page_cache_bytes;
  const std::uint64_t end = appender_.end().next_position;
  if (!keep || end < *keep) return;
  const auto list = core_.current.list();
  const SegmentTable& sealed = list->sealed;
  const std::size_t dropped = sealed.count_before(
      [from = cached_from_](const SegmentMeta& meta) { return meta.next_position() <= from; });
  for (SegmentTable::Iterator next(sealed, dropped); next != sealed.end(); ++next) {
    const std::uint64_t after = (*next).next_position();
    if (after > end - *keep) return;
    cached_from_ = after;
    if (auto file = core_.storage->open((*next).name(), OpenMode::read)) (*file)->drop_cache();
  }
}

void Sealer::report(const Changes& changes) {
  for (const SegmentMeta& meta : changes.sealed) {
    core_.tasks.wake(Work::compact);
    core_.tell([&](Observer& observer) { observer.on_rolled(meta.info()); });
  }
  for (const SegmentMeta& meta : changes.removed)
    core_.tell([&](Observer& observer) { observer.on_removed(meta.info()); });
}

}  // namespace varve::inline v0::detail
