// Finds the journaled frames of a log that has lost its manifest, and with it the name of its lease.
#pragma once

#include <array>
#include <string>
#include <utility>

#include "varve/detail/replay/replay.hpp"

namespace varve::inline v0::detail {

struct JournaledSegment {
  std::unique_ptr<StorageFile> file{};
  SegmentHeader header{};

  // Segment ids repeat between logs, but a frame's checksum includes the segment's random salt.
  bool is_origin_of(const JournalRecord& record) const noexcept {
    if (record.data.size() < frame_header_bytes) return false;
    alignas(frame_alignment) std::array<std::byte, frame_header_bytes> raw{};
    std::copy_n(record.data.data(), raw.size(), raw.data());
    const FrameHeader first = load_frame_header(raw.data());
    return first.check == low32(header_hash(first, header.salt, {record.position}));
  }
};

// The segment with the record's base offset and id, if it is readable.
inline std::optional<JournaledSegment> open_journaled_segment(StorageBackend& storage,
                                                              const JournalRecord& record) {
  auto file = storage.open(segment_name({record.base_offset}), OpenMode::read);
  std::array<std::byte, segment_header_bytes> block{};
  if (!file || !(*file)->read_at({0}, block).has_value()) return std::nullopt;
  const auto header = parse_segment_header(block, {});
  if (!header || header->id != record.segment_id) return std::nullopt;
  return JournaledSegment{*std::move(file), *header};
}

// Whether the frames were written for this file, and it has no others in their place. A lease whose
// release was lost may be that of an earlier log, or have entries that were truncated since.
inline bool frames_fit(const JournalRecord& record, const StorageFile& file, std::uint64_t salt) {
  for (std::uint64_t at = 0; at + frame_header_bytes <= record.data.size();) {
    const Position position{record.position + at};
    alignas(frame_alignment) std::array<std::byte, frame_header_bytes> raw{};
    if (!file.read_at(position, raw).has_value()) return false;
    const FrameHeader stored = load_frame_header(raw.data());
    std::copy_n(record.data.data() + at, raw.size(), raw.data());
    const FrameHeader header = load_frame_header(raw.data());
    if (header.check != low32(header_hash(header, salt, position)) ||
        (stored.magic == frame_magic_sealed && stored.check != header.check))
      return false;
    at += header.frame_bytes();
  }
  return true;
}

// Returns the id of the log, or nullopt if the lease has no frames for its segments, or wrong ones.
inline std::optional<LogId> log_of_lease(StorageBackend& storage, const StoredJournal& journal,
                                         const Lease& lease) {
  std::optional<LogId> log;
  const auto check = [&](const JournalRecord& record) -> Result<void> {
    const auto segment = open_journaled_segment(storage, record);
    if (!segment) return {};
    log = segment->header.log;
    return frames_fit(record, *segment->file, segment->header.salt) ? Result<void>()
                                                                    : Errc::corrupt;
  };
  return journal.read(lease, check) ? log : std::nullopt;
}

// Replays what the journals beside the log's directory hold for it. The caller holds its lock.
inline Result<void> replay_without_manifest(StorageBackend& storage) {
  for (const std::string& path : folders_in(storage, "..")) {
    const auto directory = open_path(storage, path);
    if (!directory || !(*directory)->stat(journal_name)) continue;
    const auto journal = StoredJournal::open(*directory);
    if (!journal) continue;
    const std::string own_path = path_between(**directory, storage);
    for (const auto& [id, lease] : journal->leases()) {
      const auto log =
          lease.path == own_path ? log_of_lease(storage, *journal, lease) : std::nullopt;
      if (!log) continue;
      VARVE_TRY_ASSIGN(const auto frames, JournaledFrames::of_lease(*log, *journal, lease));
      VARVE_TRY(frames.write_to(storage));
    }
  }
  return {};
}

}  // namespace varve::inline v0::detail
