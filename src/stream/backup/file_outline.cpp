#include "stream/backup/file_outline.hpp"

#include <algorithm>
#include <utility>

#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/record.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::size_t outline_bytes = 256u << 10;

std::size_t bytes_in_outline(const detail::FrameExtent& frame) {
  if (!frame.is_control || frame.frame_bytes > outline_bytes)
    return detail::FrameExtent::header_bytes;
  return static_cast<std::size_t>(frame.frame_bytes);
}

}  // namespace

Result<MappedFile> MappedFile::open(StorageBackend& folder, const std::string& name) {
  VARVE_TRY_ASSIGN(const auto file, folder.open(name, OpenMode::read));
  VARVE_TRY_ASSIGN(const std::uint64_t size, file->size());
  if (size == 0) return MappedFile();
  VARVE_TRY_ASSIGN(auto mapping, file->map(static_cast<std::size_t>(size), MapMode::read));
  const Bytes all(mapping->data(), static_cast<std::size_t>(size));
  return MappedFile{std::move(mapping), all};
}

std::uint64_t digest_span(Bytes file, std::size_t position) {
  const std::size_t size = std::min(file.size() - position, backup_span_bytes);
  return detail::checksum(file.subspan(position, size)) + file.size();
}

std::string make_outline(Bytes segment, std::size_t position) {
  std::string outline;
  std::size_t at = position;
  if (at == 0) {
    at = detail::FrameExtent::first_position;
    if (segment.size() < at) return outline;
    outline = text(segment.first(at));
  }
  while (outline.size() < outline_bytes && at - position < backup_span_bytes) {
    const auto frame = detail::frame_extent(segment.subspan(at));
    if (!frame || frame->frame_bytes > segment.size() - at) break;
    outline += text(segment.subspan(at, bytes_in_outline(*frame)));
    at += static_cast<std::size_t>(frame->frame_bytes);
  }
  return outline;
}

std::optional<std::vector<OutlinePiece>> parse_outline(Bytes outline, std::uint64_t position) {
  std::vector<OutlinePiece> pieces;
  while (!outline.empty()) {
    std::size_t size = detail::FrameExtent::first_position;
    std::optional<detail::FrameExtent> frame;
    if (position != 0 || !pieces.empty()) {
      frame = detail::frame_extent(outline);
      if (!frame) return std::nullopt;
      size = bytes_in_outline(*frame);
      if (size == frame->frame_bytes) frame.reset();
    }
    if (size > outline.size()) return std::nullopt;
    pieces.push_back({outline.first(size), frame});
    outline = outline.subspan(size);
  }
  return pieces;
}

}  // namespace varve::inline v0::stream
