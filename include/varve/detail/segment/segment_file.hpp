// SegmentFile: opens, identifies and maps the file of a segment.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/error_names.hpp"
#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/index/time_marks.hpp"
#include "varve/detail/segment/control_frame.hpp"
#include "varve/detail/segment/segment_meta.hpp"
#include "varve/detail/store/block_sums.hpp"
#include "varve/detail/store/byte_source.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// "name: what", the form of all contexts that speak of a file.
inline Error damage_error(const std::string& name, const std::string& what) {
  return {Errc::corrupt, name + ": " + what};
}

// The same with advice to restore or salvage, which begins with its separator.
inline Error damage_error(const std::string& name, const std::string& what,
                          std::string_view advice) {
  return advised(damage_error(name, what), advice, Advice::restore);
}

// What is wrong with a file that is shorter than what must be in it.
inline std::string too_short(std::uint64_t size, std::uint64_t needed) {
  return "the file has " + std::to_string(size) + " bytes, its records need " +
         std::to_string(needed);
}

// Checks the format version, the u32 at byte 8, of a file that matches its check. Every version has
// that in the same place, so that what is damaged is not taken for another one.
inline Result<void> check_version(Bytes file, const std::string& name, const std::string& what) {
  const auto version = load_le<std::uint32_t>(file.data() + 8);
  if (version == format_version) return {};
  return Error(Errc::unsupported_format, name + ": " + what + " version " +
                                             std::to_string(version) + ", this varve reads " +
                                             std::to_string(format_version) + "; upgrade varve");
}

// Reads a header block, which says what the rest of the file is.
inline Result<SegmentHeader> parse_segment_header(Bytes block, const std::string& name) {
  const std::byte* at = block.data();
  if (block.size() < segment_header_bytes || load_le<std::uint64_t>(at) != segment_magic)
    return damage_error(name, "not a segment (no header block at its start)");
  if (checksum(block.first(segment_check_at)) != load_le<std::uint64_t>(at + segment_check_at))
    return damage_error(name, "the segment's header block does not match its checksum");
  VARVE_TRY(check_version(block, name, "segment format"));
  return load_segment_header(at);
}

// Whether the file may have the room that a writer leaves after the frames: for a next frame's
// place and for the segment's last frame.
inline bool can_go_on(const SegmentHeader& header, Position end) noexcept {
  return end.value + frame_header_bytes + end_frame_bytes <= header.capacity;
}
inline constexpr char no_room_to_go_on[] = "its frames leave no room for the segment's end frame";

// An open segment file. Shared by all who read it; what they read stays mapped as long as they hold
// it.
struct SegmentFile {
  std::string name{};
  std::unique_ptr<StorageFile> file{};
  std::unique_ptr<StorageMapping> mapping{};     // null until map() is called
  std::unique_ptr<PopulatedBlocks> populated{};  // of it, if it is for reading
  std::unique_ptr<PopulatedBlocks> sought{};     // see MappedSource::expect
  std::unique_ptr<BlockSums> block_sums{};       // of it
  std::unique_ptr<TimeMarks> time_marks{};       // of it
  SegmentHeader header{};
  Hole hole{};  // set by map_listed()

  // Opens the file and checks that it is a segment of `log`, and the one called `id` if that is
  // given.
  static Result<std::shared_ptr<SegmentFile>> open(StorageBackend& storage, std::string name,
                                                   OpenMode mode, LogId log,
                                                   std::optional<std::uint64_t> id) {
    auto segment = new_shared<SegmentFile>();
    VARVE_TRY_ASSIGN(segment->file, storage.open(name, mode));
    std::array<std::byte, segment_header_bytes> block{};
    VARVE_TRY_ASSIGN(const std::size_t size, segment->file->read_at({0}, block));
    VARVE_TRY_ASSIGN(segment->header, parse_segment_header(Bytes{block}.first(size), name));
    if (segment->header.log != log) return damage_error(name, "a segment of another log");
    if (id && segment->header.id != *id) {
      return damage_error(name, "another segment stands in its place (id " +
                                    std::to_string(segment->header.id) + ", expected " +
                                    std::to_string(*id) + ")");
    }
    segment->name = std::move(name);
    return segment;
  }

  // That error of the file, which may have been opened under another name.
  Error named(const Error& error) const { return with_name(error, name); }

  // What map() has mapped, up to `end`.
  MappedSource source(Position end) const { return {*mapping, end, populated.get(), name}; }

  Result<void> map(std::uint64_t size, MapMode mode) {
    VARVE_TRY_ASSIGN(mapping, file->map(static_cast<std::size_t>(size), mode));
    if (mapping->size() < size)
      return Error(std::make_error_code(std::errc::io_error),
                   name + ": StorageFile::map returned fewer bytes than requested");
    if (mode == MapMode::read) populated = std::make_unique<PopulatedBlocks>(mapping->size());
    sought = std::make_unique<PopulatedBlocks>(mapping->size());
    block_sums = std::make_unique<BlockSums>(mapping->size());
    time_marks = std::make_unique<TimeMarks>();
    return {};
  }
};

// Of a mapping that faulted while it was stored into.
inline Error not_stored(const SegmentFile& file) {
  return {std::make_error_code(std::errc::io_error),
          file.name +
              ": the file could not be written (it was truncated, the disk is failing, or a " +
              "copy-on-write file system is full); fix the cause and reopen the log"};
}

// Opens the file of a listed segment. A compacted one may still stand under the name that it was
// written with.
inline Result<std::shared_ptr<SegmentFile>> open_listed(StorageBackend& storage,
                                                        const SegmentMeta& meta, LogId log) {
  auto file = SegmentFile::open(storage, meta.name(), OpenMode::read, log, meta.id);
  if (file || !meta.is_compacted()) return file;
  auto other =
      SegmentFile::open(storage, compact_name({meta.base_offset}), OpenMode::read, log, meta.id);
  // After a failure for want of descriptors, say, nobody knows what is there.
  const bool told = !other && (other.error() == Errc::corrupt ||
                               other.error().code() == std::errc::no_such_file_or_directory);
  if (!told) return other;
  return SegmentFile::open(storage, meta.name(), OpenMode::read, log, meta.id);  // by now
}

// A hole is made only after its gap is in place and nobody has the file open. So whoever finds no
// gap after opening the file never meets a hole.
inline Hole find_hole(const SegmentFile& file) {
  alignas(frame_alignment) std::array<std::byte, hole_begin.value - hole_gap_at.value> bytes{};
  // A place that cannot be read must not hide the rest of the segment.
  if (!file.file->read_at(hole_gap_at, bytes).has_value()) return {};
  const FrameHeader header = load_frame_header(bytes.data());
  const Bytes body = Bytes(bytes).subspan(frame_header_bytes);
  if (header.flags != flag_control || header.body_bytes != hole_body_bytes || !is_hole_body(body) ||
      header.check != low32(header_hash(header, file.header.salt, hole_gap_at)) ||
      header.body_check != checksum(body))
    return {};
  return Hole{load_le<std::uint64_t>(body.data() + 8),
              {load_le<std::uint64_t>(body.data() + gap_body_bytes)}};
}

// Opens a sealed segment like open_listed(), and maps all of it.
inline Result<std::shared_ptr<SegmentFile>> map_listed(StorageBackend& storage,
                                                       const SegmentMeta& meta, LogId log) {
  VARVE_TRY_ASSIGN(auto file, open_listed(storage, meta, log));
  VARVE_TRY_ASSIGN(const std::uint64_t size, file->file->size());
  if (size < meta.end_position) return damage_error(file->name, too_short(size, meta.end_position));
  file->hole = find_hole(*file);
  VARVE_TRY(file->map(meta.end_position, MapMode::read));
  return file;
}

}  // namespace varve::inline v0::detail
