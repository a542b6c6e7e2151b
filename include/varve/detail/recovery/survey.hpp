// Survey: finds out which of a log's files are the log, where it ends, and which of its records are
// lost. Changes nothing.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/log_end.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/recovery/checkpoint_check.hpp"
#include "varve/detail/recovery/damage.hpp"
#include "varve/detail/recovery/inventory.hpp"
#include "varve/detail/recovery/listing.hpp"
#include "varve/detail/recovery/survey_result.hpp"
#include "varve/detail/recovery/tail_source.hpp"
#include "varve/detail/segment/frame_search.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/segment/segment_scan.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/detail/store/frame_reader.hpp"
#include "varve/observer.hpp"
#include "varve/options.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

enum class SurveyFor : std::uint8_t {
  reading,
  syncing,         // reads from the medium itself, after flushing what the system still holds
  writing,         // the same, and refuses damage
  marked_replica,  // the same for a manifest with a sync mark: an idle tail needs no flush
};

// What is verified of the last segment's frames. `headers` is for a log with a running writer, and
// reads only the last frames of a long segment.
enum class TailCheck : std::uint8_t { records, headers };

// Reads the manifest and, unless it says that the log was closed properly, scans the tail. Errors:
// Errc::corrupt for what not even reading can get around (no manifest, a missing segment, ...).
Result<Survey> survey(StorageBackend& storage, const Manifest& manifest, Inventory inventory,
                      const Options& options, SurveyFor purpose,
                      TailCheck check = TailCheck::records);

class Surveyor {
 public:
  Surveyor(StorageBackend& storage, const Manifest& manifest, Inventory inventory,
           const Options& options, SurveyFor purpose, TailCheck check)
      : storage_(storage), options_(options), purpose_(purpose), check_(check) {
    found_.manifest = manifest;
    found_.inventory = std::move(inventory);
  }

  Result<Survey> run() {
    VARVE_TRY(check_listed());
    VARVE_TRY(check_checkpoint());
    const TailStart start = tail_start(found_.manifest);
    found_.end = end_ = start.end;
    found_.durable_position = end_.next_position;
    VARVE_TRY(open_tail());
    if (found_.manifest.clean) {
      if (!found_.tail.empty()) VARVE_TRY(take_clean(found_.tail.back()));
    } else {
      VARVE_TRY(scan_tail(start));
      VARVE_TRY(bridge());
    }
    std::erase_if(found_.manifest.segments,
                  [&](const SegmentMeta& meta) { return is_missing(meta); });
    return std::move(found_);
  }

 private:
  // Listed segments are there, and long enough. Their contents are verified whenever they are read.
  // A reader goes on with the others, and with what is left of one that is too short.
  Result<void> check_listed() {
    for (SegmentMeta& meta : found_.manifest.segments) {
      VARVE_TRY_ASSIGN(const std::optional<std::uint64_t> size, size_of(meta));
      if (size && *size >= meta.end_position) continue;
      std::string what = size ? too_short(*size, meta.end_position) : "the segment is missing";
      if (writing_ && size) return damage_error(meta.name(), what);
      lose(meta, std::move(what));
      if (writing_) return to_error(found_.lost.back());
      const bool known = meta.sealed || found_.manifest.clean;  // where it should end
      if (known && size && *size > segment_header_bytes) {
        meta.end_position = static_cast<std::uint32_t>(*size);
        meta.sealed = true;
      } else {
        missing_.push_back(meta.id);
      }
    }
    return {};
  }

  // Its blocks are verified whenever they are read. A replica gets another one from its peers.
  Result<void> check_checkpoint() {
    std::optional<Damage>& damage = found_.checkpoint_damage;
    VARVE_TRY_ASSIGN(damage, find_checkpoint_damage(storage_, found_.manifest, CheckDepth::header));
    const bool repairable =
        found_.manifest.replicated && options_.recovery != Recovery::fail_on_any_damage;
    if (!damage || !writing_ || repairable) return {};
    return damage_error(damage->file, damage->what,
                        "; restore a backup, or run `varve salvage` to continue "
                        "without the checkpoint");
  }

  // Of a listed segment's file. Nullopt: there is none.
  Result<std::optional<std::uint64_t>> size_of(const SegmentMeta& meta) const {
    using Size = std::optional<std::uint64_t>;
    const Inventory::File* other =
        meta.is_compacted() ? found_.inventory.find_compacted(meta.base_offset) : nullptr;
    if (other == nullptr) {
      const Inventory::File* file = found_.inventory.find(meta.base_offset);
      return file == nullptr ? Size() : Size(file->size);
    }
    // It may not have its name yet, and then that is still another's.
    const auto opened = open_listed(storage_, meta, found_.manifest.log);
    if (!opened) return Size(other->size);  // whoever needs it tells what is wrong
    VARVE_TRY_ASSIGN(const std::uint64_t size, (*opened)->file->size());
    return Size(size);
  }

  void lose(const SegmentMeta& meta, std::string what) {
    const OffsetRange offsets{{meta.base_offset}, {meta.end_offset}};
    found_.lost.push_back({meta.name(), {}, {}, offsets, std::move(what)});
  }

  bool is_missing(const SegmentMeta& meta) const {
    return std::find(missing_.begin(), missing_.end(), meta.id) != missing_.end();
  }

  // The log was closed properly: what the manifest says is all there is.
  Result<void> take_clean(TailSegment& segment) {
    segment.chained = true;
    SegmentState& end = segment.scan.end;
    end.position = {segment.meta.end_position};
    end.next_offset = segment.meta.end_offset;
    end.next_sequence = segment.meta.end_sequence;
    end.append_time_ms = found_.manifest.append_time_ms;
    end.newest_ms = segment.meta.newest_ms;
    segment.scan.far_end = end;
    if (writing_) VARVE_TRY(check_clean_end(segment));
    VARVE_TRY(load_index(segment));
    found_.end.segment_id = segment.meta.id;
    found_.end.segment_end = segment.meta.end_position;
    return {};
  }

  // If the segment does not end where it was closed, the manifest or the segment is an older copy,
  // and appending would destroy records.
  Result<void> check_clean_end(const TailSegment& segment) {
    constexpr std::uint64_t one_block = 4096;  // it is only that place
    MediumSource medium(*segment.file->file, segment.file->name, segment.file_size, one_block);
    VARVE_TRY_ASSIGN(const CleanEnd found, look_at_clean_end(medium, segment.file->header.salt,
                                                             {segment.meta.end_position}));
    if (found == CleanEnd::good) return {};
    return damage_error(segment.file->name,
                        std::string(found == CleanEnd::blank ? "the segment ends before"
                                                             : "the segment continues after") +
                            " position " + std::to_string(segment.meta.end_position) + ", which " +
                            std::string(manifest_name) +
                            " lists as its end, so one of the two is an older copy",
                        "; run `varve salvage`");
  }

  Result<void> open(TailSegment& segment, std::optional<std::uint64_t> id) {
    VARVE_TRY_ASSIGN(
        segment.file,
        SegmentFile::open(storage_, segment_name({segment.meta.base_offset}),
                          writing_ ? OpenMode::write : OpenMode::read, found_.manifest.log, id));
    VARVE_TRY_ASSIGN(segment.file_size, segment.file->file->size());
    return {};
  }

  // False: who only reads goes on without it, because the others can be read.
  Result<bool> open_or_lose(TailSegment& segment, std::optional<std::uint64_t> id) {
    auto opened = open(segment, id);
    if (opened) return true;
    if (writing_ || opened.error() != Errc::corrupt) return opened.error();
    lose(segment.meta, without_name(opened.error().context(), segment.meta.name()));
    if (id) missing_.push_back(*id);
    return false;
  }

  // The index that closing wrote, or one made by walking the frames.
  Result<void> load_index(TailSegment& segment) {
    segment.index = new_shared<GrowingIndex>(options_.index_interval_bytes);
    const auto stored =
        SealedIndex::load(storage_, index_name({segment.meta.base_offset}),
                          {found_.manifest.log, segment.meta.id, segment.meta.end_position});
    if (stored) {
      for (std::size_t i = 0; i < stored->size(); ++i) segment.index->add((*stored)(i));
      return {};
    }
    ScanOptions scan;
    scan.stop = segment.meta.end_position;
    scan.index = segment.index.get();
    VARVE_TRY(scan_bytes(segment, segment.meta.start(), scan));
    return {};
  }

  Result<SegmentScan> scan_bytes(TailSegment& segment, const SegmentState& start,
                                 const ScanOptions& options) {
    if (purpose_ != SurveyFor::reading) {
      TailSource tail(*segment.file, segment.file_size);
      return scan_segment(tail, *segment.file, segment.file_size, start, options);
    }
    if (!segment.file->mapping) {
      VARVE_TRY(segment.file->map(std::max<std::uint64_t>(segment.file_size, 1), MapMode::read));
    }
    MappedSource mapped = segment.file->source({segment.file_size});
    return scan_segment(mapped, *segment.file, segment.file_size, start, options);
  }

  // Opens the active segment as it was listed, and those that were created after that.
  Result<void> open_tail() {
    const Manifest& manifest = found_.manifest;
    const bool has_active = !manifest.segments.empty() && !manifest.segments.back().sealed;
    const std::size_t sealed = manifest.segments.size() - (has_active ? 1 : 0);
    VARVE_TRY_ASSIGN(const auto segments,
                     list_segments(storage_, manifest, found_.inventory, sealed));
    for (const ScannedSegment& one : segments) {
      TailSegment segment{one};
      if (segment.listed && is_missing(segment.meta)) continue;
      if (segment.listed || !manifest.clean) {
        const auto id = segment.listed ? std::optional(segment.meta.id) : std::nullopt;
        VARVE_TRY_ASSIGN(const bool opened, open_or_lose(segment, id));
        if (!opened) continue;
        segment.meta.id = segment.file->header.id;
      }
      if (const auto wrong = segment.listed ? std::nullopt : check_unlisted(manifest, segment.meta))
        return damage_error(wrong->file, wrong->what);
      found_.tail.push_back(std::move(segment));
    }
    return {};
  }

  Result<void> scan_tail(const TailStart& start) {
    VARVE_TRY_ASSIGN(found_.was_idle, scan_if_idle(start));
    if (!found_.was_idle) {
      // Before any of it is read: what the system holds but the medium does not must get there, or
      // fail.
      if (purpose_ != SurveyFor::reading)
        for (const TailSegment& segment : found_.tail) VARVE_TRY(segment.file->file->sync());
      VARVE_TRY(scan_segments(start));
    }
    std::vector<const ScannedSegment*> scanned;
    for (const TailSegment& segment : found_.tail) scanned.push_back(&segment);
    apply(classify_tail(start, scanned));
    return {};
  }

  // False: the tail must be synced, and then scanned.
  Result<bool> scan_if_idle(const TailStart& start) {
    if (purpose_ != SurveyFor::marked_replica || found_.tail.size() != 1) return false;
    const TailSegment& last = found_.tail.back();
    const auto end = last.listed ? find_durable_end(*last.file, last.file_size) : std::nullopt;
    if (!end) return false;
    VARVE_TRY(scan_segments(start));
    if (last.scan.end.position != *end || last.scan.ended) return false;
    return needs_no_truncation(*last.file, last.file_size, last.scan);
  }

  Result<void> scan_segments(const TailStart& start) {
    std::uint64_t sequence = start.end.next_sequence;
    for (TailSegment& segment : found_.tail) {
      segment.meta.base_sequence = sequence;
      ScanOptions options;
      options.live = !writing_;
      options.has_writer =
          !writing_ && segment.file->header.is_reused() && storage_.has_running_writer();
      std::shared_ptr<IndexFallback> skipped;
      if (check_ == TailCheck::headers && &segment == &found_.tail.back())
        skipped = plan_skimming(segment, options);
      segment.index = new_shared<GrowingIndex>(options_.index_interval_bytes, std::move(skipped));
      options.index = segment.index.get();
      options.adopt_sequence = !segment.listed;
      VARVE_TRY_ASSIGN(segment.scan, scan_bytes(segment, segment.meta.start(), options));
      segment.meta.base_sequence = segment.scan.first_sequence;
      sequence = segment.scan.far_end.next_sequence;
    }
    return {};
  }

  // Returns what finds the frames that the scan is to skip, or null if it skips none.
  std::shared_ptr<IndexFallback> plan_skimming(const TailSegment& segment,
                                               ScanOptions& options) const {
    constexpr std::uint64_t skipped_bytes_min = 1u << 20;
    options.has_writer = true;
    options.skim_from = {64u << 10};  // so few are verified as quickly, and their times are known
    if (segment.file_size <= skipped_bytes_min) return nullptr;
    const SegmentState start = segment.meta.start();
    const SegmentState last = FrameSearch(*segment.file, {segment.file_size}).run(start);
    if (last.position.value <= skipped_bytes_min) return nullptr;
    options.skip_to = last;
    return new_shared<SkippedFrames>(segment.file, start, last.position,
                                     options_.index_interval_bytes);
  }

  // The log cannot continue past corruption, so every defect then counts as lost.
  void apply(const TailVerdict& verdict) {
    found_.end = end_ = verdict.end;
    found_.durable_position = verdict.durable_position;
    std::vector<Damage>& to = verdict.corrupt() ? found_.lost : found_.torn;
    for (const Defect& defect : verdict.defects) to.push_back(defect.damage);
    for (std::size_t i = 0; i < found_.tail.size(); ++i) {
      TailSegment& segment = found_.tail[i];
      segment.meta.base_position = verdict.base_positions[i];
      segment.chained = i < verdict.chained;
      if (segment.chained) segment.meta.end_at(segment.scan.end);
    }
  }

  // A replica goes on although it lost entries, if others show where they were: it gets them back
  // from the other replicas.
  Result<void> bridge() {
    if (!writing_ || !found_.manifest.replicated || found_.lost.empty() || found_.tail.empty() ||
        options_.recovery == Recovery::fail_on_any_damage)
      return {};
    // What is whole at the end of each must lead to the next.
    for (auto segment = last_chained(); segment != found_.tail.end(); ++segment) {
      if (!segment->chained) {
        // Where its first frame is damaged those after it still say where they belong.
        const bool damaged = !segment->scan.begin && segment->scan.first_base_after;
        if (segment->meta.base_offset != end_.next_offset ||
            !(damaged || continues(end_, *segment)))
          return {};
        segment->chained = true;
        segment->meta.base_position = end_.next_position;
        segment->meta.base_sequence = end_.next_sequence;
      }
      VARVE_TRY(scan_to_far_end(*segment));
      const auto proven = proven_position(segment->scan, segment->meta.base_position);
      found_.durable_position = std::max(found_.durable_position, proven.value_or(0));
    }
    if (end_.next_position < found_.durable_position) return {};
    if (const auto& checkpoint = found_.manifest.checkpoint;
        checkpoint && end_.next_offset < checkpoint->offset)
      return {};
    found_.end = end_;
    found_.bridged = true;
    return {};
  }

  Result<void> scan_to_far_end(TailSegment& segment) {
    segment.index = new_shared<GrowingIndex>(options_.index_interval_bytes);
    ScanOptions options;
    options.index = segment.index.get();
    options.index_after = true;
    VARVE_TRY_ASSIGN(segment.scan, scan_bytes(segment, segment.meta.start(), options));
    segment.scan.end = segment.scan.far_end;
    segment.scan.ended = segment.scan.far_ended;
    segment.meta.end_at(segment.scan.end);
    end_ = end_after(end_, segment, segment.meta.base_position);
    return {};
  }

  // The last segment of the unbroken log, or the first of the tail if that has none of it.
  std::vector<TailSegment>::iterator last_chained() {
    const auto broken = std::find_if(found_.tail.begin(), found_.tail.end(),
                                     [](const TailSegment& one) { return !one.chained; });
    return broken == found_.tail.begin() ? broken : std::prev(broken);
  }

  StorageBackend& storage_;
  const Options& options_;
  SurveyFor purpose_;
  TailCheck check_;
  bool writing_ = purpose_ == SurveyFor::writing || purpose_ == SurveyFor::marked_replica;
  Survey found_{};
  LogEnd end_{};
  std::vector<std::uint64_t> missing_{};  // ids of listed segments without a usable file
};

inline Result<Survey> survey(StorageBackend& storage, const Manifest& manifest, Inventory inventory,
                             const Options& options, SurveyFor purpose, TailCheck check) {
  return Surveyor(storage, manifest, std::move(inventory), options, purpose, check).run();
}

}  // namespace varve::inline v0::detail
