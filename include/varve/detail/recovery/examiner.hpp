// Examiner: reads and verifies every byte of a log. It changes nothing.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "varve/detail/base/log_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/detail/manifest/replica_state.hpp"
#include "varve/detail/recovery/damage.hpp"
#include "varve/detail/recovery/examination.hpp"
#include "varve/detail/recovery/inventory.hpp"
#include "varve/detail/recovery/listing.hpp"
#include "varve/detail/recovery/log_id_search.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/segment/segment_meta.hpp"
#include "varve/detail/segment/segment_scan.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/detail/store/frame_reader.hpp"
#include "varve/inspect.hpp"
#include "varve/observer.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// Sealed segments that were found whole, by id: their bytes do not change any more.
struct WholeSegment {
  SegmentMeta meta{};
  SegmentScan scan{};
};
using WholeSegments = std::map<std::uint64_t, WholeSegment>;

class Examiner {
 public:
  Examiner(StorageBackend& storage, const ExamineOptions& options, WholeSegments& whole)
      : storage_(storage), options_(options), whole_(whole) {}

  Result<Examination> run() {
    VARVE_TRY_ASSIGN(found_.inventory, take_inventory(storage_));
    found_.damage = found_.inventory.misplaced;
    VARVE_TRY(read_manifest());
    VARVE_TRY(collect());
    if (speaks_of_others()) {
      rebuild_manifest("an older copy that lists segments which have since been replaced");
      found_.segments.clear();
      VARVE_TRY(collect());
    }
    if (found_.manifest.clean && !found_.manifest.truncating) VARVE_TRY(check_clean());
    VARVE_TRY(scan_all());
    if (stopped_) return std::move(found_);
    classify();
    start_after_holes();
    if (found_.manifest.replicated) VARVE_TRY(check_replica_state());
    return std::move(found_);
  }

  // Whether run() failed because of what a writer did to a file meanwhile.
  bool file_changed() const noexcept { return file_changed_; }

 private:
  // Whether another segment of the same log took the place of one that the manifest lists.
  bool speaks_of_others() const {
    return !found_.manifest_rebuilt && std::any_of(found_.segments.begin(), found_.segments.end(),
                                                   [&](const ExaminedSegment& one) {
                                                     return one.exists && !one.header &&
                                                            belongs(one.meta.base_offset);
                                                   });
  }

  // Whether the file of that name is a segment of the log that begins there.
  bool belongs(std::uint64_t base_offset) const {
    const auto file = SegmentFile::open(storage_, segment_name({base_offset}), OpenMode::read,
                                        found_.manifest.log, std::nullopt);
    constexpr Position end{segment_header_bytes + begin_frame_bytes};
    if (!file || !(**file).map(end.value, MapMode::read)) return false;
    MappedSource source = (**file).source(end);  // fails where the file has no bytes
    const auto frame = FrameReader(source, (**file).header.salt).read({segment_header_bytes});
    return frame && frame->good() && frame->header.base_offset == base_offset;
  }

  static std::uint64_t extent(const ExaminedSegment& segment) noexcept {
    return segment.extent_known ? segment.meta.end_position : segment.file_size;
  }

  Result<void> read_manifest() {
    auto manifest = load_manifest(storage_);
    if (manifest.has_value() && *manifest) {
      found_.manifest = **std::move(manifest);
      found_.manifest.take_as_cut();
      if (found_.manifest.salvaging)
        found_.damage.push_back(file_damage(manifest_name, "a salvage was interrupted"));
      return {};
    }
    const bool missing = manifest.has_value();
    if (!missing && manifest.error() != Errc::corrupt) return manifest.error();
    if (missing && found_.inventory.remnant.empty())
      return Error(Errc::not_a_log, storage_.describe() + ": there is no log here");
    rebuild_manifest(missing ? "missing" : manifest.error().context());
    return {};
  }

  // The log is then what its segments say.
  void rebuild_manifest(std::string why) {
    found_.damage.push_back(file_damage(manifest_name, std::move(why)));
    const std::uint64_t generation = found_.manifest.generation;
    found_.manifest = {};
    found_.manifest.generation = generation;
    found_.manifest_rebuilt = true;
  }

  // Every segment there is or ought to be, in order.
  Result<void> collect() {
    if (found_.manifest_rebuilt) {
      VARVE_TRY_ASSIGN(const auto log, LogIdSearch::run(storage_));
      found_.manifest.log = log.value_or(LogId());
    }
    VARVE_TRY_ASSIGN(const auto segments,
                     list_segments(storage_, found_.manifest, found_.inventory));
    for (const ScannedSegment& one : segments) {
      ExaminedSegment segment{one};
      VARVE_TRY(identify(segment, segment.listed ? std::optional(one.meta.id) : std::nullopt));
      if (segment.header) segment.meta.id = segment.header->id;
      found_.segments.push_back(std::move(segment));
    }
    return {};
  }

  // Opening believes a log that was closed properly without looking at its records, but not that
  // nothing comes after its end. What it refuses for that is damage here, too: else nothing would
  // lead out of it.
  Result<void> check_clean() {
    const std::size_t listed = found_.manifest.segments.size();
    bool goes_on = std::any_of(found_.segments.begin() + static_cast<std::ptrdiff_t>(listed),
                               found_.segments.end(),
                               [](const ExaminedSegment& one) { return one.header.has_value(); });
    if (listed > 0 && !found_.manifest.segments.back().sealed) {
      VARVE_TRY_ASSIGN(const bool more, continues_after(found_.segments[listed - 1]));
      goes_on = goes_on || more;
    }
    if (!goes_on) return {};
    if (!manifest_changed()) {  // else a writer has just gone on
      found_.damage.push_back(file_damage(
          manifest_name, "an older copy: the log has records after the end that it lists"));
    }
    // What it says of the end is only what was durable when it was written.
    found_.manifest.clean = false;
    for (ExaminedSegment& segment : found_.segments) segment.extent_known = segment.meta.sealed;
    return {};
  }

  // Whether there is another manifest by now, or none.
  bool manifest_changed() {
    const auto now = load_manifest(storage_).value_or(std::nullopt);
    return !now || now->generation != found_.manifest.generation;
  }

  // Whether a segment goes on after where it was closed. If not even the next frame's place is
  // there, that is damage.
  Result<bool> continues_after(ExaminedSegment& segment) {
    const Position end{segment.meta.end_position};
    if (!segment.header || segment.file_size < end.value) return false;
    if (!can_go_on(*segment.header, end)) {
      segment.damage.push_back(file_damage(segment.name(), no_room_to_go_on));
    }
    VARVE_TRY_ASSIGN(const auto file, SegmentFile::open(storage_, segment.name(), OpenMode::read,
                                                        found_.manifest.log, segment.meta.id));
    VARVE_TRY(file->map(segment.file_size, MapMode::read));
    MappedSource source = file->source({segment.file_size});
    VARVE_TRY_ASSIGN(const CleanEnd found, look_at_clean_end(source, file->header.salt, end));
    if (found == CleanEnd::blank) {
      segment.damage.push_back({segment.name(),
                                end,
                                end + frame_header_bytes,
                                {},
                                "the end marker after the last frame is missing"});
    }
    return found == CleanEnd::more;
  }

  // Looks whether the file is the segment that it should be.
  Result<void> identify(ExaminedSegment& segment, std::optional<std::uint64_t> id) {
    const std::string name = segment.name();
    auto file = id ? open_listed(storage_, segment.meta, found_.manifest.log)
                   : SegmentFile::open(storage_, name, OpenMode::read, found_.manifest.log, id);
    if (file) {
      segment.exists = true;
      segment.header = (*file)->header;
      VARVE_TRY_ASSIGN(segment.file_size, (*file)->file->size());
      return {};
    }
    const bool missing = found_.inventory.find(segment.meta.base_offset) == nullptr;
    if (!missing && file.error() != Errc::corrupt) return file.error();
    segment.exists = !missing;
    const OffsetRange offsets{{segment.meta.base_offset}, {segment.meta.end_offset}};
    std::string what = "the segment is missing";
    if (!missing) what = without_name(file.error().context(), name);
    segment.damage.push_back(
        {name, {}, {}, offsets.begin < offsets.end ? offsets : OffsetRange{}, std::move(what)});
    return {};
  }

  // Scans the segments in order, until whoever looks on has seen enough.
  Result<void> scan_all() {
    for (const ExaminedSegment& segment : found_.segments) total_ += extent(segment);
    std::ptrdiff_t gone = 0;  // so many of the first a writer gave up meanwhile
    for (std::size_t i = 0; i < found_.segments.size() && !stopped_; ++i) {
      const ExaminedSegment& segment = found_.segments[i];
      if (!segment.header) {
        VARVE_TRY(show_unreadable(segment));
      } else if (auto scanned = scan(i); !scanned) {
        if (!was_truncated(storage_, found_.manifest.log, segment.meta)) {
          const auto now = storage_.stat(segment.name());
          file_changed_ = now && now->size < segment.file_size;  // a writer closed the log
          return scanned;
        }
        gone = static_cast<std::ptrdiff_t>(i) + 1;
      }
      done_ += extent(segment);
      if (options_.progress) options_.progress(done_, total_);
    }
    found_.segments.erase(found_.segments.begin(), found_.segments.begin() + gone);
    return {};
  }

  // Shows a segment that has no frame to show.
  Result<void> show_unreadable(const ExaminedSegment& segment) {
    if (!options_.visit) return {};
    if (!found_.manifest_rebuilt && manifest_changed())  // that it is gone may be no damage
      return damage_error(segment.name(),
                          "the segment was replaced while it was being read; try again");
    stopped_ = !options_.visit(segment, nullptr);
    return {};
  }

  Result<void> scan(std::size_t i) {
    ExaminedSegment& segment = found_.segments[i];
    const auto known = whole_.find(segment.meta.id);
    if (known != whole_.end() && known->second.meta == segment.meta && !options_.visit) {
      segment.scan = known->second.scan;
      return {};
    }
    ScanOptions options;
    options.done = [&](std::uint64_t position) {
      if (options_.progress) options_.progress(std::min(done_ + position, total_), total_);
    };
    if (options_.visit) {
      options.visit = [&](const Frame& frame) {
        if (!options_.visit(segment, &frame)) stopped_ = true;
        return !stopped_;
      };
    }
    const bool listed = segment.listed;
    options.adopt_sequence = !listed;
    options.live = !options_.settle;
    VARVE_TRY_ASSIGN(segment.scan, scan_again(storage_, found_.manifest.log, segment,
                                              std::move(options), options_.settle));
    if (listed && segment.meta.sealed && segment.scan.broken.empty() &&
        segment.scan.end.position.value == segment.meta.end_position)
      whole_.insert_or_assign(segment.meta.id, WholeSegment{segment.meta, segment.scan});
    if (!listed) segment.meta.base_sequence = segment.scan.first_sequence;
    return {};
  }

  // Files each defect with its segment, because salvage must know which segments are whole.
  void classify() {
    std::vector<ExaminedSegment*> tail;
    for (ExaminedSegment& segment : found_.segments) {
      if (!segment.header) continue;
      if (segment.extent_known) {
        const std::vector<Damage> damage = classify_sealed(segment);
        segment.damage.insert(segment.damage.end(), damage.begin(), damage.end());
        continue;
      }
      tail.push_back(&segment);
      if (auto wrong =
              segment.listed ? std::nullopt : check_unlisted(found_.manifest, segment.meta))
        found_.damage.push_back(*std::move(wrong));
    }
    TailStart start = tail_start(found_.manifest);
    start.linked = !found_.manifest_rebuilt;
    if (!start.linked && !found_.segments.empty())
      start.end.next_offset = found_.segments.front().meta.base_offset;
    const std::vector<const ScannedSegment*> scanned(tail.begin(), tail.end());
    const TailVerdict verdict = classify_tail(start, scanned);
    for (std::size_t i = 0; i < tail.size(); ++i)
      if (!tail[i]->listed) tail[i]->meta.base_position = verdict.base_positions[i];
    note_unreadable_offsets();
    for (const Defect& defect : verdict.defects) {
      if (ExaminedSegment* const in = defect.segment ? tail[*defect.segment] : nullptr)
        (defect.durable ? in->damage : in->torn).push_back(defect.damage);
      else if (!is_unreadable_segment(defect.damage.offsets))
        (defect.durable ? found_.damage : found_.torn).push_back(defect.damage);
    }
  }

  // A hole is made only below a durable start, so it proves that start.
  void start_after_holes() {
    for (const ExaminedSegment& segment : found_.segments) {
      if (segment.scan.trimmed_below <= found_.manifest.start_offset) continue;
      found_.manifest.start_offset = segment.scan.trimmed_below;
      if (!found_.manifest_rebuilt)
        found_.damage.push_back(file_damage(
            manifest_name, "an older copy: the log was trimmed beyond the start that it lists"));
    }
  }

  // A tail segment without a valid header holds the offsets up to the next segment.
  void note_unreadable_offsets() {
    for (std::size_t i = 0; i + 1 < found_.segments.size(); ++i) {
      ExaminedSegment& segment = found_.segments[i];
      if (segment.exists && !segment.header && !segment.extent_known)
        segment.damage.back().offsets = {{segment.meta.base_offset},
                                         {found_.segments[i + 1].meta.base_offset}};
    }
  }

  // Whether these missing offsets are reported already, as those of an unreadable segment.
  bool is_unreadable_segment(OffsetRange missing) const {
    return !missing.empty() &&
           std::any_of(found_.segments.begin(), found_.segments.end(), [&](const auto& one) {
             return one.exists && !one.header && one.meta.base_offset == missing.begin.value;
           });
  }

  // Nor is a replica intact that opening would refuse for what it has forgotten.
  Result<void> check_replica_state() {
    Result<void> checked;
    for (int attempt = 0; attempt < attempts_beside_writer; ++attempt) {
      checked = ReplicaState::check(storage_);
      if (checked || checked.error() != Errc::corrupt) return checked;
    }
    const std::string name(replica_name);
    found_.damage.push_back(file_damage(name, without_name(checked.error().context(), name)));
    return {};
  }

  StorageBackend& storage_;
  const ExamineOptions& options_;
  WholeSegments& whole_;
  Examination found_{};
  std::uint64_t total_ = 0;
  std::uint64_t done_ = 0;
  bool stopped_ = false;
  bool file_changed_ = false;
};

// Errors: I/O errors, Errc::unsupported_format, Errc::not_a_log. Damage is in what it returns.
inline Result<Examination> examine(StorageBackend& storage, const ExamineOptions& options) {
  ExamineOptions how = options;
  std::uint64_t shown = 0;  // up to there
  bool again = false;
  if (options.visit) {
    how.visit = [&](const ExaminedSegment& segment, const Frame* frame) {
      if (frame == nullptr) return options.visit(segment, frame);
      if (again && frame->end_offset() <= shown) return true;
      again = false;
      shown = std::max(shown, frame->end_offset());
      return options.visit(segment, frame);
    };
  }
  WholeSegments whole;
  // What a writer replaces meanwhile looks like damage.
  for (int attempt = 1;; ++attempt) {
    const auto before = load_manifest(storage).value_or(std::nullopt);
    Examiner examiner(storage, how, whole);
    auto found = examiner.run();
    const bool settled = found && (options.visit || found->intact());
    const auto now = settled ? before : load_manifest(storage).value_or(std::nullopt);
    const bool changed =
        examiner.file_changed() || (before && now && now->generation != before->generation);
    if (settled || !changed || options.settle || attempt == attempts_beside_writer)
      return found ? std::move(found) : in_log(storage, found.error());
    again = true;
  }
}

}  // namespace varve::inline v0::detail
