#include "varve/join.hpp"

#include <algorithm>
#include <array>
#include <set>
#include <string>

#include "admin/snapshot.hpp"
#include "maintenance/segment_prefix.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/file_copy.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/segment/segment_walk.hpp"
#include "varve/detail/store/filename.hpp"

namespace varve::inline v0::detail {
namespace {

class Joiner {
 public:
  explicit Joiner(StorageBackend& to) : to_(to) {}

  Result<SnapshotReport> run(const SnapshotSource& next, Offset start, CopyEpoch epoch) {
    for (;;) {
      VARVE_TRY_ASSIGN(const auto part, next());
      if (!part) break;
      VARVE_TRY(add(*part));
    }
    if (joined_.segments.empty())
      return Error(Errc::invalid_argument, "there is no snapshot with records to join");
    joined_.start_offset = std::clamp(start.value, joined_.start_offset, joined_.next_offset);
    joined_.clean = true;
    joined_.is_copy = epoch == CopyEpoch::unique;
    joined_.begin_epoch(std::max(next_epoch_, joined_.epoch() + 1), joined_.next_offset);
    VARVE_TRY(to_.sync_names());
    VARVE_TRY(store_manifest(to_, joined_));
    SnapshotReport report{{{joined_.start_offset}, {joined_.next_offset}}, joined_.segments.size()};
    for (const SegmentMeta& meta : joined_.segments) report.bytes += meta.end_position;
    report.bytes_copied = report.bytes;
    return report;
  }

 private:
  Result<void> add(StorageBackend& from) {
    VARVE_TRY_ASSIGN(const auto part, load_manifest(from));
    if (!part || !part->clean || part->replicated ||
        (!part->segments.empty() && !part->segments.back().sealed))
      return Error(Errc::invalid_argument, from.describe() + ": not a snapshot");
    if (part->checkpoint)
      return Error(Errc::invalid_argument,
                   from.describe() +
                       ": the snapshot has a checkpoint, which a join would lose; "
                       "restore it, or take it with SnapshotOptions::offsets");
    if (part->segments.empty()) return {};
    const SegmentMeta& first = part->segments.front();
    std::uint64_t seam = first.base_offset;
    // See replay_start().
    const bool keeps_epochs =
        joined_.segments.empty() && first.base_sequence == 0 && seam == part->start_offset;
    if (joined_.segments.empty()) {
      joined_.log = part->log;
      joined_.start_offset = part->start_offset;
    } else {
      VARVE_TRY_ASSIGN(seam, make_way(*part, from));
    }
    joined_.generation = std::max(joined_.generation, part->generation);
    joined_.next_segment_id = std::max(joined_.next_segment_id, part->next_segment_id);
    joined_.append_time_ms = std::max(joined_.append_time_ms, part->append_time_ms);
    joined_.encrypted = part->encrypted;
    VARVE_TRY(copy_key_markers(from, to_));
    next_epoch_ = std::max(next_epoch_, part->epoch());
    for (const EpochStart& epoch : part->epochs) {
      if (epoch.offset < part->next_offset && epoch.epoch > joined_.epoch())
        joined_.begin_epoch(
            epoch.epoch, keeps_epochs ? epoch.offset : std::max(epoch.offset, part->start_offset));
    }
    for (const SegmentMeta& meta : part->segments) {
      if (meta.base_offset >= seam)
        VARVE_TRY(copy(from, part->log, meta));
      else if (meta.end_offset > seam)
        VARVE_TRY(copy_rest(from, part->log, meta, seam));
    }
    joined_.end_after_last();
    return {};
  }

  // Compaction may have merged the segments of earlier snapshots into the first one of `part`, and
  // replicas begin their segments at different offsets. Returns from where `part` is needed.
  Result<std::uint64_t> make_way(const Manifest& part, StorageBackend& from) {
    const SegmentMeta& first = part.segments.front();
    VARVE_TRY_ASSIGN(const auto file, map_listed(from, first, part.log));
    MappedSource source = file->source({first.end_position});
    const FrameReader frames(source, file->header.salt);
    VARVE_TRY_ASSIGN(Frame frame, frames.read(hole_gap_at));
    // Earlier snapshots may have the records that this one has trimmed.
    std::uint64_t base = first.base_offset;
    if (const auto gap = frame.good() ? parse_gap(frame) : std::nullopt;
        gap && gap->next_offset <= part.start_offset) {
      base = gap->next_offset;
      VARVE_TRY_ASSIGN(frame, frames.read(frame.end()));
    }
    const Error misfit(Errc::invalid_argument,
                       from.describe() + ": its first segment begins at offset " +
                           std::to_string(base) + ", but the snapshot before it ends at " +
                           std::to_string(joined_.next_offset));
    if (part.start_offset > joined_.next_offset || part.next_offset < joined_.next_offset)
      return misfit;
    while (!joined_.segments.empty() && joined_.segments.back().base_offset >= base) {
      VARVE_TRY(to_.remove(joined_.segments.back().name()));
      (void)to_.remove(index_name({joined_.segments.back().base_offset}));
      joined_.segments.pop_back();
    }
    if (joined_.segments.empty()) return first.base_offset;
    if (joined_.segments.back().end_offset == base) return base;
    VARVE_TRY_ASSIGN(bool fits, shorten(joined_.segments.back(), base));
    if (fits) return base;
    if (!first.is_compacted()) return misfit;
    // Its first batch may have lost the records below its start. The whole one stays instead.
    if (frame.good() && frame.end_offset() > base) {
      VARVE_TRY_ASSIGN(fits, shorten(joined_.segments.back(), frame.end_offset()));
    }
    if (fits) return frame.end_offset();
    return advised(misfit, "; join snapshots that meet at the end of a segment");
  }

  // Copies the batches from `seam` on.
  Result<void> copy_rest(StorageBackend& from, LogId log, const SegmentMeta& meta,
                         std::uint64_t seam) {
    VARVE_TRY_ASSIGN(auto made, copy_without_head(from, log, {}, meta, seam, to_, joined_.log));
    if (!made) return damage_error(meta.name(), "the first frame is damaged");
    VARVE_TRY(to_.rename(compact_name({made->meta.base_offset}), made->meta.name()));
    made->meta.base_position = joined_.segments.back().next_position();
    joined_.segments.push_back(made->meta);
    return {};
  }

  // Makes a copied segment end at `end`. Returns false unless a batch ends there.
  Result<bool> shorten(SegmentMeta& meta, std::uint64_t end) {
    if (meta.end_offset <= end) return meta.end_offset == end;
    {
      VARVE_TRY_ASSIGN(const auto file, map_listed(to_, meta, joined_.log));
      MappedSource source = file->source({meta.end_position});
      SegmentWalk walk(FrameReader(source, file->header.salt), meta.start());
      while (walk.state().next_offset < end) {
        VARVE_TRY_ASSIGN(const Frame frame, walk.read());
        if (!frame.good() || (frame.state == FrameState::open && frame.count == 0))
          return damage_error(meta.name(),
                              "a frame before offset " + std::to_string(end) + " is damaged");
        walk.accept(frame);
      }
      if (walk.state().next_offset != end) return false;
      meta.end_at(walk.state());
      if (meta.replaced) meta.replaced = Replaced{meta.end_position, meta.id, meta.end_position};
    }
    (void)to_.remove(index_name({meta.base_offset}));
    VARVE_TRY_ASSIGN(const auto target, to_.open(meta.name(), OpenMode::write));
    VARVE_TRY(target->resize(meta.end_position));
    VARVE_TRY(target->sync());
    return true;
  }

  Result<void> copy(StorageBackend& from, LogId log, SegmentMeta meta) {
    VARVE_TRY_ASSIGN(const auto source, open_listed(from, meta, log));
    VARVE_TRY_ASSIGN(const auto target, to_.open(meta.name(), OpenMode::create));
    VARVE_TRY_ASSIGN(const auto size, copy_bytes(*source->file, *target, meta.end_position));
    if (size < meta.end_position)
      return damage_error(meta.name(), too_short(size, meta.end_position));
    if (!ids_.insert(meta.id).second || log != joined_.log) {
      // Frames depend only on the salt, so a segment can change its identity.
      SegmentHeader header = source->header;
      if (!meta.is_compacted()) meta.id = joined_.next_segment_id++;
      ids_.insert(meta.id);
      header.log = joined_.log;
      header.id = meta.id;
      std::array<std::byte, segment_header_bytes> block{};
      store_segment_header(block.data(), header);
      VARVE_TRY(target->write_at({0}, block));
    } else {
      copy_index(from, index_name({meta.base_offset}));
    }
    VARVE_TRY(target->sync());
    if (!joined_.segments.empty()) meta.base_position = joined_.segments.back().next_position();
    joined_.segments.push_back(meta);
    return {};
  }

  // An index that is missing or incomplete is rebuilt.
  void copy_index(StorageBackend& from, const std::string& name) {
    const auto source = from.open(name, OpenMode::read);
    if (!source) return;
    if (const auto target = to_.open(name, OpenMode::create))
      (void)copy_bytes(**source, **target, (*source)->size().value_or(0u));
  }

  StorageBackend& to_;
  Manifest joined_{};
  std::uint32_t next_epoch_ = 0;
  std::set<std::uint64_t> ids_;
};

}  // namespace
}  // namespace varve::inline v0::detail

namespace varve::inline v0 {

Result<SnapshotReport> join_snapshots(const SnapshotSource& next, StorageBackend& to, Offset start,
                                      CopyEpoch epoch) {
  if (!next) return Error(Errc::invalid_argument, "join_snapshots needs a source");
  VARVE_TRY(detail::check_empty(to));  // before a lock file is created among other files
  VARVE_TRY_ASSIGN(const auto lock, to.lock());
  VARVE_TRY(detail::check_empty(to));
  auto report = detail::Joiner(to).run(next, start, epoch);
  if (!report) detail::remove_log_files(to);
  return report;
}

}  // namespace varve::inline v0
