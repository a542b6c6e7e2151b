#include "tier/archive/packed_segment.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "varve/detail/base/log_file.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/memory_storage.hpp"

namespace varve::inline v0::tier {
namespace {

// These snapshots are not backups, so they are kept out of the log's events.
class NoEvents final : public Logger {
 public:
  void log(const LogEvent& /*event*/) override {}
};

// Checks every frame, and returns the time of the last append.
Result<Timestamp> check_frames(StorageBackend& copy) {
  Timestamp last_append{};
  std::optional<Error> damage;
  VARVE_TRY(dump(copy, [&](const FrameInfo& frame) {
    if (frame.state != FrameInfo::State::damaged) {
      last_append = std::max(last_append, frame.append_time);
      return true;
    }
    damage =
        Error(Errc::corrupt,
              fmt::format("the local segment {} is damaged at offset {} and was not uploaded: {}",
                          frame.file, frame.base_offset.value, frame.what));
    return false;
  }));
  if (damage) return *damage;
  return last_append;
}

}  // namespace

Result<PackedSegment> pack_segment(const Log& log, const SegmentInfo& segment, Offset begin,
                                   std::string attachment) {
  if (attachment.size() > attachment_bytes_max)
    return Error(Errc::invalid_argument, "PushOptions::attach returned more than 64 MiB");
  const auto copy = make_memory_storage();
  NoEvents no_events;
  const SnapshotOptions options{.time_percent = 100,
                                .logger = &no_events,
                                .offsets = OffsetRange{begin, segment.offsets.end},
                                .verify = false,  // check_frames() does
                                .epoch = CopyEpoch::next};
  VARVE_TRY_ASSIGN(const SnapshotReport report, log.snapshot(*copy, options));
  if (report.offsets.end != segment.offsets.end) {
    return Error(std::make_error_code(std::errc::resource_unavailable_try_again),
                 segment.file + " was replaced by compaction; push again");
  }
  VARVE_TRY(detail::pack_manifest(*copy));
  VARVE_TRY_ASSIGN(const Timestamp last_append, check_frames(*copy));
  ObjectHeader header{report.offsets, segment.newest, last_append, {}, std::move(attachment)};

  PackedSegment packed;
  VARVE_TRY_ASSIGN(auto entries, copy->list());
  std::sort(entries.begin(), entries.end(),
            [](const FileEntry& a, const FileEntry& b) { return a.name < b.name; });
  for (const FileEntry& entry : entries) {
    if (entry.name != "MANIFEST" && !entry.name.ends_with(".log") && !entry.name.ends_with(".idx"))
      continue;
    VARVE_TRY_ASSIGN(const auto file, copy->open(entry.name, OpenMode::read));
    VARVE_TRY_ASSIGN(const std::uint64_t size, file->size());
    VARVE_TRY_ASSIGN(auto mapping, file->map(static_cast<std::size_t>(size), MapMode::read));
    packed.files.push_back(std::move(mapping));
    header.files.push_back({entry.name, 0, size});
  }

  EncodedHeader encoded = encode_header(header);
  packed.header = std::move(encoded.bytes);
  static constexpr std::array<std::byte, object_file_alignment> padding{};
  std::vector<Bytes> parts{Bytes(packed.header)};
  std::uint64_t end = packed.header.size();
  for (std::size_t i = 0; i < header.files.size(); ++i) {
    const PackedFile& file = header.files[i];
    parts.emplace_back(padding.data(), static_cast<std::size_t>(file.position - end));
    parts.emplace_back(packed.files[i]->data(), static_cast<std::size_t>(file.size));
    end = file.position + file.size;
  }
  packed.body = Body(std::move(parts));
  packed.info = {std::move(encoded.name), header.offsets, end, header.newest, last_append};
  return packed;
}

}  // namespace varve::inline v0::tier
