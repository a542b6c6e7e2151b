#include "maintenance/log_structure.hpp"

#include <utility>

#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/compaction/compactor.hpp"
#include "varve/detail/index/index.hpp"
#include "varve/detail/manifest/dropped.hpp"

namespace varve::inline v0::detail {

LogStructure::LogStructure(std::shared_ptr<LogCore> log_core,
                           std::shared_ptr<ManifestKeeper> keeper, Appender& log_appender)
    : core(std::move(log_core)), manifest(std::move(keeper)), appender(log_appender) {}

Result<void> LogStructure::change_manifest(const std::function<void(Manifest&)>& change) {
  if (retired) return Errc::closed;
  // What a log holds that was closed is taken for durable, and whether this becomes so is not known
  // yet.
  const auto store = [&] {
    return manifest->update([&](Manifest& next) {
      next.clean = false;
      change(next);
    });
  };
  auto stored = store();
  if (!stored && stored.error() == Errc::no_space) {
    appender.discard_spare();
    core->segments.forget(
        manifest->segments().all());  // what is removed takes room until it is closed
    stored = store();
  }
  if (!stored && !is_transient(stored.error())) core->fail(stored.error());
  return stored;
}

Result<void> LogStructure::free_by_manifest(const std::function<void(Manifest&)>& change) {
  return store_in_any_room(*core->storage, manifest->snapshot(),
                           [&] { return change_manifest(change); });
}

Result<void> LogStructure::sync_names() {
  auto synced = keep_failure([&] { return core->storage->sync_names(); });
  if (!synced) core->fail(synced.error());
  return synced;
}

Result<void> LogStructure::remove_files(const std::vector<DroppedSegment>& dropped) {
  auto removed = remove_dropped(*core->storage, manifest->snapshot(), dropped);
  if (!removed) {
    core->fail(removed.error());
    return removed.error();
  }
  manifest->forget_dropped(*removed);
  manifest->renew_spare();
  return {};
}

Result<void> LogStructure::put_in_place(const Rewritten& made) {
  const SegmentMeta& meta = made.meta;
  VARVE_TRY_ASSIGN(const bool named,
                   take_name(*core->storage, compact_name({meta.base_offset}), core->log, meta));
  if (!named)
    return advised(damage_error(compact_name({meta.base_offset}),
                                "the compacted segment was deleted before it could be renamed"),
                   "; run `varve verify`");
  (void)store_index(*core->storage, *made.index, {meta.base_offset},
                    {core->log, meta.id, meta.end_position});  // only a convenience
  VARVE_TRY(sync_names());
  // What cannot be removed now is tried again when the log is opened.
  std::vector<DroppedSegment> old;
  for (const SegmentMeta& one : made.replaced) old.push_back({one.id, one.base_offset});
  return remove_files(old);
}

void LogStructure::show_sealed() {
  Manifest recorded = manifest->snapshot();
  std::vector<SegmentMeta>& sealed = recorded.segments;
  std::uint64_t end = recorded.next_offset;
  if (!sealed.empty() && !sealed.back().sealed) {
    end = sealed.back().base_offset;
    sealed.pop_back();
  }
  auto draft = core->segments.draft();
  for (const SegmentMeta& meta : draft.list->sealed)
    if (meta.base_offset >= end) sealed.push_back(meta);
  draft.list->sealed = SegmentTable(sealed);
  core->segments.publish(std::move(draft));
}

std::vector<SegmentMeta> LogStructure::sealed() const {
  std::vector<SegmentMeta> recorded = manifest->segments().all();
  std::erase_if(recorded, [](const SegmentMeta& meta) { return !meta.sealed; });
  return recorded;
}

}  // namespace varve::inline v0::detail
