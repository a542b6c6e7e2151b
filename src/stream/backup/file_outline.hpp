// Digests and outlines, which describe a file to a receiver that may have its contents already.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "varve/detail/base/frame_extent.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::stream {

// The part of a file that one digest covers. An outline ends with the frame that passes it.
inline constexpr std::size_t backup_span_bytes = 16u << 20;

// Bytes that the disk cannot deliver read as other bytes, so check what you use.
struct MappedFile {
  static Result<MappedFile> open(StorageBackend& folder, const std::string& name);

  std::unique_ptr<StorageMapping> mapping{};
  Bytes contents{};
};

// It also covers the file's size. `position` is within the file or at its end.
VARVE_EXPORT std::uint64_t digest_span(Bytes file, std::size_t position);

// A segment's bytes from 0 or a frame's position on, without the bodies of record frames. Those are
// the same in all replicas, and the headers have their checksums. Empty if no sealed frame follows.
VARVE_EXPORT std::string make_outline(Bytes segment, std::size_t position);

struct OutlinePiece {
  Bytes literal{};
  std::optional<detail::FrameExtent> omitted{};  // its body and padding follow
};

// The pieces borrow from `outline`. Nullopt if it is malformed.
VARVE_EXPORT std::optional<std::vector<OutlinePiece>> parse_outline(Bytes outline,
                                                                    std::uint64_t position);

}  // namespace varve::inline v0::stream
