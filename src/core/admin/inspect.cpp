#include "varve/inspect.hpp"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "maintenance/reader_pins.hpp"
#include "maintenance/value_file.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/index/index.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/detail/recovery/checkpoint_check.hpp"
#include "varve/detail/recovery/examiner.hpp"
#include "varve/detail/replay/replayed_view.hpp"
#include "varve/detail/segment/control_frame.hpp"
#include "varve/detail/segment/segment_meta.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/detail/store/native_body.hpp"
#include "varve/file_storage.hpp"

namespace varve::inline v0 {

namespace detail {
namespace {

// A writer may have replaced the checkpoint since `manifest` was read.
Result<void> verify_listed_checkpoint(StorageBackend& storage, ManifestFacts manifest,
                                      const Progress& progress, VerifyReport& report) {
  for (;;) {
    const auto damage = find_checkpoint_damage(storage, manifest, CheckDepth::blocks, progress);
    if (!damage.has_value()) return in_log(storage, damage.error());
    const auto now = *damage ? load_manifest(storage).value_or(std::nullopt) : std::nullopt;
    if (now && now->checkpoint != manifest.checkpoint) {
      manifest = static_cast<const ManifestFacts&>(*now);
      continue;
    }
    if (*damage) report.damage.push_back(**damage);
    if (manifest.checkpoint) report.checkpoint = manifest.checkpoint->info();
    return {};
  }
}

// Its rounds count as frames.
Result<VerifyReport> verify_ring(StorageBackend& storage, std::uint64_t id) {
  VerifyReport report;
  const auto ring = RingFiles::open(storage, id, OpenMode::read);
  if (!ring && ring.error() != Errc::corrupt) return ring.error();
  if (!ring) {
    const bool has_first = storage.stat(ring_names[0]).has_value();
    report.damage.push_back(file_damage(ring_names[has_first ? 1 : 0], "the file is missing"));
    return report;
  }
  VARVE_TRY_ASSIGN(RingContents found, scan_ring(storage, *ring));
  report.segments = found.first_in[0] && found.first_in[1] ? 2 : 1;
  report.frames = found.rounds;
  report.records = found.offsets.end - found.offsets.begin;
  for (const Damage& lost : found.damage) report.records -= lost.offsets.end - lost.offsets.begin;
  report.bytes = found.end_in[0] + found.end_in[1];
  report.offsets = found.offsets;
  report.damage = std::move(found.damage);
  report.torn = std::move(found.torn);
  VARVE_TRY_ASSIGN(const auto entries, storage.list());
  for (const FileEntry& entry : entries)
    if (!is_varve_name(entry.name) && !is_ignored_name(entry.name))
      report.unknown_files.push_back(entry.name);
  return report;
}

Result<VerifyReport> verify_log(StorageBackend& storage, const Progress& progress) {
  ExamineOptions options;
  options.progress = progress;
  VARVE_TRY_ASSIGN(const ReplayedView view, ReplayedView::of(storage));
  VARVE_TRY_ASSIGN(Examination found, examine(*view.storage, options));
  VerifyReport report;
  report.damage = std::move(found.damage);
  if (view.damage) report.damage.push_back(*view.damage);
  VARVE_TRY_ASSIGN(const auto pins_damage, find_pin_damage(storage, found.manifest));
  report.damage.insert(report.damage.end(), pins_damage.begin(), pins_damage.end());
  VARVE_TRY_ASSIGN(const auto values_damage, check_values(storage, found.manifest.log));
  if (values_damage) report.damage.push_back(*values_damage);
  VARVE_TRY(verify_listed_checkpoint(storage, found.manifest, progress, report));
  if (const auto files = read_manifest_files(storage); files && files->damaged_copy())
    report.repairable.push_back(*files->damaged_copy());
  report.torn = std::move(found.torn);
  report.unknown_files = std::move(found.inventory.unknown);
  report.offsets.begin = {found.manifest.start_offset};
  report.offsets.end = {std::max(found.manifest.start_offset, found.manifest.next_offset)};
  for (const ExaminedSegment& segment : found.segments) {
    ++report.segments;
    report.frames += segment.scan.frames + segment.scan.frames_after;
    report.records += segment.scan.records + segment.scan.records_after;
    report.bytes += segment.scan.far_end.position.value;
    report.frames_compressed += segment.scan.compressed.frames;
    report.bytes_before_compression += segment.scan.compressed.native_bytes;
    report.bytes_after_compression += segment.scan.compressed.bytes;
    report.damage.insert(report.damage.end(), segment.damage.begin(), segment.damage.end());
    report.torn.insert(report.torn.end(), segment.torn.begin(), segment.torn.end());
    const SegmentState& end = segment.damage.empty() ? segment.scan.end : segment.scan.far_end;
    const std::uint64_t end_offset =
        segment.extent_known ? segment.meta.end_offset : end.next_offset;
    report.offsets.end = std::max(report.offsets.end, Offset{end_offset});
    const std::string index = index_name({segment.meta.base_offset});
    if (segment.extent_known && storage.stat(index) &&
        !SealedIndex::load(storage, index,
                           {found.manifest.log, segment.meta.id, segment.meta.end_position}))
      report.stale_indexes.push_back(index);
  }
  return report;
}

// A writer may overwrite or convert the journal meanwhile.
Result<VerifyReport> verify_journal(StorageBackend& storage, const Progress& progress) {
  for (int attempt = 1;; ++attempt) {
    const auto stamp = journal_stamp(storage);
    VARVE_TRY_ASSIGN(const auto ring_id, read_ring_id(storage));
    auto report = ring_id ? verify_ring(storage, *ring_id) : verify_log(storage, progress);
    if ((report && report->intact()) || attempt == attempts_beside_writer ||
        journal_stamp(storage) == stamp)
      return report;
  }
}

}  // namespace
}  // namespace detail

Result<VerifyReport> verify(StorageBackend& storage, const Progress& progress) {
  const bool is_journal = storage.stat(detail::journal_name) || storage.stat(detail::ring_names[0]);
  return is_journal ? detail::verify_journal(storage, progress)
                    : detail::verify_log(storage, progress);
}

Result<VerifyReport> verify(const std::filesystem::path& directory, const Progress& progress) {
  VARVE_TRY_ASSIGN(const auto storage, open_file_storage(directory, false));
  return verify(*storage, progress);
}

namespace detail {
namespace {

std::string kind_of(const Frame& frame) {
  if (!frame.header.is_control()) return "records";
  if (frame.header.is_entry()) return "entry";
  switch (control_kind(frame).value_or(ControlKind{})) {
    case ControlKind::segment_begin:
      return "segment begin";
    case ControlKind::segment_end:
      return "segment end";
    case ControlKind::gap:
      return "gap";
  }
  return "control";
}

FrameInfo describe_frame(const std::string& file, const Frame& frame) {
  FrameInfo info;
  info.file = file;
  info.position = frame.position;
  info.what = frame.state == FrameState::bad ? frame.what : "";
  info.state = frame.state == FrameState::sealed ? FrameInfo::State::sealed
               : frame.state == FrameState::open ? FrameInfo::State::open
                                                 : FrameInfo::State::damaged;
  const FrameHeader& header = frame.header;
  info.version = header.version;
  info.flags = header.flags;
  info.kind = kind_of(frame);
  info.body_bytes = header.body_bytes;
  info.records = frame.count;
  if (frame.good() && header.is_compressed()) {
    if (const auto prefix = parse_compressed_prefix(frame.body, frame.count)) {
      info.codec = prefix->codec;
      info.bytes_before_compression = prefix->native_bytes;
    }
  }
  info.base_offset = {header.base_offset};
  info.end_offset = {frame.end_offset()};
  info.sequence = header.sequence;
  info.append_time = Timestamp(std::chrono::milliseconds(header.append_time_ms));
  info.epoch = {header.epoch};
  info.sync_lag = frame.state == FrameState::open ? low32(header.body_check) : header.proven_lag();
  info.header_check = header.check;
  info.body_check = frame.state == FrameState::open ? 0 : header.body_check;
  return info;
}

FrameInfo describe_lost(const Damage& damage) {
  FrameInfo info;
  info.file = damage.file;
  info.position = damage.begin;
  info.state = FrameInfo::State::damaged;
  info.what = damage.what;
  info.kind = "lost";
  info.base_offset = damage.offsets.begin;
  info.end_offset = damage.offsets.end;
  return info;
}

}  // namespace
}  // namespace detail

Result<void> dump(StorageBackend& storage, const std::function<bool(const FrameInfo&)>& visit) {
  if (!visit) return Error(Errc::invalid_argument, "dump: the visit function is empty");
  std::set<std::pair<std::string, Position>> damaged;  // that was shown, and where it begins
  bool more = true;
  const auto show = [&](const FrameInfo& info) {
    if (info.state == FrameInfo::State::damaged) damaged.emplace(info.file, info.position);
    return more = visit(info);
  };
  detail::ExamineOptions options;
  options.visit = [&](const detail::ExaminedSegment& segment, const detail::Frame* frame) {
    if (frame != nullptr) return show(detail::describe_frame(segment.name(), *frame));
    FrameInfo info;
    info.file = segment.name();
    info.state = FrameInfo::State::damaged;
    info.what = segment.damage.front().what;
    info.kind = "segment";
    info.base_offset = {segment.meta.base_offset};
    return show(info);
  };
  VARVE_TRY_ASSIGN(const detail::ReplayedView view, detail::ReplayedView::of(storage));
  const auto found = detail::examine(*view.storage, options);
  if (!found) return found.error();
  if (!more || (found->intact() && !view.damage)) return {};
  // What a writer replaced meanwhile looks like damage, too: verify() looks again.
  VARVE_TRY_ASSIGN(const VerifyReport report, verify(storage));
  for (const Damage& one : report.damage)
    if (more && !damaged.contains({one.file, one.begin})) show(detail::describe_lost(one));
  return {};
}

Result<void> dump(const std::filesystem::path& directory,
                  const std::function<bool(const FrameInfo&)>& visit) {
  VARVE_TRY_ASSIGN(const auto storage, open_file_storage(directory, false));
  return dump(*storage, visit);
}

}  // namespace varve::inline v0
