// Names of the files in a log's directory.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "varve/detail/base/key_names.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::detail {

inline constexpr std::string_view manifest_name = "MANIFEST";
inline constexpr std::string_view manifest_new_name = "MANIFEST.new";
inline constexpr std::string_view manifest_second_name = "MANIFEST.2";
inline constexpr std::string_view manifest_second_new_name = "MANIFEST.2.new";
inline constexpr std::string_view manifest_names[] = {manifest_name, manifest_second_name};
inline constexpr std::string_view manifest_spare_name = "MANIFEST.spare";  // before release 0.7
inline constexpr std::string_view lock_name = "LOCK";
// FileStorage derives its stamp from the birth of this empty file.
inline constexpr std::string_view stamp_name = ".stamp";
inline constexpr std::string_view stamp_new_name = ".stamp.new";
inline constexpr std::string_view spare_name = "spare.log";
inline constexpr std::string_view replica_name = "REPLICA";
inline constexpr std::string_view journal_name = "JOURNAL";
inline constexpr std::string_view ring_names[] = {"0.ring", "1.ring"};
inline constexpr std::string_view ring_proof_name = "PROOF";
inline constexpr std::string_view pins_name = "PINS";
inline constexpr std::string_view pins_new_name = "PINS.new";
inline constexpr std::string_view values_name = "VALUES";
inline constexpr std::string_view values_new_name = "VALUES.new";
inline constexpr std::string_view start_name = "START";
inline constexpr std::string_view readers_name = "READERS";
inline constexpr std::string_view reader_pin_suffix = ".pin";
inline constexpr std::string_view reader_pin_new_suffix = ".pin.new";
inline constexpr std::string_view reader_pin_spare_suffix = ".pin.spare";
inline constexpr std::string_view staged_name = "REPLICA.staged";
inline constexpr std::string_view segment_suffix = ".log";
inline constexpr std::string_view index_suffix = ".idx";
inline constexpr std::string_view index_new_suffix = ".idx.new";
inline constexpr std::string_view salvaged_mark = ".salvaged-";
inline constexpr std::string_view salvage_new_suffix = ".log.new";
inline constexpr std::string_view compact_suffix = ".compact";
inline constexpr std::string_view free_suffix = ".free";
inline constexpr std::string_view checkpoint_suffix = ".checkpoint";
inline constexpr std::string_view checkpoint_spare_name = "CHECKPOINT.spare";
inline constexpr std::size_t base_offset_digits = 20;

// "00000000000000524288.log": sorts by name as by offset.
inline std::string offset_name(Offset base_offset, std::string_view suffix) {
  std::string name(base_offset_digits, '0');
  std::uint64_t left = base_offset.value;
  for (auto digit = name.rbegin(); left != 0; ++digit, left /= 10)
    *digit = static_cast<char>('0' + left % 10);
  return name.append(suffix);
}

inline std::string segment_name(Offset base_offset) {
  return offset_name(base_offset, segment_suffix);
}
// What compaction makes of a segment, until it takes that one's place.
inline std::string compact_name(Offset base_offset) {
  return offset_name(base_offset, compact_suffix);
}
inline std::string index_name(Offset base_offset) { return offset_name(base_offset, index_suffix); }
// The file of a dropped segment, until it is reused or freed. Ids are unique without their top bit.
inline std::string free_name(std::uint64_t segment_id) {
  return offset_name({segment_id % (std::uint64_t{1} << 63)}, free_suffix);
}

// The base offset in a name of 20 digits and that suffix, or nullopt.
inline std::optional<Offset> parse_offset_name(std::string_view name, std::string_view suffix) {
  if (name.size() != base_offset_digits + suffix.size() || !name.ends_with(suffix))
    return std::nullopt;
  std::uint64_t value = 0;
  for (const char digit : name.substr(0, base_offset_digits)) {
    if (digit < '0' || digit > '9') return std::nullopt;
    const auto add = static_cast<std::uint64_t>(digit - '0');
    if (value > (offset_max.value - add) / 10) return std::nullopt;
    value = value * 10 + add;
  }
  return Offset{value};
}

inline std::optional<Offset> parse_segment_name(std::string_view name) {
  return parse_offset_name(name, segment_suffix);
}

struct CheckpointName {
  Offset offset{};
  std::uint64_t id = 0;
};

inline constexpr std::string_view lower_hex_digits = "0123456789abcdef";

// "00000000000000000900.5d1c0a7e33b2f941.checkpoint": the offset, then the id.
inline std::string checkpoint_name(CheckpointName checkpoint) {
  std::string name = offset_name(checkpoint.offset, ".");
  for (int shift = 60; shift >= 0; shift -= 4)
    name += lower_hex_digits[checkpoint.id >> shift & 15];
  return name.append(checkpoint_suffix);
}

inline bool is_checkpoint_name(std::string_view name) {
  constexpr std::size_t id_begin = base_offset_digits + 1;
  constexpr std::size_t id_end = id_begin + 16;
  return name.size() == id_end + checkpoint_suffix.size() && name.ends_with(checkpoint_suffix) &&
         parse_offset_name(name.substr(0, id_begin), ".") &&
         name.find_first_not_of(lower_hex_digits, id_begin) == id_end;
}

// Whether a directory that holds this entry still counts as empty: other tools leave hidden files
// such as .gitkeep in new directories, and the root of a volume has lost+found.
inline bool is_ignored_name(std::string_view name) {
  return name.starts_with('.') || name == "lost+found";
}

// Whether a file of that name holds a manifest, in this release or an earlier one.
inline bool is_manifest_name(std::string_view name) {
  return name == manifest_name || name == manifest_second_name || name == manifest_spare_name;
}

// Whether varve may have made a file of that name.
inline bool is_varve_name(std::string_view name) {
  return is_manifest_name(name) || name == manifest_new_name || name == lock_name ||
         name == spare_name || name == replica_name || name == pins_name || name == pins_new_name ||
         name == staged_name || name == journal_name || name == ring_names[0] ||
         name == ring_names[1] || name == ring_proof_name || name == values_name ||
         name == values_new_name || name == checkpoint_spare_name || name == start_name ||
         name.find(salvaged_mark) != std::string_view::npos ||
         parse_offset_name(name, segment_suffix) || parse_offset_name(name, index_suffix) ||
         parse_offset_name(name, index_new_suffix) || parse_offset_name(name, salvage_new_suffix) ||
         parse_offset_name(name, compact_suffix) || is_checkpoint_name(name) ||
         name == readers_name || parse_offset_name(name, reader_pin_suffix) ||
         parse_offset_name(name, reader_pin_new_suffix) || parse_key_marker(name) ||
         name == manifest_second_new_name || parse_offset_name(name, reader_pin_spare_suffix) ||
         parse_offset_name(name, free_suffix) || name == stamp_name || name == stamp_new_name;
}

}  // namespace varve::inline v0::detail
