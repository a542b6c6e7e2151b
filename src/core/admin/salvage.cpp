#include "varve/salvage.hpp"

#include <algorithm>
#include <array>
#include <cstring>
#include <span>
#include <utility>
#include <vector>

#include "admin/salvage_facts.hpp"
#include "admin/salvage_readers.hpp"
#include "maintenance/reader_pins.hpp"
#include "maintenance/value_file.hpp"
#include "storage/open_wait.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/file_copy.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/dropped.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/detail/manifest/truncate_suffix.hpp"
#include "varve/detail/recovery/checkpoint_check.hpp"
#include "varve/detail/recovery/examiner.hpp"
#include "varve/detail/recovery/recovery.hpp"
#include "varve/detail/replay/lease_search.hpp"
#include "varve/detail/segment/header_repair.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/segment/segment_rewriter.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/file_storage.hpp"

namespace varve::inline v0 {

namespace detail {
namespace {

class Salvager {
 public:
  Salvager(StorageBackend& storage, const Progress& progress) : storage_(storage) {
    options_.progress = progress;
    options_.settle = true;
  }

  Result<SalvageReport> run(std::chrono::milliseconds open_timeout) {
    VARVE_TRY(check_place(storage_, {.create = false}));  // a lock is a file, too
    // Its logs could no longer tell that it has lost records.
    if (storage_.stat(journal_name))
      return Error(
          Errc::invalid_argument,
          storage_.describe() +
              " is a journal; salvage the logs that do not open without it, and then delete it");
    VARVE_TRY_ASSIGN(const auto lock, OpenWait({.open_timeout = open_timeout}).lock(storage_));
    auto done = salvage_locked();
    if (!done) {  // there may have been no room for more: at least it takes none itself
      for (const std::string& name : made_) (void)storage_.remove(name);
      return done.error();
    }
    return std::move(report_);
  }

 private:
  Result<void> salvage_locked() {
    // Whoever was killed may have left a manifest that can go again.
    VARVE_TRY(settle_manifest(storage_));
    VARVE_TRY(storage_.sync_names());
    VARVE_TRY(finish_interrupted());
    VARVE_TRY(remove_unfinished());
    VARVE_TRY(choose_copy_suffix());
    VARVE_TRY(restore_headers());
    VARVE_TRY_ASSIGN(const auto journaled, JournaledFrames::load(storage_, nullptr));
    VARVE_TRY(journaled.write_to(storage_));
    if (auto manifest = load_manifest(storage_).value_or(std::nullopt)) {
      VARVE_TRY(keep_replaced(*manifest));
      VARVE_TRY_ASSIGN(const Inventory inventory, take_inventory(storage_));
      VARVE_TRY(name_all_compacted(storage_, *manifest, inventory));
      // As opening would. What keeps it from that is damage, and found below.
      if (manifest->truncating)
        if (auto cut = finish_truncation(storage_, *manifest); !cut && cut.error() != Errc::corrupt)
          return cut.error();
    } else {
      VARVE_TRY(replay_without_manifest(storage_));
    }
    VARVE_TRY_ASSIGN(found_, examine(storage_, options_));
    if (journaled.damage()) found_.damage.push_back(*journaled.damage());
    VARVE_TRY(choose_checkpoint());
    if (found_.manifest_rebuilt) VARVE_TRY(recover_facts());
    VARVE_TRY(set_aside_small_files());
    if (found_.intact()) {
      VARVE_TRY(repair_manifest_copy());
      for (const ExaminedSegment& segment : found_.segments)
        if (report_.needed)
          report_.records_kept += segment.scan.records + segment.scan.records_after;
      return {};
    }
    report_.needed = true;
    report_.lost.insert(report_.lost.end(), found_.damage.begin(), found_.damage.end());
    report_.lost.insert(report_.lost.end(), found_.torn.begin(), found_.torn.end());
    next_id_ = found_.manifest.next_segment_id;
    for (const ExaminedSegment& segment : found_.segments)
      next_id_ = next_id_after(next_id_, segment.meta.id);
    return replace_damaged();
  }

  // As the next writer would.
  Result<void> repair_manifest_copy() {
    VARVE_TRY_ASSIGN(const auto files, read_manifest_files(storage_));
    const auto damage = files.damaged_copy();
    auto stored = damage ? load_manifest(storage_).value_or(std::nullopt) : std::nullopt;
    if (!stored) return {};
    report_.needed = true;
    report_.uncertain.push_back(file_damage(
        damage->file,
        damage->what + "; repaired from the other copy, which after a power loss may be older"));
    ++stored->generation;
    return commit_manifest(storage_, *stored);
  }

  Result<void> recover_facts() {
    Manifest& manifest = found_.manifest;
    if (manifest.log == LogId()) {
      manifest.log = {random_bits(nullptr), random_bits(nullptr)};
      report_.uncertain.push_back(
          file_damage(manifest_name, "no file has the id of the log, so it gets a new one"));
    }
    VARVE_TRY_ASSIGN(facts_, rebuild_facts(storage_, found_));
    manifest.start_offset = facts_.start_offset;
    if (found_.segments.empty()) {  // it gets the gap between a checkpoint and the end, if any
      SegmentMeta& meta = found_.segments.emplace_back().meta;
      meta.base_offset = meta.end_offset = facts_.start_offset;
    }
    return {};
  }

  // Reports the records that only other files prove, and an end that nothing proves.
  void report_end() {
    if (found_.segments.empty()) return;
    const ExaminedSegment& last = found_.segments.back();
    const std::uint64_t known =
        std::max({last.meta.base_offset, last.meta.end_offset, last.scan.far_end.next_offset});
    const Offset end{end_offset_of(found_.segments.size() - 1)};
    const auto reaches_end = [&](const Damage& one) { return one.offsets.end >= end; };
    if (known < end.value && std::ranges::none_of(report_.lost, reaches_end))
      report_.lost.push_back(
          {last.name(), {}, {}, {{known}, end}, "other files show that the log had these records"});
    if (!found_.manifest_rebuilt && !last.header && !last.extent_known)
      report_.uncertain.push_back(
          file_damage(last.name(), "its end is unknown; new records get the offsets from " +
                                       std::to_string(end.value) + " on, which it may have had"));
  }

  // Continues without the pins and values that are damaged or missing.
  Result<void> set_aside_small_files() {
    Manifest& manifest = found_.manifest;
    VARVE_TRY_ASSIGN(auto damage, find_pin_damage(storage_, manifest));
    VARVE_TRY_ASSIGN(const auto of_values, check_values(storage_, manifest.log));
    if (of_values) damage.push_back(*of_values);
    if (damage.empty()) return {};
    report_.needed = true;
    for (const Damage& one : damage) {
      report_.lost.push_back(one);
      VARVE_TRY(set_aside(one.file));
    }
    VARVE_TRY(storage_.sync_names());
    // The examination may have changed its copy of the manifest.
    auto stored = load_manifest(storage_).value_or(std::nullopt);
    if (!stored || found_.manifest_rebuilt || !list_small_files(*stored)) return {};
    stored->generation = ++manifest.generation;
    VARVE_TRY(commit_manifest(storage_, *stored));
    manifest.generation = stored->generation;
    return {};
  }

  // A reader keeps its name if that is known. As a new one, it might start at the end.
  Result<void> set_aside(const std::string& file) {
    VARVE_TRY_ASSIGN(const auto reader, name_of_damaged_reader(storage_, file));
    if (!reader) {
      auto moved = move_aside(file);
      return moved || is_missing(moved.error()) ? Result<void>() : moved;
    }
    VARVE_TRY(copy(file));
    VARVE_TRY(storage_.sync_names());
    made_.pop_back();  // the original changes now
    return restart_reader(storage_, *reader, found_.manifest, report_.uncertain);
  }

  // Returns whether the manifest has changed.
  bool list_small_files(ManifestFacts& manifest) const {
    const std::pair before(manifest.has_pins, manifest.has_values);
    manifest.has_pins = storage_.stat(pins_name).has_value();
    manifest.has_values = storage_.stat(values_name).has_value();
    return before != std::pair(manifest.has_pins, manifest.has_values);
  }

  // If the listed checkpoint is damaged, or there is no manifest, another file may take its place.
  Result<void> choose_checkpoint() {
    Manifest& manifest = found_.manifest;
    VARVE_TRY_ASSIGN(
        const auto damage,
        find_checkpoint_damage(storage_, manifest, CheckDepth::blocks, options_.progress));
    if (!damage && !found_.manifest_rebuilt) return {};
    if (damage) found_.damage.push_back(*damage);
    unused_checkpoints_ = found_.inventory.checkpoints;
    VARVE_TRY_ASSIGN(manifest.checkpoint,
                     find_intact_checkpoint(storage_, manifest.log, unused_checkpoints_));
    const bool by_segments = found_.manifest_rebuilt && !found_.segments.empty();
    const std::uint64_t start =
        by_segments ? found_.segments.front().meta.base_offset : manifest.start_offset;
    if (manifest.checkpoint && manifest.checkpoint->offset < start) manifest.checkpoint.reset();
    if (manifest.checkpoint) std::erase(unused_checkpoints_, manifest.checkpoint->name());
    for (const std::string& name : unused_checkpoints_) {
      if (!damage || name != damage->file)
        found_.damage.push_back(
            file_damage(name, "the checkpoint is incomplete, damaged or out of date"));
    }
    return {};
  }

  Result<void> replace_damaged() {
    for (const std::string& name : unused_checkpoints_) VARVE_TRY(move_aside(name));
    for (const Damage& one : found_.inventory.misplaced) VARVE_TRY(move_aside(one.file));
    list_small_files(found_.manifest);
    VARVE_TRY_ASSIGN(const PinList positions, positions_under(storage_, found_.manifest));
    for (const auto name : {manifest_name, manifest_second_name, manifest_spare_name})
      if (found_.manifest_rebuilt && storage_.stat(name)) VARVE_TRY(copy(std::string(name)));
    for (std::size_t i = 0; i < found_.segments.size(); ++i) {
      VARVE_TRY(keep(i));
      const SegmentScan& scan = found_.segments[i].scan;
      time_ms_ = std::max(time_ms_, scan.far_end.append_time_ms);
      epoch_ = std::max(epoch_, scan.epoch);
    }
    report_end();
    complete_manifest();
    VARVE_TRY(drop_checkpoint_below_start());
    if (found_.manifest_rebuilt) apply_rebuilt_facts(facts_, found_.manifest, report_.uncertain);
    begin_epoch();
    VARVE_TRY(report_moved_positions(storage_, positions, found_.manifest, report_.uncertain));
    return commit();
  }

  // A salvage that was interrupted after its commit point has only names left to change.
  Result<void> finish_interrupted() {
    auto loaded = load_manifest(storage_);
    if (!loaded.has_value() && loaded.error() != Errc::corrupt) return loaded.error();
    auto manifest = std::move(loaded).value_or(std::nullopt);
    if (!manifest || !manifest->salvaging) return {};
    report_.needed = true;
    return put_in_place(*std::move(manifest));
  }

  // What a salvage wrote that was interrupted before it counted. A later segment may have the same
  // id.
  Result<void> remove_unfinished() {
    VARVE_TRY_ASSIGN(const auto entries, storage_.list());
    for (const FileEntry& entry : entries)
      if (parse_offset_name(entry.name, salvage_new_suffix)) VARVE_TRY(storage_.remove(entry.name));
    return {};
  }

  // Gives the rewritten segments their names, then says that this is done.
  Result<void> put_in_place(Manifest manifest) {
    for (const SegmentMeta& meta : manifest.segments) {
      const std::string written_as = offset_name({meta.base_offset}, salvage_new_suffix);
      VARVE_TRY(take_name(storage_, written_as, manifest.log, meta));
    }
    VARVE_TRY(storage_.sync_names());
    manifest.salvaging = false;
    ++manifest.generation;
    return store_manifest(storage_, manifest);
  }

  // Of a compacted segment whose header is damaged nothing can be read, and the next opening would
  // remove what it replaced. That is kept here, and so is the segment itself if a crash left it
  // without its name.
  Result<void> keep_replaced(const Manifest& manifest) {
    const auto keep = [&](const std::string& name) {
      auto kept = move_aside(name);
      return kept || is_missing(kept.error()) ? Result<void>() : kept;
    };
    for (const SegmentMeta& meta : manifest.segments) {
      if (!meta.is_compacted()) continue;
      const auto opened = open_listed(storage_, meta, manifest.log);
      if (opened) continue;
      if (opened.error() != Errc::corrupt && !is_missing(opened.error())) return opened.error();
      // Before it had its name nothing of what it replaces was removed: that is the log, then.
      const auto old = SegmentFile::open(storage_, meta.name(), OpenMode::read, manifest.log, {});
      if (!old && old.error() != Errc::corrupt && !is_missing(old.error())) return old.error();
      for (const DroppedSegment& one : manifest.dropped)
        if (!old && one.base_offset > meta.base_offset && one.base_offset < meta.end_offset)
          VARVE_TRY(keep(segment_name({one.base_offset})));
      VARVE_TRY(keep(compact_name({meta.base_offset})));
    }
    return {};
  }

  // The first number that none of the copies has yet.
  Result<void> choose_copy_suffix() {
    VARVE_TRY_ASSIGN(const auto entries, storage_.list());
    for (int n = 1;; ++n) {
      suffix_ = std::string(salvaged_mark) + std::to_string(n);
      if (std::none_of(entries.begin(), entries.end(),
                       [&](const FileEntry& entry) { return entry.name.ends_with(suffix_); }))
        return {};
    }
  }

  // Without its header nothing of a segment can be read.
  Result<void> restore_headers() {
    VARVE_TRY_ASSIGN(const auto entries, storage_.list());
    for (const auto& [name, kind] : entries)
      if (kind == FileKind::file &&
          (parse_segment_name(name) || parse_offset_name(name, compact_suffix)))
        VARVE_TRY(restore_header_of(name));
    return {};
  }

  Result<void> restore_header_of(const std::string& name) {
    HeaderBlock block{};
    {
      VARVE_TRY_ASSIGN(const auto file, storage_.open(name, OpenMode::read));
      VARVE_TRY_ASSIGN(const std::size_t size, file->read_at({0}, block));
      const auto header = parse_segment_header(Bytes{block}.first(size), name);
      if (size < block.size() || header || header.error() != Errc::corrupt) return {};
    }
    const auto restored = restore_header(block);
    if (!restored) return {};
    VARVE_TRY(copy(name));
    VARVE_TRY(storage_.sync_names());
    VARVE_TRY_ASSIGN(const auto file, storage_.open(name, OpenMode::write));
    VARVE_TRY(file->write_at({0}, *restored));
    report_.needed = true;
    return file->sync();
  }

  Result<void> copy(const std::string& name) {
    VARVE_TRY_ASSIGN(const auto from, storage_.open(name, OpenMode::read));
    VARVE_TRY_ASSIGN(const std::uint64_t size, from->size());
    // A segment whose header was repaired has been copied in its original state.
    if (std::find(made_.begin(), made_.end(), name + suffix_) != made_.end()) return {};
    made_.push_back(name + suffix_);
    VARVE_TRY_ASSIGN(const auto to, storage_.open(name + suffix_, OpenMode::create));
    VARVE_TRY(copy_bytes(*from, *to, size));
    VARVE_TRY(to->sync());
    report_.copies.push_back(name + suffix_);
    return {};
  }

  Result<void> move_aside(const std::string& name) {
    VARVE_TRY(storage_.rename(name, name + suffix_));
    report_.copies.push_back(name + suffix_);
    return {};
  }

  // Where the log goes on after a segment: what its successor starts with, if that is known.
  std::uint64_t end_offset_of(std::size_t i) const {
    const ExaminedSegment& segment = found_.segments[i];
    // Up to what the manifest lists it was durable, even if more may have followed.
    std::uint64_t end = std::max(
        {segment.meta.base_offset, segment.meta.end_offset, segment.scan.far_end.next_offset});
    for (std::size_t next = i + 1; next < found_.segments.size(); ++next) {
      if (!found_.segments[next].header && !found_.segments[next].extent_known)
        continue;  // not the log's
      const ExaminedSegment& after = found_.segments[next];
      // Of a torn tail, whatever still stands there was dropped when a later segment took its
      // place. That may be compacted by now: such ids are greater than all others.
      const bool was_dropped = !segment.extent_known && segment.header && after.header &&
                               !segment.meta.is_compacted() &&
                               after.header->id > segment.header->id;
      // A suffix truncation leaves its records after the end that the next segment names.
      const auto& begin = after.scan.begin;
      const bool was_shortened = !segment.extent_known && segment.header && begin &&
                                 begin->predecessor_id == segment.header->id;
      return was_dropped || was_shortened ? after.meta.base_offset
                                          : std::max(end, after.meta.base_offset);
    }
    return std::max({end, found_.manifest.least_end_offset(), facts_.issued_end});
  }

  // Keeps a segment as it is if nothing of it is damaged, else rewrites it; what holds no record
  // goes.
  Result<void> keep(std::size_t i) {
    ExaminedSegment& segment = found_.segments[i];
    const SegmentScan& scan = segment.scan;
    report_.lost.insert(report_.lost.end(), segment.damage.begin(), segment.damage.end());
    // With the rest of the log damaged, nothing is certain to have been only a torn tail.
    report_.lost.insert(report_.lost.end(), segment.torn.begin(), segment.torn.end());
    const bool unaccounted = !segment.damage.empty() || !segment.torn.empty();
    const std::uint64_t end_offset = end_offset_of(i);
    if (end_offset == segment.meta.base_offset) {
      if (!segment.exists) return {};
      if (!segment.header) return move_aside(segment.name());
      if (unaccounted) VARVE_TRY(copy(segment.name()));
      dropped_.push_back({segment.header->id, segment.meta.base_offset});
      return {};
    }
    if (!kept_.empty() && kept_.back().end_offset > segment.meta.base_offset) {
      if (!segment.exists) return {};
      if (!unaccounted)
        report_.lost.push_back(
            file_damage(segment.name(), "its offsets overlap the previous segment"));
      return move_aside(segment.name());
    }
    if (segment.header && segment.damage.empty() && scan.broken.empty() &&
        scan.far_end.next_offset == end_offset) {
      VARVE_TRY_ASSIGN(const bool is_hidden, is_hidden_by_cache(segment));
      if (!is_hidden) {
        if (unaccounted) VARVE_TRY(copy(segment.name()));  // retention will delete the original
        keep_whole(segment);
        return {};
      }
    }
    if (segment.exists) VARVE_TRY(copy(segment.name()));
    return rewrite(segment, end_offset);
  }

  // The scan has read the disk. After a truncation whose sync failed, the cache shows zeros in place
  // of its last frames, and only the lost manifest said so.
  Result<bool> is_hidden_by_cache(const ExaminedSegment& segment) {
    if (!found_.manifest_rebuilt) return false;
    VARVE_TRY_ASSIGN(const auto file, storage_.open(segment.name(), OpenMode::read));
    MediumSource medium(*file, segment.name(), segment.file_size);
    std::vector<std::byte> buffer(256u << 10);
    const Position end = segment.scan.far_end.position;
    for (Position at{0}; at < end; at = at + buffer.size()) {
      const auto size = static_cast<std::size_t>(std::min<std::uint64_t>(buffer.size(), end - at));
      VARVE_TRY_ASSIGN(const std::size_t got, file->read_at(at, std::span(buffer).first(size)));
      VARVE_TRY_ASSIGN(const Bytes stored, medium.at(at, got));
      if (got == 0) break;
      if (stored.size() < got || std::memcmp(stored.data(), buffer.data(), got) != 0) return true;
    }
    return false;
  }

  void keep_whole(const ExaminedSegment& segment) {
    SegmentMeta meta = segment.meta;
    meta.end_at(segment.scan.far_end);
    meta.sealed = true;
    report_.records_kept += segment.scan.records + segment.scan.records_after;
    kept_.push_back(meta);
  }

  Result<void> rewrite(const ExaminedSegment& segment, std::uint64_t end_offset) {
    SegmentHeader header;
    header.log = found_.manifest.log;
    header.id = next_id_++;
    header.salt = random_bits(nullptr);
    header.created_ms = now_ms(nullptr, Precision::exact);
    VARVE_TRY_ASSIGN(header.capacity, capacity_for(segment));
    const std::string name = offset_name({segment.meta.base_offset}, salvage_new_suffix);
    made_.push_back(name);
    VARVE_TRY_ASSIGN(const auto file, storage_.open(name, OpenMode::create));
    SegmentRewriter rewriter(*file, header, segment.meta);
    VARVE_TRY(rewriter.begin({segment.meta.base_position, 0, 0}, time_ms_, epoch_));
    if (segment.header) VARVE_TRY(copy_frames(segment, end_offset, rewriter));
    report_.records_kept += rewriter.records();
    const std::uint64_t end_sequence =
        std::max(segment.meta.end_sequence, rewriter.next_sequence());
    VARVE_TRY_ASSIGN(const SegmentMeta meta, rewriter.end(end_offset, end_sequence));
    kept_.push_back(meta);
    return {};
  }

  // Copies the intact frames of records of a damaged segment that is to end at `end_offset`.
  Result<void> copy_frames(const ExaminedSegment& segment, std::uint64_t end_offset,
                           SegmentRewriter& to) {
    Result<void> written;
    ScanOptions options;
    options.visit = [&](const Frame& frame) {
      if (!frame.good() || frame.header.is_control()) return true;
      if (frame.count == 0 && !frame.header.is_compacted()) return true;
      if (to.takes(frame, end_offset)) {
        written = to.copy(frame);
        return written.has_value();
      }
      report_.lost.push_back({segment.name(),
                              frame.position,
                              frame.end(),
                              {{frame.header.base_offset}, {frame.end_offset()}},
                              "the frame does not follow the previous frames"});
      return true;
    };
    VARVE_TRY(scan_again(storage_, found_.manifest.log, segment, std::move(options), true));
    return written;
  }

  // Room for all that the damaged file holds, and for a gap before every frame of it.
  static Result<std::uint32_t> capacity_for(const ExaminedSegment& segment) {
    const std::uint64_t gap_frame = frame_header_bytes + gap_body_bytes;
    const std::uint64_t gaps = segment.scan.broken.size() + 2;
    const std::uint64_t open_table = 4u << 20;  // of a frame that was left open
    const std::uint64_t used =
        std::max<std::uint64_t>(segment.scan.far_end.position.value, segment_header_bytes);
    const std::uint64_t wanted =
        (used + begin_frame_bytes + gaps * gap_frame + open_table) / 4096 * 4096;
    if (wanted > 2 * std::uint64_t{segment_bytes_limit})
      return damage_error(segment.name(),
                          "the file is too large to be a segment; move it out of the directory");
    return static_cast<std::uint32_t>(wanted);
  }

  // Makes the manifest that of a closed, unreplicated log with the segments that were kept.
  void complete_manifest() {
    Manifest& manifest = found_.manifest;
    // Frames tell when their first records came. A log that was closed knows when the last one did.
    if (!manifest.clean) time_ms_ = std::max(time_ms_, now_ms(nullptr, Precision::exact));
    manifest.append_time_ms = std::max(manifest.append_time_ms, time_ms_);
    manifest.segments = kept_;
    manifest.dropped.insert(manifest.dropped.end(), dropped_.begin(), dropped_.end());
    manifest.clean = true;
    manifest.salvaging = true;
    manifest.journal = {};
    // What superseded a record may be lost, but what compaction has removed stays removed.
    manifest.compared_offset = std::max({manifest.compared_offset, manifest.cleaned_offset,
                                         manifest.has_prefix() ? manifest.prefix_offset : 0});
    manifest.cleaned_offset = 0;
    ++manifest.generation;
    manifest.next_segment_id = next_id_;
    if (!kept_.empty()) {
      manifest.end_after_last();
      if (found_.manifest_rebuilt)
        manifest.start_offset = std::max(manifest.start_offset, kept_.front().base_offset);
    } else {
      // Without a manifest, only the file names show which offsets were used already.
      if (found_.manifest_rebuilt) manifest.start_offset = found_.segments.back().meta.base_offset;
      if (manifest.checkpoint) manifest.start_offset = manifest.checkpoint->offset;
      manifest.next_offset = std::max(manifest.next_offset, manifest.start_offset);
    }
    // Later epochs may have been used: by records that are lost with the manifest, or by the group.
    manifest.is_copy = manifest.is_copy || found_.manifest_rebuilt || manifest.replicated;
    manifest.replicated = manifest.truncating = false;  // its replicas have what this one lost
  }

  // Its records may have been in files that were set aside, and are reported as lost.
  Result<void> drop_checkpoint_below_start() {
    auto& checkpoint = found_.manifest.checkpoint;
    if (!checkpoint || checkpoint->offset >= found_.manifest.start_offset) return {};
    VARVE_TRY(move_aside(checkpoint->name()));
    report_.lost.push_back(
        file_damage(checkpoint->name(), "the records after the checkpoint are lost"));
    checkpoint.reset();
    return {};
  }

  // It is later than that of every reader, so it moves back those beyond the end.
  void begin_epoch() {
    Manifest& manifest = found_.manifest;
    const std::uint32_t last = std::max({manifest.epoch(), epoch_, facts_.last_epoch});
    manifest.begin_epoch(last + 1, manifest.next_offset);
  }

  // Copies and new files first, then their names, then the manifest that makes them count; the
  // names that it speaks of come after it, and are seen to by whoever finds it.
  Result<void> commit() {
    VARVE_TRY(storage_.sync_names());
    Manifest& manifest = found_.manifest;
    auto stored = store_manifest(storage_, manifest);
    // From now on what was made belongs to the log; perhaps also after an error.
    if (stored || !is_transient(stored.error())) made_.clear();
    if (!stored) return stored;
    return put_in_place(manifest);
  }

  StorageBackend& storage_;
  ExamineOptions options_{};
  Examination found_{};
  RebuiltFacts facts_{};  // if the manifest is lost
  SalvageReport report_{};
  std::vector<SegmentMeta> kept_{};
  std::vector<DroppedSegment> dropped_{};
  std::vector<std::string> unused_checkpoints_{};
  std::string suffix_{};
  std::vector<std::string> made_{};  // copies and new files, as long as nothing needs them
  std::uint64_t next_id_ = 1;
  std::int64_t time_ms_ = 0;  // the greatest of the segments that were kept, like the epoch
  std::uint32_t epoch_ = 0;
};

}  // namespace
}  // namespace detail

Result<SalvageReport> salvage(StorageBackend& storage, const Progress& progress,
                              std::chrono::milliseconds open_timeout) {
  auto report = detail::Salvager(storage, progress).run(open_timeout);
  if (!report) return detail::in_log(storage, report.error());
  return report;
}

Result<SalvageReport> salvage(const std::filesystem::path& directory, const Progress& progress,
                              std::chrono::milliseconds open_timeout) {
  VARVE_TRY_ASSIGN(const auto storage, open_file_storage(directory, false));
  return salvage(*storage, progress, open_timeout);
}

}  // namespace varve::inline v0
