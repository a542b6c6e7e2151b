// The keys and the contents of an archive's objects: see docs/internals/archive-format.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "varve/tier/archive.hpp"

namespace varve::inline v0::tier {

inline constexpr std::uint64_t object_file_alignment = 4096;
inline constexpr std::uint64_t object_bytes_max = std::uint64_t{2} << 30;

struct PackedFile {
  std::string name{};
  std::uint64_t position = 0;
  std::uint64_t size = 0;
};

struct ObjectHeader {
  OffsetRange offsets{};
  std::optional<Timestamp> newest{};
  Timestamp last_append{};
  std::vector<PackedFile> files{};
  std::string attachment{};
};

struct EncodedHeader {
  std::vector<std::byte> bytes{};
  std::string name{};  // the last part of the object's key
};

// Assigns the positions of the files.
EncodedHeader encode_header(ObjectHeader& header);

// Checks that it is the header of the object called `key`. Errors: Errc::corrupt,
// Errc::unsupported_format.
Result<ObjectHeader> decode_header(Bytes object, std::string_view key);

// `name` is the last part of a key. The result has no key or size.
std::optional<ArchivedSegment> parse_object_name(std::string_view name);

std::string marker_name(Offset start);
std::optional<Offset> parse_marker_name(std::string_view name);

inline std::string_view last_part(std::string_view key) { return key.substr(key.rfind('/') + 1); }

// "[10, 20)".
std::string range_text(OffsetRange offsets);

}  // namespace varve::inline v0::tier
