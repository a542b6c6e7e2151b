// Recovery: the one way in which a log is opened. Finds its files, decides what of them is the log,
// and says where appending goes on. docs/reference/durability.md has the table of damage that it
// follows.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/dropped.hpp"
#include "varve/detail/manifest/log_end.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/detail/manifest/sync_marks.hpp"
#include "varve/detail/manifest/truncate_suffix.hpp"
#include "varve/detail/recovery/damage.hpp"
#include "varve/detail/recovery/own_epochs.hpp"
#include "varve/detail/recovery/survey.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/segment/segment_tail.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/observer.hpp"
#include "varve/options.hpp"
#include "varve/replicator.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

struct Recovered {
  Manifest manifest{};
  LogEnd end{};
  std::uint64_t durable_offset = 0;
  std::uint64_t durable_position = 0;  // reading: exact, whereas the offset may be a little less
  RecoveryReport report{};
  std::optional<TailSegment> active{};  // writing: to go on with; reading: to follow
  // Reading: those before it that the manifest does not know as sealed.
  std::vector<TailSegment> sealed_tail{};
  bool was_idle = false;           // writing: `active` ends in a header that proves it durable
  bool has_value_file = false;     // writing
  bool has_durable_names = false;  // writing: see ManifestCommit
};

// Refuses a place that holds no log and is not to get one (Errc::not_a_log), before anything is
// made there.
Result<void> check_place(StorageBackend& storage, const Options& options);

// Opens a log for appending: makes it if it is not there, recovers it if it was not closed. The
// caller holds the lock. The log gives up its journal's lease, unless it is an idle replica and that
// lease is `resumable_lease`.
Result<Recovered> recover_for_writing(StorageBackend& storage, const Options& options,
                                      const Replayed& replayed, std::uint64_t resumable_lease);

// The same for reading only: changes nothing, and goes on in the face of damage.
Result<Recovered> recover_for_reading(StorageBackend& storage, const Options& options,
                                      TailCheck check = TailCheck::records);

// The same for a caller that verifies the records when it reads them. A running writer leaves no
// torn frame, so its headers tell the end. It must have run before the manifest is read.
inline Result<Recovered> recover_for_following(StorageBackend& storage, const Options& options) {
  return recover_for_reading(
      storage, options, storage.has_running_writer() ? TailCheck::headers : TailCheck::records);
}

inline Manifest new_manifest(const Options& options) {
  Manifest manifest;
  manifest.log = {random_bits(options.environment.get()), random_bits(options.environment.get())};
  manifest.clean = true;
  // A replica's next manifest changes two flags. The format counts a generation for each.
  if (options.replicator) ++manifest.generation;
  manifest.start_offset = manifest.next_offset = options.first_offset.value;
  manifest.epochs = {{first_epoch(manifest.log, options), options.first_offset.value}};
  if (!options.keep_settings) manifest.settings = settings_of(options);
  return manifest;
}

inline Error no_log(const StorageBackend& storage, const Inventory& inventory, const char* why) {
  std::string text = storage.describe() + ": " + why;
  if (const std::string* name = inventory.first_foreign()) text += " (found '" + *name + "')";
  return {Errc::not_a_log, std::move(text)};
}

// Whether the manifest, or that there is none (null), goes with what the directory holds.
inline Result<void> check_manifest(const StorageBackend& storage, const Manifest* manifest,
                                   const Inventory& inventory) {
  if (!inventory.misplaced.empty()) {
    const Damage& first = inventory.misplaced.front();
    return damage_error(first.file, first.what);
  }
  if (manifest != nullptr && manifest->salvaging)
    return damage_error(std::string(manifest_name), "a salvage was interrupted",
                        "; run `varve salvage` again");
  if (manifest != nullptr) return {};
  if (!inventory.segments.empty())
    return damage_error(std::string(manifest_name), "missing, although there are segments",
                        "; run `varve salvage` to rebuild it");
  if (inventory.has_replica_state)
    return advised(damage_error(std::string(manifest_name), "missing from a replica"),
                   "; delete the directory and join the group again to resynchronize");
  if (!inventory.remnant.empty())
    return damage_error(std::string(manifest_name),
                        "missing, although there is " + (inventory.checkpoints.empty()
                                                             ? "the log's file " + inventory.remnant
                                                             : "a checkpoint"),
                        "; run `varve salvage` to rebuild it");
  if (inventory.first_foreign() != nullptr)
    return no_log(storage, inventory,
                  "not a log, and not empty; create the log in an empty directory");
  return {};
}

// Whether a log is to be made where there is no manifest.
inline Result<void> check_vacant(const StorageBackend& storage, const Inventory& inventory,
                                 const Options& options) {
  VARVE_TRY(check_manifest(storage, nullptr, inventory));
  if (options.create) return {};
  return no_log(storage, inventory, "there is no log here, and Options::create is false");
}

// ---- for reading -------------------------------------------------------------------------------

// The log's structure at a time: what the manifest says, and the files, which are not older.
struct Structure {
  bool exists = false;  // the manifest does
  Manifest manifest{};
  Inventory inventory{};

  friend bool operator==(const Structure& a, const Structure& b) noexcept {
    return a.manifest.generation == b.manifest.generation &&
           a.inventory.segments == b.inventory.segments &&
           a.inventory.compacted == b.inventory.compacted;
  }
};

inline Result<Structure> look_at(StorageBackend& storage) {
  Structure structure;
  VARVE_TRY_ASSIGN(auto manifest, load_manifest(storage));
  structure.exists = manifest.has_value();
  if (manifest) structure.manifest = *std::move(manifest);
  VARVE_TRY_ASSIGN(structure.inventory, take_inventory(storage));
  return structure;
}

inline Result<Recovered> recover_as(StorageBackend& storage, Structure structure,
                                    const Options& options, SurveyFor purpose,
                                    TailCheck check = TailCheck::records) {
  const Inventory& inventory = structure.inventory;
  structure.manifest.take_as_cut();
  VARVE_TRY(check_manifest(storage, structure.exists ? &structure.manifest : nullptr, inventory));
  if (!structure.exists) return no_log(storage, inventory, "there is no log here");
  VARVE_TRY_ASSIGN(Survey found,
                   survey(storage, structure.manifest, inventory, options, purpose, check));

  Recovered recovered;
  recovered.report = report_of(found);
  recovered.manifest = std::move(found.manifest);
  recovered.end = found.end;
  recovered.durable_offset = durable_offset_of(found);
  recovered.durable_position = found.durable_position;
  for (TailSegment& segment : found.tail) {
    if (found.lost.empty()) {
      if (!segment.chained) break;
      segment.scan.far_end = segment.scan.end;  // a torn tail: the log ends before it
      segment.scan.far_ended = segment.scan.ended;
    }
    // What stands after lost records is readable, too.
    const std::uint64_t known_end = segment.meta.end_offset;
    segment.meta.end_at(segment.scan.far_end);
    segment.meta.end_offset = std::max(segment.meta.end_offset, known_end);
    if (recovered.active) recovered.sealed_tail.push_back(*std::move(recovered.active));
    recovered.active = std::move(segment);
  }
  if (recovered.active && !found.lost.empty()) {
    recovered.end.next_offset = recovered.active->meta.end_offset;
    recovered.end.next_sequence = recovered.active->meta.end_sequence;
  }
  return recovered;
}

inline Result<Recovered> recover_for_reading(StorageBackend& storage, const Options& options,
                                             TailCheck check) {
  VARVE_TRY_ASSIGN(Structure structure, look_at(storage));
  // A change by a writer meanwhile looks like damage. So damage counts only if it is found twice
  // with nothing changed in between.
  std::optional<std::uint64_t> end_before;
  for (int attempt = 1;; ++attempt) {
    auto recovered = recover_as(storage, structure, options, SurveyFor::reading, check);
    if (recovered && recovered->report.lost.empty()) return recovered;
    check = TailCheck::records;  // a report of damage lists all of it
    VARVE_TRY_ASSIGN(Structure now, look_at(storage));
    const std::uint64_t end = recovered ? recovered->end.next_position : 0;
    if (attempt == attempts_beside_writer || (now == structure && end_before == end))
      return recovered;
    structure = std::move(now);
    end_before = end;
  }
}

// Syncs the tail of a log that has no writer, and returns the offset up to which the disk has it.
// The page cache may show more after a failed write. Nullopt: the manifest is not that of
// `generation`, so another writer has been at work.
inline Result<std::optional<std::uint64_t>> sync_tail(StorageBackend& storage,
                                                      const Options& options,
                                                      std::uint64_t generation) {
  VARVE_TRY_ASSIGN(const Structure structure, look_at(storage));
  if (structure.manifest.generation != generation) return std::optional<std::uint64_t>();
  const auto synced = recover_as(storage, structure, options, SurveyFor::syncing);
  if (synced) VARVE_TRY(sync_manifest(storage));
  VARVE_TRY(storage.sync_names());
  VARVE_TRY_ASSIGN(const Structure now, look_at(storage));
  if (now != structure) return std::optional<std::uint64_t>();
  if (!synced) return synced.error();
  return std::optional(synced->end.next_offset);
}

// ---- for writing -------------------------------------------------------------------------------

inline Result<Recovered> create_log(StorageBackend& storage, const Options& options) {
  Recovered recovered;
  recovered.manifest = new_manifest(options);
  if (draws_epochs(options)) recovered.manifest.stamp = storage.renew_stamp();
  VARVE_TRY(store_manifest(storage, recovered.manifest));
  recovered.has_durable_names = true;
  recovered.end.next_offset = recovered.durable_offset = recovered.manifest.next_offset;
  return recovered;
}

// Says what opening for append refuses to go on with, and why.
inline Error refusal(const Survey& found) {
  std::string text = describe(found.lost.front());
  if (found.lost.size() > 1)
    text += "; and " + std::to_string(found.lost.size() - 1) + " more damaged ranges";
  return advised(
      with_damage({Errc::corrupt, std::move(text)}, found.lost.front().offsets),
      ". Nothing was changed. Read the log with Access::read_only, or run `varve salvage`",
      Advice::restore);
}

// The manifest that makes the surveyed tail what the log is: every segment of it sealed where its
// valid frames end. `sealed` gets those that are kept, `manifest.dropped` the others.
inline Manifest settle(Survey& found, std::vector<const TailSegment*>& sealed, std::int64_t now) {
  Manifest manifest = found.manifest;
  if (!manifest.segments.empty() && !manifest.segments.back().sealed) manifest.segments.pop_back();
  for (TailSegment& segment : found.tail) {
    if (manifest.replicated) manifest.note_epoch(segment.scan.epoch);
    manifest.next_segment_id = next_id_after(manifest.next_segment_id, segment.meta.id);
    const bool blank = segment.meta.end_offset == segment.meta.base_offset &&
                       segment.meta.end_sequence == segment.meta.base_sequence;
    if (!segment.chained || blank) {
      manifest.dropped.push_back({segment.meta.id, segment.meta.base_offset});
      continue;
    }
    segment.meta.sealed = true;
    manifest.segments.push_back(segment.meta);
    sealed.push_back(&segment);
  }
  if (!manifest.replicated) manifest.begin_epoch(manifest.epoch() + 1, found.end.next_offset);
  manifest.clean = true;
  manifest.journal = {};  // it was replayed, and the tail is synced
  ++manifest.generation;
  manifest.next_offset = found.end.next_offset;
  manifest.next_sequence = found.end.next_sequence;
  manifest.append_time_ms = found.end.append_time_ms;
  // The last frame tells when its first record came. Those after it came later, but not after now.
  if (!manifest.replicated && !sealed.empty() && !sealed.back()->scan.ended)
    manifest.append_time_ms = std::max(manifest.append_time_ms, now);
  manifest.end_after_last();
  return manifest;
}

// After a tail segment's frames and torn bytes; only zeros follow. In a reused file it is after the
// frames, because a torn one may hold old bytes.
inline Position used_end(const TailSegment& segment) noexcept {
  const std::uint64_t end =
      std::max<std::uint64_t>(segment.meta.end_position, segment.scan.end.position.value);
  const std::uint64_t torn = segment.file->header.is_reused() ? 0 : segment.scan.bytes_after;
  return {std::min(end + torn, segment.file_size)};
}

// Writes the disk's bytes before `end` again, because after a failed sync the cache has others.
inline Result<void> blank_last_page(StorageFile& file, Position end) {
  alignas(block_bytes) std::array<std::byte, 2 * block_bytes> pages{};
  const Position begin{end.value / block_bytes * block_bytes};
  VARVE_TRY_ASSIGN(const std::size_t size, file.read_medium(begin, pages));
  std::fill(pages.begin() + static_cast<std::ptrdiff_t>(end - begin), pages.end(), std::byte{0});
  return file.write_at(begin, Bytes(pages).first(size));
}

// Those who followed the dead writer still look at the place of the next frame.
inline Result<void> cut_after_end(const TailSegment& segment) {
  const std::uint64_t size = whole_pages(used_end(segment).value + frame_header_bytes);
  return size < segment.file_size ? segment.file->file->resize(size) : Result<void>();
}

// Durably erases the old bytes of a reused file, because no opening looks for them once it is sealed.
inline Result<void> erase_reused(const TailSegment& segment) {
  const SegmentFile& file = *segment.file;
  if (!file.header.is_reused()) return {};
  auto erased = cut_after_end(segment);
  if (erased) erased = blank_last_page(*file.file, used_end(segment));
  // The log must open on a full disk, and a page that needs space has no old bytes.
  if (erased || erased.error() == Errc::no_space) erased = file.file->sync();
  return erased ? erased : Result<void>(file.named(erased.error()));
}

// Gives back the blank room after a segment's end, and writes its index: conveniences, so that
// failing at them does not matter.
inline void tidy(StorageBackend& storage, const LogId& log, const TailSegment& segment) {
  if (!segment.scan.torn() && !segment.file->header.is_reused()) (void)cut_after_end(segment);
  (void)store_index(storage, *segment.index, {segment.meta.base_offset},
                    {log, segment.meta.id, segment.meta.end_position});
}

// Stores what recovery made of a log. That of an earlier release may have no room for its manifest,
// but some that was reserved after the ends of its segments.
inline Result<void> store_recovered(StorageBackend& storage, Manifest& manifest,
                                    const std::vector<TailSegment>& tail) {
  auto stored = commit_manifest(storage, manifest);
  if (stored || stored.error() != Errc::no_space) return stored;
  for (const TailSegment& segment : tail) {
    const std::uint64_t end = whole_pages(used_end(segment).value + frame_header_bytes);
    const bool blank_after = !segment.scan.torn() && (segment.chained || segment.scan.frames == 0);
    if (end >= segment.file_size) continue;
    if (segment.file->header.is_reused())
      (void)segment.file->file->erase({end}, {segment.file_size});
    else if (blank_after)
      segment.file->file->release({end}, {segment.file_size});
  }
  return commit_manifest(storage, manifest);
}

// Whether a compacted segment took the place of that one, and is not there.
inline bool has_lost_successor(StorageBackend& storage, const Manifest& manifest,
                               const DroppedSegment& one) {
  const SegmentMeta* const in_place = manifest.segment_up_to(one.base_offset);
  return in_place != nullptr && in_place->is_compacted() &&
         one.base_offset < in_place->end_offset && !open_listed(storage, *in_place, manifest.log);
}

// The dropped segments to delete before the log is open. The background deletes the rest, so that
// opening does not wait for hundreds of files. But those whose names a new segment may need must be
// gone first.
inline std::vector<DroppedSegment> removed_by_opening(StorageBackend& storage,
                                                      const Manifest& manifest) {
  std::vector<DroppedSegment> some;
  std::size_t others = 0;
  for (const DroppedSegment& one : manifest.dropped) {
    const bool now = one.base_offset >= manifest.start_offset || others++ < removals_max;
    if (now && !has_lost_successor(storage, manifest, one)) some.push_back(one);
  }
  return some;
}

// Those of segments that are gone, and what was never finished.
inline void remove_stray_indexes(StorageBackend& storage, const Manifest& manifest,
                                 const Inventory& inventory) {
  for (const std::string& name : inventory.unfinished) (void)storage.remove(name);
  for (const std::uint64_t base_offset : inventory.indexes)
    if (!manifest.lists(base_offset)) (void)storage.remove(index_name({base_offset}));
}

// A recovered replica goes on in its last segment: segments are named by their first offset, so
// after one without records the next would get the same name.
inline Result<void> go_on_in_last(StorageBackend& storage, Recovered& recovered, TailSegment last,
                                  const Survey& found, std::uint64_t resumable_lease) {
  Manifest& manifest = recovered.manifest;
  manifest.segments.back().sealed = last.meta.sealed = false;
  manifest.clean = false;
  recovered.was_idle = found.was_idle;
  if (!found.was_idle) {
    VARVE_TRY_ASSIGN(const bool intact, needs_no_truncation(*last.file, last.file_size, last.scan));
    manifest.truncating = !intact || last.meta.id != found.tail.back().meta.id;
  }
  // The stored manifest still describes an idle replica, unless it has a lease to give up.
  const JournalMark& mark = found.manifest.journal;
  if (found.was_idle && (mark.lease == 0 || mark.lease == resumable_lease)) {
    manifest.generation = found.manifest.generation;
    manifest.journal = mark;
  } else {
    VARVE_TRY(store_recovered(storage, manifest, found.tail));
  }
  recovered.active = std::move(last);
  if (manifest.truncating) return finish_truncation(storage, manifest);
  (void)storage.remove(index_name({manifest.segments.back().base_offset}));  // of another end
  return {};
}

inline Result<void> check_replicator(const StorageBackend& storage, const Manifest& manifest,
                                     const Options& options) {
  if (manifest.has_prefix() && options.replicator && !options.replicator->supports_compaction())
    return Error(Errc::invalid_argument,
                 storage.describe() +
                     ": the replica is compacted, and Options::replicator does not support that");
  if (manifest.checkpoint && manifest.replicated && options.replicator &&
      !options.replicator->supports_checkpoints())
    return Error(
        Errc::invalid_argument,
        storage.describe() +
            ": the replica has a checkpoint, and Options::replicator does not support that");
  const bool empty = manifest.segments.empty() && manifest.next_offset == 0 && !manifest.checkpoint;
  if (manifest.replicated == (options.replicator != nullptr) || (!manifest.replicated && empty))
    return {};
  return Error(
      Errc::invalid_argument,
      storage.describe() +
          (manifest.replicated
               ? ": the log is a replica; open it with Options::replicator or Access::read_only"
               : ": Options::replicator is set, but the log has unreplicated records. To replicate "
                 "them, copy the log with raft::import_log, which keeps their offsets, or "
                 "append them to a new log that is opened with the replicator"));
}

inline Result<void> check_place(StorageBackend& storage, const Options& options) {
  if (has_manifest(storage)) return {};
  VARVE_TRY_ASSIGN(const Inventory inventory, take_inventory(storage));
  auto vacant = check_vacant(storage, inventory, options);
  // Whether a log is damaged is for whoever has its lock to say.
  if (!vacant && vacant.error() != Errc::not_a_log) return {};
  return vacant;
}

// Where the log goes on after a crash: in a new segment, or in its last one if that is a replica's.
inline Result<void> settle_tail(StorageBackend& storage, const Options& options, Survey& found,
                                Recovered& recovered, std::uint64_t resumable_lease) {
  (void)storage.remove(spare_name);  // it holds nothing, and the disk may be full
  std::vector<const TailSegment*> sealed;
  recovered.manifest = settle(found, sealed, now_ms(options.environment.get(), Precision::exact));
  recovered.end.append_time_ms = recovered.manifest.append_time_ms;
  // Files may have been named, but their names not synced, before the crash.
  if (!found.was_idle) VARVE_TRY(storage.sync_names());
  const bool goes_on = options.replicator && !sealed.empty() && !sealed.back()->scan.ended;
  for (const TailSegment* segment : sealed)
    if (!goes_on || segment != sealed.back()) VARVE_TRY(erase_reused(*segment));
  if (goes_on) {
    VARVE_TRY(go_on_in_last(storage, recovered, *sealed.back(), found, resumable_lease));
    sealed.pop_back();
  } else {
    VARVE_TRY(store_recovered(storage, recovered.manifest, found.tail));
    recovered.has_durable_names = true;
  }
  for (const TailSegment* segment : sealed) tidy(storage, recovered.manifest.log, *segment);
  recovered.end.segment_id = recovered.end.segment_end = 0;
  if (!recovered.manifest.segments.empty()) {
    const SegmentMeta& last = recovered.manifest.segments.back();
    recovered.end.segment_id = last.named_id();
    recovered.end.segment_end = last.named_end();
  }
  recovered.end.next_position = recovered.manifest.next_position;
  recovered.report.segments = recovered.manifest.segments.size();
  return {};
}

// Recovery drops an empty last segment, which may be all that tells salvage where the one before it
// ends. So that one loses its tail first. Without room for a copy, DiskSpace gets the tail.
inline Result<void> erase_last_tail(StorageBackend& storage, const Manifest& manifest) {
  if (manifest.replicated || manifest.segments.empty()) return {};
  const SegmentMeta& last = manifest.segments.back();
  if (!has_tail(storage, last, manifest.log).value_or(false)) return {};
  const std::string copy = free_name(~last.id);
  if (copy_without_tail(storage, last, manifest.log, copy) && storage.rename(copy, last.name()))
    return storage.sync_names();
  (void)storage.remove(copy);
  return {};
}

// The files of segments that the log does not have any more. None may stand where the next begins.
inline Result<void> remove_left(StorageBackend& storage, Manifest& manifest) {
  // A process that was killed may not have made durable the manifest that drops it.
  VARVE_TRY(storage.sync_names());
  VARVE_TRY(remove_in_the_way(storage, manifest, manifest.next_offset));
  VARVE_TRY_ASSIGN(const auto gone,
                   remove_dropped(storage, manifest, removed_by_opening(storage, manifest)));
  manifest.forget_dropped(gone);
  return {};
}

// A manifest lists deleted segments until it is next stored. Its sync mark proves them gone.
inline void forget_deleted(Manifest& manifest, const Inventory& inventory) {
  std::erase_if(manifest.dropped, [&](const DroppedSegment& one) {
    return inventory.find(one.base_offset) == nullptr || manifest.lists(one.base_offset);
  });
}

inline Result<Recovered> recover_for_writing(StorageBackend& storage, const Options& options,
                                             const Replayed& replayed,
                                             std::uint64_t resumable_lease) {
  VARVE_TRY_ASSIGN(Inventory inventory, take_inventory(storage));
  VARVE_TRY_ASSIGN(auto manifest, load_manifest(storage));
  if (!manifest) {
    VARVE_TRY(check_vacant(storage, inventory, options));
    return create_log(storage, options);
  }
  VARVE_TRY(check_manifest(storage, &*manifest, inventory));
  VARVE_TRY(check_replicator(storage, *manifest, options));
  for (const std::string& name : inventory.free_files) (void)storage.remove(name);
  if (manifest->truncating) {
    VARVE_TRY(finish_truncation(storage, *manifest));
    VARVE_TRY_ASSIGN(inventory, take_inventory(storage));
  }
  const bool is_marked = has_sync_mark(storage, *manifest);
  if (is_marked) forget_deleted(*manifest, inventory);
  const SurveyFor purpose = is_marked ? SurveyFor::marked_replica : SurveyFor::writing;
  VARVE_TRY_ASSIGN(Survey found,
                   survey(storage, *manifest, std::move(inventory), options, purpose));
  require_replayed(found, replayed);
  if (!found.lost.empty() && !found.bridged) return refusal(found);
  if (!found.torn.empty() && options.recovery == Recovery::fail_on_any_damage) {
    return Error(Errc::corrupt, describe(found.torn.front()) +
                                    "; no durable data is lost, but Recovery::fail_on_any_damage "
                                    "refuses a torn tail; open once with Recovery::drop_torn_tail");
  }
  VARVE_TRY(name_all_compacted(storage, *manifest, found.inventory));
  // Those beside a damaged one may be of use to salvage.
  if (!found.checkpoint_damage)
    VARVE_TRY(remove_unlisted_checkpoints(storage, *manifest, found.inventory.checkpoints));

  Recovered recovered;
  recovered.report = report_of(found);
  recovered.end = found.end;
  recovered.durable_offset = found.end.next_offset;
  recovered.has_value_file = found.inventory.has_value_file;
  if (found.manifest.clean) {
    recovered.manifest = std::move(found.manifest);
    recovered.manifest.journal = {};
    if (!found.tail.empty()) recovered.active = std::move(found.tail.back());
  } else {
    VARVE_TRY(settle_tail(storage, options, found, recovered, resumable_lease));
    VARVE_TRY(erase_last_tail(storage, recovered.manifest));
  }
  // A power loss can bring them back beside a clean manifest too.
  remove_stray_indexes(storage, recovered.manifest, found.inventory);
  if (is_unadopted_copy(storage, recovered.manifest, options))
    VARVE_TRY(adopt_copy(storage, recovered.manifest, options));
  // An empty log becomes a replica. Its replicator counts the epochs from the beginning.
  if (options.replicator && !recovered.manifest.replicated) recovered.manifest.epochs = {{1, 0}};
  if (!recovered.manifest.dropped.empty()) {
    found.tail.clear();  // closes what is about to be removed
    VARVE_TRY(remove_left(storage, recovered.manifest));
  }
  return recovered;
}

}  // namespace varve::inline v0::detail
